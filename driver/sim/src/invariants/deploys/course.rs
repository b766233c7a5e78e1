//! Invariants of a deploy as a whole: its result, its secrets, its turn, and what a failure leaves.

use std::sync::Arc;

use checkpoint::model::record::ShapeSource;
use driver_protocol::RefusalCode;
use reconciler_core::{
    desired::{ClusterShape, GateCondition, GroupKind, RunNodeGroupSpec},
    effect::CommandKind,
    id::GroupId,
    observed::{DeleteReason, NodeRecord},
    release::{Kind, Outcome, Release},
};

use crate::{
    invariants::registry::{CheckResult, Invariant, invariant, unless},
    scenario::{event::Event, script::Command},
    simulation::Simulation,
    world::data_tasks::stored_record,
    world::{config::CRON, gateways::INGRESS},
};

/// The time in which a driver learns what another host has seen, in milliseconds.
const WITNESS_MS: u64 = 5_000;

pub(crate) const INVARIANTS: [Invariant; 7] = [
    invariant(
        "results-final",
        "releases",
        "each confirmed release gets a result, which then stays",
        results_final,
    ),
    invariant(
        "secrets-belong",
        "releases",
        "the secrets of a deploy reach no node that it has yet to replace",
        secrets_belong,
    ),
    invariant(
        "migration-finishes",
        "releases",
        "a file does not replace a migration that runs",
        migration_finishes,
    ),
    invariant(
        "fix-accepted",
        "releases",
        "no rollback refuses a file, and `up` retries a migration that has failed",
        fix_accepted,
    ),
    invariant(
        "schedule-awaits-migration",
        "releases",
        "a scheduled job gets new code only after the migration of its release",
        schedule_awaits_migration,
    ),
    invariant(
        "atomic-goes-back",
        "releases",
        "unless `atomic` is off, the driver rolls back all services of a release together",
        atomic_goes_back,
    ),
    invariant(
        "gateway-keeps-node",
        "traffic",
        "an update spares the last node of a gateway that is cut off but still serves",
        gateway_keeps_node,
    ),
];

/// The shapes before and after a commit that has one.
pub(super) fn shapes<'a>(event: &'a Event<'_>) -> Option<(&'a ClusterShape, &'a ClusterShape)> {
    let Event::Written(written) = event else { return None };
    Some((written.shape?, &written.commit.shape.as_ref()?.shape))
}

pub(super) fn nodes<'a>(
    sim: &'a Simulation,
    group: &'a GroupId,
) -> impl Iterator<Item = &'a NodeRecord> {
    sim.disk
        .records()
        .filter(move |record| record.slot.group == *group)
        .flat_map(|record| record.attempts())
}

/// The jobs whose completion a service or the scheduled job waits for.
fn migrations(shape: &ClusterShape) -> Vec<&Arc<RunNodeGroupSpec>> {
    let lasting = shape.groups().filter(|group| {
        group.count > 0 && (group.policy.kind == GroupKind::Service || group.group.as_str() == CRON)
    });
    let gates = lasting
        .flat_map(|group| &group.policy.after)
        .filter(|(_, gate)| **gate == GateCondition::Completed);
    gates.filter_map(|(job, _)| shape.group(job)).filter(|job| job.count > 0).collect()
}

/// True if a migration has not completed at its declared revision.
pub(crate) fn is_migration_open(sim: &Simulation, shape: &ClusterShape) -> bool {
    migrations(shape).into_iter().any(|job| {
        let completed = nodes(sim, &job.group)
            .filter(|node| node.revision == job.revision && node.is_completed());
        completed.count() < job.count as usize
    })
}

pub(super) fn result_of(sim: &Simulation, release: &Release) -> Option<Outcome> {
    stored_record(sim).results.get(&release.number).copied()
}

