//! Gives the same seeded edits and failures to a `ClusterManager` and to the driver. After each, both must
//! have sent the same commands for each node, and have the same fleet.
//!
//! The driver runs on real time, so the order between nodes varies. A step therefore has a failure only
//! where that order cannot matter: in nodes that do not depend on each other, or that take turns.

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use driver::{
    StartMode,
    view::{Edit, RunState},
};
use reconciler_core::{
    desired::{Amount, ClusterShape, NodeSpec, UpdateMode},
    effect::{CommandKind, FailureClass},
    id::GroupId,
    manager::Status,
    time::Millis,
};

use crate::support::{
    managed::Managed,
    test_env::{Run, TestEnv},
    world::{Fault, World},
};

const GROUPS: [&str; 2] = ["db", "web"];
const COUNT_MAX: u32 = 3;
const STEPS: usize = 10;

/// Each group at its largest, with one node of surge.
const LEASES_MAX: usize = GROUPS.len() * (COUNT_MAX as usize + 1);

struct Dice(u64);

impl Dice {
    fn below(&mut self, bound: u32) -> u32 {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        u32::try_from(self.0 >> 33).unwrap() % bound
    }

    fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.below(u32::try_from(items.len()).unwrap()) as usize].clone()
    }
}

#[derive(Debug)]
enum Event {
    Declare(Box<ClusterShape>),
    /// The workload of the slot exits.
    Exit(String),
    /// The lease of the slot disappears.
    Lose(String),
    /// The caller is killed and started again.
    Restart,
}

#[derive(Debug)]
enum Trouble {
    None,
    /// The next commands of this kind for the slot go wrong.
    Fault {
        kind: CommandKind,
        slot: String,
        times: usize,
        fault: Fault,
    },
    /// The caller is killed at its nth command, before or after that has taken effect.
    Crash {
        nth: usize,
        done: bool,
    },
}

fn fault(dice: &mut Dice, slot: String) -> Trouble {
    let faults = [
        Fault::Fail(FailureClass::Unavailable),
        Fault::Fail(FailureClass::Capacity),
        Fault::Fail(FailureClass::Workload),
        Fault::LoseResponse { done: true },
        Fault::LoseResponse { done: false },
        Fault::FalseSuccess,
    ];
    let times = 1 + dice.below(2) as usize;
    Trouble::Fault { kind: dice.pick(&CommandKind::ALL), slot, times, fault: dice.pick(&faults) }
}

fn crash(dice: &mut Dice) -> Trouble {
    Trouble::Crash { nth: 1 + dice.below(4) as usize, done: dice.below(2) == 0 }
}

fn next_step(dice: &mut Dice, live: &ClusterShape) -> (Event, Trouble) {
    let name: GroupId = dice.pick(&GROUPS).parse().unwrap();
    let group = live.group(&name).unwrap();
    let slot = format!("{name}-{}", dice.below(group.count.max(1)));

    match if group.count == 0 { 0 } else { dice.below(8) } {
        0 | 1 => {
            let count = (group.count + 1 + dice.below(COUNT_MAX)) % (COUNT_MAX + 1);
            let changed = format!("{name}-{}", count.min(group.count));
            let shape = live.with_counts(&[(name, count)].into()).unwrap();
            (Event::Declare(Box::new(shape)), fault(dice, changed))
        }
        2..=4 => {
            let mut spec = NodeSpec::clone(&group.spec);
            spec.boot.command = vec![format!("serve-{}", live.generation)];
            let shape = live.with_specs([(name, Arc::new(spec))]);

            let takes_turns = group.policy.update.mode == UpdateMode::Rolling || group.count == 1;
            let trouble = match dice.below(3) {
                0 | 1 if takes_turns => fault(dice, slot),
                2 if group.count == 1 => crash(dice),
                _ => Trouble::None,
            };
            (Event::Declare(Box::new(shape)), trouble)
        }
        5 => (Event::Exit(slot), crash(dice)),
        6 if dice.below(2) == 0 => (Event::Exit(slot.clone()), fault(dice, slot)),
        6 => (Event::Lose(slot.clone()), fault(dice, slot)),
        _ => (Event::Restart, Trouble::None),
    }
}

/// Applies the part of a step that happens at the provider.
fn disturb(world: &World, event: &Event, trouble: &Trouble) {
    world.clear_faults();
    world.revive();
    world.with(|state| state.calls.clear());

    match trouble {
        Trouble::None => {}
        Trouble::Fault { kind, slot, times, fault } => {
            world.script(*kind, Some(slot), *times, fault.clone());
        }
        Trouble::Crash { nth, done } => world.kill_at(*nth, *done),
    }

    match event {
        Event::Exit(slot) => world.exit(slot, 1),
        Event::Lose(slot) => {
            world.with(|state| state.leases.retain(|_, lease| lease.slot.to_string() != *slot));
        }
        Event::Declare(_) | Event::Restart => {}
    }
}

