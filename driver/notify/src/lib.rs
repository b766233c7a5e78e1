//! Internal: delivers the notifications of `[notify]`.
//!
//! A notification is journaled as a document, in the commit of the event that it reports
//! (`outbox`). A task for each [`Channel`] sends those documents, and deletes them afterwards
//! (`notifier`). Whichever driver leads therefore sends each at least once.
//!
//! `unjournaled` reports problems while the journal cannot be written, and `heartbeat` shows an outside
//! monitor that the driver works.
//!
//! May depend on: `checkpoint`, `driver-controller`, `driver-event-loop`, `driver-mailbox`,
//! `driver-operations`, `driver-protocol`, `executor-secret`, `executor-util`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod channel;
pub mod feature;
mod heartbeat;
mod notifier;
mod outbox;
mod pace;
mod sender;
mod unjournaled;
mod worker;

pub use channel::{Channel, Receiver};
pub use sender::Sender;
