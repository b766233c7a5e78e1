//! Invariants of releases. The simulator keeps its own list, from the shapes that were journaled.

use std::collections::BTreeMap;

use checkpoint::model::record::ShapeSource;
use reconciler_core::{
    desired::{GateCondition, GroupKind},
    id::GroupId,
    reconcile::held_back,
    release::Kind,
};

use super::{
    registry::{CheckResult, unless},
    truth::revised,
};
use crate::{
    scenario::{event::Event, script::Command},
    simulation::Simulation,
    world::config::CRON,
};

pub(crate) fn releases_recorded(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    let Some(row) = &written.commit.shape else { return Ok(()) };
    let (last, made) = (row.shape.origin().releases.list.last(), sim.truth.releases.len());
    let number = last.map_or(0, |release| release.number);
    let count = row.shape.origin().releases.list.len();
    unless(count != made, || format!("{count} of {made} releases are listed"))?;
    let changed = revised(written.shape, &row.shape);
    sim.coverage.count_if(!changed.is_empty());
    let listed: Vec<_> = last.iter().flat_map(|release| release.groups.keys()).collect();
    unless(!changed.is_empty() && listed != changed, || {
        format!("release {number} lists {listed:?}, but changes {changed:?}")
    })
}

pub(crate) fn rollback_restores(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let (Event::Written(written), Some(Command::Restore(to))) = (event, sim.requests.front())
    else {
        return Ok(());
    };
    let by_person = written.commit.shape.as_ref().filter(|row| row.source == ShapeSource::Cli);
    let Some((row, (_, earlier))) = by_person.zip(sim.truth.releases.split_last()) else {
        return Ok(());
    };
    for group in revised(written.shape, &row.shape).into_iter().filter_map(|it| row.shape.group(it))
    {
        sim.coverage.count();
        let name = &group.group;
        let runs = group.policy.kind == GroupKind::Job && group.count > 0 && name.as_str() != CRON;

        // The old nodes may have completed before the new revision could replace them.
        let nodes = sim.disk.records().filter(|node| node.slot.group == *name);
        let done = nodes.filter(|node| node.revision == group.revision && node.is_completed());
        let runs = runs && done.count() < group.count as usize;
        unless(runs, || format!("the rollback runs the job {name} again"))?;

        // Old code with a later variable is a new revision. `rollback-is-exact` covers that.
        if sim.truth.oracle.has_set_variable() {
            continue;
        }
        let has_it = |release: &BTreeMap<_, _>| release.get(name) == Some(&group.revision);
        let numbers = row.shape.origin().releases.list.iter().map(|release| release.number);
        let mut allowed =
            numbers.zip(earlier).filter(|(number, _)| to.is_none_or(|to| to == *number));
        unless(!allowed.any(|(_, release)| has_it(release)), || {
            format!(
                "{name} goes back to {}, which that release did not have",
                group.revision.short()
            )
        })?;
    }
    Ok(())
}

/// True if the last release of `group` is a rollback, and none has changed `job` since.
pub(super) fn went_back_without(sim: &Simulation, group: &GroupId, job: &GroupId) -> bool {
    let last =
        |name| sim.truth.releases.windows(2).rposition(|it| it[0].get(name) != it[1].get(name));
    sim.truth.rolled_back.contains(group) && last(job) < last(group)
}

pub(crate) fn rollback_unblocks(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Stepped { driver, .. } = event else { return Ok(()) };
    let (cluster, shape) = (driver.controller().cluster(), driver.controller().shape());
    let is_stored = sim.disk.shape().is_some_and(|row| row.shape.generation == shape.generation);
    if !is_stored {
        return Ok(());
    }
    shape.groups().filter(|group| sim.truth.rolled_back.contains(&group.group)).try_for_each(
        |group| {
            sim.coverage.count_if(group.policy.after.keys().any(|job| {
                went_back_without(sim, &group.group, job)
                    && sim.disk.records().any(|node| node.slot.group == *job && node.hold.is_some())
            }));
            held_back(cluster, shape, group).iter().try_for_each(|lack| {
                let has_failed = lack.condition == GateCondition::Completed && lack.held > 0;
                unless(has_failed && went_back_without(sim, &group.group, &lack.group), || {
                    format!("{} was rolled back, but waits for {lack}", group.group)
                })
            })
        },
    )
}

/// True if the last release of either was a deploy of `job` without `group`, and a rollback has undone
/// that whole deploy. The rollback of another group or of a later release does not count.
pub(super) fn was_undone_without(sim: &Simulation, group: &GroupId, job: &GroupId) -> bool {
    let Some(row) = sim.disk.shape() else { return false };
    let releases = &row.shape.origin().releases.list;
    let last = releases
        .iter()
        .rfind(|release| release.groups.contains_key(job) || release.groups.contains_key(group));
    let Some(deploy) = last else { return false };
    if deploy.kind != Kind::Deploy || deploy.groups.contains_key(group) {
        return false;
    }

    let mut later = releases.iter().filter(|release| release.number > deploy.number);
    later.any(|release| release.kind != Kind::Deploy && release.base < deploy.number)
}
