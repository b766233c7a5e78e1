//! The candidate locations of one group: which of them a node fits, and which is best.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    vec::Vec,
};

use super::{
    data,
    eligibility::{Rejection, barred},
    gpus::{self, Devices},
    usage::{Account, Usage, unplaced},
};
use crate::{
    desired::{ClusterShape, Location, NodeSpec, PortSpec, SiteMark},
    id::{GroupId, LogicalNodeId},
    observed::{ClusterState, NodeRecord},
    ownership::Demand,
    util::tree::CollectTree as _,
};

/// One location of a group.
pub(super) struct Candidate<'a> {
    pub(super) location: Location,
    account: Account,
    /// The position of its provider in the group's list.
    rank: usize,
    /// Why a node may not start here, and why it may not even if its data is here.
    barred: [Option<Rejection<'a>>; 2],
    /// The GPUs that its nodes can have without waiting, if the group is assigned any there.
    gpus: Option<u64>,
    /// How many of those other programs are using.
    occupied_gpus: u64,
    /// For each label to spread over, the position of its value here in [`Candidates::domains`].
    domains: Vec<Option<usize>>,
    /// The number of the group's nodes here.
    nodes: u64,
    /// The spec that the attempts placed here in this pass share.
    spec: Option<Arc<NodeSpec>>,
}

/// What is known about the slot that needs a location.
#[derive(Default)]
pub(super) struct Need<'r> {
    /// The locations of its data. With more than one, it cannot run.
    pub(super) homes: Vec<Location>,
    /// The room that the new attempt takes over from the one that it follows.
    freed: Option<(Account, Demand)>,
    /// The site of that attempt, where the slot gives up its fixed ports.
    left: Option<&'r str>,
    refused: &'r [Location],
    /// The candidates that the slot's own attempts are on. They do not count against spreading.
    own: Vec<usize>,
    /// The slot, if it needs fixed ports. Those that it has itself are not in its way.
    with_ports: Option<LogicalNodeId>,
}

impl Need<'_> {
    /// True if any new slot of the group would get the same answer.
    pub(super) const fn is_plain(&self) -> bool {
        self.homes.is_empty()
            && self.freed.is_none()
            && (self.with_ports.is_none() || self.own.is_empty())
    }
}

/// A node of a group that a pass has placed at a location, or has taken from it.
#[derive(Clone, Copy)]
pub(super) enum Shift {
    Arrives(Account),
    Leaves(Account),
}

/// The locations of one revision of a group, with the number of its nodes at each.
pub(super) struct Candidates<'a> {
    shape: &'a ClusterShape,
    spec: Arc<NodeSpec>,
    pub(super) all: Vec<Candidate<'a>>,
    /// The number of the group's nodes for each value of each label to spread over.
    domains: Vec<u64>,
    /// The locations of the volumes that the nodes mount.
    volumes: Vec<Location>,
    /// The fixed ports of the nodes.
    ports: Vec<PortSpec>,
    /// True until the providers have been asked for their GPUs. A node would otherwise overflow to
    /// a rented machine in the meantime.
    awaits_gpus: bool,
    is_scheduled: bool,
    /// How many of the group's shifts are counted here.
    counted: usize,
    /// The shifts that were made here and are not published yet.
    made: Vec<Shift>,
}

