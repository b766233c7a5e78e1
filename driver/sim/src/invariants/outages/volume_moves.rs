//! Invariants of a volume that moves between hosts.

use crate::invariants::{
    placement::is_writer,
    registry::{CheckResult, Invariant, invariant, unless},
};
use crate::{
    scenario::event::Event,
    simulation::Simulation,
    world::{resources::Resource, work::Effect},
};

pub(crate) const INVARIANTS: [Invariant; 2] = [
    invariant(
        "moves-keep-data",
        "placement",
        "a volume is copied or sealed only without a writer, a writer runs only on a whole and current copy, and a move ends",
        moves_keep_data,
    ),
    invariant(
        "failed-move-returns",
        "placement",
        "a move to a host on which the writer cannot start never becomes final",
        failed_move_returns,
    ),
];

fn failed_move_returns(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Some(unfit) = sim.setup().and_then(|setup| setup.unfit_host.as_ref()) else {
        return Ok(());
    };
    let Event::Worked { effect: Effect::Seal(seal), .. } = event else { return Ok(()) };
    sim.coverage.count_if(seal.copy.site.as_ref() == Some(unfit));
    unless(seal.current == *unfit, || format!("the volume stays on {unfit}"))
}

fn moves_keep_data(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let leases = sim.resources.leases.values();
    let mut writers = leases.filter(|lease| lease.runs() && is_writer(sim, &lease.slot.group));
    if let Event::Worked { effect: Effect::Copy(_), .. } = event {
        sim.coverage.count();
        return writers
            .next()
            .map_or(Ok(()), |lease| Err(format!("{} runs during the copy", lease.slot)));
    }
    if let Event::Worked { effect: Effect::Seal(seal), .. } = event {
        let mut on_copy = writers.filter(|lease| lease.host() == seal.copy.site.as_deref());
        return on_copy
            .next()
            .map_or(Ok(()), |lease| Err(format!("the data of {} is sealed", lease.slot)));
    }
    if let Event::Settled { driver } = event {
        let open = &driver.controller().shape().volume_moves.open;
        unless(open.is_some(), || format!("{open:?} has not ended"))?;
    } else if !matches!(event, Event::Applied { .. }) {
        return Ok(());
    }

    // A writer on a host that the operator has given up runs until that host is back.
    let is_given_up = |lease: &&Resource| {
        sim.truth.lives.get(&lease.attempt).is_some_and(|life| life.was_left_behind)
    };
    for lease in writers.filter(|lease| !is_given_up(lease)) {
        let Some(host) = lease.host() else { continue };
        let Some(made) = sim.attachments.whole.0.get(host) else {
            return Err(format!("{} runs on {host}, which has no whole copy", lease.slot));
        };
        let later = sim.truth.lives.values().find(|life| {
            let is_elsewhere = life.spec.site().is_some_and(|other| other != host);
            life.has_run
                && is_elsewhere
                && life.requested_at > *made
                && is_writer(sim, &life.slot.group)
        });
        if let Some(life) = later {
            return Err(format!(
                "{} lacks what {} wrote on {:?}",
                lease.slot,
                life.slot,
                life.spec.site()
            ));
        }
    }
    Ok(())
}
