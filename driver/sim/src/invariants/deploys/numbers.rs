//! Invariants that compare the numbers and results of releases with the list in `oracle`.

use driver_protocol::RefusalKind;
use reconciler_core::release::Outcome;

use super::oracle::{Content, Entry, Oracle, Request, Services, has_same_code};
use crate::{
    invariants::registry::{CheckResult, Invariant, invariant, unless},
    scenario::{event::Event, script::Command},
    simulation::Simulation,
};

/// The number of deploys that a rollback can undo.
const KEPT: usize = 5;

pub(crate) const INVARIANTS: [Invariant; 4] = [
    invariant(
        "release-is-as-asked",
        "releases",
        "a release has the code and the variables that were asked for, and the last one runs in the end",
        release_is_as_asked,
    ),
    invariant(
        "rollback-is-exact",
        "releases",
        "a rollback restores the code of exactly the right release, and keeps the variables",
        rollback_is_exact,
    ),
    invariant(
        "numbers-are-true",
        "releases",
        "a release that a plan, `history` or `status` names has the code that runs",
        numbers_are_true,
    ),
    invariant(
        "results-are-true",
        "releases",
        "the result that `history` shows for a release is what has happened to it",
        results_are_true,
    ),
];

/// The oracle, in the step in which it has read the driver's reports.
fn just_read<'a>(sim: &'a Simulation, event: &Event<'_>) -> Option<&'a Oracle> {
    let oracle = &sim.truth.oracle;
    (matches!(event, Event::Stepped { .. }) && oracle.is_just_read).then_some(oracle)
}

/// For example, `web 2, worker 1`.
fn codes(services: &Services) -> String {
    let each = services
        .iter()
        .map(|(name, service)| format!("{name} {}", service.content.code.unwrap_or_default()));
    each.collect::<Vec<_>>().join(", ")
}

fn release_is_as_asked(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Some(last) = sim.truth.oracle.entries.last() else { return Ok(()) };
    if matches!(event, Event::Settled { .. }) {
        return only_runs(sim, last);
    }
    if just_read(sim, event).is_none() {
        return Ok(());
    }

    for (name, service) in &last.services {
        let before = last.before.get(name).map(|old| old.content);
        let asked = match &last.request {
            Request::Up(file) => file.get(name).copied(),
            Request::SetVariable(variable) => {
                before.map(|old| Content { variable: *variable, ..old })
            }
            Request::RollingRestart => before,
            Request::Reload
            | Request::Rollback { .. }
            | Request::AutomaticRollback
            | Request::Other => None,
        };
        let Some(asked) = asked else { continue };

        sim.coverage.count();
        unless(service.content != asked, || {
            format!("after {:?}, {name} has {:?}, not {asked:?}", last.request, service.content)
        })?;
    }
    Ok(())
}

fn only_runs(sim: &Simulation, entry: &Entry) -> CheckResult {
    for lease in sim.resources.leases.values() {
        let Some(life) = sim.truth.lives.get(&lease.attempt) else { continue };
        let Some(service) = entry.services.get(lease.slot.group.as_str()) else { continue };
        let content = Content::of(&life.spec);

        // A journal that was restored from a copy uses the ids of attempts again.
        if sim.recovery.file_at_loss.is_some()
            && lease.revision.is_some_and(|own| !own.is_other_than(service.revision))
        {
            continue;
        }
        unless(lease.runs() && sim.truth.counts(lease) && content != service.content, || {
            format!("{} runs {content:?}, and its release has {:?}", lease.slot, service.content)
        })?;
    }
    Ok(())
}

