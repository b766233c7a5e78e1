//! Internal: transfers the files of a job over a pair of streams.
//!
//! The sender lists its files, and the receiver asks for those that it lacks, each from the byte at
//! which its own copy ends. A file takes its place only after its hash has matched. The driver does not
//! trust the node, which runs on a stranger's machine.
//!
//! A fetch may happen in the middle of a save, and no rule can always tell. So the driver keeps several
//! *states*, each a list of files. A replacement gets the best one, and the one before if that fails.
//!
//! - On the node, `scan` lists the folder, `saves` waits for a quiet moment, `copies` freezes busy files,
//!   and `restore` takes a state back.
//! - On the driver's machine, `home` has the files, `index` their list and `versions` the replaced ones.
//!   `fetch` adds a state, `judge` decides whether it looks whole, and `states` ranks them. `resume`
//!   sends one, which `shared` merges from those of ranks. `relay` passes results on from a server.
//! - Both use `send`, `receive` and `wire`, and take hints from `names`. `inputs` go the other way.
//!
//! May depend on: `executor-os`, `executor-util`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod copies;
mod fetch;
mod home;
mod index;
mod inputs;
mod judge;
mod names;
mod receive;
mod relay;
mod restore;
mod resume;
mod saves;
mod scan;
mod send;
mod shared;
mod states;
#[cfg(test)]
mod tests;
mod versions;
mod wire;

pub use fetch::{FetchOptions, Received};
pub use home::{Home, Run, folder};
pub use inputs::{INPUTS, input_path, receive_input, send_input};
pub use judge::Moment;
pub use relay::{pass_on, take_over};
pub use restore::restore;
pub use resume::{Rank, Resume, put_back};
pub use saves::send_all;
