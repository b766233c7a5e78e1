//! Nodes on real sshd hosts, each in a network namespace of its own.

mod hosts;
mod provider;
mod storage;
pub(crate) mod support;
