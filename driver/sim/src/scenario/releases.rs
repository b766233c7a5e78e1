//! Generates the commands that make releases: as a long series, or among the other inputs of a script.

use reconciler_core::desired::GroupKind;

use super::{
    generate::{LENGTH_MS, driver_fault, small},
    model::{Group, Input, Scenario, Timed},
    rng::Rng,
    script::{Action, Command, Script, Setup},
};
use crate::world::{config::RENTED, training::TRAIN};

/// The code, and the value of the variable, with which a node of a series crashes.
const CRASHING: u32 = 99;
/// The last group comes and goes.
const GROUPS: [&str; 3] = ["web", "worker", "mailer"];

/// A series of deploys, changes of a variable and rollbacks. Most begin when the one before has ended.
pub(super) fn series(seed: u64) -> Script {
    let rng = &mut Rng::new(seed, "series");
    let groups = GROUPS.map(|name| Group {
        name: name.to_owned(),
        count: small(rng.between(1, 2)),
        provider: "strict".to_owned(),
        kind: GroupKind::Service,
        surge: small(rng.below(2)),
        after: None,
        probed: false,
    });
    let setup = Setup {
        atomic_off: rng.one_in(4),
        secrets: rng.one_in(2),
        crashing: Some(CRASHING),
        ..Setup::default()
    };

    let mut actions = Vec::new();
    let mut broken = None;
    let mut now = 30_000;
    let turns = small(rng.between(8, 14));
    for turn in 1..=turns {
        let step = if turn <= 2 || rng.below(5) < 2 {
            deploy(turn, &mut broken, rng)
        } else {
            vec![Action::Command(command(turn, &GROUPS, rng))]
        };
        actions.extend(step.into_iter().map(|action| (now, action)));
        now += if rng.one_in(8) { rng.below(8_000) } else { 45_000 };
    }

    // A rollback may have returned to a release that crashes, and the run must converge in the end.
    actions.extend(GROUPS.map(|name| (now, Action::Edit(name.to_owned(), Some(0)))));
    for (delay, command) in [Command::SetVariable(None), Command::Up].into_iter().enumerate() {
        actions.push((now + delay as u64 * 45_000, Action::Command(command)));
    }

    let mut inputs = Vec::new();
    for _ in 0..rng.below(4) {
        let at = rng.pick(&actions).0 + rng.below(10_000);
        inputs.push(Timed { at, input: driver_fault(&groups, rng) });
    }
    inputs.sort_by_key(|timed| timed.at);

    let scenario = Scenario { seed, bug: None, groups: groups.into(), inputs };
    Script { setup: Some(setup), actions, ..scenario.into() }
}

/// Gives one or two groups new code, and fixes the group that was `broken`.
fn deploy(code: u32, broken: &mut Option<&'static str>, rng: &mut Rng) -> Vec<Action> {
    let edit = |name: &str, code| Action::Edit(name.to_owned(), code);
    let first = *rng.pick(&GROUPS[..2]);
    let second = *rng.pick(&GROUPS);
    let mut actions = vec![edit(first, Some(code))];
    actions.extend(broken.take().map(|name| edit(name, Some(code))));

    match rng.below(6) {
        0 => actions.push(edit(second, Some(code))),
        1 => {
            let name = *rng.pick(&GROUPS[..2]);
            actions.push(edit(name, Some(CRASHING)));
            *broken = Some(name);
        }
        2 => actions.push(edit(GROUPS[2], None)),
        _ => {}
    }
    actions.push(Action::Command(Command::Up));
    actions
}

/// A command that makes a release without the file. At most `turn` releases came before it.
fn command(turn: u32, groups: &[&str], rng: &mut Rng) -> Command {
    let group = (*rng.pick(groups)).to_owned();
    match rng.below(12) {
        0 | 1 => Command::SetVariable(Some(turn)),
        2 => Command::SetVariable(*rng.pick(&[None, Some(CRASHING)])),
        3 | 4 => Command::RollingRestart(group),
        5 => Command::RestoreGroup(group),
        6 | 7 => Command::Restore(Some(rng.between(1, turn.into()))),
        _ => Command::Restore(None),
    }
}

/// Gives some scripts such commands just after their other inputs.
pub(super) fn add(scenario: &Scenario, actions: &mut Vec<(u64, Action)>, rng: &mut Rng) {
    if !rng.one_in(3) {
        return;
    }

    let services = scenario.groups.iter().filter(|group| group.kind == GroupKind::Service);
    let names: Vec<&str> = services.map(|group| group.name.as_str()).collect();
    if names.is_empty() || scenario.inputs.is_empty() {
        return;
    }
    for turn in 1..=small(rng.between(2, 5)) {
        let at = rng.pick(&scenario.inputs).at + rng.below(20_000);
        actions.push((at, Action::Command(command(turn, &names, rng))));
    }
}

/// Declares the trials of some sweeps with a `matrix`, which then gains and loses values.
pub(super) fn add_matrix(setup: &mut Setup, inputs: &mut Vec<Timed>, rng: &mut Rng) {
    // An operator makes room on hosts with `scale`, which a `matrix` refuses.
    let is_rented = setup.training.as_ref().is_some_and(|(provider, _)| provider == RENTED);
    if !is_rented || setup.at_once.is_none() || rng.one_in(3) {
        return;
    }

    setup.matrix = true;
    for _ in 0..rng.between(1, 4) {
        let input = Input::File(TRAIN.to_owned(), small(rng.between(1, 4)));
        inputs.push(Timed { at: rng.below(LENGTH_MS), input });
    }
}
