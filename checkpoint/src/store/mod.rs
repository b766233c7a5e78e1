//! Where commits go: the seam, and its two stores.

pub(crate) mod commit;
pub(crate) mod error;
pub(crate) mod seal;

pub use commit::{Commit, Committed, Shortfall, Store, StoreError, StoreStats, Ticket};
pub use error::OpenError;

pub(crate) use crate::{
    local::{
        file_names::{SHM, WAL, beside},
        permissions::check_own,
    },
    sqlite::{
        journal::lock,
        open::{Beside, open_kept},
        open_read_only::{open_file, open_reading},
    },
};
pub use crate::{
    local::{
        filesystem::network_filesystem,
        permissions::{check_modes, make_dir},
    },
    memory::store::MemoryStore,
    sqlite::journal::{Journal, JournalLimits},
};
