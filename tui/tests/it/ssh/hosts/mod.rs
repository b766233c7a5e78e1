//! Hosts that fail, return and are taken out of service.

mod drain;
mod faults;
mod guide;
mod operators;
mod orphans;
mod retention;
mod setup;
mod support;
