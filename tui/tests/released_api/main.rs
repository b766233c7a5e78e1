//! Programs written against the public Rust API of each release. If one stops compiling, callers break too.
//!
//! The `.in` files list a release's items and never change. `xtask/released/api.py` wrote those of 0c5449bb. The items
//! behind the features `fixture` and `sim`, which this package does not turn on, are checked by the tests named
//! `released_feature` in `reconciler-core` and `driver`.
#![cfg(test)]

mod first;
mod program;

#[macro_use]
#[expect(unused, reason = "this code is type-checked and never run")]
mod checks;

#[expect(
    unused,
    clippy::all,
    clippy::restriction,
    reason = "this code is type-checked and never run"
)]
mod second {
    /// Gives each file its own imports.
    macro_rules! listed {
        ($($(#[$condition:meta])? $module:ident: $file:literal,)*) => {
            $($(#[$condition])? mod $module {
                use crate::checks::*;
                include!(concat!("0c5449bb/", $file));
            })*
        };
    }

    listed! {
        core_items: "reconciler_core.in",
        checkpoint_items: "checkpoint.in",
        executor_items: "executor.in",
        #[cfg(feature = "docker")] docker_items: "executor.docker.in",
        #[cfg(feature = "kubernetes")] kubernetes_items: "executor.kubernetes.in",
        #[cfg(feature = "vast")] vast_items: "executor.vast.in",
        driver_items: "driver.in",
        tui_items: "tui.in",
    }
}
