//! Compiles against the items that the feature `sim` had in each release. `tui/tests/released_api` checks the rest.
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

mod v0_1_1 {
    use crate::checks::*;

    include!("../../tui/tests/released_api/0c5449bb/driver.sim.in");
}

mod v0_1_2 {
    use crate::checks::*;

    include!("../../tui/tests/released_api/d3b35d42/driver.sim.in");
}

mod v0_1_3 {
    use crate::checks::*;

    include!("../../tui/tests/released_api/b4ef69f0/driver.sim.in");
}

mod v0_1_4 {
    use crate::checks::*;

    include!("../../tui/tests/released_api/b57291b0/driver.sim.in");
}