fn rollback_is_exact(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    if let Event::Refused(refusal) = event {
        return unless(refusal.kind == RefusalKind::Invalid && must_be_possible(sim), || {
            format!("a rollback is refused: {}", refusal.message)
        });
    }

    let Some(oracle) = just_read(sim, event) else { return Ok(()) };
    let Some(last) = oracle.entries.last() else { return Ok(()) };
    let Request::Rollback { group, .. } = &last.request else { return Ok(()) };
    let Some(target) = last.target.map(|index| &oracle.entries[index]) else { return Ok(()) };
    sim.coverage.count();

    let mut expected = last.before.clone();
    for (name, service) in &target.services {
        if group.as_ref().is_none_or(|group| group == name) {
            expected.insert(name.clone(), *service);
        }
    }
    unless(!has_same_code(&expected, &last.services), || {
        format!("{:?} gives {}, not {}", last.request, codes(&last.services), codes(&expected))
    })?;

    // An unfinished `env set` is undone together with the code.
    let keeps = !means_variables(last) && !returns_to_older_variables(oracle, last);
    if last.began_at_rest && keeps && !has_reloaded_variable(oracle) {
        keeps_variable(last, target)?;
    }

    let has_other_groups = !last.services.keys().eq(target.services.keys());
    unless(
        is_series(sim)
            && group.is_none()
            && target.has_served
            && oracle.is_at_rest()
            && has_other_groups,
        || format!("a rollback leaves {}, not {}", codes(&last.services), codes(&target.services)),
    )
}

/// True if a file that was read before an `env set` has been applied after it, or if a reload has
/// overtaken an `env set`. The variable then belongs to the code. A server, which has `env set`, never
/// reloads its file.
fn has_reloaded_variable(oracle: &Oracle) -> bool {
    let has_overtaken = oracle.entries.windows(2).any(|pair| {
        matches!(pair[0].request, Request::SetVariable(_))
            && pair[1].request == Request::Reload
            && !pair[1].began_at_rest
    });
    has_overtaken || oracle.entries.iter().any(reloads_variable)
}

/// True if `entry` is a reload that has changed the variable of a group.
fn reloads_variable(entry: &Entry) -> bool {
    entry.request == Request::Reload
        && entry.changed().any(|(name, new)| {
            entry.before.get(name).is_some_and(|old| old.content.variable != new.content.variable)
        })
}

/// With no code to restore, `--to` can only mean the variables of that release.
fn means_variables(rollback: &Entry) -> bool {
    matches!(rollback.request, Request::Rollback { to: Some(_), .. })
        && has_same_code(&rollback.before, &rollback.services)
}

/// True if a rollback restores the older variables that a `--to` had given the nodes before the deploy.
fn returns_to_older_variables(oracle: &Oracle, rollback: &Entry) -> bool {
    let [.., asked, deploy, _] = oracle.entries.as_slice() else { return false };
    means_variables(asked) && deploy.request.is_deploy() && rollback.services == asked.services
}

fn keeps_variable(rollback: &Entry, target: &Entry) -> CheckResult {
    let of_run = rollback.before.values().find_map(|service| service.content.variable);
    for (name, service) in &rollback.services {
        let had_it = target.services.get(name).is_some_and(|old| old.content.variable.is_some());
        let kept = match rollback.before.get(name) {
            Some(old) => old.content.variable,
            None if had_it && of_run.is_some() => of_run,
            // A group that returns neither gains a variable nor loses one, and its plan says so.
            None => continue,
        };
        unless(service.content.variable != kept, || {
            format!("{:?} gives {name} {:?}, not {kept:?}", rollback.request, service.content)
        })?;
    }
    Ok(())
}

/// True if the command in progress is a plain rollback that has a kept release to return to.
fn must_be_possible(sim: &Simulation) -> bool {
    let oracle = &sim.truth.oracle;

    // In other scripts, hosts, volumes and jobs may be in the way.
    if !is_series(sim)
        || sim.requests.front() != Some(&Command::Restore(None))
        || !oracle.is_at_rest()
    {
        return false;
    }
    let Some(target) = oracle.target_of(None, None) else { return false };
    let later = &oracle.entries[target + 1..];

    // Somebody who has just seen a deploy fail does not mean the one before it.
    let has_failure = later.iter().any(|entry| entry.request == Request::AutomaticRollback);
    !has_failure && later.len() <= KEPT
}

/// True if a later deploy has given a group the code of the target again, and its variable has changed.
/// The driver cannot tell that from new code, so it names a release for each group and none for the run.
fn has_redeployed_group(oracle: &Oracle, rollback: &Entry) -> bool {
    let Some(index) = rollback.target else { return false };
    let deploys = oracle.entries[index + 1..].iter().filter(|entry| entry.request.is_deploy());

    deploys.flat_map(Entry::changed).any(|(name, again)| {
        let both = oracle.entries[index].services.get(name).zip(rollback.services.get(name));
        both.is_some_and(|(old, now)| {
            old.content.code == again.content.code && old.content.variable != now.content.variable
        })
    })
}

