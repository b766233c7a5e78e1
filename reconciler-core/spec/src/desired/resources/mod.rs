//! Declared resources other than nodes: volumes, networks and services.

pub mod action;
pub(crate) mod claims;
pub(crate) mod dns;
pub(crate) mod ingress;
mod keys;
pub mod kind;
pub(crate) mod moves;
pub(crate) mod network;
pub(crate) mod service;
pub(crate) mod shape;
pub(crate) mod spec;
pub(crate) mod volume;
