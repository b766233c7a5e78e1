//! The seams to the world and what stands behind them.
//!
//! [`seam`] says what a provider must do and how it reports; [`dispatch`] carries durable intents to providers
//! within their deadlines; [`provider`] has one module per provider; [`conformance`] is the battery that each
//! must pass; [`secret`] reads secrets and keeps them out of texts. Nothing here decides what should happen: that
//! is `reconciler-core`.

pub mod agent;
mod agent_api;
mod compat;
pub mod conformance;
mod descendants;
pub mod dispatch;
pub mod output;
mod pause;
#[doc(hidden)]
pub mod placeholder;
pub mod plugin;
mod probe;
mod program;
pub mod provider;
pub mod secret;
#[doc(hidden)]
pub mod token_bucket;

#[doc(hidden)]
pub use crate::compat::root::*;
