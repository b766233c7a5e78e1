//! Generates a script from a seed. That of an even seed has a random [`Setup`], with actions that concern it.

use reconciler_core::desired::GroupKind;

use super::{
    generate::{LENGTH_MS, generate, small},
    model::{CrashPoint, Group, Input, ListingFault, Timed},
    rng::Rng,
    script::{Action, Command, MachineCall, Schedule, Script, Setup},
};
use crate::world::{
    config::{CRON, HOURLY_DOLLARS, RENTED},
    hosts::HOSTS,
    training::TRAIN,
};

impl Script {
    /// Generates the script for a seed. Odd seeds take turns between a plot and just their scenario,
    /// and a few are a series of releases or a plot for a minimal file.
    pub fn generate(seed: u64) -> Self {
        if seed % 4 == 1 {
            return super::plots::generate(seed);
        }
        if seed % 128 == 31 {
            return super::plots::stray_database(seed);
        }
        if seed % 32 == 23 {
            return super::minimal::generate(seed);
        }
        if seed % 16 == 3 {
            return super::releases::series(seed);
        }
        let mut script = Self::from(generate(seed));
        if seed % 2 == 1 {
            return script;
        }
        let rng = &mut Rng::new(seed, "setup");
        let (groups, inputs) = (&mut script.scenario.groups, &mut script.scenario.inputs);
        let mut setup = Setup { supply: rng.one_in(3), ..Setup::default() };
        place(&mut setup, groups, rng);
        limit(&mut setup, groups, rng);
        fix_port(&mut setup, groups, &mut Rng::new(seed, "ports"));
        setup.standing_orders = setup.host_nodes.is_some() && Rng::new(seed, "orders").one_in(2);
        adapt(inputs, &setup, rng);
        for _ in 0..rng.between(3, 9) {
            let at = rng.below(LENGTH_MS / 2);
            script.actions.extend(actions(at, &setup, groups, rng));
            inputs.extend(around(at, &setup, groups, rng));
        }
        one_off(&setup, groups, &mut script.actions, &mut Rng::new(seed, "one-off"));
        roll_back(groups, inputs, &mut script.actions, &mut Rng::new(seed, "releases"));
        autoscale(&mut setup, groups, &mut script.actions, &mut Rng::new(seed, "autoscale"));
        train(&mut setup, inputs, &mut Rng::new(seed, "training"));
        let rng = &mut Rng::new(seed, "timing");
        if rng.one_in(3) {
            schedule(&mut setup, inputs, &mut script.actions, rng);
        }
        let watched = Some(rng.pick(groups)).filter(|it| it.kind == GroupKind::Service);
        setup.canary = watched.filter(|_| rng.one_in(3)).map(|it| (it.name.clone(), 1));
        let surging = groups.iter().find(|it| it.kind == GroupKind::Service && it.surge == 1);
        setup.keeps_files = surging.filter(|_| rng.one_in(2)).map(|it| it.name.clone());
        rent_machines(
            &mut setup,
            groups,
            inputs,
            &mut script.actions,
            &mut Rng::new(seed, "machines"),
        );
        super::site::add(&mut setup, groups, &mut script.actions, &mut Rng::new(seed, "site"));
        if setup.shipped.is_some() {
            setup.database =
                *Rng::new(seed, "database").pick(&[None, None, Some(0), Some(1), Some(3)]);
        }
        move_volume(&setup, groups, inputs, &mut script.actions, &mut Rng::new(seed, "moves"));
        interrupt_observation(&mut setup, groups, inputs, &mut Rng::new(seed, "observation"));
        spoil_listings(groups, inputs, &mut Rng::new(seed, "listings"));
        super::releases::add_matrix(&mut setup, inputs, &mut Rng::new(seed, "matrix"));
        inputs.sort_by_key(|timed| timed.at);
        let rng = &mut Rng::new(seed, "commands");
        super::releases::add(&script.scenario, &mut script.actions, rng);
        script.actions.sort_by_key(|(at, _)| *at);
        super::minimal::strip(&mut setup, &script.scenario.groups, &mut Rng::new(seed, "minimal"));
        Self { setup: Some(setup), ..script }
    }
}

