//! The record of one node.

pub(crate) mod agent;
pub(crate) mod agent_admission;
pub(crate) mod deletion;
pub(crate) mod due;
pub(crate) mod effects;
pub(crate) mod facts;
pub(crate) mod health;
pub(crate) mod hooks;
pub mod job;
pub(crate) mod options;
pub(crate) mod placing;
pub(crate) mod proof;
pub(crate) mod readiness;
pub(crate) mod record;
pub(crate) mod redigest;
pub(crate) mod resumption;
pub(crate) mod skip;
pub(crate) mod stage;
pub(crate) mod unconfirmed;
