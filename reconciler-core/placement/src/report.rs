//! Describes why a node fits nowhere, and how each of its candidates is judged.

use alloc::{
    format,
    string::{String, ToString},
    sync::Arc,
    vec::Vec,
};

use super::{
    candidates::{Candidates, Need},
    eligibility::Rejection,
    placer::Placer,
    usage::Usage,
};
use crate::{
    desired::{ClusterShape, NodeSpec},
    id::LogicalNodeId,
    observed::ClusterState,
    redact::Redacted,
};

/// The number of rejected candidates that a one-line reason names.
const NAMED: usize = 3;

/// The answer for a node that fits nowhere.
#[derive(Clone, Debug)]
pub struct NoPlace {
    /// The spec of an attempt that waits.
    pub spec: Arc<NodeSpec>,
    /// What it waits for, as a phrase that starts with "a place".
    pub what: Redacted,
    /// True if it waits for a host that is unreachable.
    pub(super) is_temporary: bool,
}

pub(super) fn no_place(
    spec: &NodeSpec,
    candidates: &Candidates<'_>,
    need: &Need<'_>,
    usage: &Usage<'_>,
) -> NoPlace {
    let all = candidates.all.iter();
    let all = all.filter_map(|it| Some((&it.location, candidates.rejection(it, need, usage)?)));
    let mut all: Vec<_> = all.filter(|(_, why)| *why != Rejection::Data).collect();
    // A host with other labels is the least likely to be the one that the reader expected.
    all.sort_by_key(|(_, why)| matches!(why, Rejection::Label { .. }));
    let mut named: Vec<_> = all.iter().take(NAMED).map(|(at, why)| format!("{at} {why}")).collect();
    named.extend(all.len().checked_sub(NAMED).filter(|n| *n > 0).map(|n| format!("and {n} more")));
    let what = match need.homes.as_slice() {
        [] => format!("a place: {}", named.join("; ")),
        [_] => format!("a place next to its data: {}", named.join("; ")),
        [one, other, ..] => format!("a place next to its data, which is on both {one} and {other}"),
    };
    NoPlace {
        spec: Arc::new(spec.waiting(need.homes.first())),
        what: Redacted::new(&what),
        is_temporary: all.iter().any(|(_, why)| *why == Rejection::Unreachable),
    }
}

/// The location of a placed slot, and how every other candidate would be judged for it now.
pub fn facts(
    observed: &ClusterState,
    shape: &ClusterShape,
    slot: &LogicalNodeId,
) -> impl Iterator<Item = (&'static str, String)> {
    let mut facts = Vec::new();
    let Some(present) = observed.record(slot).map(AsRef::as_ref) else { return facts.into_iter() };
    let record = present.attempts().find(|one| one.spec.awaits_place()).unwrap_or(present);
    let gpus: Vec<_> = present.spec.assigned_gpus().iter().map(u32::to_string).collect();
    facts.extend((!gpus.is_empty()).then(|| ("gpus", gpus.join(", "))));
    if !record.spec.is_placed() {
        return facts.into_iter();
    }
    let here = record.spec.location().filter(|_| !record.spec.awaits_place());
    facts.extend(here.as_ref().map(|here| ("placed on", here.to_string())));
    let of = (&slot.group, record.revision, &record.spec.declared());
    Placer::new(observed, shape).with_candidates(of, |candidates, _, usage| {
        let need = candidates.need(slot, Some(present), Some(record), usage);
        facts.extend(need.homes.iter().map(|home| ("data on", home.to_string())));
        if let Some(here) = here.as_ref().filter(|here| candidates.find(here).is_none()) {
            facts.push(("rejected", format!("{here} {}", Rejection::Unlisted)));
        }
        for candidate in &candidates.all {
            let location = &candidate.location;
            match candidates.rejection(candidate, &need, usage) {
                Some(why) => facts.push(("rejected", format!("{location} {why}"))),
                None if here.as_ref() == Some(location) => {}
                None => facts.push(("also fits", location.to_string())),
            }
        }
    });
    facts.into_iter()
}
