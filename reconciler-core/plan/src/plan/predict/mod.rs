//! Predicts the steps of a change by running the reconciler ahead.

pub(crate) mod assumptions;
pub(crate) mod dry_run;
pub(super) mod error;
pub(crate) mod probes;
