//! HTTP and TCP probes, the same for every provider. Command probes are run by the provider.

mod headers;
mod http;
mod network;
mod redirect;
mod target;
mod tcp;
mod tls;

pub(crate) use headers::{secret_names, with_secrets};
pub(crate) use network::{Route, over_network, port_number};
pub(crate) use target::{Target, authority, is_loopback};
