//! The declared DNS server.

use alloc::{string::String, vec};
use core::net::SocketAddr;

use serde::{Deserialize, Serialize};

use super::keys::{Keys, text};

/// The desired state of a run's DNS server, which answers for its ready nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DnsSpec {
    /// The UDP and TCP address on the driver's machine.
    pub listen: SocketAddr,
    /// The domain of the names, in lower case and without a final dot.
    pub domain: String,
}

impl DnsSpec {
    /// A server on `listen` for the names below `domain`.
    pub const fn new(listen: SocketAddr, domain: String) -> Self {
        Self { listen, domain }
    }

    pub(super) fn keys(&self) -> Keys {
        let Self { listen, domain } = self;
        vec![("listen", Some(text(listen))), ("domain", Some(text(domain)))]
    }
}
