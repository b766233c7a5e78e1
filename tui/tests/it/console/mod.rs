//! The console in a real terminal.

mod demo;
pub(crate) mod disruptions;
mod edits;
mod fake_driver;
mod features;
#[expect(dead_code, reason = "the console's own tests use the rest")]
#[path = "../../../console/tests/it/fixture.rs"]
mod fixture;
mod opening;
pub(crate) mod session;
pub(crate) mod tmux;
pub(crate) mod tools;
