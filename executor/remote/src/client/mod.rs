//! The driver's side of the channel to a host.

mod archives;
mod code;
mod connector;
mod host;
mod journal_copy;
mod operator;
mod orders;
mod provider;
mod record;
mod restores;
mod session;
mod streams;
mod volumes;

pub use host::{RemoteOptions, RemoteProvider, leaf};
pub use operator::journal_id;
pub use restores::RestoreSource;
