//! Tests that connect both ends on this machine.

mod saving;
mod slow_link;
mod states;
mod transfers;
