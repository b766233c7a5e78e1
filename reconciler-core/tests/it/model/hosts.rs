//! The model's placement: one list of the attempts at all locations, recounted for each choice.
//!
//! It knows capacities in nodes, required labels, spreading over zones, and slot data.

use std::{cell::RefCell, collections::BTreeMap};

use reconciler_core::{
    desired::{ClusterShape, Location, PlacementRules, Site, SiteMark},
    id::{AttemptId, GroupId, LogicalNodeId, ProviderName},
    observed::{ClusterState, DeleteReason, NodeRecord, StageName},
    reconcile::Rule,
};

use super::{
    group::attempts,
    node::{Answer, Cause, act, awaits, has_lease, is_deleting, is_in},
};

/// The only label that generated hosts have.
pub(super) const ZONE: &str = "zone";

/// An attempt that takes room at a location.
struct Occupant {
    slot: LogicalNodeId,
    /// `None` for one that this pass has placed.
    attempt: Option<AttemptId>,
    at: Location,
    /// True if its slot is no longer wanted.
    leaves: bool,
}

/// The locations of a run during one pass.
pub(super) struct Hosts<'a> {
    pub(super) state: &'a ClusterState,
    pub(super) shape: &'a ClusterShape,
    occupants: RefCell<Vec<Occupant>>,
    /// The locations of the slots that have no record, once the first of them has asked.
    firsts: RefCell<Option<BTreeMap<LogicalNodeId, Location>>>,
}

impl<'a> Hosts<'a> {
    pub(super) fn new(state: &'a ClusterState, shape: &'a ClusterShape) -> Self {
        let placed = attempts(state).filter(|one| one.spec.is_placed() && !one.spec.awaits_place());
        let occupants = placed.map(|one| Occupant {
            slot: one.slot.clone(),
            attempt: Some(one.attempt),
            at: one.spec.location().expect("a location"),
            leaves: shape.wanted(&one.slot).is_none(),
        });
        Self { state, shape, occupants: RefCell::new(occupants.collect()), firsts: None.into() }
    }

