//! `levelhead ownership status`: lists operation leases and the resources that attempts own.

use checkpoint::{
    model::{
        operation_lease::LeaseRow,
        ownership::{Owned, usage},
        unreadable::Unreadable,
    },
    read_journal,
    store::OpenError,
};
use driver_controller::system_clock;
use driver_event_loop::providers::StartError;
use reconciler_core::{
    ownership::{Finalizer, HandoffTarget, Ownership, Resource},
    time::Timestamp,
};
use serde_json::{Value, json};
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print, style,
    },
};

pub(crate) fn run(context: &Context) -> Outcome {
    let now = system_clock()();
    let (leases, owned) = match read_journal(context.paths.dir()) {
        Ok(reader) => (
            reader.leases().map_err(StartError::Journal)?,
            reader.ownership().map_err(StartError::Journal)?,
        ),
        // A run that was never started owns nothing.
        Err(OpenError::Missing { .. }) => (Vec::new(), Owned::default()),
        Err(error) => return Err(Failure::from(StartError::Journal(error))),
    };
    if context.global.json {
        print::json(&json!({
            "schema": 1,
            "leases": leases.iter().map(|row| lease_json(row, now)).collect::<Vec<_>>(),
            "owned": owned.rows.iter().map(owned_json).collect::<Vec<_>>(),
            "unreadable": owned.unreadable.iter().map(unreadable_json).collect::<Vec<_>>(),
        }))?;
        return Ok(Exit::Done);
    }
    show(context, &leases, &owned.rows, now);
    show_unreadable(context, &owned.unreadable)?;
    Ok(Exit::Done)
}

/// Reports unreadable ownership rows. A driver rebuilds them from the node records on startup.
fn show_unreadable(context: &Context, unreadable: &[Unreadable]) -> Result<(), Failure> {
    for bad in unreadable {
        print::line(format!("{}: cannot read its ownership record: {}", bad.key, bad.why));
    }
    if unreadable.is_empty() {
        return Ok(());
    }
    if context.is_supervised()? {
        print::line("restart the driver to rebuild the record");
    } else {
        print::line(format!("next: {}", context.command("driver")));
    }
    Ok(())
}

fn show(context: &Context, leases: &[LeaseRow], owned: &[Ownership], now: Timestamp) {
    print::line(format!(
        "{:<10} {:<20} {:<24} {:>6}  LEASE",
        "OPERATION", "GROUP", "OWNER", "TERM"
    ));
    for row in leases {
        let left = row.lease.ends(now).since(now).get();
        let lease = if row.lease.is_over(now) {
            "expired".to_owned()
        } else {
            format!("{} left", style::length(left))
        };
        let target = row.target.map_or_else(String::new, |what| format!(", to {what}"));
        print::line(format!(
            "{:<10} {:<20} {:<24} {:>6}  {lease}{target}",
            row.operation.to_string(),
            row.group,
            row.lease.owner,
            row.lease.fence.to_string(),
        ));
    }
    print::line(format!(
        "\n{:<20} {:>4} {:<16} {:>6} {:<24} STATE",
        "NODE", "TRY", "PROVIDER", "TERM", "OWNER"
    ));
    for row in owned {
        print::line(format!(
            "{:<20} {:>4} {:<16} {:>6} {:<24} {}",
            row.identity.slot.to_string(),
            row.identity.attempt.ordinal.to_string(),
            row.identity.provider,
            row.tenure.fence.to_string(),
            row.tenure.controller,
            states(row)
        ));
    }
    for (provider, taken) in usage(owned) {
        let parts: Vec<String> = Resource::ALL
            .into_iter()
            .filter(|resource| taken.get(*resource) > 0)
            .map(|resource| format!("{} {}", resource.text(taken.get(resource)), resource.as_str()))
            .collect();
        print::line(format!("{provider}: {} in use", parts.join(", ")));
    }
    for row in leases.iter().filter(|row| row.lease.is_over(now)) {
        for target in targets(row) {
            print::line(format!("next: {}", handoff(context, row, target)));
        }
    }
}

/// The possible handoff actions, with the one of an earlier handoff first.
fn targets(row: &LeaseRow) -> Vec<HandoffTarget> {
    let mut all = vec![HandoffTarget::Resume];
    if row.way_back {
        all.push(HandoffTarget::Rollback);
    }
    all.sort_by_key(|target| row.target != Some(*target));
    all
}

/// The states of an attempt's finalizers, or a single state if it is not being deleted.
fn states(row: &Ownership) -> String {
    if row.tenure.deleting_at.is_none() {
        return row.tenure.finalizers.of(Finalizer::RuntimeAbsence).as_str().to_owned();
    }
    let state =
        |one: Finalizer| format!("{} {}", one.as_str(), row.tenure.finalizers.of(one).as_str());
    Finalizer::ALL.map(state).join(", ")
}

/// The complete command that takes the operation over.
fn handoff(context: &Context, row: &LeaseRow, target: HandoffTarget) -> String {
    context.command(&format!(
        "ownership handoff {} --plan {} --term {} --owner {} --until {} --to {target}",
        row.operation,
        row.plan,
        row.lease.fence,
        row.lease.owner,
        row.lease.until.as_millis()
    ))
}

fn unreadable_json(bad: &Unreadable) -> Value {
    json!({ "slot": bad.key, "why": bad.why })
}

fn lease_json(row: &LeaseRow, now: Timestamp) -> Value {
    json!({
        "operation": row.operation, "group": row.group, "plan": row.plan,
        "owner": row.lease.owner, "fence": row.lease.fence, "until": row.lease.until,
        "over": row.lease.is_over(now), "handoffs": row.lease.handoffs, "target": row.target,
        "way_back": row.way_back,
    })
}

fn owned_json(row: &Ownership) -> Value {
    json!({
        "slot": row.identity.slot, "attempt": row.identity.attempt.uuid,
        "ordinal": row.identity.attempt.ordinal, "provider": row.identity.provider,
        "proof": row.proof(), "operation": row.tenure.operation,
        "controller": row.tenure.controller, "fence": row.tenure.fence,
        "handoffs": row.tenure.handoffs, "deleting_at": row.tenure.deleting_at,
        "finalizers": Finalizer::ALL.map(|one| {
            json!({ "name": one.as_str(), "state": row.tenure.finalizers.of(one).as_str() })
        }),
        "demand": row.demand, "admission": row.tenure.admission,
    })
}
