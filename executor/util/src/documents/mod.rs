//! Small named values that a driver on another machine needs, such as image locks.
//!
//! In a run's state directory they are in the journal. Anywhere else, as on an SSH host, they are
//! files. A write is durable when it returns, so make it before the effect that depends on it.
//!
//! A write can wait seconds for the journal, and the driver has one thread. Async code therefore
//! uses [`Documents::submit`] and the methods that end in `_async`.

mod attached;
mod files;
mod folder;
mod queue;
mod store;

pub use attached::{Attachment, attach, attach_default};
pub use files::Files;
pub use folder::Documents;
pub use queue::Queued;
pub use store::{Change, Document, DocumentStore};
