//! The journal in etcd, which several drivers share.
//!
//! etcd holds a snapshot of the journal's rows and a log of the changes since. Each machine keeps a
//! copy in the usual `SQLite` file, so the rules of a commit and all reads are those of
//! [`sqlite`](crate::sqlite). A commit counts only once etcd has stored it.
//!
//! ```text
//! Cluster ── join ──▶ Membership ── campaign ──▶ Leadership ── open_journal ──▶ Journal
//!    └─ catch_up: brings the local copy up to date
//! ```
//!
//! Every call blocks, for at most a few seconds for each endpoint and request.

mod backend;
mod cluster;
mod denials;
mod election;
mod error;
mod files;
mod gateway;
mod handover;
mod journal;
mod keys;
mod lease;
mod settings;
mod status;

pub use cluster::{Cluster, Location, location};
#[doc(hidden)]
pub use denials::Denials;
pub use election::{Leadership, Member, Membership};
pub use error::EtcdError;
pub use files::SharedFile;
#[doc(hidden)]
pub use handover::{Peer, Peers, Readiness};
pub use journal::{repair::Restore, replace::Kept};
pub use settings::{EncryptionKey, Login, Settings};
pub use status::{Drivers, Space};
