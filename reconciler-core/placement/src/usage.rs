//! The resources in use at every site and provider during one pass.

use alloc::{collections::BTreeMap, string::String, vec::Vec};

use super::eligibility::Rejection;
use crate::{
    desired::{ClusterShape, Location, NodeSpec, Placement, PortSpec},
    id::{GroupId, LogicalNodeId},
    observed::{ClusterState, GroupState},
    ownership::{Capacity, Demand},
};

/// The positions of a location's own load and of its provider's. They are equal without a site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Account {
    own: usize,
    provider: usize,
}

impl Account {
    fn positions(self) -> impl Iterator<Item = usize> {
        [self.own].into_iter().chain((self.provider != self.own).then_some(self.provider))
    }
}

#[derive(Clone, Copy, Default)]
struct Load {
    capacity: Option<Capacity>,
    /// The attempts that stay.
    used: Demand,
    /// The attempts of slots that are no longer wanted.
    leaving: Demand,
    /// How many of the attempts that stay belong to scheduled jobs.
    scheduled: u64,
}

/// The load of every location, including the attempts that this pass has placed.
pub(super) struct Usage<'a> {
    placement: &'a Placement,
    positions: BTreeMap<Location, usize>,
    loads: Vec<Load>,
    /// The fixed ports of the slots that stay, by the name of their site. A name that two providers
    /// list is one host.
    ports: BTreeMap<String, Vec<(LogicalNodeId, PortSpec)>>,
}

/// The number of a group's attempts that were created without placement.
pub(super) fn unplaced(state: &GroupState) -> u64 {
    let slots = u64::try_from(state.len()).unwrap_or(u64::MAX);
    slots.saturating_add(state.seconds().into()).saturating_sub(state.occupancy.attempts().into())
}

impl<'a> Usage<'a> {
    /// Takes time proportional to the locations of all groups, and to the slots being removed.
    pub(super) fn of(observed: &ClusterState, shape: &'a ClusterShape) -> Self {
        let placement = shape.placement();
        let mut usage = Self {
            placement,
            positions: BTreeMap::new(),
            loads: Vec::new(),
            ports: BTreeMap::new(),
        };
        for (name, state) in observed.groups() {
            usage.count_placed(name, state, shape);
        }
        for group in shape.groups() {
            // A group without placement has no other provider, so all its nodes come first.
            let nodes = match observed.group(&group.group) {
                _ if !placement.places(&group.group, &group.spec) => group.count.into(),
                Some(state) => unplaced(state).min(group.count.into()),
                None => 0,
            };
            let account = usage.account(&Location::new(group.spec.provider.clone(), None));
            usage.add(account, Demand::of(&group.spec.shape).times(nodes));
        }
        usage
    }

    fn count_placed(&mut self, name: &GroupId, state: &GroupState, shape: &ClusterShape) {
        if state.occupancy.is_empty() {
            return;
        }
        for (location, used) in state.occupancy.iter() {
            let account = self.account(location);
            self.add(account, *used);
            if shape.schedule(name).is_some() {
                self.add_scheduled(account, used.nodes);
            }
        }
        self.count_ports(name, state, shape);
        let surplus = state.records_from(shape.group(name).map_or(0, |group| group.count));
        for one in surplus.flat_map(|it| it.attempts()).filter(|it| it.spec.is_placed()) {
            if let Some((account, demand)) = self.share(&one.spec) {
                self.change(account, |load| {
                    (load.used, load.leaving) = (load.used.less(demand), load.leaving.and(demand));
                });
            }
        }
    }

    /// Counts the ports that a group declares now. A node waits for one that an older revision has.
    fn count_ports(&mut self, name: &GroupId, state: &GroupState, shape: &ClusterShape) {
        let Some(group) = shape.group(name) else { return };
        let ports = group.spec.fixed_ports();
        let staying =
            state.records().take_while(|it| !ports.is_empty() && it.slot.index < group.count);
        for one in staying.flat_map(|it| it.attempts()).filter(|it| !it.spec.awaits_place()) {
            if let Some(site) = one.spec.site() {
                self.hold_ports(site, &one.slot, &ports);
            }
        }
    }

    pub(super) fn hold_ports(&mut self, site: &str, slot: &LogicalNodeId, ports: &[PortSpec]) {
        let held = self.ports.entry(site.into()).or_default();
        held.extend(ports.iter().map(|port| (slot.clone(), *port)));
    }

    pub(super) fn release_ports(&mut self, site: &str, slot: &LogicalNodeId) {
        if let Some(held) = self.ports.get_mut(site) {
            held.retain(|(holder, _)| holder != slot);
        }
    }

