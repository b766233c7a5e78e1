//! Copies a folder of outputs over a pair of streams, in either direction.
//!
//! The sender lists its files, and the receiver asks for those that it lacks, each from the byte at
//! which an earlier transfer broke off. A file takes its place only after its hash has matched. The
//! receiver does not trust the sender, which runs on a stranger's machine.

mod home;
mod receive;
mod send;
#[cfg(test)]
mod tests;
mod wire;

pub use home::Home;
pub use receive::{Received, receive_missing};
pub use send::send_all;
