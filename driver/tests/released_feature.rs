//! Compiles against the items that the feature `sim` had in release 0c5449bb. `tui/tests/released_api` checks the rest.
#![cfg(all(test, feature = "sim"))]
#![expect(
    unused,
    clippy::all,
    clippy::restriction,
    reason = "this code is type-checked and never run"
)]

#[macro_use]
#[path = "../../tui/tests/released_api/checks.rs"]
mod checks;

use checks::*;

include!("../../tui/tests/released_api/0c5449bb/driver.sim.in");
