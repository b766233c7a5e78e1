//! Chooses the provider and the site of each new attempt.

mod candidates;
mod data;
mod eligibility;
mod forecast;
mod gpus;
#[doc(hidden)]
pub mod loss;
mod placer;
mod report;
mod usage;

pub(crate) use data::volume_elsewhere;
pub use data::{has_data, has_slot_data, remember_data};
#[doc(hidden)]
pub use eligibility::barred;
pub use eligibility::is_misplaced;
pub use eligibility::misplaced;
pub use forecast::{Forecast, Unplaced};
pub(crate) use gpus::assigns_gpus;
pub use placer::Placer;
pub(crate) use placer::Request;
pub(crate) use report::facts;
