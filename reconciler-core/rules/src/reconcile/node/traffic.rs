//! Keeps a node that would be stopped, while visitors have no other.
//!
//! That is so for the last node in the table of a gateway that has not taken a newer one, and for the
//! nodes of a renamed group.

use alloc::{boxed::Box, collections::BTreeMap, string::String};
use core::fmt;

use super::decision::{Decision, wait};
use crate::{
    desired::ClusterShape,
    fold::Transition,
    id::{GroupId, Uuid},
    observed::{
        ClusterState, DeleteReason, NodeRecord,
        gateways::{GatewayState, Machine},
    },
    placement::is_misplaced,
    reconcile::Wait,
};

/// The reason that a node is not stopped yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TrafficWait {
    /// The table of the gateway on this host is on its way.
    Table(String),
    /// The gateway on this host accepts connections, but the driver cannot reach it.
    Gateway { host: String, is_ingress: bool },
    /// This group takes over from the node's own, which was removed.
    Successor(GroupId),
}

impl fmt::Display for TrafficWait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Table(host) => write!(f, "the gateway on host {host} to take its new table"),
            Self::Gateway { host, is_ingress } => {
                write!(
                    f,
                    "host {host}, whose gateway still serves the old nodes but cannot be updated; restore SSH to it, or "
                )?;
                f.write_str(if *is_ingress {
                    "take it out of DNS and `ingress.hosts`"
                } else {
                    "shut it down"
                })
            }
            Self::Successor(group) => write!(f, "{group} to take over"),
        }
    }
}

/// The nodes of one group that must go on serving.
pub(crate) struct Traffic {
    by_attempt: BTreeMap<Uuid, TrafficWait>,
    successor: Option<GroupId>,
}

impl Traffic {
    /// `None` in the usual case that there are none.
    pub(crate) fn of(
        observed: &ClusterState,
        shape: &ClusterShape,
        group: &GroupId,
    ) -> Option<Box<Self>> {
        let successor = shape.retiring(group).map(|retiring| retiring.successor.clone());
        let mut by_attempt = BTreeMap::new();
        for (machine, gateway) in observed.gateways().all() {
            // A plan must not depend on the moment at which a table arrives.
            if observed.is_dry_run() || !gateway.may_serve_old_table() {
                continue;
            }
            let Machine::Host(_, host) = machine else { continue };
            let Some(node) = last_node(observed, shape, group, gateway) else { continue };
            let host = host.clone();
            if gateway.is_stranded {
                let is_ingress = gateway.is_ingress;
                by_attempt.insert(node, TrafficWait::Gateway { host, is_ingress });
            } else {
                by_attempt.entry(node).or_insert(TrafficWait::Table(host));
            }
        }
        let has_any = successor.is_some() || !by_attempt.is_empty();
        has_any.then(|| Box::new(Self { by_attempt, successor }))
    }

    /// True if a node waits for a gateway that the driver cannot reach.
    pub(crate) fn lacks_gateway(&self) -> bool {
        self.by_attempt.values().any(|wait| matches!(wait, TrafficWait::Gateway { .. }))
    }

    /// Turns a decision for either attempt of a slot into a wait, if it would end a node that must stay.
    #[cold]
    pub(crate) fn guard(&self, present: Option<&NodeRecord>, decision: Decision) -> Decision {
        let Some(present) = present else {
            return if self.successor.is_some() { Decision::Steady } else { decision };
        };
        let ends_it = matches!(
            decision,
            Decision::Move(
                Transition::Promote
                    | Transition::BeginDelete(DeleteReason::Replaced | DeleteReason::Undesired)
            )
        );
        if ends_it && let Some(reason) = self.by_attempt.get(&present.attempt.uuid) {
            return wait(Wait::Traffic(reason.clone()), None);
        }
        match &self.successor {
            Some(group) if decision == Decision::Steady => {
                wait(Wait::Traffic(TrafficWait::Successor(group.clone())), None)
            }
            Some(_) | None => decision,
        }
    }
}

/// The node of `group` that stays for `gateway`: of those in its table, one that is not about to be
/// replaced, or else the first.
fn last_node(
    observed: &ClusterState,
    shape: &ClusterShape,
    group: &GroupId,
    gateway: &GatewayState,
) -> Option<Uuid> {
    let wanted = shape.group(group).filter(|wanted| wanted.count_on() > 0)?;
    // A new driver does not know the table that the gateway has.
    let may_have_any = gateway.delivered == 0
        && gateway.is_ingress
        && shape.services().any(|(_, service)| service.group == *group && service.http.is_some());
    let attempts = observed.group(group)?.records().flat_map(|record| record.attempts());
    let mut ready = attempts.filter(|node| node.is_ready() && !node.is_stopping());
    let node = if may_have_any {
        ready.find(|node| node.revision != wanted.revision || is_misplaced(shape, wanted, node))
    } else {
        let known = ready.filter(|node| gateway.routes.contains(&node.attempt.uuid));
        known.min_by_key(|node| node.revision != wanted.revision || node.slot.index >= wanted.count)
    };
    node.map(|node| node.attempt.uuid)
}
