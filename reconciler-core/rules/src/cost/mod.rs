//! Prices, spend and the decisions of a budget.
//!
//! - [`Rate`] is the hourly price of everything that the run may own.
//! - [`Ledger`] adds that up over time, and says when a `ttl` or `max_total` is reached.
//! - [`Forecast`] is the hourly price during a plan, and judges it against `max_per_hour`.
//! - The reconciler creates no lease that would exceed `max_per_hour`.

mod forecast;
pub(crate) mod gate;

pub use forecast::{Forecast, OverBudget};
#[doc(hidden)]
pub use gate::Gate;
use reconciler_model::cost::price;
pub use reconciler_model::cost::{Ledger, Meter, Money, Rate, keeping_expiry, refused_cleanups};
