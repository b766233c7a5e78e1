//! Leases: one `ConfigMap` for each attempt.

pub(crate) mod identity;
pub(crate) mod inspect;
pub(crate) mod lifecycle;
