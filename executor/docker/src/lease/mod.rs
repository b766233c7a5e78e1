//! Creates, inspects and destroys containers.

pub(crate) mod cleanup;
pub(crate) mod create_request;
pub(crate) mod created_cache;
pub(crate) mod inspect;
pub(super) mod interruptions;
pub(crate) mod lifecycle;
pub(crate) mod links;
pub(crate) mod mounts;
pub(crate) mod ownership;
pub(crate) mod ports;
pub(crate) mod secret_files;
mod settings;
