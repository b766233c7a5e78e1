//! The interface between the driver and its journal: [`Store`], [`Commit`] and their errors.

mod backend;
mod commit;
mod error;
mod open_error;
mod resources;
pub(crate) mod rules;
pub(crate) mod seal;

pub use backend::{Committed, Store, StoreStats, Ticket};
pub use commit::Commit;
pub use error::{Shortfall, StoreError};
pub use open_error::OpenError;
pub use resources::{ResourceStore, ResourceWrite};

#[doc(hidden)]
pub use crate::compat::store::*;
