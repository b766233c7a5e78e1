//! Containers that change outside the driver's control.

pub(crate) mod foreign;
pub(crate) mod manual_changes;
pub(crate) mod reappearing;