/// The commands of this step, by slot and number of the attempt.
fn commands(world: &World) -> BTreeMap<(String, u64), Vec<CommandKind>> {
    let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for call in world.with(|state| state.calls.clone()) {
        all.entry((call.slot.to_string(), call.attempt.ordinal.get())).or_default().push(call.kind);
    }
    all
}

fn fleet(world: &World) -> Vec<String> {
    let mut nodes = Vec::new();
    for lease in world.with(|state| state.leases.clone()).values() {
        let runs = lease.session.is_some() && lease.exit.is_none();
        nodes
            .push(format!("{} #{} {:?} {runs}", lease.slot, lease.attempt.ordinal, lease.revision));
    }

    nodes.sort();
    nodes
}

/// Waits until the driver has sent as many commands as the manager, and has nothing more to do.
fn follow(env: &TestEnv, mut run: Run, managed: &Managed) -> Run {
    let expected = managed.world.with(|state| state.calls.len());
    env.world.until("the commands are sent", |state| state.dead || state.calls.len() >= expected);

    if env.world.with(|state| state.dead) {
        run.kill();
        env.world.revive();
        run = env.drive(StartMode::Driving);
        env.world.until("the other commands are sent", |state| state.calls.len() >= expected);
    }

    let nodes = managed.fleet.state().nodes();
    let attempts: Vec<_> = nodes.map(|(_, node)| node.attempt.ordinal.get()).collect();
    let is_converged = managed.fleet.status() == Status::Converged;
    run.until("the driver has settled", |view| {
        let state = if is_converged { RunState::Converged } else { RunState::Held };
        let has_caught_up = view.nodes.iter().map(|node| node.attempt).eq(attempts.iter().copied());
        view.state == state && view.due.is_none() && has_caught_up
    });
    run
}

/// Plays one seed, and returns the manager's status after each step.
fn play(seed: u64) -> Vec<Status> {
    let mut dice = Dice(seed);
    let mut env = TestEnv::new(LEASES_MAX);
    env.policy.update.observation = Millis::new(1);
    match seed % 3 {
        0 => env.policy.update.mode = UpdateMode::Recreate,
        1 => {
            env.policy.update.max_surge = Amount::Nodes(1);
            env.policy.update.max_unavailable = Amount::Nodes(0);
        }
        _ => {}
    }

    let empty = GROUPS.map(|name| (name, 0));
    let mut managed = Managed::new(env.shape(&empty), World::without_driver(LEASES_MAX));
    for world in [&env.world, &managed.world] {
        world.with(|state| state.surge = usize::from(seed % 3 == 1));
    }
    let mut run = env.up(&empty);

    let mut statuses = Vec::new();
    for step in 0..STEPS {
        let (event, trouble) = next_step(&mut dice, managed.fleet.shape());

        disturb(&managed.world, &event, &trouble);
        disturb(&env.world, &event, &trouble);
        match &event {
            Event::Declare(shape) => {
                managed.fleet.set_shape(ClusterShape::clone(shape)).unwrap();
                let shape = Box::new(managed.fleet.shape().clone());
                run.edit(&Edit::File { shape, digest: step.to_string() });
            }
            Event::Restart => {
                managed.restart();
                run.kill();
                run = env.drive(StartMode::Driving);
            }
            Event::Exit(_) | Event::Lose(_) => {}
        }

        managed.settle();
        let _context = Step(format!(
            "seed {seed}, step {step}: {trouble:?}; the manager is {:?} after {:?}",
            managed.fleet.status(),
            commands(&managed.world)
        ));
        run = follow(&env, run, &managed);

        assert_eq!(commands(&env.world), commands(&managed.world));
        assert_eq!(fleet(&env.world), fleet(&managed.world));

        // An edit of the driver also releases holds, which the manager leaves to `release`.
        statuses.push(managed.fleet.status());
        if matches!(managed.fleet.status(), Status::Held { .. }) {
            break;
        }
    }

    run.stop();
    env.world.assert_invariants();
    managed.world.assert_invariants();
    statuses
}

/// Names the step in which a test has failed.
struct Step(String);

impl Drop for Step {
    #[expect(clippy::print_stderr, reason = "the output of a failing test")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.0);
        }
    }
}

const SEEDS: Range<u64> = 0..18;

#[test]
fn manager_and_driver_send_the_same_commands_and_end_with_the_same_fleet() {
    let statuses: Vec<Status> = std::thread::scope(|scope| {
        // The driver mostly waits, so the seeds run side by side.
        let games: Vec<_> = SEEDS.map(|seed| scope.spawn(move || play(seed))).collect();
        games.into_iter().flat_map(|game| game.join().unwrap()).collect()
    });

    assert!(statuses.contains(&Status::Converged));
    assert!(statuses.iter().any(|status| matches!(status, Status::RolledBack { .. })));
}