/// Gives some scripts an `observation`, and an update during which the driver dies or a node falls ill.
fn interrupt_observation(
    setup: &mut Setup,
    groups: &[Group],
    inputs: &mut Vec<Timed>,
    rng: &mut Rng,
) {
    // A site with visitors keeps its default observation.
    if setup.visitors.is_some() || !rng.one_in(3) {
        return;
    }
    let seconds = rng.between(6, 15);
    setup.observation = Some(seconds);

    let group = &rng.pick(groups).name;
    let updated_at = rng.between(20_000, LENGTH_MS / 2);
    inputs.push(Timed {
        at: updated_at,
        input: Input::Revise(group.clone(), small(rng.between(1, 2))),
    });

    let at = updated_at + rng.below(3 * seconds * 1_000);
    if !rng.one_in(3) {
        inputs.push(Timed { at, input: Input::Crash(CrashPoint::Now, rng.between(1, 30_000)) });
    }
    if rng.one_in(2) {
        let input = Input::Ill(format!("{group}-0"), rng.between(1_000, 40_000));
        inputs.push(Timed { at: at + rng.below(2_000), input });
    }
}

/// Changes a count in some scripts while the listings of its provider fail or are slow. A slow one
/// shows the world as it was when it was requested.
fn spoil_listings(groups: &[Group], inputs: &mut Vec<Timed>, rng: &mut Rng) {
    if !rng.one_in(3) {
        return;
    }

    let group = rng.pick(groups);
    let at = rng.between(20_000, LENGTH_MS / 2);
    for _ in 0..rng.between(1, 3) {
        let fault = if rng.one_in(2) {
            ListingFault::Failed
        } else {
            ListingFault::Slow(rng.between(4, 20))
        };
        inputs.push(Timed { at, input: Input::Listing(group.provider.clone(), fault) });
    }
    if rng.one_in(2) {
        inputs.push(Timed { at, input: Input::Vanish(format!("{}-0", group.name)) });
    }
    let input = Input::Scale(group.name.clone(), small(rng.below(u64::from(group.count) + 1)));
    inputs.push(Timed { at: at + rng.below(3_000), input });
}

/// Gives each group its providers. The initial fleet always fits.
fn place(setup: &mut Setup, groups: &mut [Group], rng: &mut Rng) {
    let has_hosts = !rng.one_in(3);
    let (mut anywhere, mut east) = (0, 0);
    for group in groups {
        let is_own = has_hosts && !rng.one_in(4);
        let other = *rng.pick(&["strict", "rented", "rented"]);
        if is_own { "own" } else { other }.clone_into(&mut group.provider);
        if setup.writer.is_none() && group.kind == GroupKind::Service && rng.one_in(6) {
            (group.count, group.surge, setup.writer) = (1, 0, Some(group.name.clone()));
            east += u32::from(is_own);
        } else if is_own {
            let overflows = rng.one_in(3);
            if overflows {
                setup.overflow.push(group.name.clone());
            } else if rng.one_in(3) {
                setup.east.push(group.name.clone());
                east += group.count;
            } else {
                anywhere += group.count;
            }
        }
    }
    let needed = (anywhere + east).div_ceil(3).max(east.div_ceil(2)).max(1);
    setup.host_nodes = has_hosts.then(|| needed + small(rng.below(3)));
    setup.replace_after = (has_hosts && rng.one_in(2)).then(|| rng.between(10, 60));
}

/// Gives the groups on hosts of some scripts one fixed port, as far as the hosts allow.
fn fix_port(setup: &mut Setup, groups: &mut [Group], rng: &mut Rng) {
    if !rng.one_in(3) {
        return;
    }
    let mut free = small(HOSTS.len() as u64);
    for group in groups.iter_mut().filter(|it| it.provider == "own") {
        let is_bound =
            setup.east.contains(&group.name) || setup.writer.as_ref() == Some(&group.name);
        if free > 0 && !is_bound && !setup.overflow.contains(&group.name) {
            (group.count, group.surge) = (group.count.min(free).min(2), 0);
            free -= group.count;
            setup.fixed_port.push(group.name.clone());
        }
    }
    // The other groups may fill a host that one of these needs.
    let extra = u32::from(!setup.fixed_port.is_empty());
    setup.host_nodes = setup.host_nodes.map(|nodes| nodes + extra);
}

