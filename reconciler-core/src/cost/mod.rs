//! The prices of leases.

mod money;

pub use money::Money;
