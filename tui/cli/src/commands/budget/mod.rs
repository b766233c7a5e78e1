//! `levelhead budget`: shows the cost of a run, and clears an expiry.

mod status;
mod verb;

pub(crate) use verb::BudgetVerb;
