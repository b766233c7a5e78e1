//! Moves volumes to another host, with the nodes that mount them.
//!
//! A confirmed move declares the volumes on the new host at once, and their records keep the old one. The
//! ordinary rules then destroy the old nodes, and keep the new ones waiting for their volumes. The data is
//! copied when no old node is left, and one commit changes the records. A move that fails declares the old
//! host again, whose data it has only read. If the nodes do not get ready on the new host, they return to the old copy.

mod arrival;
mod begin;
mod copies;
mod progress;

pub use arrival::{Verdict, go_back, judge_arrival, stuck_slots};
pub use begin::{MoveRefusal, MoveRequest, begin, disturbed};
pub use copies::{Seal, copies_in_the_way, reused_copies, seals};
pub use progress::{MoveFailure, Progress, WAIT_MAX, fail, finish, progress};
