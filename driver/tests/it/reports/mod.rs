//! A running driver reports what really happened.

mod checkpoints;
mod rollback;
mod rollback_checkpoints;
mod stalled;
mod support;
mod verification;