fn limit(setup: &mut Setup, groups: &[Group], rng: &mut Rng) {
    let rents = |group: &&Group| group.provider == "rented" || setup.overflow.contains(&group.name);
    let rented = u64::from(groups.iter().filter(rents).map(|group| group.count).sum::<u32>());
    if rented > 0 {
        setup.max_per_hour = rng.one_in(2).then(|| (rented + rng.below(2)) * HOURLY_DOLLARS);
        setup.max_total = rng.one_in(2).then(|| rng.between(1, rented * 2));
    }
    setup.ttl = rng.one_in(5).then(|| (rng.pick(groups).name.clone(), rng.between(30, 240)));
    setup.restart_budget = rng.one_in(3).then(|| (small(rng.between(1, 2)), rng.between(20, 90)));
    setup.window = rng.one_in(4).then(|| (rng.between(1, 3), rng.between(1, 2)));
}

/// Adds the scheduled job, with exits, deploys and requests of it, and crashes around its firings.
fn schedule(
    setup: &mut Setup,
    inputs: &mut Vec<Timed>,
    actions: &mut Vec<(u64, Action)>,
    rng: &mut Rng,
) {
    let (every, time_limit) = (*rng.pick(&[10, 20]), rng.one_in(2).then(|| rng.between(3, 30)));
    setup.schedule =
        Some(Schedule { every, replaces: rng.one_in(3), time_limit, ..Schedule::default() });
    for _ in 0..16 {
        let (at, firing) = (rng.below(LENGTH_MS), rng.below(LENGTH_MS / 20_000) * 20_000);
        let moment = *rng.pick(&[CrashPoint::BeforeCommit, CrashPoint::AfterCommit]);
        let (at, input) = match rng.below(8) {
            0 => (firing.saturating_sub(1), Input::Crash(moment, rng.between(1, 45_000))),
            1 => (at, Input::Revise(CRON.to_owned(), small(rng.below(3)))),
            2 => {
                actions.push((at, Action::Command(Command::Run(CRON.to_owned()))));
                continue;
            }
            _ => (at, Input::Exit(format!("{CRON}-0"), rng.one_in(3).into())),
        };
        inputs.push(Timed { at, input });
    }
}

/// Adds the job that starts together to some scripts, with exits, losses and changes of it.
fn train(setup: &mut Setup, inputs: &mut Vec<Timed>, rng: &mut Rng) {
    if setup.supply || !rng.one_in(2) {
        return;
    }
    let own = if setup.host_nodes.is_some() { "own" } else { "strict" };
    let (provider, count) = (if rng.one_in(3) { own } else { "rented" }, rng.between(1, 3));
    setup.training = Some((provider.to_owned(), small(count)));
    if provider == "rented" {
        setup.max_per_hour = setup.max_per_hour.map(|limit| limit + count * HOURLY_DOLLARS);
    } else {
        setup.host_nodes = setup.host_nodes.map(|nodes| nodes + 1);
    }
    for _ in 0..rng.between(2, 10) {
        let slot = format!("{TRAIN}-{}", rng.below(count));
        let input = match rng.below(10) {
            0 => Input::Revise(TRAIN.to_owned(), small(rng.below(3))),
            1 => Input::Scale(TRAIN.to_owned(), small(rng.below(4))),
            2 => Input::Restart(slot),
            3 => Input::Vanish(slot),
            _ => Input::Exit(slot, rng.one_in(2).into()),
        };
        inputs.push(Timed { at: rng.below(LENGTH_MS), input });
    }
    setup.at_once = (count > 1 && rng.one_in(3)).then_some(small(count - 1));
    setup.release_after = inputs.len().is_multiple_of(3).then_some(40);
    setup.minimal_job = provider == RENTED && count < 3 && rng.one_in(2);
}

