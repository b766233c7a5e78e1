//! Tests of the provider `kubernetes` on a real cluster, under the role that is shipped.

mod config;
mod failures;
mod faults;
mod guarded;
mod guide;
mod images;
mod lifecycle;
mod mixed;
mod stack;
pub(crate) mod support;
