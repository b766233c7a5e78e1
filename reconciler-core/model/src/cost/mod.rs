//! The prices of leases, the spend of a run, and the expiry of its groups.

mod expiry;
mod ledger;
pub mod price;
mod rate;

pub use expiry::{keeping_expiry, refused_cleanups};
pub use ledger::{Ledger, Meter};
pub use rate::Rate;

pub use crate::money::Money;
