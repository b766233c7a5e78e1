//! Volumes, networks and services.

mod copy_pod;
mod ingress;
pub(crate) mod network;
pub(crate) mod owned;
pub(crate) mod service;
pub(crate) mod traffic;
mod transfer;
pub(crate) mod volume;