fn numbers_are_true(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Some(oracle) = just_read(sim, event) else { return Ok(()) };
    let Some(last) = oracle.entries.last() else { return Ok(()) };

    for listed in &oracle.history {
        for change in listed.groups.iter().filter(|change| change.current) {
            names_group(oracle, listed.number, change.group.as_str(), last)
                .map_err(|why| format!("`history` marks as current {why}"))?;
        }
    }

    if let Some(listed) = oracle.history.iter().find(|listed| Some(listed.number) == last.number) {
        for change in &listed.groups {
            let Some(number) = change.restores else { continue };
            sim.coverage.count();
            names_group(oracle, number, change.group.as_str(), last)
                .map_err(|why| format!("`history` says that it went back to {why}"))?;
        }

        names_run(oracle, listed.restores, last)
            .map_err(|why| format!("`history` says that the run went back to {why}"))?;

        // Earlier clients print the highest number of a group.
        if matches!(last.request, Request::Rollback { group: None, .. }) && is_whole(oracle, last) {
            let printed = listed.groups.iter().filter_map(|change| change.restores).max();
            if listed.restores.is_some() || !has_redeployed_group(oracle, last) {
                names_run(oracle, printed, last)
                    .map_err(|why| format!("`rollback` names {why}"))?;
            }
            names_run(oracle, oracle.returns_to, last)
                .map_err(|why| format!("the plan of `rollback` names {why}"))?;
        }
    }

    if oracle.is_at_rest() {
        let serving = oracle.history.iter().find(|listed| listed.serving);
        names_run(oracle, serving.map(|listed| listed.number), last)
            .map_err(|why| format!("`history` calls serving {why}"))?;
    }

    if last.request != Request::AutomaticRollback {
        return Ok(());
    }
    for (group, releases) in &oracle.failures {
        let Some(number) = releases.restored else { continue };
        sim.coverage.count();
        names_group(oracle, number, group, last).map_err(|why| format!("`status` names {why}"))?;
    }

    // The headline has the numbers of the latest failure.
    let failures = oracle.failures.iter().map(|(_, releases)| releases);
    let latest = failures.max_by_key(|releases| (releases.failed, releases.restored));
    let serving = latest.filter(|releases| !releases.partial).and_then(|whole| whole.restored);
    names_run(oracle, serving, last).map_err(|why| format!("`status` calls serving {why}"))
}

/// Checks that release `number` has the code that `group` has in `live`.
fn names_group(oracle: &Oracle, number: u64, group: &str, live: &Entry) -> CheckResult {
    let Some(named) = oracle.numbered(number) else { return Ok(()) };
    let Some(service) = live.services.get(group) else { return Ok(()) };
    let code = named.services.get(group).map(|named| named.content.code);

    // A release that has not succeeded may not have removed the group yet.
    unless(code.map_or(named.has_served, |code| code != service.content.code), || {
        format!(
            "release {number} ({}) for {group}, but {} run",
            codes(&named.services),
            codes(&live.services)
        )
    })
}

/// Checks that release `number` has the code of all groups of `live`.
fn names_run(oracle: &Oracle, number: Option<u64>, live: &Entry) -> CheckResult {
    let Some(number) = number else { return Ok(()) };
    let Some(named) = oracle.numbered(number) else { return Ok(()) };
    unless(!has_same_code(&named.services, &live.services), || {
        format!("release {number} ({}), but {} run", codes(&named.services), codes(&live.services))
    })
}

/// True if `rollback`, the last entry, is known to have restored all of an earlier one.
fn is_whole(oracle: &Oracle, rollback: &Entry) -> bool {
    let restored = rollback.target.or(rollback.trail.last().copied());
    restored.is_some_and(|index| index + 1 < oracle.entries.len())
}