/// Gives some scripts that rent machines that end themselves, long times without a driver, and
/// calls to those machines that fail.
fn rent_machines(
    setup: &mut Setup,
    groups: &[Group],
    inputs: &mut Vec<Timed>,
    actions: &mut Vec<(u64, Action)>,
    rng: &mut Rng,
) {
    let trains = setup.training.as_ref().is_some_and(|(provider, _)| provider == RENTED);
    let rents = trains || groups.iter().any(|group| group.provider == RENTED);
    if !rents || !rng.one_in(2) {
        return;
    }
    setup.stop_after = Some(*rng.pick(&[60, 120]));
    if trains && setup.ttl.is_none() && rng.one_in(3) {
        setup.ttl = Some((TRAIN.to_owned(), rng.between(30, 240)));
    }
    for _ in 0..rng.between(1, 2) {
        // A driver that goes just after another input leaves that work half done.
        let at = if inputs.is_empty() { 0 } else { rng.pick(inputs).at };
        let input = Input::Crash(CrashPoint::Now, rng.between(30_000, 200_000));
        inputs.push(Timed { at: at + rng.below(8_000), input });
    }
    for call in [MachineCall::Start, MachineCall::Stop, MachineCall::Limit, MachineCall::Transfer] {
        if rng.one_in(2) {
            let action = Action::MachinesFail(call, rng.between(5_000, 200_000));
            actions.push((rng.below(LENGTH_MS), action));
        }
    }
}

/// Moves the volume of a writer on hosts a few times, with crashes and outages during the moves.
fn move_volume(
    setup: &Setup,
    groups: &[Group],
    inputs: &mut Vec<Timed>,
    actions: &mut Vec<(u64, Action)>,
    rng: &mut Rng,
) {
    let writer = groups.iter().find(|group| setup.writer.as_ref() == Some(&group.name));
    if writer.is_none_or(|group| group.provider != "own") {
        return;
    }
    for _ in 0..rng.between(2, 5) {
        let at = rng.below(LENGTH_MS);
        let host = rng.pick(&HOSTS).0.to_owned();
        actions.push((at, Action::Command(Command::MoveVolume(host.clone()))));
        let during = at + rng.below(15_000);
        let moment =
            *rng.pick(&[CrashPoint::Now, CrashPoint::BeforeCommit, CrashPoint::AfterCommit]);
        match rng.below(4) {
            0 | 1 => inputs
                .push(Timed { at: during, input: Input::Crash(moment, rng.between(1, 20_000)) }),
            2 => actions.extend([
                (during, Action::HostDown(host.clone())),
                (during + 20_000, Action::HostUp(host)),
            ]),
            _ => {}
        }
    }
}

/// Lets a service of some scripts follow a load, which changes or goes missing now and then.
fn autoscale(setup: &mut Setup, groups: &[Group], actions: &mut Vec<(u64, Action)>, rng: &mut Rng) {
    let Group { name, kind, count, .. } = rng.pick(groups);
    let is_limited = setup.writer.as_ref() == Some(name) || setup.fixed_port.contains(name);
    if *kind == GroupKind::Job || is_limited || !rng.one_in(3) {
        return;
    }
    setup.autoscale = Some((name.clone(), count + 2));
    let mut load = Some(0);
    for at in (0..LENGTH_MS).step_by(5_000) {
        if rng.one_in(5) {
            load = (!rng.one_in(5)).then(|| small(rng.below(u64::from(count + 4))));
        }
        actions.push((at, Action::Load(load)));
    }
}

/// Adds deploys to some scripts, each with a rollback during its update or after it.
fn roll_back(
    groups: &[Group],
    inputs: &mut Vec<Timed>,
    actions: &mut Vec<(u64, Action)>,
    rng: &mut Rng,
) {
    for _ in 0..rng.below(3) {
        let (at, group) = (rng.below(LENGTH_MS / 2), rng.pick(groups).name.clone());
        inputs.push(Timed { at, input: Input::Revise(group, small(rng.between(1, 2))) });
        let to = rng.one_in(2).then(|| rng.between(1, 3));
        actions.push((at + rng.between(1, 40_000), Action::Command(Command::Restore(to))));
    }
}

