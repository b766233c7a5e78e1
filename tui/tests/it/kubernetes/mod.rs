//! Tests of the provider `kubernetes` on a real cluster, under the role that is shipped.

mod bare;
mod config;
mod declarations;
mod drains;
mod driver_pod;
mod edits;
mod failures;
mod faults;
mod guarded;
mod guide;
mod habits;
mod healing;
mod images;
mod lifecycle;
mod mixed;
mod outgrow;
mod stack;
pub(crate) mod support;
