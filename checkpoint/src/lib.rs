//! Levelhead's journal: the durable record of a run's desired state, nodes and operations.
//!
//! The driver writes every decision here before it acts on it, so that it can resume after a crash.
//! It collects the writes of one pass in a [`Commit`](store::Commit) and submits that to a
//! [`Store`](store::Store). Once the commit is synced to disk, the store returns its intents as
//! `Durable` values. Only those can be dispatched to a
//! provider.
//!
//! ```text
//! driver ── submit(Commit) ──▶ queue ──▶ writer thread: fence check, one transaction, one sync
//!        ◀── poll() ────────── results in submission order, with the durable intents
//! ```
//!
//! One driver owns a run at a time. It holds a file lock, and a *fence* that increases with each
//! new owner makes the writes of an earlier owner fail.
//!
//! - [`model`]: the types that are stored.
//! - [`store`]: the traits for opening, writing and reading a journal, and their errors.
//! - [`sqlite`]: the [`Journal`](sqlite::Journal) on disk, a read-only
//!   [`Reader`](sqlite::reader::Reader), and [`maintenance`](sqlite::maintenance) such as backup
//!   and restore. All SQL is in this module.
//! - [`etcd`]: the same journal, replicated through etcd for several drivers.
//! - [`memory`]: a store for tests and the simulator.
//! - [`local`]: the state directory, its permissions and its file locks.
//!
//! This crate is a facade over the internal crates in its folder.
//!
//! May depend on: `checkpoint-etcd`, `checkpoint-journal`, `checkpoint-sqlite`.

mod compat;

#[doc(inline)]
pub use checkpoint_etcd::etcd;
#[doc(inline)]
pub use checkpoint_journal::{memory, model};
#[doc(inline)]
pub use checkpoint_sqlite::{backend::read_journal, local};

#[doc(hidden)]
pub use crate::compat::root::*;

pub mod store {
    //! The interface between the driver and its journal.
    //!
    //! A [`Backend`] is the place where a run's journal is kept. It gives a [`Store`] to the one driver
    //! that leads, and a [`ReadStore`] to anyone.

    pub use checkpoint_journal::store::{
        Backend, BackendError, BackendErrorKind, Commit, Committed, Leader, OpenError, ReadStore,
        ResourceStore, ResourceWrite, Shortfall, Store, StoreError, StoreStats, Ticket,
    };

    #[doc(hidden)]
    pub use crate::compat::store::*;
}

pub mod sqlite {
    //! The journal on disk, in an `SQLite` database.
    //!
    //! [`Journal`] is the driver's store, [`reader`] gives read-only access, [`handoff`] transfers an
    //! operation to another controller, and [`maintenance`] verifies, backs up and restores.

    pub use checkpoint_sqlite::{
        Journal, JournalLimits, SqliteBackend, handoff, maintenance, reader,
    };
    #[doc(hidden)]
    pub use checkpoint_sqlite::{documents, env_values};
}
