//! Copies a folder of outputs over a pair of streams, in either direction.
//!
//! The sender lists its files, and the receiver asks for those that it lacks, each from the byte at
//! which its own copy ends. A file takes its place only after its hash has matched. The driver does not
//! trust the node, which runs on a stranger's machine.
//!
//! A fetch may happen in the middle of a save. So the driver keeps, beside the files, the list of the last
//! *state* that was whole, and a replacement gets exactly that.
//!
//! - On the node, `scan` lists the folder, `saves` finds the files that are being saved, and `restore`
//!   takes a state back.
//! - On the driver's machine, `home` has the files and `index` their list, `state` decides whether a fetch
//!   gave a whole state, and `shared` merges the states of ranks. `relay` passes them on from a server.
//! - Both use `send`, `receive` and `wire`, and know checkpoints by their `names`.

mod home;
mod index;
mod names;
mod receive;
mod relay;
mod restore;
mod saves;
mod scan;
mod send;
mod shared;
mod state;
#[cfg(test)]
mod tests;
mod wire;

pub use home::{FetchOptions, Home, Received, Run, folder};
pub use relay::{pass_on, take_over};
pub use restore::restore;
pub use saves::send_all;
pub use state::Moment;
