//! Tests that connect both ends on this machine.

mod saving;
mod states;
mod transfers;
