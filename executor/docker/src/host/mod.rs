//! Chooses the engine of a provider: the option `host`, `DOCKER_HOST`, the current docker context,
//! or the local socket.

mod address;
mod cli;

pub(super) use self::{
    address::{Host, TlsFiles, explicit, host_name, read, read_tls, resolve},
    cli::CliEnv,
};
