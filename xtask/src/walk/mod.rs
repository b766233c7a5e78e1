//! `cargo xtask walk`: runs seeded sequences of user actions against the real binary, and judges
//! them from outside, by the process table and by what the site serves.
//!
//! `run` starts each sequence in namespaces of its own. There, `site` deploys the `project` on the
//! `machines`, performs each `step` through `actions`, and applies the `checks`. The `oracle` checks
//! the numbers of releases. A check that fails names a `promise`.
//! `docs/reference/walk.md` says how to add an action or a promise.

mod actions;
mod advice;
mod checks;
mod client;
mod machines;
mod oracle;
mod outages;
mod processes;
mod project;
mod promise;
mod releases;
mod reports;
mod run;
mod settings;
mod site;
mod step;

pub(crate) use run::{Args, run, run_fixed};