fn results_are_true(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Some(oracle) = just_read(sim, event) else { return Ok(()) };
    for (index, entry) in oracle.entries.iter().enumerate() {
        let Some((number, result)) = entry.number.zip(oracle.result_of(entry)) else { continue };
        let later = &oracle.entries[index + 1..];
        sim.coverage.count_if(!later.is_empty());

        let doubt = match result {
            Outcome::Deployed => doubt_of_success(sim, entry, later),
            Outcome::RolledBack => doubt_of_rollback(sim, entry, later),
            Outcome::Failed => doubt_of_failure(sim, entry, later),
            Outcome::Superseded => {
                let next = later.first().filter(|next| next.began_at_rest && entry.began_at_rest);
                next.filter(|_| is_series(sim)).map(|_| "it had ended before the next one began")
            }
            Outcome::InProgress | Outcome::Paused | Outcome::Held => None,
        };
        if let Some(doubt) = doubt {
            return Err(format!(
                "release {number} ({:?}) is {result:?}, but {doubt}",
                entry.request
            ));
        }
    }
    Ok(())
}

/// True if nodes fail only because of their content.
fn is_series(sim: &Simulation) -> bool {
    sim.setup().is_some_and(|setup| setup.crashing.is_some())
}

fn brings_crash(sim: &Simulation, entry: &Entry) -> bool {
    entry.changed().any(|(_, service)| service.is_on && service.content.crashes(sim))
}

fn doubt_of_success(sim: &Simulation, entry: &Entry, later: &[Entry]) -> Option<&'static str> {
    if brings_crash(sim, entry) {
        return Some("its nodes crash");
    }

    if let (Request::SetVariable(_), [next, rollback]) = (&entry.request, later)
        && entry.began_at_rest
        && !next.began_at_rest
        && rollback.request == Request::AutomaticRollback
        && !is_kept(entry, &rollback.services)
    {
        return Some("its value was lost with the release that overtook it");
    }

    let next = later.first().filter(|_| entry.request.is_deploy())?;

    // A later rollback may have returned to it.
    if later.iter().any(|after| is_kept(entry, &after.services)) {
        return None;
    }
    if next.request == Request::AutomaticRollback {
        return Some("the driver has rolled it back");
    }

    let is_undone = matches!(next.request, Request::Rollback { group: None, to: None });
    is_undone.then_some("a person has rolled it back")
}

fn doubt_of_rollback(sim: &Simulation, entry: &Entry, later: &[Entry]) -> Option<&'static str> {
    // The oracle knows nothing of jobs and routes, and a restart brings nothing that could be kept.
    let has_schedule = sim.setup().is_some_and(|setup| setup.schedule.is_some());
    let is_known = (entry.request.is_deploy() && !has_schedule)
        || matches!(entry.request, Request::SetVariable(_));
    let differs_from = |earlier: &Services| {
        entry.changed().any(|(name, service)| {
            earlier.get(name).is_some_and(|old| old.content != service.content)
        })
    };

    // One that only withdraws an unfinished release goes back to the same content.
    let brings_content =
        differs_from(&entry.before) && differs_from(last_at_rest(&sim.truth.oracle, entry));
    if !is_known || !brings_content || later.iter().any(|after| after.request == Request::Other) {
        return None;
    }

    let mut rollbacks =
        later.iter().filter(|after| matches!(after.request, Request::Rollback { .. }));
    rollbacks
        .all(|after| is_kept(entry, &after.services) && !means_variables(after))
        .then_some("no rollback has undone it")
}

/// The groups as they were before the unfinished releases that `entry` has overtaken.
fn last_at_rest<'a>(oracle: &'a Oracle, entry: &'a Entry) -> &'a Services {
    let mut until = oracle.entries.iter().rev().skip_while(|other| !std::ptr::eq(*other, entry));
    &until.find(|other| other.began_at_rest).unwrap_or(entry).before
}

fn doubt_of_failure(sim: &Simulation, entry: &Entry, later: &[Entry]) -> Option<&'static str> {
    let is_alone = entry.began_at_rest && later.first().is_none_or(|next| next.began_at_rest);
    (is_series(sim) && is_alone && !brings_crash(sim, entry))
        .then_some("none of its nodes has failed")
}

/// True if `services` still have all that `entry` has brought: its variable, its code, or both.
fn is_kept(entry: &Entry, services: &Services) -> bool {
    entry.changed().all(|(name, brought)| {
        services.get(name).is_some_and(|service| {
            if matches!(entry.request, Request::SetVariable(_)) {
                service.content.variable == brought.content.variable
            } else if reloads_variable(entry) {
                service.content == brought.content
            } else {
                service.content.code == brought.content.code
            }
        })
    })
}
