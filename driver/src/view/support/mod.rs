//! The view of a run's support bundles.

pub(crate) mod model;
