//! The interface between the driver and its journal.
//!
//! A [`Backend`] is the place where a run's journal is kept. It gives a [`Store`] to the one driver
//! that leads, and a [`ReadStore`] to anyone.

mod backend;
mod backend_error;
mod commit;
mod error;
mod open_error;
mod read;
mod resources;
#[doc(hidden)]
pub mod rules;
#[doc(hidden)]
pub mod seal;
mod write;

#[doc(hidden)]
pub use backend::FencedStore;
pub use backend::{Backend, Leader};
pub use backend_error::{BackendError, BackendErrorKind};
pub use commit::Commit;
pub use error::{Shortfall, StoreError};
pub use open_error::OpenError;
pub use read::ReadStore;
#[doc(hidden)]
pub use resources::event_data;
pub use resources::{ResourceStore, ResourceWrite};
pub use write::{Committed, Store, StoreStats, Ticket};