impl<'a> Candidates<'a> {
    pub(super) fn new(
        observed: &'a ClusterState,
        shape: &'a ClusterShape,
        group: &GroupId,
        spec: &Arc<NodeSpec>,
        usage: &mut Usage<'_>,
    ) -> Self {
        let placement = shape.placement();
        let spread = placement.groups.get(group).map_or(&[][..], |rules| &rules.spread);
        let ranked = placement.providers_of(group, spec).iter().enumerate();
        let locations: Vec<_> = ranked
            .flat_map(|(rank, name)| {
                placement.locations(name).into_iter().map(move |it| (rank, it))
            })
            .collect();
        let mut values = BTreeMap::new();
        let mut all = Vec::with_capacity(locations.len());
        for (rank, location) in &locations {
            let domain = |key| {
                let next = values.len();
                Some(*values.entry((key, placement.label(location, key)?)).or_insert(next))
            };
            let gpus = gpu_room(observed, shape, spec, location);
            all.push(Candidate {
                gpus: gpus.unwrap_or_default(),
                occupied_gpus: gpus::occupied(observed, shape, (group, spec), location),
                domains: spread.iter().map(AsRef::<str>::as_ref).map(domain).collect(),
                account: usage.account(location),
                location: location.clone(),
                rank: *rank,
                barred: [false, true]
                    .map(|it| barred(observed, placement, group, location, it).or(gpus.err())),
                nodes: 0,
                spec: None,
            });
        }
        let (spec, domains) = (Arc::clone(spec), alloc::vec![0; values.len()]);
        let (volumes, ports) = (data::of_volumes(observed, shape, &spec), spec.fixed_ports());
        let is_unasked =
            |at: &Location| observed.gpu_surveys(&at.provider).is_some_and(BTreeMap::is_empty);
        let awaits_gpus = spec.shape.gpus.is_some()
            && !observed.is_dry_run()
            && locations.iter().any(|(_, at)| is_unasked(at));
        let mut candidates = Self {
            shape,
            awaits_gpus,
            is_scheduled: shape.schedule(group).is_some(),
            spec,
            all,
            domains,
            volumes,
            ports,
            counted: 0,
            made: Vec::new(),
        };
        if let Some(state) = observed.group(group) {
            let home = Location::new(candidates.spec.provider.clone(), None);
            let mut nodes: BTreeMap<_, _> =
                state.occupancy.iter().map(|(at, it)| (at, it.nodes)).collect_tree();
            let earlier = nodes.entry(&home).or_default();
            *earlier = earlier.saturating_add(unplaced(state));
            for (n, (_, location)) in locations.iter().enumerate() {
                let present = nodes.get(location).copied().unwrap_or(0);
                candidates.count(n, |nodes| nodes.saturating_add(present));
            }
        }
        candidates
    }

    fn count(&mut self, n: usize, change: impl Fn(u64) -> u64) {
        let Some(candidate) = self.all.get_mut(n) else { return };
        candidate.nodes = change(candidate.nodes);
        for domain in candidate.domains.iter().flatten() {
            self.domains.get_mut(*domain).into_iter().for_each(|nodes| *nodes = change(*nodes));
        }
    }

    /// Counts the shifts that other revisions of the group have published since the last call.
    pub(super) fn catch_up(&mut self, shifts: &[Shift]) {
        shifts.get(self.counted..).into_iter().flatten().for_each(|shift| self.apply(*shift));
        self.counted = shifts.len();
    }

    /// Appends the shifts that were made here since [`Self::catch_up`].
    pub(super) fn publish(&mut self, shifts: &mut Vec<Shift>) {
        shifts.append(&mut self.made);
        self.counted = shifts.len();
    }

    fn apply(&mut self, shift: Shift) {
        let (Shift::Arrives(account) | Shift::Leaves(account)) = shift;
        let Some(n) = self.all.iter().position(|it| it.account == account) else { return };
        match shift {
            Shift::Arrives(_) => self.count(n, |nodes| nodes.saturating_add(1)),
            Shift::Leaves(_) => self.count(n, |nodes| nodes.saturating_sub(1)),
        }
    }

    pub(super) fn find(&self, location: &Location) -> Option<usize> {
        self.all.iter().position(|candidate| candidate.location == *location)
    }

    /// The number of locations that the rules leave to choose from.
    pub(super) fn choices(&self) -> usize {
        let open = self.all.iter().filter(|it| matches!(it.barred, [None, _]));
        if self.volumes.is_empty() { open.count() } else { 0 }
    }

