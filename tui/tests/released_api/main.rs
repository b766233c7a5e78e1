//! Programs written against the public Rust API of each release. If one stops compiling, callers break too.
//!
//! The `.in` files list a release's items and never change. `xtask/released/api.py` wrote those since 0.1.1. The items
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
mod listed {
    /// Gives each file its own imports, and its own types to implement traits for.
    macro_rules! files {
        ($commit:literal, $($(#[$condition:meta])? $module:ident: $file:literal,)*) => {
            $($(#[$condition])? mod $module {
                use crate::checks::*;

                /// A caller's type that implements only the required methods of every public trait.
                #[derive(Debug)]
                struct Least;

                /// A caller's type that overrides every method of every public trait.
                #[derive(Debug)]
                struct Most;

                include!(concat!($commit, "/", $file));
            })*
        };
    }

    macro_rules! release {
        ($module:ident, $commit:literal) => {
            mod $module {
                files! {
                    $commit,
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
        };
    }

    release!(v0_1_1, "0c5449bb");
    release!(v0_1_2, "d3b35d42");
    release!(v0_1_3, "b4ef69f0");
    release!(v0_1_4, "b57291b0");
}
