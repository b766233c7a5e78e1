//! The checks that a plan leaves out for a caller who may only read.
//!
//! A plan reads secrets and certificates, asks registries, verifies signatures and tries ports, all
//! as the driver's user. A read-only caller chooses every value of its file, so each of these checks
//! is narrowed to the things that the live shape already names.

use std::fmt;

use reconciler_core::{desired::ClusterShape, id::GroupId};

/// A check that was left out.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Unchecked {
    Secret { group: GroupId, variable: String },
    Image(GroupId),
    Supply(GroupId),
    Port { user: String, number: u16 },
    Ingress,
}

impl Unchecked {
    /// The check of the gateways, if `target` asks anything new of them.
    pub(super) fn of_ingress(live: &ClusterShape, target: &ClusterShape) -> Option<Self> {
        if target.origin().down {
            return None;
        }
        let is_moved =
            live.origin().down || live.run_settings().ingress != target.run_settings().ingress;
        let mut routed = target.services().filter(|(_, service)| service.http.is_some());
        let is_new = routed.any(|(_, service)| {
            is_moved || live.services().all(|(_, known)| known.http != service.http)
        });
        is_new.then_some(Self::Ingress)
    }
}

impl fmt::Display for Unchecked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const HASH: &str = "the plan that applies this change may have another hash";
        match self {
            Self::Secret { group, variable } => {
                write!(f, "the secret for {variable} of group `{group}`")
            }
            Self::Image(group) => write!(f, "the image of group `{group}`; {HASH}"),
            Self::Supply(group) => write!(f, "[supply] for group `{group}`; {HASH}"),
            Self::Port { user, number } => write!(f, "port {number} of {user}"),
            Self::Ingress => f.write_str("the domains, ports and certificate files of the ingress"),
        }
    }
}
