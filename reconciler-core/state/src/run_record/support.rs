//! The things that a site depends on beside its nodes. Problems and `plan --without` both read them.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::{id::ResourceName, redact::Redacted};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Support {
    pub kind: SupportKind,
    /// `None` if it is on no host of the run.
    pub host: Option<String>,
    /// The reason that it does not work.
    pub trouble: Option<Redacted>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SupportKind {
    EtcdMember {
        endpoint: String,
    },
    /// The host reaches this service only through the driver's machine.
    Tunnel {
        service: ResourceName,
    },
    /// The processes at which the host's nodes reach services.
    Relays,
    /// An object of a cluster, such as an Ingress.
    Resource {
        id: crate::id::ResourceId,
    },
}
