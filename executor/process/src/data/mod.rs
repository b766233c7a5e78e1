//! The data directory of a slot: the default working directory of its processes, and `{data}`.
//!
//! It is `data/<slot>` in the provider's directory and outlives the slot's leases. `claims` gives
//! each lease a directory that no other lease uses, `directory` creates and removes it, `legacy`
//! rescues the data of leases made by release 0.1, and `store` lists and deletes data for the
//! command line.

mod claims;
mod directory;
mod legacy;
mod store;

pub(super) use claims::{Claims, claim, release};
pub(super) use directory::{
    create_shared_parents, is_empty, prepare, runs_as_other_user, shared_dir,
};
pub(super) use legacy::has_data;
pub(super) use store::Store;
