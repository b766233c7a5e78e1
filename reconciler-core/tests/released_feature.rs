//! Compiles against the items that the feature `fixture` had in each release. `tui/tests/released_api` checks the rest.
#![cfg(all(test, feature = "fixture"))]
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

    include!("../../tui/tests/released_api/0c5449bb/reconciler_core.fixture.in");
}

mod v0_1_2 {
    use crate::checks::*;

    include!("../../tui/tests/released_api/d3b35d42/reconciler_core.fixture.in");
}

mod v0_1_3 {
    use crate::checks::*;

    include!("../../tui/tests/released_api/b4ef69f0/reconciler_core.fixture.in");
}

mod v0_1_4 {
    use crate::checks::*;

    include!("../../tui/tests/released_api/b57291b0/reconciler_core.fixture.in");
}
