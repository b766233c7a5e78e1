//! What a driver finds when it takes a run: records, holds and counters as they were journaled, and the doubt
//! about everything that was on its way.

use std::collections::BTreeMap;

use checkpoint::model::{
    operation::OpenOperation,
    recovered::Recovered,
    step::StepRow,
    unreadable::{RowKind, Unreadable},
};
use executor::plugin::Capabilities;
use reconciler_core::{
    desired::ClusterShape,
    fold::{Fact, Transition},
    hold::{Hold, HoldCode},
    id::{AttemptOrdinal, GroupId, LogicalNodeId, ProviderName},
    observed::ClusterState,
    redact::Redacted,
    saga::audit,
    time::Timestamp,
};

use super::{
    operation::handoff::{awaits, handed_over},
    state::fold,
};
use crate::view::EventView;

/// What holds groups: what held them already stands over a handover that waits, and a doubt stands over both.
pub(crate) fn group_holds(recovered: &Recovered, now: Timestamp) -> Vec<(GroupId, Hold)> {
    let handed = handed_over(recovered);
    let open = || recovered.open_operations.iter();
    let waiting = open().filter(|open| handed.contains(&open.row.id));
    let waiting = waiting.map(|open| awaits(&open.row, now));
    let lost = recovered.unreadable.iter().filter_map(|bad| lost_hold(bad, now));
    let doubted = open().filter_map(|open| not_gone_by(open, now));
    waiting.chain(recovered.group_holds.iter().cloned()).chain(lost).chain(doubted).collect()
}

/// A group whose hold cannot be read stays held: what it was for is not known to be over (C17).
fn lost_hold(bad: &Unreadable, now: Timestamp) -> Option<(GroupId, Hold)> {
    let (code, what) = match bad.kind {
        RowKind::GroupHold => (HoldCode::Unrecognised, "its hold".to_owned()),
        RowKind::Operation => (HoldCode::PlanningIncomplete, named(bad, "operation")),
        RowKind::Step => (HoldCode::PlanningIncomplete, named(bad, "a step of operation")),
        RowKind::Record
        | RowKind::Rollout
        | RowKind::Lease
        | RowKind::Ownership
        | RowKind::Event => return None,
    };
    let group = bad.key.parse().ok()?;
    let see = bad.operation.map(|id| format!("; see `levelhead recovery show {id}`"));
    let text = format!("{what} cannot be read: {}{}", bad.why, see.unwrap_or_default());
    Some((group, Hold { code, text: Redacted::new(&text), since: now }))
}

/// What cannot be read, by the number of its operation.
fn named(bad: &Unreadable, what: &str) -> String {
    bad.operation.map_or_else(|| what.to_owned(), |id| format!("{what} {id}"))
}

/// A group is held whose open operation stands in a way that nobody can go by: before any provider is asked, and
/// without a guess at what an unknown name may mean (R120, R130).
fn not_gone_by(open: &OpenOperation, now: Timestamp) -> Option<(GroupId, Hold)> {
    let steps = open.steps.iter();
    let unknown = open.row.checkpoint.as_ref().err().map(ToString::to_string);
    let unknown = unknown.or_else(|| {
        let (step, error) =
            steps.clone().find_map(|s| Some((s.step, s.checkpoint.as_ref().err()?)))?;
        Some(format!("step {step}: {error}"))
    });
    let audited = || audit(steps.map(StepRow::written)).err().map(|error| error.to_string());
    let why = unknown.or_else(audited)?;
    let id = open.row.id;
    let text = format!(
        "how far operation {id} came is not known: {why}; see `levelhead recovery show {id}`"
    );
    let (code, text) = (HoldCode::PlanningIncomplete, Redacted::new(&text));
    Some((open.row.group.clone(), Hold { code, text, since: now }))
}

/// A journaled event as it is shown.
pub(crate) fn event_view(row: &checkpoint::model::event::EventRow) -> EventView {
    EventView {
        seq: row.seq,
        at: row.at,
        pass: row.pass,
        subject: row.subject.clone(),
        kind: row.kind.clone(),
        text: row.text.to_string(),
        count: row.count,
    }
}

pub(crate) fn mounts(
    providers: &BTreeMap<ProviderName, Capabilities>,
) -> BTreeMap<ProviderName, Vec<String>> {
    providers.iter().map(|(name, can)| (name.clone(), can.mounts.clone())).collect()
}

/// Holds the slots of records that cannot be read, and tells of every row that cannot.
pub(crate) fn note_unreadable(
    cluster: &mut ClusterState,
    shape: &ClusterShape,
    unreadable: &[Unreadable],
    now: Timestamp,
) {
    for bad in unreadable {
        match bad.kind {
            RowKind::Record => hold_unreadable(cluster, shape, &bad.key, &bad.why, now),
            RowKind::GroupHold
            | RowKind::Rollout
            | RowKind::Operation
            | RowKind::Step
            | RowKind::Lease
            | RowKind::Ownership
            | RowKind::Event => {
                tracing::error!(row = ?bad.kind, key = bad.key, why = %bad.why, "a row cannot be read");
            }
        }
    }
}

/// A record that cannot be read holds its slot, so that nothing is made a second time (D13, C17).
fn hold_unreadable(
    cluster: &mut ClusterState,
    shape: &ClusterShape,
    slot: &str,
    why: &Redacted,
    now: Timestamp,
) {
    let Ok(slot) = slot.parse::<LogicalNodeId>() else {
        tracing::error!(slot, %why, "a record names no slot; it is left alone");
        return;
    };

    let Some(group) = shape.group(&slot.group) else {
        tracing::error!(%slot, %why, "a record of an undeclared group cannot be read; it is left alone");
        return;
    };
    let spec = Box::new(shape.stamp(group, slot.clone(), shape.generation, AttemptOrdinal::new(0)));
    fold(cluster, Fact::Decided { slot: slot.clone(), transition: Transition::Insert(spec) }, now);
    let text = Redacted::new(&format!("its record cannot be read: {why}"));
    let hold = Hold { code: HoldCode::Unrecognised, text, since: now };
    fold(cluster, Fact::Decided { slot, transition: Transition::Hold(hold) }, now);
    // The placeholder is not journaled: the row that cannot be read stays as evidence.
    drop(cluster.take_dirty());
}
