//! The invariant of files that the driver applies without a command.

use checkpoint::model::record::ShapeSource;
use reconciler_core::desired::{ClusterShape, GroupKind, RunNodeGroupSpec};

use crate::{
    invariants::registry::{CheckResult, Invariant, invariant},
    scenario::event::Event,
    simulation::Simulation,
    world::config::{CRON, RENTED},
};

pub(crate) const INVARIANTS: [Invariant; 1] = [invariant(
    "save-is-harmless",
    "releases",
    "no save rents a machine, ends or repeats a job, or removes a group",
    save_is_harmless,
)];

fn save_is_harmless(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    let Some((row, old)) = written.commit.shape.as_ref().zip(written.shape) else { return Ok(()) };

    // The driver's own steps, such as those of `autoscale`, keep the source and the file of the last change.
    let is_new_file = row.shape.origin().declared != old.origin().declared
        && row.shape.requested_generation() > old.generation;
    if row.source != ShapeSource::File || old.is_blank() || !is_new_file {
        return Ok(());
    }

    sim.coverage.count();
    for group in old.groups().filter(|group| !group.spec.is_one_off()) {
        if let Some(harm) = harm(group, &row.shape) {
            return Err(format!("a save {harm} {}", group.group));
        }
    }
    Ok(())
}

fn harm(old: &RunNodeGroupSpec, saved: &ClusterShape) -> Option<&'static str> {
    let Some(new) = saved.group(&old.group) else { return Some("removes") };
    let is_revised = new.revision != old.revision && new.count_on() > 0;

    let is_scheduled = old.group.as_str() == CRON || saved.schedule(&old.group).is_some();
    let has_work = old.policy.kind == GroupKind::Job && old.count > 0 && !is_scheduled;
    if has_work && (is_revised || new.count < old.count) {
        return Some("ends or repeats");
    }

    let is_rented = new.spec.provider.as_str() == RENTED;
    (is_rented && (is_revised || new.count_on() > old.count_on())).then_some("rents machines for")
}
