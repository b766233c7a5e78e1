//! The state directory and its file locks.

pub(crate) mod filesystem;
pub(crate) mod operation_lock;
pub mod paths;
pub(crate) mod permissions;
mod receipt;
pub(crate) mod run_lock;

pub use filesystem::{is_disk_full, network_filesystem};
pub use permissions::{check_modes, make_dir};
pub use receipt::Receipt;
pub use run_lock::this_machine;
