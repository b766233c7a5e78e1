//! Derives holds from what a new driver finds in the journal: unreadable rows, handoffs, and
//! operations in an unknown state.

use std::collections::BTreeMap;

use checkpoint::model::{
    operation::OpenOperation,
    recovered::Recovered,
    step::StepRow,
    unreadable::{RowKind, Unreadable},
};
use driver_operations::{
    handoff::{handed_over, handoff_hold},
    observed::fold,
};
use driver_protocol::EventView;
use executor_plugin::Capabilities;
use reconciler_core::{
    checkpoint::OperationCheckpoint,
    desired::ClusterShape,
    fold::{Fact, Transition},
    hold::{Hold, HoldCode},
    id::{AttemptOrdinal, GroupId, LogicalNodeId, ProviderName},
    observed::ClusterState,
    redact::Redacted,
    saga::{audit, hold_of},
    time::Timestamp,
    tree::CollectTree as _,
};

/// The group holds at startup. Later entries take precedence: a stored hold replaces a handoff's
/// or a checkpoint's, and one for an unreadable row or an unknown state replaces all of those.
pub(crate) fn group_holds(recovered: &Recovered, now: Timestamp) -> Vec<(GroupId, Hold)> {
    let handed = handed_over(recovered);
    let open = || recovered.open_operations.iter();
    let waiting = open().filter(|open| handed.contains(&open.row.id));
    let waiting = waiting.map(|open| handoff_hold(&open.row, now));
    let lost = recovered.unreadable.iter().filter_map(|bad| unreadable_row_hold(bad, now));
    let unknown = open().filter_map(|open| unknown_progress_hold(open, now));
    let waiting = waiting.chain(open().filter_map(|open| checkpoint_hold(open, now)));
    waiting.chain(recovered.group_holds.iter().cloned()).chain(lost).chain(unknown).collect()
}

/// Holds a group whose operation has stopped at a checkpoint that no inspection can settle.
fn checkpoint_hold(open: &OpenOperation, now: Timestamp) -> Option<(GroupId, Hold)> {
    let of_steps = open.steps.iter().flat_map(|step| &step.checkpoint);
    let own = if let Ok(OperationCheckpoint::Step(step)) = &open.row.checkpoint {
        Some(step)
    } else {
        None
    };
    let (checkpoint, code) =
        own.into_iter().chain(of_steps).find_map(|step| Some((step, hold_of(step.mark)?)))?;

    let id = open.row.id;
    let text =
        format!("operation {id} stopped at {checkpoint}; see `levelhead recovery show {id}`");
    Some((open.row.group.clone(), Hold { code, text: Redacted::new(&text), since: now }))
}

/// Holds a group with an unreadable hold, operation or step, because the problem may persist.
fn unreadable_row_hold(bad: &Unreadable, now: Timestamp) -> Option<(GroupId, Hold)> {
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

/// `what`, followed by the operation's id if there is one.
fn named(bad: &Unreadable, what: &str) -> String {
    bad.operation.map_or_else(|| what.to_owned(), |id| format!("{what} {id}"))
}

/// Holds a group whose open operation has an unknown checkpoint or inconsistent steps. This happens
/// before any provider is called, and the driver never guesses what the checkpoint means.
fn unknown_progress_hold(open: &OpenOperation, now: Timestamp) -> Option<(GroupId, Hold)> {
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
        "the progress of operation {id} is unknown: {why}; see `levelhead recovery show {id}`"
    );
    let (code, text) = (HoldCode::PlanningIncomplete, Redacted::new(&text));
    Some((open.row.group.clone(), Hold { code, text, since: now }))
}

/// The view of a journaled event.
pub fn event_view(row: &checkpoint::model::event::EventRow) -> EventView {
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
    providers.iter().map(|(name, can)| (name.clone(), can.mounts.clone())).collect_tree()
}

/// Holds the slot of each unreadable record, and logs the other unreadable rows.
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
                tracing::error!(row = ?bad.kind, key = bad.key, why = %bad.why, "cannot read a journal row");
            }
        }
    }
}

/// Holds the slot of an unreadable record, so that its node is not created a second time.
fn hold_unreadable(
    cluster: &mut ClusterState,
    shape: &ClusterShape,
    slot: &str,
    why: &Redacted,
    now: Timestamp,
) {
    let Ok(slot) = slot.parse::<LogicalNodeId>() else {
        tracing::error!(slot, %why, "ignoring a journal record with an invalid slot name");
        return;
    };

    let Some(group) = shape.group(&slot.group) else {
        tracing::error!(%slot, %why, "ignoring an unreadable journal record of an undeclared group");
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
