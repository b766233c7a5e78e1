//! Releases holds. The nodes are inspected first, and an operator confirms the exact holds by their
//! hash.

use std::fmt;

use checkpoint::{
    model::event::{EventData, Subject},
    store::Commit,
};
use driver_protocol::{HoldView, Refusal, RefusalKind, ReleaseView, refusal::refuse};
use reconciler_core::{
    canonical::Canon,
    fold::Fact,
    hold::{Hold, HoldCode},
    id::{AttemptId, GroupId, LogicalNodeId, PlanHash, Uuid},
    observed::{ClusterState, GroupState, NodeRecord},
};

use super::table::{OperationContext, Operations};
use crate::state::{StateRef, fold};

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
fn release_hash(run: Uuid, subject: &str, holds: &[&Hold]) -> PlanHash {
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
pub(crate) fn slot_hold_view(run: Uuid, slot: &LogicalNodeId, hold: &Hold) -> HoldView {
    let subject = slot.to_string();
    let hash = release_hash(run, &subject, &[hold]);
    hold_view(subject, hold, hash)
}

/// The view of a group's hold. Its hash also covers the holds of the group's slots.
pub(crate) fn group_hold_view(
    run: Uuid,
    group: &GroupState,
    hold: &Hold,
    name: &GroupId,
) -> HoldView {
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

impl StateRef<'_> {
    /// Resolves `text` to a group or a slot.
    pub fn release_subject(&self, text: &str) -> Result<ReleaseTarget, Refusal> {
        if let Ok(group) = text.parse::<GroupId>()
            && (self.cluster.group(&group).is_some() || self.shape.group(&group).is_some())
        {
            return Ok(ReleaseTarget::Group(group));
        }
        match text.parse::<LogicalNodeId>() {
            Ok(slot) if self.cluster.record(&slot).is_some() => Ok(ReleaseTarget::Slot(slot)),
            Ok(_) | Err(_) => {
                let message = format!("there is no node or group `{text}`");
                let hint = Some("run `levelhead status` to list them".to_owned());
                Err(Refusal { hint, ..refuse(RefusalKind::Invalid, message) })
            }
        }
    }

    /// The attempts to inspect before `subject` is released.
    pub fn release_inspections(&self, subject: &ReleaseTarget) -> Vec<(LogicalNodeId, AttemptId)> {
        let id = |record: &NodeRecord| (record.slot.clone(), record.attempt);
        match subject {
            ReleaseTarget::Slot(slot) => {
                let record = self.cluster.record(slot).into_iter();
                record.flat_map(|record| record.attempts()).map(id).collect()
            }
            ReleaseTarget::Group(group) => {
                let doubtful = |r: &&NodeRecord| {
                    r.hold.is_some() || r.missing_since.or(r.suspect_since).is_some()
                };
                let records = self.cluster.group(group).map(AsRef::as_ref);
                let records = records.into_iter().flat_map(GroupState::records);
                records.flat_map(|record| record.attempts()).filter(doubtful).map(id).collect()
            }
        }
    }

    /// Describes the holds on `subject`. The view is marked as released if `confirm` is their hash.
    pub fn check_release(
        &self,
        subject: &ReleaseTarget,
        confirm: Option<PlanHash>,
    ) -> Result<ReleaseView, Refusal> {
        let held = holds_on(self.cluster, subject);
        if held.is_empty() {
            let hint = Some("run `levelhead status --problems` to list the holds".to_owned());
            let message = format!("{subject} is not held");
            return Err(Refusal { hint, ..refuse(RefusalKind::Invalid, message) });
        }
        let holds: Vec<&Hold> = held.iter().map(|(_, hold)| hold).collect();
        let hash = release_hash(self.shape.uuid, &subject.to_string(), &holds);
        let view = ReleaseView {
            subject: subject.to_string(),
            holds: held
                .iter()
                .map(|(at, h)| format!("{at}: {}: {}", h.code.as_str(), h.text))
                .collect(),
            seen: self.describe_nodes(subject),
            hash,
            released: false,
        };
        let Some(confirm) = confirm else { return Ok(view) };
        if confirm != hash {
            let hint = format!("levelhead release {subject} --confirm {}", hash.short());
            let message = format!("the hash does not match the current holds on {subject}");
            return Err(Refusal { hint: Some(hint), ..refuse(RefusalKind::Stale, message) });
        }
        Ok(ReleaseView { released: true, ..view })
    }

    fn describe_nodes(&self, subject: &ReleaseTarget) -> Vec<String> {
        let line = |(slot, attempt): &(LogicalNodeId, AttemptId)| {
            let record = self.cluster.record(slot)?.of_attempt(*attempt)?;
            let lease =
                record.stage.lease().map_or("no lease".to_owned(), |l| format!("lease {}", l.id));
            let suspicion = match (record.missing_since, record.suspect_since) {
                (Some(_), _) => ", missing from the last listing",
                (None, Some(_)) => ", exited according to the last listing",
                (None, None) => "",
            };
            Some(format!("{slot}: {}, {lease}{suspicion}", record.stage.name().as_str()))
        };
        self.release_inspections(subject).iter().filter_map(line).collect()
    }
}

fn holds_on(cluster: &ClusterState, subject: &ReleaseTarget) -> Vec<(ReleaseTarget, Hold)> {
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
    pub(crate) fn release_holds(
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
