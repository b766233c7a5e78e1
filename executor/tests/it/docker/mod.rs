//! The docker provider on a real engine.

mod by_hand;
mod calls;
mod conformance;
mod data;
#[cfg(test)]
mod door;
#[cfg(test)]
pub(crate) mod engine;
mod liar;
mod mapping;
#[cfg(test)]
mod mock;
mod options;
#[cfg(test)]
mod other_engines;
mod probes;
#[cfg(test)]
mod pull;
mod refusal;
mod registry;
mod rig;