fn results_final(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    if let (Event::Settled { .. }, Some(row)) = (event, sim.disk.shape()) {
        // The update of a stopped group stays open until that starts, and others may wait for it.
        let has_stopped_node = row.shape.groups().any(|group| group.count_on() < group.count);
        for release in &row.shape.origin().releases.list {
            unless(result_of(sim, release).is_none() && !has_stopped_node, || {
                format!("the run has settled, but release {} has no result", release.number)
            })?;
        }
        return unless(row.shape.origin().releases.preparing.is_some(), || {
            "a release stays in its preparation".to_owned()
        });
    }
    if let (Event::Written(written), Some(row)) = (event, sim.disk.shape()) {
        let stored = stored_record(sim);
        for release in &row.shape.origin().releases.list {
            let Some(earlier) = written.run_record.results.get(&release.number) else { continue };
            let later = stored.results.get(&release.number);
            sim.coverage.count();
            // Only a rollback changes a result: it undoes the release, or deploys it again.
            let (_, successors) = row.shape.origin().releases.split_after(release.number);
            let is_corrected = successors.iter().any(|next| match later {
                Some(Outcome::Deployed) => next.restores == Some(release.number),
                Some(Outcome::RolledBack) => next.kind == Kind::Rollback,
                Some(Outcome::Failed) => next.kind == Kind::AutomaticRollback,
                _ => false,
            });
            unless(later != Some(earlier) && !is_corrected, || {
                format!("release {} was {earlier:?}, and is {later:?}", release.number)
            })?;
        }
    }
    let Some((old, new)) = shapes(event) else { return Ok(()) };
    let before = &old.origin().releases;
    let after = &new.origin().releases;
    unless(after.abandoned.len() < before.abandoned.len(), || {
        "a release that failed is lost".to_owned()
    })
}

fn secrets_belong(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Some((old, new)) = shapes(event).filter(|(old, _)| !old.origin().down) else {
        return Ok(());
    };
    let before = &old.origin().releases.values;
    let releases = &new.origin().releases;
    for group in new.groups().filter(|group| group.policy.kind == GroupKind::Service) {
        let is_deployed =
            releases.last_of(&group.group).is_some_and(|(release, _)| release.kind == Kind::Deploy)
                && !releases.cut_short.contains(&group.group);
        let outdated = nodes(sim, &group.group)
            .filter(|node| node.revision != group.revision && node.is_ready());
        for node in outdated.filter(|node| {
            is_deployed
                && node.slot.index < group.count
                && !before.on_trial.contains_key(&node.revision)
        }) {
            sim.coverage.count_if(sim.setup().is_some_and(|setup| setup.secrets));
            unless(before.set_of(node.revision) != releases.values.set_of(node.revision), || {
                format!("the old node {} gets the secrets of an unfinished deploy", node.slot)
            })?;
        }
    }
    Ok(())
}

fn migration_finishes(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Some((old, new)) = shapes(event) else { return Ok(()) };
    for job in migrations(old) {
        let is_edited = new
            .group(&job.group)
            .is_some_and(|next| next.spec.boot.command != job.spec.boot.command);
        let is_deploy =
            new.origin().releases.list.last().is_some_and(|last| last.kind == Kind::Deploy);
        let runs = nodes(sim, &job.group).any(|node| {
            node.revision == job.revision
                && node.is_working()
                // A person has asked to end it, and its host cannot confirm that.
                && !(node.outage().is_some() && job.power.is_off(node.slot.index))
                && node.hold.is_none()
                && node.slot.index < job.count
        });
        sim.coverage.count_if(is_edited && is_deploy);
        unless(is_edited && is_deploy && runs, || {
            format!("a deploy replaces the running job {}", job.group)
        })?;
    }
    Ok(())
}

fn fix_accepted(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    if sim.requests.front() != Some(&Command::Up) {
        return Ok(());
    }
    if let Event::Refused(refusal) = event {
        return unless(matches!(refusal.code, RefusalCode::RollbackInProgress { .. }), || {
            refusal.message.clone()
        });
    }
    // The `up` of an unchanged file writes no shape.
    if let (Event::Confirmed, Some(row)) = (event, sim.disk.shape()) {
        sim.coverage
            .count_if(!sim.truth.stuck_at_up.is_empty() && is_migration_open(sim, &row.shape));
        let left = failed_migrations(sim, &row.shape)
            .find(|node| sim.truth.stuck_at_up.contains(&node.attempt.uuid));
        return left.map_or(Ok(()), |node| Err(format!("`up` does not retry {}", node.slot)));
    }
    let Event::Written(written) = event else { return Ok(()) };
    let by_person = written
        .commit
        .shape
        .as_ref()
        .filter(|row| row.source == ShapeSource::Cli && row.plan.is_some());
    let Some(row) = by_person else { return Ok(()) };
    if sim.truth.unstored.is_some() {
        return Ok(());
    }
    let left = failed_migrations(sim, &row.shape).next();
    left.map_or(Ok(()), |node| Err(format!("`up` does not retry {}", node.slot)))
}

