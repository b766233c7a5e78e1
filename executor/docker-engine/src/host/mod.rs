//! Chooses the engine of a provider: the option `host`, `DOCKER_HOST`, the current docker context,
//! or the local socket.

mod address;
mod cli;

pub(super) use self::address::host_name;
pub use self::{
    address::{Host, TlsFiles, explicit, read, read_tls, resolve},
    cli::CliEnv,
};
