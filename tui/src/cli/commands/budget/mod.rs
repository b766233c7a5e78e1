//! `levelhead budget`: shows the cost of a run, and clears an expiry.

pub(crate) mod limits;
mod status;
mod verb;

pub(crate) use status::read;
pub(crate) use verb::BudgetVerb;
