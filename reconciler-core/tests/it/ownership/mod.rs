//! Resource ownership, operation leases and handoff.

mod handoff;
mod rows;
mod rules;
