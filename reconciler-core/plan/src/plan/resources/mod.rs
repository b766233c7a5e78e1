//! Plans the changes to volumes, networks and services, and which volumes are deleted.

pub(super) mod change;
pub(super) mod deletion;