    /// The first of `ports` that a slot other than `slot` has at `site`.
    pub(super) fn taken_port(
        &self,
        site: &str,
        slot: &LogicalNodeId,
        ports: &[PortSpec],
    ) -> Option<PortSpec> {
        let others = self.ports.get(site)?.iter().filter(|(holder, _)| holder != slot);
        ports.iter().copied().find(|port| others.clone().any(|(_, held)| held.clashes_with(port)))
    }

    pub(super) fn account(&mut self, location: &Location) -> Account {
        let pool = self.placement.pools.get(&location.provider);
        let whole = Location::new(location.provider.clone(), None);
        let provider = self.position(&whole, pool.and_then(|pool| pool.capacity));
        let capacity = self.placement.site(location).and_then(|site| site.capacity);
        Account { own: self.position(location, capacity), provider }
    }

    fn position(&mut self, location: &Location, capacity: Option<Capacity>) -> usize {
        self.positions.get(location).copied().unwrap_or_else(|| {
            let position = self.loads.len();
            self.positions.insert(location.clone(), position);
            self.loads.push(Load { capacity, ..Load::default() });
            position
        })
    }

    /// The resources that an attempt with `spec` occupies, unless it waits.
    pub(super) fn share(&mut self, spec: &NodeSpec) -> Option<(Account, Demand)> {
        let location = spec.location().filter(|_| !spec.awaits_place())?;
        Some((self.account(&location), Demand::of(&spec.shape)))
    }

    pub(super) fn add(&mut self, account: Account, demand: Demand) {
        self.change(account, |load| load.used = load.used.and(demand));
    }

    /// Notes that `nodes` of those that were added belong to a scheduled job.
    pub(super) fn add_scheduled(&mut self, account: Account, nodes: u64) {
        self.change(account, |load| load.scheduled = load.scheduled.saturating_add(nodes));
    }

    pub(super) fn take(&mut self, account: Account, demand: Demand) {
        self.change(account, |load| load.used = load.used.less(demand));
    }

    pub(super) fn take_scheduled(&mut self, account: Account) {
        self.change(account, |load| load.scheduled = load.scheduled.saturating_sub(1));
    }

    fn change(&mut self, account: Account, change: impl Fn(&mut Load)) {
        for position in account.positions() {
            self.loads.get_mut(position).into_iter().for_each(&change);
        }
    }

    /// The number of nodes at a location, of all groups.
    pub(super) fn nodes(&self, account: Account) -> u64 {
        self.loads.get(account.own).map_or(0, |load| load.used.nodes)
    }

    /// Like [`Self::nodes`], without scheduled jobs. Those come and go, and plans leave them out.
    pub(super) fn lasting_nodes(&self, account: Account) -> u64 {
        self.loads.get(account.own).map_or(0, |load| load.used.nodes.saturating_sub(load.scheduled))
    }

    /// The number of GPUs that the nodes at a location ask for.
    pub(super) fn gpus(&self, account: Account) -> u64 {
        self.loads.get(account.own).map_or(0, |load| load.used.gpus)
    }

    /// The reason that `needed` does not fit at a location once `freed` is released.
    pub(super) fn shortage(
        &self,
        account: Account,
        needed: Demand,
        freed: Option<(Account, Demand)>,
    ) -> Option<Rejection<'static>> {
        account.positions().find_map(|position| {
            let load = self.loads.get(position)?;
            let capacity = load.capacity.as_ref()?;
            let freed = freed.filter(|(from, _)| from.positions().any(|it| it == position));
            let used = freed.map_or(load.used, |(_, demand)| load.used.less(demand));
            let resource = capacity.lacks(&used, &needed)?;
            let (total, is_shared) = (capacity.get(resource), position != account.own);
            let free = total.saturating_sub(used.get(resource));
            Some(Rejection::Full { resource, needed: needed.get(resource), free, total, is_shared })
        })
    }

    /// True if the slots that stay at a site need more than its capacity.
    pub(super) fn is_overbooked(&self, account: Account) -> bool {
        self.loads.get(account.own).is_some_and(|load| {
            load.capacity.is_some_and(|it| it.lacks(&Demand::default(), &load.used).is_some())
        })
    }

    /// True if a site holds more than its capacity until the nodes that leave it are gone.
    pub(super) fn is_crowded(&self, account: Account) -> bool {
        self.loads.get(account.own).is_some_and(|load| {
            load.capacity.is_some_and(|it| it.lacks(&load.used, &load.leaving).is_some())
        })
    }
}
