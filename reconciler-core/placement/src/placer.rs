//! Places the attempts of one pass, and keeps count so that they do not take the same room.

use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};
use core::{cell::RefCell, cmp::Reverse};

use super::{
    candidates::{Candidates, Shift},
    eligibility::barred,
    gpus::{Holders, assigns_gpus},
    report::{NoPlace, no_place},
    usage::Usage,
};
use crate::{
    desired::{ClusterShape, GroupKind, Location, NodeSpec, RunNodeGroupSpec},
    id::{AttemptId, AttemptOrdinal, GroupId, LogicalNodeId, RevisionDigest},
    observed::{ClusterState, NodeRecord, ProviderMetadata},
    ownership::Demand,
    redact::Redacted,
};

/// A new attempt that needs a location.
#[derive(Clone, Copy)]
pub struct Request<'r> {
    #[doc(hidden)]
    pub slot: &'r LogicalNodeId,
    /// The spec as its group declares it.
    #[doc(hidden)]
    pub spec: &'r Arc<NodeSpec>,
    #[doc(hidden)]
    pub revision: RevisionDigest,
    /// The attempt without a lease whose room the new one takes over.
    #[doc(hidden)]
    pub follows: Option<&'r NodeRecord>,
}

/// The placements of one pass. It computes nothing until the first attempt needs a location.
#[doc(hidden)]
pub struct Placer<'a> {
    pub observed: &'a ClusterState,
    pub shape: &'a ClusterShape,
    books: RefCell<Option<Books<'a>>>,
    gpus: RefCell<Option<Holders>>,
    /// The group of each slot that has no record, with the slot's location in its spec.
    starts: RefCell<Option<BTreeMap<LogicalNodeId, Arc<RunNodeGroupSpec>>>>,
}

struct Books<'a> {
    usage: Usage<'a>,
    groups: BTreeMap<GroupId, GroupBooks<'a>>,
}

#[derive(Default)]
struct GroupBooks<'a> {
    /// The candidates of each revision, and the answer for any new slot once they are all full.
    revisions: BTreeMap<RevisionDigest, (Candidates<'a>, Option<NoPlace>)>,
    /// The placements of all revisions in this pass, since nodes are spread as one group.
    shifts: Vec<Shift>,
}

impl<'a> Placer<'a> {
    #[doc(hidden)]
    pub const fn new(observed: &'a ClusterState, shape: &'a ClusterShape) -> Self {
        Self {
            observed,
            shape,
            books: RefCell::new(None),
            gpus: RefCell::new(None),
            starts: RefCell::new(None),
        }
    }

    /// True if `group` has or needs placed nodes.
    #[doc(hidden)]
    pub fn concerns(&self, group: &GroupId) -> bool {
        let placement = self.shape.placement();
        self.observed.group(group).is_some_and(|state| !state.occupancy.is_empty())
            || self.shape.group(group).is_some_and(|it| placement.places(group, &it.spec))
    }

