//! `levelhead maintenance`: shows the windows, and cancels a deferred change.

mod status;
mod verb;

pub(crate) use status::lines;
pub(crate) use verb::MaintenanceVerb;
