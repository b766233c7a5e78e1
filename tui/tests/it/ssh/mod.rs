//! Nodes on real sshd hosts, each in a network namespace of its own.

pub(crate) mod support;
