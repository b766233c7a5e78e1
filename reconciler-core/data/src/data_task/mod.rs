//! Takes each backup, snapshot, restore and deletion of slot data from its request to its result.
//!
//! A task is journaled with the slots that it stops. Whichever driver leads therefore finishes it, and starts
//! exactly those slots again, also if it has failed or its command is gone.
//!
//! ```text
//! queued ── stop nodes ──▶ active ── start nodes ──▶ read (only a copy) ──▶ ended
//! ```
//!
//! A copy first leaves the writers running, unless the user asked for a stop, and pauses them briefly at its
//! end. If the volume changes and a pause is impossible, the task is queued once more and then stops them.

mod nodes;
mod request;
mod step;

pub use nodes::{Restart, may_be_paused, nodes_in_the_way, restart_of};
pub use request::{
    Admission, TaskRefusal, admit, adopt_old_state, fired, guarded, left_to_person, relocation,
    repeat_with_stop,
};
pub use step::{DriverFacts, Step, Switch, VolumeCheck, next_step, switch};
