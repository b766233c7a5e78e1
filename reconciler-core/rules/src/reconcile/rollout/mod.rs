//! Rolling updates.

pub(super) mod backends;
pub(crate) mod budget;
pub(crate) mod caution;
pub(crate) mod deadline;
pub(crate) mod errors;
pub(crate) mod evidence;
pub(crate) mod migration;
pub(crate) mod moves;
pub(crate) mod neighbours;
pub(crate) mod progress;
pub(crate) mod proof;
pub(crate) mod replace;
pub(crate) mod surge;