    /// The need of `slot`, whose record is `present`, for an attempt that `follows` another one.
    pub(super) fn need<'r>(
        &self,
        slot: &LogicalNodeId,
        present: Option<&NodeRecord>,
        follows: Option<&'r NodeRecord>,
        usage: &mut Usage<'_>,
    ) -> Need<'r> {
        let mut homes = self.volumes.clone();
        // The results of such a job come home, and its checkpoint follows it.
        let has_outputs =
            self.shape.settings(&slot.group).is_some_and(|own| own.job.outputs.is_some());
        if homes.is_empty() && !(has_outputs && self.spec.shape.gpus.is_some()) {
            homes.extend(data::of_slot(self.shape, slot, present).filter(|it| self.may_stay(it)));
        }
        let attempts = present.into_iter().flat_map(NodeRecord::attempts);
        let attempts = attempts.filter(|one| !one.spec.awaits_place());
        Need {
            homes,
            with_ports: (!self.ports.is_empty()).then(|| slot.clone()),
            freed: follows.and_then(|record| usage.share(&record.spec)),
            left: follows.and_then(|record| record.spec.site()),
            refused: follows.map_or(&[], NodeRecord::refusals),
            own: attempts.filter_map(|one| self.find(&one.spec.location()?)).collect(),
        }
    }

    /// True if data at `location` keeps its node there. An operator has given it up otherwise.
    fn may_stay(&self, location: &Location) -> bool {
        self.find(location).is_some()
            && self.shape.placement().mark(location) != Some(SiteMark::Abandoned)
    }

    /// The reason that a node with `need` does not go to `candidate`, if there is one.
    pub(super) fn rejection(
        &self,
        candidate: &Candidate<'a>,
        need: &Need<'_>,
        usage: &Usage<'_>,
    ) -> Option<Rejection<'a>> {
        if need.homes.iter().any(|home| *home != candidate.location) {
            return Some(Rejection::Data);
        }
        let ([new, at_home], demand) = (candidate.barred, Demand::of(&self.spec.shape));
        let barred = if need.homes.is_empty() { new } else { at_home };
        let port = || {
            let slot = need.with_ports.as_ref()?;
            usage.taken_port(candidate.location.site.as_deref()?, slot, &self.ports)
        };
        barred
            .or_else(|| port().map(Rejection::Port))
            .or_else(|| usage.shortage(candidate.account, demand, need.freed))
            .or_else(|| need.refused.contains(&candidate.location).then_some(Rejection::Refused))
    }

    /// The best candidate. One that reported no capacity is tried again only if no other is left.
    pub(super) fn best(&self, need: &Need<'_>, usage: &Usage<'_>) -> Option<usize> {
        if self.awaits_gpus {
            return None;
        }
        let open = self.all.iter().enumerate().filter_map(|(n, candidate)| {
            let rejection = self.rejection(candidate, need, usage);
            let is_refused = rejection == Some(Rejection::Refused);
            (is_refused || rejection.is_none()).then_some((
                (is_refused, self.missing_gpus(candidate, need, usage, 0)),
                n,
                candidate,
            ))
        });
        let load = |n: usize, candidate: &Candidate<'_>| {
            let own = u64::try_from(need.own.iter().filter(|own| **own == n).count()).unwrap_or(0);
            let all = if self.is_scheduled {
                usage.nodes(candidate.account)
            } else {
                usage.lasting_nodes(candidate.account)
            };
            // Other programs decide between hosts, but are no reason to go to the next provider and pay.
            let waits = self.missing_gpus(candidate, need, usage, candidate.occupied_gpus);
            (
                candidate.rank,
                waits,
                candidate.nodes.saturating_sub(own),
                all.saturating_sub(own),
                own == 0,
            )
        };
        let best = open.min_by(|(a_delay, a, one), (b_delay, b, other)| {
            a_delay
                .cmp(b_delay)
                .then_with(|| self.crowding(one, need).cmp(self.crowding(other, need)))
                .then_with(|| load(*a, one).cmp(&load(*b, other)))
        });
        best.map(|(_, n, _)| n)
    }

    /// The best candidate, if a node with `need` would get its GPUs there at once.
    pub(super) fn with_free_gpus(&self, need: &Need<'_>, usage: &Usage<'_>) -> Option<usize> {
        let best = self.best(need, usage)?;
        let candidate = self.all.get(best)?;
        let is_free = self.rejection(candidate, need, usage).is_none()
            && candidate.gpus.is_some()
            && self.missing_gpus(candidate, need, usage, candidate.occupied_gpus) == 0;
        is_free.then_some(best)
    }

    /// The number of GPUs that other nodes must give up before this one can start at `candidate`,
    /// if `occupied` of them are out of the question.
    fn missing_gpus(
        &self,
        candidate: &Candidate<'_>,
        need: &Need<'_>,
        usage: &Usage<'_>,
        occupied: u64,
    ) -> u64 {
        let Some(room) = candidate.gpus else { return 0 };
        let room = room.saturating_sub(occupied);
        let freed = need.freed.filter(|(account, _)| *account == candidate.account);
        let others = usage
            .gpus(candidate.account)
            .saturating_sub(freed.map_or(0, |(_, demand)| demand.gpus));
        others.saturating_add(Demand::of(&self.spec.shape).gpus).saturating_sub(room)
    }

    /// For each label to spread over, the other nodes that have the candidate's value. A candidate
    /// without the label comes last.
    fn crowding(&self, candidate: &Candidate<'_>, need: &Need<'_>) -> impl Iterator<Item = u64> {
        candidate.domains.iter().map(move |domain| {
            let Some(nodes) = domain.and_then(|it| self.domains.get(it)) else { return u64::MAX };
            let own = need.own.iter().filter_map(|n| self.all.get(*n));
            own.filter(|it| it.domains.contains(domain)).fold(*nodes, |n, _| n.saturating_sub(1))
        })
    }

    /// Reserves candidate `n` for the rest of the pass, and returns the spec of an attempt there.
    pub(super) fn reserve(
        &mut self,
        n: usize,
        need: &Need<'_>,
        usage: &mut Usage<'_>,
    ) -> Option<Arc<NodeSpec>> {
        if let Some((account, demand)) = need.freed {
            usage.take(account, demand);
            if self.is_scheduled {
                usage.take_scheduled(account);
            }
            self.apply(Shift::Leaves(account));
            self.made.push(Shift::Leaves(account));
        }
        self.count(n, |nodes| nodes.saturating_add(1));
        let Candidate { location, account, spec, .. } = self.all.get_mut(n)?;
        self.made.push(Shift::Arrives(*account));
        usage.add(*account, Demand::of(&self.spec.shape));
        if self.is_scheduled {
            usage.add_scheduled(*account, 1);
        }
        if let Some(slot) = &need.with_ports {
            if let Some(site) = need.left {
                usage.release_ports(site, slot);
            }
            if let Some(site) = &location.site {
                usage.hold_ports(site, slot, &self.ports);
            }
        }
        Some(Arc::clone(spec.get_or_insert_with(|| Arc::new(self.spec.at(location)))))
    }
}

/// The value of [`Candidate::gpus`], or the reason that a node with `spec` cannot get its GPUs.
fn gpu_room<'a>(
    observed: &'a ClusterState,
    shape: &ClusterShape,
    spec: &NodeSpec,
    at: &Location,
) -> Result<Option<u64>, Rejection<'a>> {
    let Some(needed) = spec.shape.gpus else { return Ok(None) };
    match Devices::at(observed, shape, at) {
        Devices::Unmanaged => Ok(None),
        Devices::Unknown(why) => Err(Rejection::UnknownGpus(why)),
        Devices::Listed(all) => {
            let total = all.iter().collect_tree::<BTreeSet<_>>().len();
            if total < needed as usize {
                return Err(Rejection::FewGpus { needed, total });
            }
            Ok(Some(gpus::returned(observed, shape, at).saturating_add(all.len() as u64)))
        }
    }
}