/// Fits the inputs of a plain scenario to a setup.
fn adapt(inputs: &mut Vec<Timed>, setup: &Setup, rng: &mut Rng) {
    // The script gets further inputs, and many invariants apply only to nodes without a fault.
    inputs.retain(|timed| timed.at < LENGTH_MS * 2 / 3 && rng.one_in(2));
    // Invariants that measure time stop at a clock jump, so most scripts have none.
    if !rng.one_in(4) {
        inputs.retain(|timed| !matches!(timed.input, Input::Clock(_)));
    }
    for timed in inputs {
        if let Input::Listing(provider, _) = &mut timed.input {
            let is_own = setup.host_nodes.is_some() && rng.one_in(2);
            if is_own { "own" } else { *rng.pick(&["strict", "rented"]) }.clone_into(provider);
        }
    }
}

/// An action at `at`, and the one that ends it.
fn actions(at: u64, setup: &Setup, groups: &[Group], rng: &mut Rng) -> Vec<(u64, Action)> {
    let (host, group) = (rng.pick(&HOSTS).0.to_owned(), rng.pick(groups).name.clone());
    let (end, revision) = (at + rng.between(1_000, 80_000), small(rng.below(3)));
    let pair = |first, second| vec![(at, first), (end, second)];
    let command = |command| vec![(at, Action::Command(command))];
    let has_hosts = setup.host_nodes.is_some();
    match rng.below(10) {
        0..=2 if has_hosts => pair(Action::HostDown(host.clone()), Action::HostUp(host)),
        3 | 4 if has_hosts => {
            let close = if rng.one_in(3) { Command::Cordon } else { Command::Drain };
            let mut both =
                [close(host.clone()), Command::Uncordon(host)].map(Action::Command).into_iter();
            [at, end].into_iter().zip(&mut both).take(1 + usize::from(rng.one_in(2))).collect()
        }
        0..=6 if setup.supply => pair(Action::Revoke(revision), Action::Approve(revision)),
        7 if setup.ttl.is_some() || setup.max_total.is_some() => command(Command::ClearExpiry),
        8 if setup.window.is_some() => {
            command(Command::Override(Input::Scale(group, small(rng.below(4)))))
        }
        _ => {
            let to = *rng.pick(&["strict", "rented", if has_hosts { "own" } else { "strict" }]);
            command(Command::Migrate(group, to.to_owned()))
        }
    }
}

/// Adds a one-off command to some scripts. A writer is stopped for it, and started before it ends.
fn one_off(setup: &Setup, groups: &[Group], actions: &mut Vec<(u64, Action)>, rng: &mut Rng) {
    if !rng.one_in(3) {
        return;
    }
    let group = setup.writer.clone().unwrap_or_else(|| rng.pick(groups).name.clone());
    let mut commands = vec![Command::OneOff(group.clone()), Command::Interrupt];
    if setup.writer.is_some() {
        commands.insert(0, Command::Plain(Input::Stop(group.clone())));
        commands.insert(2, Command::Plain(Input::Start(group)));
    }
    let mut at = rng.below(LENGTH_MS / 2);
    for command in commands {
        actions.push((at, Action::Command(command)));
        at += rng.between(1, 10_000);
    }
}

/// Updates, exits and changes of the driver close to an action, where they interact with it.
fn around(at: u64, setup: &Setup, groups: &[Group], rng: &mut Rng) -> Vec<Timed> {
    let group = rng.pick(groups);
    let at = (at + rng.below(6_000)).saturating_sub(2_000);
    let exit = |index| Timed { at, input: Input::Exit(format!("{}-{index}", group.name), 1) };
    match rng.below(6) {
        0 | 1 => vec![Timed { at, input: Input::Revise(group.name.clone(), small(rng.below(3))) }],
        2 | 3 if setup.restart_budget.is_some() => (0..group.count).map(exit).collect(),
        2 => vec![exit(0)],
        // A failover: the leader's writes hang until its lease ends, and a standby starts at once.
        4 => vec![
            Timed { at, input: Input::SlowDisk(4_000) },
            Timed { at: at + rng.below(4_000), input: Input::Crash(CrashPoint::Now, 1) },
        ],
        _ => Vec::new(),
    }
}
