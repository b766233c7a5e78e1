//! Finds all drift in a run, in a stable order: providers, then groups, then slots.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::{String, ToString},
    vec::Vec,
};

use super::{
    detail::Value,
    kind::{Drift, DriftKind, DriftSubject},
    slot,
    spec::mounts,
};
use crate::{
    desired::{ClusterShape, RunNodeGroupSpec},
    effect::OwnedLease,
    hold::HoldCode,
    id::{AttemptOrdinal, Fence, GroupId, LogicalNodeId, ProviderName, Uuid},
    observed::{ClusterState, GroupState},
    util::tree::CollectTree as _,
};

/// Lists every difference between `observed` and `desired`, sorted. Linear in the number of nodes.
///
/// `fence` is the calling driver's fence, if there is a driver.
pub fn classify(
    observed: &ClusterState,
    desired: &ClusterShape,
    fence: Option<Fence>,
) -> Vec<Drift> {
    let mut out = Vec::new();
    providers(observed, desired, &mut out);
    let declared = desired.groups().map(|spec| &spec.group);
    let names: BTreeSet<&GroupId> =
        declared.chain(observed.groups().map(|(name, _)| name)).collect_tree();
    for name in names {
        let spec = desired.group(name).map(AsRef::as_ref);
        let state = observed.group(name).map(AsRef::as_ref);
        if !observed.is_on_schedule(desired, name) {
            group(name, spec, state, &mut out);
        }
        if let Some(state) = state {
            out.extend(state.records().filter_map(|record| mounts(observed, record)));
            unaccounted(state, Some(desired), fence, &mut out);
        }
    }
    sort(&mut out);
    out
}

/// Lists the drift that blocks plans for its group, sorted.
///
/// Records are read only in groups that have a held slot.
pub fn refusals(observed: &ClusterState, fence: Option<Fence>) -> Vec<(GroupId, Drift)> {
    let mut out = Vec::new();
    for (name, state) in observed.groups() {
        let mut found = Vec::new();
        if state.held() > 0 {
            found.extend(state.records().filter_map(|record| slot::forbidden(record)));
        }
        unaccounted(state, None, fence, &mut found);
        found.retain(|drift| drift.repair == super::Repair::Refused);
        sort(&mut found);
        out.extend(found.into_iter().map(|drift| (name.clone(), drift)));
    }
    out
}

fn sort(drifts: &mut Vec<Drift>) {
    drifts.sort_unstable_by(|a, b| {
        let key = |d: &Drift| (d.kind, d.repair);
        (&a.subject, key(a), &a.expected, &a.found).cmp(&(
            &b.subject,
            key(b),
            &b.expected,
            &b.found,
        ))
    });
    // A provider may list the same lease twice.
    drifts.dedup();
}

/// Reports providers in use whose last listing is missing or partial.
fn providers(observed: &ClusterState, desired: &ClusterShape, out: &mut Vec<Drift>) {
    let wanted = desired.groups().filter(|g| g.count > 0).map(|g| &g.spec.provider);
    let known = observed.providers().keys();
    let used: BTreeSet<&ProviderName> = wanted.chain(known).collect_tree();
    for name in used {
        let state = observed.providers().get(name);
        let trouble = state.and_then(|state| state.trouble.as_ref());
        let partial = state.is_some_and(|state| state.partial);
        let (kind, found, reason) = match trouble {
            Some(why) if partial => (
                DriftKind::PartlyObserved,
                why.to_string(),
                "the provider listed only some of its nodes; the others are assumed to exist",
            ),
            Some(why) => (
                DriftKind::Unobserved,
                why.to_string(),
                "the provider could not be listed, so the state of its nodes is unknown",
            ),
            None if state.is_none_or(|state| state.listed_at.is_none()) => (
                DriftKind::Unobserved,
                String::from("no listing yet"),
                "the provider has not been listed, so the state of its nodes is unknown",
            ),
            None => continue,
        };
        let both = ("a complete listing", found);
        out.push(Drift::new(DriftSubject::Provider(name.clone()), kind, both, reason));
    }
}

fn group(
    name: &GroupId,
    spec: Option<&RunNodeGroupSpec>,
    state: Option<&GroupState>,
    out: &mut Vec<Drift>,
) {
    let subject = || DriftSubject::Group(name.clone());
    if let Some(hold) = state.and_then(GroupState::hold) {
        let doubt = match hold.code {
            // These holds do not put the observations in doubt.
            HoldCode::UpdateStalled
            | HoldCode::IrreversibleHook
            | HoldCode::RestoredHealthFailed
            | HoldCode::PlanningIncomplete
            | HoldCode::HandedOver => None,
            HoldCode::MassUnhealthy => Some((
                DriftKind::MassUnhealthy,
                "too many nodes appear unhealthy at once to replace them safely",
            )),
            HoldCode::CrashLoop
            | HoldCode::Refused
            | HoldCode::CleanupRefused
            | HoldCode::Implausible
            | HoldCode::Unrecognised
            | HoldCode::NewerFence
            | HoldCode::DuplicateIdentity
            | HoldCode::ExitUnknown
            | HoldCode::HookUnknown => Some((
                DriftKind::Implausible,
                "too many nodes went missing at once to trust the listing",
            )),
        };
        if let Some((kind, reason)) = doubt {
            let both = (
                Value::reworded("a plausible observation", "a believable observation"),
                hold.text.to_string(),
            );
            out.push(Drift::new(subject(), kind, both, reason).of_hold());
        }
    }
    let count = spec.map_or(0, |spec| spec.count);
    let existing = state.map_or(0, |g| g.owning().saturating_add(g.strays()));
    // A stopped slot keeps its lease if it has one, but does not need one.
    let least = spec.map_or(0, RunNodeGroupSpec::count_on);
    if !(least..=count).contains(&existing) {
        let both = (format!("{count} nodes"), format!("{existing} at the providers"));
        out.push(Drift::new(
            subject(),
            DriftKind::Replicas,
            both,
            "the number of nodes differs from the declared count",
        ));
    }
    slots(name, spec, state, out);
}

