//! Folds the decisions about a whole run.

mod decision;
mod details;
mod images;
mod restarts;

pub use decision::RunDecision;
pub use details::{Expiration, Obstacle, ScheduleChange, Spared};
pub use restarts::Restarts;
