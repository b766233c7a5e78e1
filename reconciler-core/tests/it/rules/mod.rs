//! The rules that decide the next action for each slot.

mod boundaries;
mod brake_signals;
mod brakes;
mod cases;
mod clock;
mod inputs;
mod jobs;
mod large_fleets;
mod run_state_table;
mod scale_down;
pub(crate) mod table;
