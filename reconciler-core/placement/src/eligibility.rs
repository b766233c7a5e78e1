//! Decides whether a group may use a location at all, whatever is running there.

use alloc::{string::String, vec::Vec};
use core::fmt;

use super::{
    data::{has_data, volume_elsewhere},
    usage::unplaced,
};
use crate::{
    desired::{ClusterShape, GroupKind, Location, Placement, PortSpec, RunNodeGroupSpec, SiteMark},
    id::GroupId,
    observed::{ClusterState, GroupState, NodeRecord},
    ownership::Resource,
};

/// The reason that a node does not go to a location.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Rejection<'a> {
    /// It is not in the file, or its provider is not in the group's list.
    Unlisted,
    /// It lacks a required label.
    Label {
        key: &'a str,
        values: &'a [String],
    },
    Marked(SiteMark),
    Unreachable,
    /// The slot's data is at another location.
    Data,
    /// The provider answered a create with "no capacity".
    Refused,
    /// Another node there has this fixed port.
    Port(PortSpec),
    /// It has fewer GPUs than one node needs.
    FewGpus {
        needed: u32,
        total: usize,
    },
    /// Its GPUs are not known, for this reason.
    UnknownGpus(&'a str),
    /// The site, or else its provider as a whole, is short of a resource.
    Full {
        resource: Resource,
        needed: u64,
        free: u64,
        total: u64,
        is_shared: bool,
    },
}

impl fmt::Display for Rejection<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Unlisted => f.write_str("is not among the group's hosts and providers"),
            Self::Label { key, values } => {
                write!(f, "lacks the label {key} = {}", values.join(" or "))
            }
            Self::Marked(mark) => write!(f, "is {}", mark.as_str()),
            Self::Unreachable => f.write_str("is unreachable"),
            Self::Data => f.write_str("does not have the node's data"),
            Self::Refused => f.write_str("reported no capacity"),
            Self::FewGpus { needed, total } => {
                write!(f, "has too few GPUs ({needed} needed, {total} found)")
            }
            Self::UnknownGpus(why) => write!(f, "has unknown GPUs ({why})"),
            Self::Port(port) => write!(f, "has another node on {}", port.describe()),
            Self::Full { resource, needed, free, total, is_shared } => {
                let what = if is_shared { "belongs to a full provider" } else { "is full" };
                let [needed, free, total] = [needed, free, total].map(|n| resource.text(n));
                write!(f, "{what} ({}: {needed} needed, {free} of {total} free)", resource.as_str())
            }
        }
    }
}

/// The first label that `group` requires and `location` lacks.
pub(super) fn unmet<'a>(
    placement: &'a Placement,
    group: &GroupId,
    location: &Location,
) -> Option<Rejection<'a>> {
    let mut required = placement.groups.get(group)?.require.iter();
    let (key, values) = required.find(|(key, values)| {
        !placement.label(location, key).is_some_and(|found| values.iter().any(|it| it == found))
    })?;
    Some(Rejection::Label { key, values })
}

/// The reason that no node of `group` may start at a listed `location`. A node whose data is there
/// (`is_home`) ignores labels and a cordon.
pub fn barred<'a>(
    observed: &ClusterState,
    placement: &'a Placement,
    group: &GroupId,
    location: &Location,
    is_home: bool,
) -> Option<Rejection<'a>> {
    let mark = placement.mark(location).filter(|mark| !is_home || *mark == SiteMark::Abandoned);
    unmet(placement, group, location)
        .filter(|_| !is_home)
        .or(mark.map(Rejection::Marked))
        .or_else(|| observed.is_unreachable(location).then_some(Rejection::Unreachable))
}

/// Which nodes must leave a location.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Eviction {
    WithoutData,
    All,
    /// Their volume is on another host. A job that has completed stays.
    Unfinished,
}

fn eviction(shape: &ClusterShape, group: &RunNodeGroupSpec, at: &Location) -> Option<Eviction> {
    let (placement, name) = (shape.placement(), &group.group);
    if volume_elsewhere(shape, &group.spec, at.site.as_deref()).is_some() {
        return Some(Eviction::Unfinished);
    }
    // A job that moved would run again.
    if group.policy.kind == GroupKind::Job {
        return None;
    }
    let mark = placement.mark(at);
    let is_listed = placement.providers_of(name, &group.spec).contains(&at.provider);
    if !is_listed || mark == Some(SiteMark::Abandoned) {
        return Some(Eviction::All);
    }
    let is_closed = mark == Some(SiteMark::Draining) || unmet(placement, name, at).is_some();
    is_closed.then_some(Eviction::WithoutData)
}

/// True if `record` is an up-to-date node of `group` that must move to another location.
#[doc(hidden)]
pub fn is_misplaced(shape: &ClusterShape, group: &RunNodeGroupSpec, record: &NodeRecord) -> bool {
    let spec = &record.spec;
    let counts = spec.is_placed() || shape.placement().groups.contains_key(&group.group);
    if !counts || spec.awaits_place() || record.revision != group.revision {
        return false;
    }
    // The run of a scheduled job ends where it began, and the next one is placed again.
    let moves = shape.schedule(&group.group).is_none();
    let eviction = spec.location().filter(|_| moves).and_then(|at| eviction(shape, group, &at));
    eviction.is_some_and(|eviction| match eviction {
        Eviction::WithoutData => !has_data(shape, record),
        Eviction::All => true,
        Eviction::Unfinished => !record.is_completed(),
    })
}

/// The nodes of `group` that must move: their host is drained, or the group's rules no longer allow
/// their location. The records are read only if some location has to be left.
pub fn misplaced<'a>(
    shape: &'a ClusterShape,
    group: &'a RunNodeGroupSpec,
    state: &'a GroupState,
) -> impl Iterator<Item = &'a NodeRecord> {
    let is_closed = |at: &&Location| eviction(shape, group, at).is_some();
    let used = state.occupancy.iter().map(|(at, _)| at);
    // Nodes that are older than the group's rules are on its own provider.
    let has_older = shape.placement().groups.contains_key(&group.group) && unplaced(state) > 0;
    let own = has_older.then(|| Location::new(group.spec.provider.clone(), None));
    let closed: Vec<_> = used.chain(&own).filter(is_closed).cloned().collect();
    let records = (!closed.is_empty()).then(|| state.records()).into_iter().flatten();
    let wanted =
        records.map(AsRef::as_ref).take_while(|it: &&NodeRecord| it.slot.index < group.count);
    wanted.filter(move |record| {
        let here = (&record.spec.provider, record.spec.site());
        closed.iter().any(|at| (&at.provider, at.site.as_deref()) == here)
            && is_misplaced(shape, group, record)
    })
}
