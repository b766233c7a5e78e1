//! Prices, spend and the decisions of a budget.
//!
//! - [`Rate`] is the hourly price of everything that the run may own.
//! - [`Ledger`] adds that up over time, and says when a `ttl` or `max_total` is reached.
//! - [`Forecast`] is the hourly price during a plan, and judges it against `max_per_hour`.
//! - The reconciler creates no lease that would exceed `max_per_hour`.

mod expiry;
mod forecast;
pub(crate) mod gate;
mod ledger;
mod price;
mod rate;

pub use expiry::{keeping_expiry, refused_cleanups};
pub use forecast::{Forecast, OverBudget};
pub(crate) use gate::Gate;
pub use ledger::{Ledger, Meter};
pub use rate::Rate;

pub use crate::money::Money;
