//! The responses of `GET /v1/health` and `GET /v1/ready`.

use checkpoint::etcd::Member;
use reconciler_core::id::{Generation, PassNumber};
use serde::{Deserialize, Serialize};

use crate::{Refusal, RefusalCode, RefusalKind, RunState, refusal::refuse};

/// A summary of a run's state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthView {
    /// The overall state.
    pub state: RunState,
    /// The last pass that did some work.
    pub pass: PassNumber,
    /// The generation of the live shape.
    pub generation: Generation,
    /// The number of desired nodes, excluding stopped ones.
    pub want: u32,
    /// The number of those that are ready.
    pub ready: u32,
    /// The number of slots and groups on hold.
    pub held: u32,
    /// The number of groups with nodes that are waiting for a dependency.
    pub gated: u32,
}

/// Whether the driver is ready: it owns the run and has listed every provider once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadyView {
    /// True if the driver is ready.
    pub ready: bool,
    /// The reason, if it is not.
    pub why: Option<String>,
}

/// The response of a standby to `GET /v1/health`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StandbyHealth {
    /// Always `standby`.
    pub role: String,
    pub leader: Option<Member>,
    /// How long a failover may take to begin.
    pub lease_ms: u32,
}

/// The refusal of a standby.
pub fn not_leader(leader: Option<&Member>) -> Refusal {
    let (rest, hint) = match leader {
        Some(Member { address: Some(address), .. }) => {
            (format!("the leader is at {address}"), "list every driver, as in --attach URL,URL")
        }
        Some(Member { host, .. }) => (
            format!("the leader runs on {host} without --listen"),
            "run the command on the leader's machine, without --attach",
        ),
        None => ("no leader is known".to_owned(), "retry in a few seconds"),
    };
    // Clients of release 0c5449bb recognise this refusal by the start and the end of its message.
    refuse(RefusalKind::Unavailable, format!("not the leader; {rest}"))
        .with_hint(hint)
        .with_code(RefusalCode::NotLeader { leader: leader.cloned().map(Box::new) })
}
