//! The model's rules for nodes that must leave their location, as in a drain.

use std::collections::BTreeMap;

use reconciler_core::{
    desired::{GroupKind, SiteMark},
    observed::{DeleteReason, NodeRecord},
    reconcile::Rule,
};

use super::{
    group::{GroupView, count, records, second},
    node::{Answer, Cause, act, awaits, has_lease, is_live, is_open, serves, wait},
    update,
};

impl GroupView<'_> {
    /// Whether an up-to-date node of a service is where its group may no longer run. Data keeps it
    /// there, unless the data is abandoned or the group has left the provider.
    pub(super) fn must_move(&self, record: &NodeRecord) -> bool {
        let spec = self.spec.filter(|spec| spec.policy.kind == GroupKind::Service);
        let spec = spec.filter(|spec| spec.revision == record.revision && record.spec.is_placed());
        let here = record.spec.location().filter(|_| !record.spec.awaits_place());
        let Some((spec, here)) = spec.zip(here) else { return false };
        let listed = self.hosts.listed(self.name, &spec.spec.provider);
        let is_closed = self.hosts.mark(&here) == Some(SiteMark::Draining)
            || !self.hosts.has_labels(self.name, &here);
        listed.iter().all(|(_, at)| *at != here)
            || self.hosts.is_abandoned(record)
            || (is_closed && !self.hosts.has_data(record))
    }

    /// The nodes that move now, and those whose successor is blocked. An update goes first.
    pub(super) fn moves(&mut self) -> BTreeMap<u32, Answer> {
        let mut moves = BTreeMap::new();
        let is_free = |_: &_| self.update.is_none() && self.holds().is_none();
        let Some(spec) = self.spec.filter(is_free) else { return moves };
        let (surge, limit) = (update::surge(spec), update::unavailable(spec).max(1));
        let mut added = count(self.records(), |r| second(r).is_some());
        let mut missing =
            self.unavailable(spec, limit) + count(self.unproven_of_moves().into_iter(), |_| true);
        for record in records(self.state, self.name).filter(|r| r.slot.index < spec.count) {
            let is_idle = record.hold.is_none() && second(record).is_none() && !is_open(record);
            let is_there = is_live(record) && has_lease(record) && record.outage().is_none();
            if !(is_idle && is_there && self.must_move(record)) {
                continue;
            }
            let surges = serves(record) && surge > 0 && !self.hosts.has_data(record);
            if serves(record) && if surges { added >= surge } else { missing >= limit } {
                continue;
            }
            let answer = if let Some(rule) = self.successor_blocker() {
                wait(rule, None)
            } else {
                match self.hosts.place(&record.slot, &spec.spec.provider, None) {
                    None => awaits(Cause::NoPlace, None),
                    place if surges => act(Rule::Candidate).at(place),
                    Some(_) => act(Rule::BeginDelete(DeleteReason::Replaced)),
                }
            };
            if answer.acts {
                added += u32::from(surges);
                missing += u32::from(serves(record) && !surges);
                self.turns = 0;
            }
            moves.insert(record.slot.index, answer);
        }
        moves
    }

    /// A move overrides the other rules. A blocked one is reported only for a steady node.
    pub(super) fn present_or(&mut self, moves: Option<Answer>, record: &NodeRecord) -> Answer {
        if let Some(moves) = moves.clone().filter(|it| it.acts) {
            return moves;
        }
        let answer = self.present(record);
        moves.filter(|_| answer.why.rung == Rule::Steady).unwrap_or(answer)
    }
}
