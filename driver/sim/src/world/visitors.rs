//! The requests that the gateways of the site pass on, and the errors among their answers.
//!
//! They are not events. A gateway makes up those since its last call whenever a driver calls it.

use std::collections::BTreeMap;

use executor_gateway::protocol::Entry;
use reconciler_core::{
    desired::NodeSpec,
    id::{RevisionDigest, Uuid},
    observed::{
        answers::{Draws, Outcome, Update},
        pages::{Judging, Keys, PageVisit, Pages, Recheck},
    },
    time::{Millis, Timestamp},
};

use crate::{
    Defect,
    scenario::{rng::Rng, script::Visitors},
    simulation::Simulation,
};

/// The requests at one gateway.
#[derive(Default)]
pub(crate) struct Visits {
    pub(crate) pages: Pages,
    pub(crate) draws: Draws,
    /// The time of the gateway's next own request for the page.
    recheck_at: Option<u64>,
    judging: Option<Judging>,
    is_updating: bool,
    /// The number of requests that were due by the last call.
    sent: Option<u64>,
    nodes: Vec<Uuid>,
    /// The requests under this table that went to broken new nodes, and that old ones served.
    broken: u32,
    sound: u32,
}

/// The truth about the site's traffic.
#[derive(Default)]
pub(crate) struct Traffic {
    pub(crate) visits: BTreeMap<String, Visits>,
    /// The times in which every node fails half of its requests.
    pub(crate) outages: Vec<std::ops::Range<u64>>,
    pub(crate) proof: Option<Proof>,
}

/// A report from which a driver must know that an update is broken.
pub(crate) struct Proof {
    pub(crate) update: Update,
    pub(crate) process: usize,
    pub(crate) reported_at: Timestamp,
}

/// The number of requests to broken new nodes, and of those that old ones served, that leaves no doubt.
const CERTAIN: u32 = 40;
const HONEST: Keys = Keys { page: 1, url: 2, request: 3 };
/// The same URL, with a header that makes every release fail.
const HOSTILE: Keys = Keys { request: 4, ..HONEST };

impl Visitors {
    pub(crate) fn is_broken(self, spec: &NodeSpec) -> bool {
        self.broken
            .is_some_and(|number| spec.boot.command.contains(&format!("--revision={number}")))
    }
}

/// Lets the visitors use the table of `host` up to now.
pub(crate) fn visit(sim: &mut Simulation, host: &str) {
    let Some(visitors) = sim.setup().and_then(|setup| setup.visitors) else { return };
    let due = sim.now() * visitors.per_second / 1_000;
    let has_database =
        sim.disk.records().any(|node| node.slot.group.as_str() == "db" && node.is_ready());
    let Some(visits) = sim.site.traffic.visits.get_mut(host) else { return };
    // Nobody asks for counts in the hours that some runs last without a driver.
    let first = visits.sent.replace(due).unwrap_or(due).max(due.saturating_sub(5_000));
    let mut rng = Rng::new(visitors.seed, (host, first));
    let lives = visits.nodes.iter().filter_map(|attempt| sim.truth.lives.get(attempt));
    let nodes: Vec<_> = lives.map(|life| (life.revision, visitors.is_broken(&life.spec))).collect();
    let turn =
        usize::try_from(first).unwrap_or_default().checked_rem(nodes.len()).unwrap_or_default();
    let target = visits.judging.map(|judging| judging.update.target);
    let new_nodes = nodes.iter().filter(|(revision, _)| Some(*revision) == target).count();
    let chance = (1..nodes.len()).contains(&new_nodes).then(|| new_nodes * 100 / nodes.len());
    let is_stranger_believed = sim.defect == Some(Defect::StrangerBelieved);
    for (number, (revision, is_broken)) in (first..due).zip(nodes.into_iter().cycle().skip(turn)) {
        let at = number * 1_000 / visitors.per_second;
        let is_new = visits.judging.is_some_and(|judging| judging.update.target == revision);
        if is_new && visitors.late && visits.is_updating {
            continue;
        }
        let is_in_outage = sim.site.traffic.outages.iter().any(|outage| outage.contains(&at))
            && (is_new || sim.defect != Some(Defect::OutageMiscounted));
        let is_error = is_broken
            || (visitors.late && !has_database)
            || rng.one_in(100)
            || (is_in_outage && rng.one_in(2));
        visits.broken += u32::from(is_new && is_broken);
        visits.sound += u32::from(!is_error);
        if visitors.late && !has_database {
            visits.sound = 0;
        }

        let is_counted = is_error && sim.defect != Some(Defect::ErrorsUncounted);
        let outcome = if is_counted { Outcome::Failed } else { Outcome::Served };
        if let Some(chance) = chance.filter(|_| visits.is_updating)
            && let Some(ticket) = visits.draws.add(chance, visits.pages.doubts(HONEST), is_new)
        {
            visits.draws.settle(ticket, outcome);
        }
        visits.count(revision, HONEST, outcome, at);
        if visitors.late {
            let keys = if is_stranger_believed { HONEST } else { HOSTILE };
            visits.count(revision, keys, Outcome::Failed, at);
        }
        if is_new {
            visits.recheck(is_counted || is_stranger_believed, at);
        }
    }
}

impl Visits {
    fn count(&mut self, revision: RevisionDigest, keys: Keys, outcome: Outcome, at: u64) {
        let visit =
            PageVisit { keys, path: "/", outcome, waited: Millis::ZERO, is_repeatable: true };
        if self.pages.count(revision, &visit) {
            self.recheck_at = Some(at);
        }
    }

    /// Makes the gateway's own request, if one is due.
    fn recheck(&mut self, fails: bool, at: u64) {
        if let Some(judging) = self.judging
            && self.recheck_at.is_some_and(|due| due <= at)
        {
            let result = if fails { Recheck::Failed } else { Recheck::Passed };
            self.recheck_at = self.pages.note_recheck(judging.update, result).then_some(at + 1_000);
        }
    }
}

/// Gives the visitors of `host` a new table.
pub(crate) fn follow(sim: &mut Simulation, host: &str, entry: &Entry) {
    let Some((service, lineup)) = entry.lineups.first_key_value() else { return };
    let routes = entry.pools.get(service).into_iter().flat_map(|pool| &pool.nodes);
    let nodes: Vec<_> = routes.map(|route| route.attempt).collect();
    let serving: Vec<_> =
        nodes.iter().filter_map(|node| lineup.revisions.get(node)).copied().collect();
    let is_late =
        sim.setup().and_then(|setup| setup.visitors).is_some_and(|visitors| visitors.late);
    let visits = sim.site.traffic.visits.entry(host.to_owned()).or_default();
    if visits.nodes != nodes || visits.judging != lineup.judging {
        visits.pages.follow(lineup.judging, &serving);
        visits.broken = 0;
        if !is_late {
            visits.sound = 0;
        }
    }
    visits.draws.follow(lineup.update);
    visits.judging = lineup.judging;
    visits.is_updating = lineup.update.is_some();
    visits.nodes = nodes;
    visit(sim, host);
}

/// Notes that the driver `process` has got the counts of `host`.
pub(crate) fn report(sim: &mut Simulation, host: &str, process: usize) {
    let reported_at = sim.wall();
    let Traffic { visits, proof, .. } = &mut sim.site.traffic;
    if let Some(visits) = visits.get(host)
        && let Some(Judging { update, .. }) = visits.judging
        && visits.broken.min(visits.sound) >= CERTAIN
        && proof.as_ref().is_none_or(|known| known.process != process || known.update != update)
    {
        *proof = Some(Proof { update, process, reported_at });
    }
}
