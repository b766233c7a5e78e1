//! Where commits go: the seam, and its two stores.

mod apply;
mod apply_operation;
mod book;
mod break_off;
mod current;
mod error;
mod filesystem;
mod memory;
mod memory_operation;
mod misfit;
mod names;
mod open;
mod prune;
mod reading;
mod repeats;
mod rights;
mod seal;
mod seam;
mod sqlite;
mod tables;
mod void;
mod writer;

pub use error::OpenError;
pub use filesystem::network_filesystem;
pub use memory::MemoryStore;

pub use rights::{check_modes, make_dir};
pub use seam::{Commit, Committed, Shortfall, Store, StoreError, StoreStats, Ticket};
pub use sqlite::{Journal, JournalLimits};

pub(crate) use names::{SHM, WAL, beside};
pub(crate) use open::{Beside, open_kept};
pub(crate) use prune::prune;
pub(crate) use reading::{open_file, open_reading};
pub(crate) use rights::check_own;
pub(crate) use sqlite::lock;
