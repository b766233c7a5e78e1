//! Injects the faults in rounds of three that overlap, and judges the result.

use std::{
    collections::BTreeMap,
    env, thread,
    time::{Duration, Instant},
};

use serde_json::Value;

use super::{
    client::{Acknowledged, Client, call},
    real_fleet::RealFleet,
    site::{Kind, LEASE, Site, Target},
};
use crate::support::world::{until, until_true};

const KINDS: [Kind; 4] = [Kind::Pause, Kind::Partition, Kind::Kill, Kind::Terminate];

/// A number that `cargo xtask failovers` sets.
fn setting(name: &str, default: usize) -> usize {
    env::var(name).map_or(default, |text| text.parse().unwrap())
}

struct Sweep {
    client: Client,
    site: Site,
    real: Option<RealFleet>,
    random: u64,
    injected: BTreeMap<(&'static str, Kind), usize>,
}

impl Sweep {
    fn below(&mut self, bound: usize) -> usize {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        usize::try_from(self.random >> 33).unwrap() % bound
    }

    /// The first fault hits the leader. Each of the others hits a member two times in three.
    fn choose(&mut self, round: usize, leader: usize) -> Vec<(Kind, Target)> {
        let mut spared: Vec<_> = (1..3).map(|n| Target::Driver((leader + n) % 3)).collect();
        let mut members: Vec<_> = (0..3).map(Target::Member).collect();
        let mut faults = vec![(KINDS[round % 4], Target::Driver(leader))];
        for turn in 0..2 {
            // The first round leaves a quorum and a driver, so that a short sweep has a takeover
            // from a paused leader.
            let is_member = if round == 0 { turn == 0 } else { self.below(3) > 0 };
            let from = if is_member { &mut members } else { &mut spared };
            let target = from.remove(self.below(from.len()));
            faults.push((KINDS[self.below(4)], target));
        }
        faults
    }

    fn round(&mut self, round: usize) {
        let leader = self.until_change(&[]).machine;
        let mut faults = self.choose(round, leader);
        eprintln!("round {round}: {faults:?}");
        if round == 0 || self.below(2) == 0 {
            let delayed = self.site.delay_effects(leader);
            until_true("an effect is delayed", || {
                delayed.exists() || self.client.last().machine != leader
            });
        }
        if let Some(real) = &self.real {
            real.disturb(&self.site.run);
        }
        let fence = self.site.cloud.fence();
        for (kind, target) in faults.clone() {
            thread::sleep(Duration::from_millis(self.below(200) as u64));
            self.site.inject(kind, target);
            let whom = if matches!(target, Target::Driver(_)) { "driver" } else { "member" };
            *self.injected.entry((whom, kind)).or_default() += 1;
        }
        let injected = Instant::now();
        let members = faults.iter().filter(|(_, it)| matches!(it, Target::Member(_))).count();
        if members == 1 {
            self.until_change(&faults);
            self.until("the new leader has an effect", &faults, |it| it.site.cloud.fence() > fence);
        }
        thread::sleep((LEASE * 5 / 4).saturating_sub(injected.elapsed()));
        while !faults.is_empty() {
            let (kind, target) = faults.remove(self.below(faults.len()));
            self.site.heal(kind, target);
        }
        self.site.cloud.check(&self.site.pids);
    }

    fn until(&mut self, what: &str, faults: &[(Kind, Target)], holds: impl Fn(&Self) -> bool) {
        until_true(what, || {
            self.site.check_running(faults);
            holds(self)
        });
    }

    /// Waits for a change that a driver without a fault acknowledges.
    fn until_change(&mut self, faults: &[(Kind, Target)]) -> Acknowledged {
        let before = self.client.last().changes;
        self.until("a change is acknowledged", faults, |it| {
            let last = it.client.last();
            last.changes > before && faults.iter().all(|it| it.1 != Target::Driver(last.machine))
        });
        self.client.last()
    }
}

/// Waits until the run has converged, and returns the leader's machine and its view.
fn converged(site: &Site, generation: u64) -> (usize, Value) {
    let mut shown = Instant::now();
    until("the run has converged", || {
        site.sockets().iter().enumerate().find_map(|(machine, socket)| {
            let view = call(socket, "GET /v1/snapshot", &Value::Null)?;
            if shown.elapsed() > Duration::from_secs(30) {
                eprintln!("still outstanding: {}", view["outstanding"]);
                shown = Instant::now();
            }
            let is_current = view["generation"].as_u64() >= Some(generation);
            (is_current && view["state"] == "converged").then_some((machine, view))
        })
    })
}

#[test]
fn failovers_lose_no_change_and_leave_no_duplicate_or_leak() {
    sweep(None);
}

#[test]
fn failovers_keep_containers_a_volume_and_ssh_hosts() {
    if let Some(real) = RealFleet::enter() {
        sweep(Some(real));
    }
}

fn sweep(mut real: Option<RealFleet>) {
    let (faults, seed) = (setting("LEVELHEAD_FAULTS", 6), setting("LEVELHEAD_FAULT_SEED", 1));
    let mut site = Site::start(&real.as_ref().map(RealFleet::tables).unwrap_or_default());
    until_true("the fleet is up", || {
        site.check_running(&[]);
        site.cloud.slots().len() == 3
    });
    if let Some(real) = &mut real {
        real.settle(&site.run);
    }
    let (client, began) = (Client::start(site.sockets()), Instant::now());
    let mut sweep = Sweep { client, site, real, random: seed as u64, injected: BTreeMap::new() };
    (0..faults.div_ceil(3)).for_each(|round| sweep.round(round));
    sweep.until_change(&[]);
    let Sweep { client, site, real, injected, .. } = sweep;
    let last = client.finish();

    let (leader, view) = converged(&site, last.generation);
    let busy = view["want"].as_u64().unwrap() - 2 - real.as_ref().map_or(0, |_| RealFleet::NODES);
    assert!(last.counts.contains(&busy), "lost {last:?}: {view}");
    let wanted = (0..busy).map(|n| format!("busy-{n}"));
    let wanted: Vec<_> = wanted.chain((0..2).map(|n| format!("steady-{n}"))).collect();
    assert_eq!(site.cloud.slots(), wanted, "{view}");
    let (created, effects) = (site.cloud.records("created"), site.cloud.records("accepted"));
    let steady = created.iter().filter(|it| it.slot.starts_with("steady"));
    assert_eq!(steady.count(), 2, "a healthy node was replaced");
    let stopped =
        effects.iter().find(|it| it.slot.starts_with("steady") && it.call.contains("cancel"));
    assert!(stopped.is_none(), "a healthy node was stopped: {stopped:?}");
    for machine in &site.machines {
        machine.world.expect(0, &["journal", "verify", "--file", "FILE"]);
    }
    let world = &site.machines[leader].world;
    if let Some(real) = &real {
        real.check(&site.run, world);
    }
    world.expect(0, &["down", "--yes", "FILE"]);
    if let Some(real) = &real {
        real.check_down(&site.run);
    }
    assert_eq!(site.cloud.slots(), [""; 0], "instances have leaked");

    let failovers = site.cloud.check(&site.pids) - 1;
    let refused = site.cloud.records("refused").len();
    eprintln!(
        "seed {seed}: {} faults in {:.0?}: {injected:?}\n{failovers} failovers, {} acknowledged \
         changes, {} effects, {} instances, {refused} stale effects refused",
        injected.values().sum::<usize>(),
        began.elapsed(),
        last.changes,
        effects.len(),
        created.len(),
    );
    assert!(failovers > 0, "no fault caused a failover");
}
