//! Internal: the rules of declared volumes, which are the same on every provider.
//!
//! They cover a volume's lifecycle, and snapshots, backups and restores of its content.
//!
//! A [`VolumeStore`] applies the same rules to every provider, through the few operations of a
//! `VolumeBackend`. The locks and markers of `state` keep nodes off a volume that is being restored,
//! whichever process restores it. `moment` copies a volume whose writers run, with a `mirror` and a short `pause`.
//!
//! Every call blocks. Make it on a blocking thread of a Tokio runtime.
//!
//! May depend on: `executor-os`, `executor-util`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod archive;
mod arrival;
pub mod backend;
mod copy;
pub mod error;
pub mod file_tree;
pub mod losses;
mod mirror;
mod moment;
pub mod pause;
mod received;
mod remote;
mod restore;
mod room;
mod seal;
mod series;
mod snapshots;
mod state;
mod store;
mod swap;
mod undo;

pub use archive::{
    manifest::Manifest,
    read::{Contents, Reopen},
};
pub use backend::{Volume, VolumeUser};
pub use error::VolumeError;
pub use losses::{FileProperty, NotKept};
pub use received::{ArchiveInfo, NewArchive, Streamed};
pub use remote::{ArchivePlace, HostPath, RemoteRestore, RemoteVolumes};
pub use restore::{RestoreRequest, Restored};
pub use series::{DatedArchive, Series};
pub use snapshots::{SavedCopy, Snapshots};
pub use state::{Lock, create_private_dir};
pub use store::{Signals, VolumeReport, VolumeStore};
