//! Creates, inspects and destroys containers.

pub(crate) mod cleanup;
pub(crate) mod container_state;
pub(crate) mod create_request;
pub(crate) mod created_cache;
pub(crate) mod fence_file;
pub(crate) mod inspect;
pub(super) mod interruptions;
pub(crate) mod labels;
pub(crate) mod lifecycle;
pub(crate) mod listed;
pub(crate) mod mounts;
pub(crate) mod ownership;
pub(crate) mod port_pair;
pub(crate) mod ports;
pub(crate) mod secret_files;
mod settings;
