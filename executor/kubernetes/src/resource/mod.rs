//! Volumes, networks and services.

pub(crate) mod claims;
mod copy_pod;
pub(crate) mod defects;
mod drift;
pub(crate) mod endpoints;
pub(crate) mod groups;
mod ingress;
pub(crate) mod network;
pub(crate) mod owned;
pub(crate) mod service;
pub(crate) mod traffic;
mod transfer;
pub(crate) mod volume;
