//! The model's supply checks: when they begin and end, and which slots wait for them.

use std::collections::{BTreeMap, BTreeSet};

use reconciler_core::{
    desired::ClusterShape,
    observed::{ClusterState, NodeRecord},
    run::ImageCheck,
    time::{Millis, Timestamp},
};

use super::{
    group::{GroupView, is_behind, second, should_run},
    hosts::Hosts,
    node::{Answer, Cause, awaits, serves},
};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Running,
    Passed,
    Refused(Timestamp),
    Held,
}

/// A decision about one check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    Begin,
    Forget,
    Hold,
}

/// The checks that a driver knows of.
#[derive(Default)]
pub(crate) struct Checks(BTreeMap<ImageCheck, Phase>);

/// The checks that must pass before a node of the group is replaced or restarted.
fn needed(view: &GroupView<'_>) -> Vec<ImageCheck> {
    let spec = view.spec.filter(|spec| spec.count > 0 && !spec.power.is_all_off());
    let Some(spec) = spec.filter(|_| view.shape.supply().digests_only) else { return Vec::new() };
    let updates = view.update.is_some() && view.frozen().is_none() && view.hold().is_none();
    let restarts = view.records().any(|record| is_behind(spec, record));
    let update = updates.then(|| ImageCheck::Update(spec.group.clone(), spec.revision));
    update.into_iter().chain(restarts.then(|| ImageCheck::Restart(spec.group.clone()))).collect()
}

impl Checks {
    /// Decides every check, and applies the decisions.
    pub(crate) fn follow(
        &mut self,
        state: &ClusterState,
        shape: &ClusterShape,
        now: Timestamp,
    ) -> BTreeMap<ImageCheck, Change> {
        let hosts = &Hosts::new(state, shape);
        let views = hosts.shape.groups().map(|spec| GroupView::of(hosts, &spec.group, now));
        let needed: BTreeSet<_> = views.flat_map(|view| needed(&view)).collect();
        let change = |check: &ImageCheck| match (needed.contains(check), self.0.get(check)) {
            (false, Some(Phase::Held)) => {
                let is_held = GroupView::of(hosts, check.group(), now).stalled().is_some();
                (!is_held).then_some(Change::Forget)
            }
            (false, _) => Some(Change::Forget),
            (true, None | Some(Phase::Held)) => Some(Change::Begin),
            (true, Some(Phase::Running | Phase::Passed)) => None,
            (true, Some(Phase::Refused(_))) if matches!(check, ImageCheck::Update(..)) => {
                Some(Change::Hold)
            }
            (true, Some(Phase::Refused(at))) => {
                (now.since(*at) >= Millis::from_secs(10)).then_some(Change::Begin)
            }
        };
        let all = needed.iter().chain(self.0.keys());
        let changes: BTreeMap<_, _> =
            all.filter_map(|it| Some((it.clone(), change(it)?))).collect();
        for (check, change) in &changes {
            match change {
                Change::Begin => self.0.insert(check.clone(), Phase::Running),
                Change::Hold => self.0.insert(check.clone(), Phase::Held),
                Change::Forget => self.0.remove(check),
            };
        }
        changes
    }

    pub(super) fn running(&self) -> Vec<ImageCheck> {
        let running = self.0.iter().filter(|(_, phase)| **phase == Phase::Running);
        running.map(|(check, _)| check.clone()).collect()
    }

    pub(crate) fn end(&mut self, check: ImageCheck, is_allowed: bool, at: Timestamp) {
        self.0.insert(check, if is_allowed { Phase::Passed } else { Phase::Refused(at) });
    }

    fn is_unpassed(&self, check: &ImageCheck) -> bool {
        matches!(self.0.get(check), Some(Phase::Running | Phase::Refused(_)))
    }

    /// Before the check of an update has passed, no slot of the group takes a step. Before that of a
    /// restart has, the ready nodes that it would stop keep running.
    pub(super) fn withholds(
        &self,
        view: &mut GroupView<'_>,
        record: &NodeRecord,
    ) -> Option<Answer> {
        let (spec, waits) = (view.spec?, awaits(Cause::SupplyCheck, None));
        let is_current = record.slot.index < spec.count && record.revision == spec.revision;
        if self.is_unpassed(&ImageCheck::Update(spec.group.clone(), spec.revision)) {
            let is_done =
                is_current && second(record).is_none() && view.reappeared(record).is_none();
            let idle = is_done.then(|| view.present(record)).filter(|answer| !answer.acts);
            return Some(idle.unwrap_or(waits));
        }
        let restarts = is_current && should_run(spec, record) && is_behind(spec, record);
        let is_unpassed = self.is_unpassed(&ImageCheck::Restart(spec.group.clone()));
        (is_unpassed && restarts && serves(record)).then_some(waits)
    }
}
