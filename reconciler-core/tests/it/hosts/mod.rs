//! Hosts that become unreachable, and return or do not.

mod fleet;
mod standing_orders;
mod unreachable;