    fn with_books<T>(&self, read: impl FnOnce(&mut Books<'a>) -> T) -> T {
        let open =
            || Books { usage: Usage::of(self.observed, self.shape), groups: BTreeMap::new() };
        read(self.books.borrow_mut().get_or_insert_with(open))
    }

    pub(super) fn with_candidates<T>(
        &self,
        (group, revision, spec): (&GroupId, RevisionDigest, &Arc<NodeSpec>),
        read: impl FnOnce(&mut Candidates<'a>, &mut Option<NoPlace>, &mut Usage<'a>) -> T,
    ) -> T {
        self.with_books(|Books { usage, groups }| {
            let new = || (Candidates::new(self.observed, self.shape, group, spec, usage), None);
            let GroupBooks { revisions, shifts } = groups.entry(group.clone()).or_default();
            let (candidates, full) = revisions.entry(revision).or_insert_with(new);
            candidates.catch_up(shifts);
            let result = read(candidates, full, usage);
            candidates.publish(shifts);
            result
        })
    }

    /// Chooses and reserves a location, and returns the spec of the attempt there.
    #[doc(hidden)]
    pub fn place(&self, request: Request<'_>) -> Result<Arc<NodeSpec>, NoPlace> {
        self.place_at(request, None)
    }

    /// Reserves the GPUs of a new attempt that has its location, or says what it waits for. The
    /// result is empty if there are none to assign.
    #[doc(hidden)]
    pub fn assign_gpus(&self, slot: &LogicalNodeId, spec: &NodeSpec) -> Result<Vec<u32>, Redacted> {
        let needs_any = spec.shape.gpus.is_some() && spec.assigned_gpus().is_empty();
        if !needs_any || self.observed.gpu_surveys(&spec.provider).is_none() {
            return Ok(Vec::new());
        }
        let mut holders = self.gpus.borrow_mut();
        let holders = holders.get_or_insert_with(|| Holders::of(self.observed));
        if spec.is_together() {
            holders.fit_whole((self.observed, self.shape), &slot.group)?;
        }
        holders.assign((self.observed, self.shape), slot, spec)
    }

    /// True if the attempt `record`, which waits for GPUs, can have them at another location. They are
    /// then reserved for the rest of the pass.
    #[doc(hidden)]
    pub fn reserve_gpus_elsewhere(&self, record: &NodeRecord, declared: &Arc<NodeSpec>) -> bool {
        let slot = &record.slot;
        self.with_candidates((&slot.group, record.revision, declared), |candidates, _, usage| {
            let need = candidates.need(slot, Some(record), Some(record), usage);
            let own = record.spec.location().and_then(|location| candidates.find(&location));
            let free = candidates.with_free_gpus(&need, usage).filter(|free| Some(*free) != own);
            free.and_then(|free| candidates.reserve(free, &need, usage)).is_some()
        })
    }

    /// Like [`Self::place`], but takes the location where the attempt `exists` already.
    fn place_at(
        &self,
        Request { slot, spec, revision, follows }: Request<'_>,
        exists: Option<Location>,
    ) -> Result<Arc<NodeSpec>, NoPlace> {
        let present = self.observed.record(slot).map(AsRef::as_ref);
        self.with_candidates((&slot.group, revision, spec), |candidates, full, usage| {
            let need = candidates.need(slot, present, follows, usage);
            let exists = exists.and_then(|location| candidates.find(&location));
            if let Some(full) = full.as_ref().filter(|_| need.is_plain() && exists.is_none()) {
                return Err(full.clone());
            }
            let best = exists.or_else(|| candidates.best(&need, usage));
            best.and_then(|n| candidates.reserve(n, &need, usage)).ok_or_else(|| {
                let answer = no_place(spec, candidates, &need, usage);
                if need.is_plain() {
                    *full = Some(answer.clone());
                }
                answer
            })
        })
    }

    /// The group of a slot that has no record, with the slot's location in its spec.
    pub fn start(&self, slot: &LogicalNodeId) -> Option<Arc<RunNodeGroupSpec>> {
        self.starts.borrow_mut().get_or_insert_with(|| self.all_starts()).remove(slot)
    }

    /// Places all new slots at once. The groups with the fewest choices and the largest nodes go
    /// first, so that others do not take the only room that they could use.
    fn all_starts(&self) -> BTreeMap<LogicalNodeId, Arc<RunNodeGroupSpec>> {
        let mut groups = Vec::new();
        for group in self.shape.groups() {
            let (name, state) = (&group.group, self.observed.group(&group.group));
            if !self.shape.placement().places(name, &group.spec) {
                continue;
            }
            let is_new = |index: &u32| state.is_none_or(|state| state.record(*index).is_none());
            let new: Vec<u32> = (0..group.count).filter(is_new).collect();
            if !new.is_empty() {
                let of = (name, group.revision, &group.spec);
                let choices = self.with_candidates(of, |candidates, _, _| candidates.choices());
                let Demand { gpus, memory_mib, cpu_millis, .. } = Demand::of(&group.spec.shape);
                // A job can take its turn on a GPU, but a service keeps one.
                let can_wait = group.policy.kind == GroupKind::Job
                    && assigns_gpus(self.observed, self.shape, group);
                groups.push((
                    (can_wait, choices, Reverse((gpus, memory_mib, cpu_millis))),
                    group,
                    new,
                ));
            }
        }
        groups.sort_by_key(|(order, ..)| *order);
        let mut starts = BTreeMap::new();
        for (_, group, new) in groups {
            let mut placed = BTreeMap::new();
            for slot in new.into_iter().map(|index| LogicalNodeId::new(group.group.clone(), index))
            {
                let (spec, revision) = (&group.spec, group.revision);
                let request = Request { slot: &slot, spec, revision, follows: None };
                let spec =
                    self.place_at(request, self.orphan_of(&slot)).unwrap_or_else(|it| it.spec);
                let shared = placed.entry(Arc::as_ptr(&spec)).or_insert_with(|| {
                    Arc::new(RunNodeGroupSpec { spec, ..RunNodeGroupSpec::clone(group) })
                });
                starts.insert(slot, Arc::clone(shared));
            }
        }
        starts
    }

    /// The location of the orphan that the first attempt of `slot` adopts, if there is one.
    fn orphan_of(&self, slot: &LogicalNodeId) -> Option<Location> {
        let (run, born) = (self.shape.uuid, self.shape.generation);
        let first = || AttemptId::derive(run, slot, born, AttemptOrdinal::new(1)).uuid;
        let mut orphans = self.observed.group(&slot.group)?.orphans();
        let (provider, owned) =
            orphans.find(|(_, it)| it.slot == *slot && it.attempt == first())?;
        let site = owned.lease.handle.get(ProviderMetadata::SITE);
        Some(self.shape.placement().locate(provider, site))
    }

    /// True if the location of `record` is still open to any new node of its group.
    pub fn is_open(&self, record: &NodeRecord, declared: &NodeSpec) -> bool {
        let (placement, group) = (self.shape.placement(), &record.slot.group);
        record.spec.location().is_some_and(|at| {
            placement.providers_of(group, declared).contains(&at.provider)
                && placement.declares(&at)
                && barred(self.observed, placement, group, &at, false).is_none()
                && super::volume_elsewhere(self.shape, declared, at.site.as_deref()).is_none()
        })
    }

    /// True if the site at `location` has room only after the nodes that leave it are gone.
    #[doc(hidden)]
    pub fn is_crowded(&self, location: &Location) -> bool {
        // A slot whose room was given away may be wanted again before its node is gone.
        let is_being_left = || {
            let groups = self.observed.groups().filter(|(_, it)| it.deleting() > 0);
            let mut all = groups.flat_map(|(_, it)| it.records()).flat_map(|it| it.attempts());
            all.any(|it| it.deletion.is_some() && it.spec.location().as_ref() == Some(location))
        };
        self.shape.placement().site(location).is_some_and(|site| site.capacity.is_some())
            && self.with_books(|Books { usage, .. }| {
                let account = usage.account(location);
                usage.is_crowded(account) || (usage.is_overbooked(account) && is_being_left())
            })
    }
}