    fn rules(&self, group: &GroupId) -> Option<&'a PlacementRules> {
        self.shape.placement().groups.get(group)
    }

    fn site(&self, at: &Location) -> Option<&'a Site> {
        self.shape.placement().pools.get(&at.provider)?.sites.get(at.site.as_ref()?)
    }

    fn zone(&self, at: &Location) -> Option<&'a String> {
        self.site(at)?.labels.get(ZONE)
    }

    fn capacity(&self, at: &Location) -> Option<usize> {
        self.site(at)?.capacity?.nodes?.try_into().ok()
    }

    pub(super) fn mark(&self, at: &Location) -> Option<SiteMark> {
        self.shape.placement().mark(at)
    }

    pub(super) fn is_abandoned(&self, record: &NodeRecord) -> bool {
        record.spec.location().and_then(|at| self.mark(&at)) == Some(SiteMark::Abandoned)
    }

    /// Whether the provider has reported the host as unreachable to this driver.
    fn is_down(&self, at: &Location) -> bool {
        let is_listed = |site: &String| self.state.outages().contains_key(&(&at.provider, site));
        self.state.knows_sites_of(&at.provider) && at.site.as_ref().is_some_and(is_listed)
    }

    pub(super) fn has_labels(&self, group: &GroupId, at: &Location) -> bool {
        let zones = self.rules(group).and_then(|rules| rules.require.get(ZONE));
        zones.is_none_or(|zones| self.zone(at).is_some_and(|zone| zones.contains(zone)))
    }

    fn is_open(&self, group: &GroupId, at: &Location) -> bool {
        self.has_labels(group, at) && self.mark(at).is_none() && !self.is_down(at)
    }

    /// The locations of a revision that names `provider`, each with the rank of its provider. A
    /// migration to a provider outside the group's list overrides that list.
    pub(super) fn listed(
        &self,
        group: &GroupId,
        provider: &ProviderName,
    ) -> Vec<(usize, Location)> {
        let Some(rules) = self.rules(group) else { return Vec::new() };
        let providers = if rules.providers.contains(provider) {
            &rules.providers[..]
        } else {
            std::slice::from_ref(provider)
        };
        let mut all = Vec::new();
        for (rank, name) in providers.iter().enumerate() {
            let pool = self.shape.placement().pools.get(name).filter(|it| !it.sites.is_empty());
            let sites = pool.map_or(vec![None], |it| it.sites.keys().cloned().map(Some).collect());
            all.extend(sites.into_iter().map(|site| (rank, Location::new(name.clone(), site))));
        }
        all
    }

    /// Whether the slot may have data at the location of `record`.
    pub(super) fn has_data(&self, record: &NodeRecord) -> bool {
        // Only the journal's form of a record says whether it had a lease that is now gone.
        let had_lease =
            || serde_json::to_value(record).expect("a record")["placing"]["leased"] == true;
        let rules = self.rules(&record.slot.group);
        rules.is_some_and(|rules| rules.data_on.contains(&record.spec.provider))
            && (has_lease(record) || had_lease())
    }

    fn count(&self, holds: impl Fn(&Occupant) -> bool) -> usize {
        self.occupants.borrow().iter().filter(|one| holds(one)).count()
    }

    /// Chooses and reserves the location of a new attempt, which takes over the room of the one that
    /// it `follows`.
    pub(super) fn place(
        &self,
        slot: &LogicalNodeId,
        provider: &ProviderName,
        follows: Option<&NodeRecord>,
    ) -> Option<Location> {
        let (group, rules) = (&slot.group, self.rules(&slot.group)?);
        let listed = self.listed(group, provider);
        let holder =
            self.state.record(slot).filter(|it| self.has_data(it) && !self.is_abandoned(it));
        let home = holder.and_then(|it| it.spec.location());
        let home = home.filter(|home| listed.iter().any(|(_, at)| at == home));
        let is_freed = |one: &Occupant| follows.is_some_and(|it| one.attempt == Some(it.attempt));
        let fits = |at: &Location| {
            let used = self.count(|one| one.at == *at && !one.leaves && !is_freed(one));
            let may_go = home
                .as_ref()
                .map_or_else(|| self.is_open(group, at), |home| home == at && !self.is_down(at));
            may_go && self.capacity(at).is_none_or(|most| used < most)
        };
        let is_own = |one: &Occupant| one.slot == *slot && one.attempt.is_some();
        let is_peer = |one: &Occupant| one.slot.group == *group && !is_own(one);
        let in_zone = |at: &Location| match self.zone(at) {
            _ if rules.spread.is_empty() => 0,
            None => usize::MAX,
            zone @ Some(_) => self.count(|one| is_peer(one) && self.zone(&one.at) == zone),
        };
        let (_, best) = listed.iter().filter(|(_, at)| fits(at)).min_by_key(|(rank, at)| {
            let peers = self.count(|one| one.at == *at && is_peer(one));
            let all = self.count(|one| one.at == *at && !one.leaves && !is_own(one));
            let is_new_here = self.count(|one| one.at == *at && is_own(one)) == 0;
            (in_zone(at), *rank, peers, all, is_new_here, at)
        })?;
        let mut occupants = self.occupants.borrow_mut();
        occupants.retain(|one| !is_freed(one));
        occupants.push(Occupant {
            slot: slot.clone(),
            attempt: None,
            at: best.clone(),
            leaves: false,
        });
        Some(best.clone())
    }

    /// The location of a slot that has no record. The groups with the fewest choices go first.
    pub(super) fn place_first(&self, slot: &LogicalNodeId) -> Option<Location> {
        let all = || {
            let mut groups: Vec<_> = self.shape.groups().collect();
            groups.sort_by_key(|spec| {
                let listed = self.listed(&spec.group, &spec.spec.provider);
                listed.iter().filter(|(_, at)| self.is_open(&spec.group, at)).count()
            });
            let mut firsts = BTreeMap::new();
            for spec in groups {
                let slots = (0..spec.count).map(|at| LogicalNodeId::new(spec.group.clone(), at));
                for slot in slots.filter(|slot| self.state.record(slot).is_none()) {
                    firsts
                        .extend(self.place(&slot, &spec.spec.provider, None).map(|at| (slot, at)));
                }
            }
            firsts
        };
        self.rules(&slot.group)?;
        self.firsts.borrow_mut().get_or_insert_with(all).remove(slot)
    }

    /// Checks the location of a new attempt again before its lease is requested.
    pub(super) fn before_create(&self, record: &NodeRecord) -> Option<Answer> {
        let (slot, group) = (&record.slot, &record.slot.group);
        self.rules(group).filter(|_| is_in(record, &[StageName::New]) && !is_deleting(record))?;
        let provider = &record.spec.declared().provider;
        let here = record.spec.location().filter(|_| !record.spec.awaits_place());
        let is_listed = |at: &Location| self.listed(group, provider).iter().any(|it| it.1 == *at);
        if !here.as_ref().is_some_and(|at| is_listed(at) && self.is_open(group, at)) {
            match self.place(slot, provider, Some(record)) {
                None => return Some(awaits(Cause::NoPlace, None)),
                found if here.is_none() => return Some(act(Rule::Retune).at(found)),
                found if found == here => {}
                Some(_) => return Some(act(Rule::BeginDelete(DeleteReason::Replaced))),
            }
        }
        let here = here?;
        let is_over = self.count(|one| one.at == here) > self.capacity(&here)?;
        let goes =
            |one: &NodeRecord| is_deleting(one) && one.spec.location().as_ref() == Some(&here);
        let will_ease =
            self.count(|one| one.at == here && one.leaves) > 0 || attempts(self.state).any(goes);
        (is_over && will_ease).then(|| awaits(Cause::Crowded(here), None))
    }
}