fn slots(
    name: &GroupId,
    spec: Option<&RunNodeGroupSpec>,
    state: Option<&GroupState>,
    out: &mut Vec<Drift>,
) {
    let count = spec.map_or(0, |spec| spec.count);
    for record in state.into_iter().flat_map(GroupState::records) {
        let wanted = spec.filter(|spec| record.slot.index < spec.count);
        slot::of_record(record, wanted, out);
    }
    let known = |index: u32| state.is_some_and(|state| state.record(index).is_some());
    let missing = (0..count).filter(|index| !known(*index));
    out.extend(missing.map(|index| slot::missing(LogicalNodeId::new(name.clone(), index))));
}

/// Reports leases without a record: duplicates, those of a newer driver, and other orphans.
fn unaccounted(
    state: &GroupState,
    desired: Option<&ClusterShape>,
    fence: Option<Fence>,
    out: &mut Vec<Drift>,
) {
    let mut locations: BTreeMap<(u32, Uuid), BTreeSet<(&ProviderName, &str)>> = BTreeMap::new();
    for (provider, owned) in state.orphans().filter(|(_, owned)| !owned.site.unproven) {
        let identity = (owned.slot.index, owned.attempt);
        locations.entry(identity).or_default().insert((provider, owned.lease.id.as_str()));
    }
    for (provider, owned) in state.orphans() {
        let subject = DriftSubject::Slot(owned.slot.clone());
        let found = Value::reworded(format!("{provider} has "), format!("{provider} holds "))
            .and(&owned.description());
        let copies = locations.get(&(owned.slot.index, owned.attempt)).map_or(0, BTreeSet::len);
        let record = state.record(owned.slot.index);
        let recorded = record.filter(|record| record.attempt.uuid == owned.attempt);
        let recorded = recorded.and_then(|record| record.stage.lease());
        let held = record.and_then(|record| record.hold.as_ref());
        let of_record = record.is_some_and(|record| record.attempt.uuid == owned.attempt);
        if of_record && held.is_some_and(|hold| hold.code == HoldCode::DuplicateIdentity) {
            // The hold already reports both leases.
            continue;
        }
        if fence.is_some_and(|ours| owned.fence > ours) {
            let ours = fence.map(|fence| fence.to_string()).unwrap_or_default();
            let expected =
                Value::reworded(format!("term {ours} at most"), format!("fence {ours} at most"));
            let theirs = owned.fence;
            let both = (
                expected,
                found.and_reworded(&format!(", term {theirs}"), &format!(", fence {theirs}")),
            );
            let reason = "a driver that this journal does not know created the node; check that \
                the state directory, and any [store] and its prefix, are those of the run";
            out.push(Drift::new(subject, DriftKind::Fence, both, reason));
        } else if !owned.site.unproven && (recorded.is_some() || copies > 1) {
            let expected = recorded.map_or_else(
                || "one lease".into(),
                |lease| {
                    Value::reworded(
                        format!("only lease {}", lease.id),
                        format!("lease {} alone", lease.id),
                    )
                },
            );
            let reason = "two leases have the same attempt id";
            out.push(Drift::new(subject, DriftKind::DuplicateIdentity, (expected, found), reason));
        } else {
            let both =
                (Value::reworded("only tracked leases", "only what a record accounts for"), found);
            let wanted = desired.and_then(|desired| desired.wanted(&owned.slot));
            let other = wanted.is_some_and(|wanted| owned.is_other_than(wanted.revision));
            let reason = if !other && desired.is_some_and(|it| is_awaited(state, it, owned)) {
                "the lease is not tracked yet, but matches its slot and will be adopted"
            } else if owned.site.spent {
                "the untracked lease has exited, and blocks its name until you remove it"
            } else if other {
                "the untracked lease has another revision; it is counted but left alone"
            } else {
                "the lease is not tracked; it is counted but left alone"
            };
            out.push(Drift::new(subject, DriftKind::Unmanaged, both, reason));
        }
    }
}

/// Whether `owned` has the attempt id that its slot is about to get, and so will be adopted.
fn is_awaited(state: &GroupState, desired: &ClusterShape, owned: &OwnedLease) -> bool {
    let wanted = desired.wanted(&owned.slot).filter(|_| state.record(owned.slot.index).is_none());
    wanted.is_some_and(|wanted| {
        let first =
            desired.stamp(wanted, owned.slot.clone(), desired.generation, AttemptOrdinal::new(1));
        state.adoptable_orphan(&first.spec.provider, first.attempt.uuid) == Some(owned)
    })
}
