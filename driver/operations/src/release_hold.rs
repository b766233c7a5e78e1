//! Releases holds. The nodes are inspected first, and an operator confirms the exact holds by their
//! hash.

use std::fmt;

use checkpoint::{
    model::event::{EventData, Subject},
    store::Commit,
};
use driver_protocol::{HoldView, ReleaseView};
use reconciler_core::{
    canonical::Canon,
    fold::Fact,
    hold::{Hold, HoldCode},
    id::{GroupId, LogicalNodeId, PlanHash, Uuid},
    observed::{ClusterState, GroupState},
};

use super::table::{OperationContext, Operations};
use crate::observed::fold;

/// The slot or group whose holds are released.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReleaseTarget {
    Slot(LogicalNodeId),
    /// The group's own hold and those of its slots.
    Group(GroupId),
}

impl fmt::Display for ReleaseTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Slot(slot) => slot.fmt(f),
            Self::Group(group) => group.fmt(f),
        }
    }
}

/// The hash that confirms a release. A later hold on the same subject has a different one.
pub fn release_hash(run: Uuid, subject: &str, holds: &[&Hold]) -> PlanHash {
    let canon = Canon::object([
        ("release", Canon::text(subject)),
        ("run", Canon::show(run)),
        (
            "holds",
            Canon::list(holds.iter().map(|hold| {
                Canon::object([("code", Canon::text(hold.code.as_str())), discriminator(hold)])
            })),
        ),
    ]);
    PlanHash::of(canon.write().as_bytes())
}

/// Distinguishes a hold from others with its code. A hold that is derived each time the journal is
/// read has no stable time, so its text is used, which names the operation or row.
fn discriminator(hold: &Hold) -> (&'static str, Canon) {
    let derived = [HoldCode::HandedOver, HoldCode::PlanningIncomplete, HoldCode::Unrecognised];
    if derived.contains(&hold.code) {
        ("text", Canon::text(hold.text.as_str()))
    } else {
        ("since-ms", Canon::num(hold.since.as_millis()))
    }
}

/// The view of a slot's hold, with the command that releases it.
pub fn slot_hold_view(run: Uuid, slot: &LogicalNodeId, hold: &Hold) -> HoldView {
    let subject = slot.to_string();
    let hash = release_hash(run, &subject, &[hold]);
    hold_view(subject, hold, hash)
}

/// The view of a group's hold. Its hash also covers the holds of the group's slots.
pub fn group_hold_view(run: Uuid, group: &GroupState, hold: &Hold, name: &GroupId) -> HoldView {
    let subject = name.to_string();
    let all: Vec<&Hold> = core::iter::once(hold).chain(slot_holds(group).map(|(_, h)| h)).collect();
    let hash = release_hash(run, &subject, &all);
    hold_view(subject, hold, hash)
}

fn slot_holds(group: &GroupState) -> impl Iterator<Item = (&LogicalNodeId, &Hold)> {
    let attempts = group.records().flat_map(|record| record.attempts());
    attempts.filter_map(|record| Some((&record.slot, record.hold.as_deref()?)))
}

fn hold_view(subject: String, hold: &Hold, hash: PlanHash) -> HoldView {
    HoldView {
        way_out: format!("{} --confirm {hash}", Hold::way_out(&subject)),
        subject,
        code: hold.code,
        text: hold.text.to_string(),
        since: hold.since,
    }
}

pub fn holds_on(cluster: &ClusterState, subject: &ReleaseTarget) -> Vec<(ReleaseTarget, Hold)> {
    match subject {
        ReleaseTarget::Slot(slot) => {
            let record = cluster.record(slot);
            let hold = record.and_then(|r| r.attempts().find_map(|one| one.hold.clone()));
            hold.map(|hold| (subject.clone(), *hold)).into_iter().collect()
        }
        ReleaseTarget::Group(name) => {
            let Some(group) = cluster.group(name) else { return Vec::new() };
            let own = group.hold().map(|hold| (subject.clone(), hold.clone()));
            let slots = slot_holds(group)
                .map(|(slot, hold)| (ReleaseTarget::Slot(slot.clone()), hold.clone()));
            own.into_iter().chain(slots).collect()
        }
    }
}

impl Operations {
    /// Ends the holds on `subject`, and closes or resumes the operation that they stopped.
    pub fn release_holds(
        &mut self,
        cx: &mut OperationContext<'_>,
        subject: &ReleaseTarget,
        view: &ReleaseView,
        commit: &mut Commit,
    ) {
        let (held, now) = (holds_on(cx.cluster, subject), commit.at);
        if let ReleaseTarget::Group(group) = subject {
            fold(cx.cluster, Fact::ReleasedGroup(group.clone()), now);
            if held.iter().any(|(_, hold)| hold.code.is_of_operation()) {
                self.abandon(group, commit);
            }
            self.resume(cx, group, commit);
        }
        for (at, _) in held {
            if let ReleaseTarget::Slot(slot) = at {
                fold(cx.cluster, Fact::ReleasedSlot(slot), now);
            }
        }
        let text = format!("released by an operator: {}", view.holds.join("; "));
        let about = match subject {
            ReleaseTarget::Slot(slot) => Subject::Slot(slot.clone()),
            ReleaseTarget::Group(group) => Subject::Group(group.clone()),
        };
        cx.recorder.record(about, "hold", &text, now, commit);
        cx.recorder.attach(EventData::Released, commit);
    }
}
