//! Plays the moves and the losses of one seed.

use std::collections::{BTreeMap, BTreeSet};

use driver_relocation::steps::recovery::Consent;

use super::{
    command::Abort,
    faults::{RelocationDefect, StepFault},
    invariants,
    world::{Journal, SERVERS, World},
};
use crate::scenario::{event::Broken, rng::Rng};

const EPISODES: usize = 8;
/// The most commands with faults that precede one without.
const DISTURBED_MAX: u64 = 6;

/// The faults that each step has had.
pub type StepCoverage = BTreeMap<&'static str, BTreeSet<StepFault>>;

pub(super) struct Simulation {
    pub(super) world: World,
    pub(super) rng: Rng,
    pub(super) defect: Option<RelocationDefect>,
    pub(super) has_faults: bool,
    pub(super) coverage: StepCoverage,
}

/// Simulates a run that changes its server several times. Fails with the first violation.
pub fn play_relocations(
    seed: u64,
    defect: Option<RelocationDefect>,
) -> Result<StepCoverage, Broken> {
    let mut world = World::default();
    world.servers[0].journal = Some(Journal::default());
    world.deploy_on(0);
    let rng = Rng::new(seed, "relocations");
    let mut sim =
        Simulation { world, rng, defect, has_faults: false, coverage: StepCoverage::new() };
    let mut home = 0;
    for _ in 0..EPISODES {
        home = if sim.rng.one_in(3) { sim.lose(home)? } else { sim.deploy_to_any(&SERVERS)? };
    }
    Ok(sim.coverage)
}

impl Simulation {
    fn run(&mut self, host: usize, consent: Consent) -> Result<(), Broken> {
        match self.up(host, consent) {
            Ok(()) | Err(Abort::Failed) => Ok(()),
            Err(Abort::Broken(broken)) => Err(broken),
        }
    }

    /// Runs `up` with faults and then without, each time for one of `hosts`. Returns the last.
    fn deploy_to_any(&mut self, hosts: &[usize]) -> Result<usize, Broken> {
        self.has_faults = true;
        for _ in 0..self.rng.between(1, DISTURBED_MAX) {
            let host = *self.rng.pick(hosts);
            self.run(host, Consent::Given)?;
        }
        self.has_faults = false;
        let host = *self.rng.pick(hosts);
        self.run(host, Consent::Given)?;
        invariants::after_undisturbed_up(&self.world, host)?;
        Ok(host)
    }

    /// Loses the server `old`, recovers the run, and lets that server return. Returns the new one.
    fn lose(&mut self, old: usize) -> Result<usize, Broken> {
        let server = &mut self.world.servers[old];
        // The copies lack these starts.
        for _ in 0..self.rng.below(4) {
            server.start_driver();
        }
        self.world.fence = server.lineage().fence;
        server.is_down = true;
        self.world.lost = Some(old);
        if self.rng.one_in(3) {
            self.world.copies[0] = None;
        }

        let others: Vec<usize> = SERVERS.into_iter().filter(|server| *server != old).collect();
        let before = self.world.servers.clone();
        for consent in [Consent::Preview, Consent::SavedPlan, Consent::NotAsked] {
            self.run(others[0], consent)?;
            invariants::after_unconfirmed(&self.world, &before)?;
        }
        let home = self.deploy_to_any(&others)?;

        let server = &mut self.world.servers[old];
        server.is_down = false;
        server.has_secrets = true;
        server.start_driver();
        server.extra_nodes = *self.rng.pick(&[0, 1, 3]);
        self.deploy_to_any(&[home])?;
        self.world.lost = None;
        Ok(home)
    }
}