/// The nodes of migrations that should run, and have failed for good.
fn failed_migrations<'a>(
    sim: &'a Simulation,
    shape: &'a ClusterShape,
) -> impl Iterator<Item = &'a NodeRecord> {
    migrations(shape).into_iter().flat_map(move |job| {
        nodes(sim, &job.group).filter(move |node| {
            let is_wanted = node.slot.index < job.count && !job.power.is_off(node.slot.index);
            is_wanted && node.is_stuck() && node.revision == job.revision
        })
    })
}

fn schedule_awaits_migration(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let (Event::Written(written), Some(row)) = (event, sim.disk.shape()) else { return Ok(()) };
    let [.., before, last] = &*row.shape.origin().releases.list else { return Ok(()) };
    let creates = written.commit.intents.iter().filter(|intent| {
        intent.slot.group.as_str() == CRON && intent.action.kind() == CommandKind::CreateLease
    });
    for intent in creates {
        let group = &intent.slot.group;
        let Some(step) = last.groups.get(group) else { continue };
        if last.kind != Kind::Deploy || result_of(sim, last).is_some() {
            continue;
        }
        let has_old_code =
            result_of(sim, before) == Some(Outcome::Deployed) && before.groups.contains_key(group);
        let is_new =
            nodes(sim, group).any(|node| node.revision == step.to && node.backoff.failures == 0);
        let is_early = is_migration_open(sim, &row.shape);
        sim.coverage.count_if(has_old_code && is_early);
        unless(has_old_code && is_new && is_early, || {
            format!("{} runs new code before the migration", intent.slot)
        })?;
    }
    Ok(())
}

fn atomic_goes_back(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Some((old, new)) = shapes(event) else { return Ok(()) };
    let list = &new.origin().releases.list;
    let [.., good, failed, rollback] = &**list else { return Ok(()) };
    let is_due = sim.setup().is_some_and(|setup| !setup.atomic_off)
        && list.len() > old.origin().releases.list.len()
        && result_of(sim, good) == Some(Outcome::Deployed)
        && failed.kind == Kind::Deploy
        && failed.groups.keys().any(|name| rollback.groups.contains_key(name))
        && rollback.kind == Kind::AutomaticRollback;
    for name in failed.groups.keys().filter(|name| is_due && good.groups.contains_key(*name)) {
        let stays =
            !rollback.groups.contains_key(name) && !new.origin().releases.cut_short.contains(name);
        let is_service =
            new.group(name).is_some_and(|group| group.policy.kind == GroupKind::Service);
        let is_held =
            sim.status.as_ref().is_some_and(|status| status.held.contains(&name.to_string()));
        let has_moved = new.origin().migrations.contains_key(name);
        sim.coverage.count_if(is_service && !is_held && !has_moved && failed.groups.len() > 1);
        unless(is_service && stays && !is_held && !has_moved, || {
            format!("{name} stays at release {}, which has failed", failed.number)
        })?;
    }
    Ok(())
}

fn gateway_keeps_node(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    for host in INGRESS {
        let is_known =
            sim.site.witnessed_since.get(host).is_some_and(|since| since + WITNESS_MS < sim.now());
        if !is_known {
            continue;
        }
        let Some(gateway) = sim.site.gateways.get(host) else { continue };
        sim.coverage
            .count_if(sim.disk.rollouts().next().is_some() && gateway.routes().next().is_some());
        let is_routed =
            |node: &NodeRecord| gateway.routes().any(|route| route == node.attempt.uuid);
        for before in
            written.before.values().flatten().filter(|node| node.is_ready() && is_routed(node))
        {
            let all = || nodes(sim, &before.slot.group);
            let is_replaced = all().any(|node| {
                node.attempt == before.attempt
                    && node
                        .deletion
                        .as_ref()
                        .is_some_and(|deletion| deletion.reason == DeleteReason::Replaced)
            });
            let is_wanted = sim
                .disk
                .shape()
                .and_then(|row| row.shape.group(&before.slot.group))
                .is_some_and(|group| group.count_on() > 0);
            let has_other = all().any(|node| is_routed(node) && node.deletion.is_none());
            unless(is_replaced && is_wanted && !has_other, || {
                format!("{} is replaced, and {host} knows no other node", before.slot)
            })?;
        }
    }
    Ok(())
}
