//! Nodes on real sshd hosts, each in a network namespace of its own.

mod hosts;
pub(crate) mod support;
mod provider;
mod storage;
