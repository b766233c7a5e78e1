//! The liveness phase at the end of a scenario.
//!
//! All faults stop. The run must then converge, or report a reason that an operator can resolve.

use std::time::Duration;

use reconciler_core::desired::GroupKind;
use tokio::time::Instant;

use crate::sim::{
    scenario::{event::Broken, model::Input},
    simulation::Scene,
    supervisor::Cast,
};

/// How long the run has to converge without help. It exceeds every policy deadline.
const UNAIDED: Duration = Duration::from_mins(30);
/// The number of rounds of operator help after that, and the length of each.
const ROUNDS: u32 = 64;
const ROUND: Duration = Duration::from_mins(1);

/// Runs the liveness phase.
pub(crate) async fn play(cast: &mut Cast) {
    cast.stage.with(heal);
    let alone = Instant::now() + UNAIDED;
    while Instant::now() < alone {
        if run_round(cast).await {
            return;
        }
    }
    if cast.stage.with(stuck) {
        return;
    }
    for _ in 0..ROUNDS {
        cast.stage.with(help);
        if run_round(cast).await {
            return;
        }
    }
    cast.stage.with(|scene| {
        let reasons = scene.seen.as_ref().map(|seen| seen.reasons.clone());
        let why = format!("the run does not settle: {reasons:?}; {:?}", scene.seen);
        fail(scene, why);
    });
}

/// Runs one round. Returns true if the simulation is over.
async fn run_round(cast: &mut Cast) -> bool {
    cast.stage.with(finish_jobs);
    cast.until(Instant::now() + ROUND).await;
    cast.stage.with(|scene| scene.over || scene.broken.is_some())
}

/// Stops all faults.
fn heal(scene: &mut Scene) {
    scene.tell("faults stop");
    scene.land.fates.clear();
    scene.land.sights.clear();
    scene.land.blind_looks = 0;
    scene.land.ailing.clear();
    scene.doom = None;
    scene.usurped = None;
    scene.slow_write = None;
    scene.full = false;
    scene.settles = true;
    scene.seen = Some(crate::sim::simulation::Seen::default());
    let now = scene.now();
    for fortune in &mut scene.lives {
        fortune.stalled_until = fortune.stalled_until.min(now + 1);
    }
    scene.stir();
}

/// Makes every running job exit successfully.
fn finish_jobs(scene: &mut Scene) {
    let Some(row) = scene.disk.shape().cloned() else { return };
    let job = |thing: &crate::sim::world::resources::Thing| {
        let group = row.shape.group(&thing.slot.group);
        thing.runs() && group.is_some_and(|group| group.policy.kind == GroupKind::Job)
    };
    let jobs = scene.land.things.iter().filter(|(_, thing)| job(thing));
    for id in jobs.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
        scene.exit(&id, 0);
    }
}

/// Fails the simulation and returns true if the run is idle, has not converged and gives no reason.
fn stuck(scene: &mut Scene) -> bool {
    let Some(seen) = scene.seen.clone() else { return false };
    let stuck = !seen.converged && seen.resting && seen.idle && !seen.explained();
    if stuck {
        fail(scene, format!("the run is idle, has not converged and gives no reason: {seen:?}"));
    }
    stuck
}

/// Acts as an operator: releases holds, resumes updates, starts stopped groups and removes orphans.
fn help(scene: &mut Scene) {
    let Some(seen) = scene.seen.clone() else { return };
    for subject in seen.held {
        scene.ask(Input::Release(subject));
    }
    for group in seen.paused {
        scene.ask(Input::Resume(group));
    }
    for group in seen.off {
        scene.ask(Input::Start(group));
    }
    for id in seen.orphans {
        if scene.land.things.remove(&id).is_some() {
            scene.tell(&format!("an operator removes {id}"));
            scene.stir();
        }
    }
}

fn fail(scene: &mut Scene, why: String) {
    let at = scene.now();
    scene.tell(&format!("BROKEN converges: {why}"));
    scene.broken.get_or_insert(Broken { law: "converges", why, at });
}
