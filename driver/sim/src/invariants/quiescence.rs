//! Invariants of a driver between steps: its memory matches the journal, and a settled run is
//! correct.

use std::{collections::BTreeMap, sync::Arc};

use driver_event_loop::EventLoop;
use reconciler_core::{
    id::{Generation, LogicalNodeId},
    observed::{DeadlinePause, NodeRecord, Rollout, Shared},
    reconcile::reconcile,
};

use super::{effects::owns, registry::CheckResult};
use crate::{scenario::event::Event, simulation::Simulation};

pub(crate) fn promise_kept(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Stepped { .. } = event else { return Ok(()) };
    let promised = sim.history.promised;
    let stored = sim.disk.shape().map(|row| row.shape.generation).unwrap_or_default();
    sim.coverage.count_if(promised > Generation::default());
    if stored < promised {
        return Err(format!("generation {promised} was acknowledged, but {stored} is stored"));
    }
    Ok(())
}

/// The maximum number of steps in one instant. It is far more than a scenario has slots and
/// effects.
const STEPS_MAX: u32 = 400;

pub(crate) fn sleeps(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Stepped { driver, .. } = event else { return Ok(()) };
    sim.coverage.count();
    if sim.history.steps.1 <= STEPS_MAX {
        return Ok(());
    }
    let due = driver.controller().next_due();
    Err(format!(
        "the driver spins at {:?}; next due {due:?}, trigger {}",
        sim.wall(),
        driver.trigger()
    ))
}

pub(crate) fn pauses_while_full(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Stepped { driver, .. } = event else { return Ok(()) };
    if !sim.has_stepped {
        return Ok(());
    }
    sim.coverage.count_if(sim.is_seen_full && sim.now() < sim.full_until);
    match (sim.now() < sim.full_until, driver.is_paused()) {
        (true, false) if sim.is_seen_full => Err("the driver works on a full disk".to_owned()),
        (false, true) => Err("the driver is paused although the disk has room".to_owned()),
        _ => Ok(()),
    }
}

pub(crate) fn disk_is_memory(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Stepped { process, driver } = event else { return Ok(()) };
    let state = driver.controller();
    let over = process + 1 < sim.processes.len() || sim.is_dead(*process);
    // A paused driver extends the deadlines of updates, and journals them afterwards.
    let is_behind = driver.is_paused() || driver.has_open_commits();
    if over || sim.history.jumped || is_behind || state.cluster().has_dirty() {
        return Ok(());
    }
    agree(sim, driver, |record| record)
}

pub(crate) fn taken_over(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Began { driver } = event else { return Ok(()) };
    if sim.history.jumped {
        return Ok(());
    }
    // Effects in flight become ambiguous in a takeover. Everything else must match.
    let agreed = agree(sim, driver, |mut record| {
        (record.pending, record.ambiguity) = (None, None);
        if let Some(second) = &mut record.second {
            (second.record.pending, second.record.ambiguity) = (None, None);
        }
        record
    });
    sim.history.compared.take();
    agreed
}

/// The last pair of records of each slot that matched. Comparing them again after every step would
/// take a quarter of a simulation's time. A record that is shared here is copied before it changes.
#[derive(Default)]
pub(crate) struct Compared {
    records: BTreeMap<LogicalNodeId, (Shared<NodeRecord>, Shared<NodeRecord>)>,
}

impl Compared {
    fn has_records(&self, known: &Shared<NodeRecord>, stored: &Shared<NodeRecord>) -> bool {
        let is_pair =
            |pair: &(_, _)| Shared::ptr_eq(&pair.0, known) && Shared::ptr_eq(&pair.1, stored);
        Shared::ptr_eq(known, stored) || self.records.get(&known.slot).is_some_and(is_pair)
    }
}

/// Checks that the driver's memory matches the journal, after normalizing records with `normalize`.
fn agree(
    sim: &Simulation,
    driver: &EventLoop,
    normalize: impl Fn(NodeRecord) -> NodeRecord,
) -> CheckResult {
    sim.coverage.count_if(sim.disk.records().next().is_some());
    let state = driver.controller();
    let mut known = state.cluster().groups().flat_map(|(_, group)| group.records());
    let mut stored = sim.disk.records();
    let same = |known: &Shared<NodeRecord>, stored: &Shared<NodeRecord>| {
        let shown = |record: &NodeRecord| serde_json::to_string(&normalize(record.clone())).ok();
        known.slot == stored.slot && shown(known) == shown(stored)
    };
    let mut compared = sim.history.compared.borrow_mut();
    loop {
        match (known.next(), stored.next()) {
            (None, None) => break,
            (Some(known), Some(stored)) if compared.has_records(known, stored) => {}
            (Some(known), Some(stored)) if same(known, stored) => {
                compared.records.insert(known.slot.clone(), (known.clone(), stored.clone()));
            }
            (known, stored) => return Err(differs(known, stored)),
        }
    }
    let holds = state.cluster().groups().filter_map(|(name, group)| Some((name, group.hold()?)));
    if !holds.eq(sim.disk.holds()) {
        return Err("the group holds in memory differ from the journal".to_owned());
    }
    let has_passed = driver.first_round_over();
    let stored = sim.disk.rollouts().map(|(group, stored)| {
        let is_unchanged = has_passed || state.cluster().rollout(group) == Some(stored);
        (group, if is_unchanged { stored.clone() } else { with_paused_deadline(stored) })
    });
    if !state.cluster().rollouts().map(|(group, known)| (group, known.clone())).eq(stored) {
        return Err("the updates in memory differ from the journal".to_owned());
    }
    let shape = sim.disk.shape().is_none_or(|row| {
        Arc::ptr_eq(&row.shape, state.shape()) || row.shape.same_content(state.shape())
    });
    let why = || "the shape in memory differs from the journal".to_owned();
    if shape { Ok(()) } else { Err(why()) }
}

/// Returns an update as a new driver has it before its first pass: the deadline is paused with its
/// full time left.
fn with_paused_deadline(stored: &Rollout) -> Rollout {
    let respite =
        DeadlinePause { left: Some(stored.patience), takeovers: stored.respite.takeovers + 1 };
    Rollout { deadline: None, respite, ..stored.clone() }
}

/// Describes the serialized fields in which two records differ.
fn differs(known: Option<&Shared<NodeRecord>>, stored: Option<&Shared<NodeRecord>>) -> String {
    let (Some(known), Some(stored)) = (known, stored) else {
        let slot =
            |record: Option<&Shared<NodeRecord>>| record.map(|record| record.slot.to_string());
        return format!("memory has {:?}, the journal has {:?}", slot(known), slot(stored));
    };
    let fields = |record| serde_json::to_value(record).unwrap_or_default();
    let (one, other) = (fields(known.as_ref()), fields(stored.as_ref()));
    let names = [&one, &other].into_iter().filter_map(|it| it.as_object()).flat_map(|it| it.keys());
    let names: std::collections::BTreeSet<_> = names.collect();
    let differing = names.into_iter().filter(|name| one.get(name) != other.get(name));
    let texts = differing.map(|name| format!("{name}: {} / {}", one[name], other[name]));
    let texts: Vec<String> = texts.collect();
    format!("{} differs between memory and the journal: {}", known.slot, texts.join("; "))
}

pub(crate) fn all_accounted(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Settled { driver } = event else { return Ok(()) };
    sim.coverage.count_if(!sim.resources.leases.is_empty());
    let lost = sim.resources.leases.iter().find(|(id, resource)| {
        let record = driver.controller().cluster().record(&resource.slot);
        let mut attempts = record.into_iter().flat_map(|record| record.attempts());
        let owned = attempts.any(|one| one.attempt.uuid == resource.attempt && owns(one));
        let group = driver.controller().cluster().group(&resource.slot.group);
        let reported = group.is_some_and(|group| {
            group.orphans().any(|(_, orphan)| orphan.lease.id.as_str() == id.as_str())
        });
        !owned && !reported
    });
    lost.map_or(Ok(()), |(id, resource)| {
        Err(format!("{id} of {} exists, but is neither owned nor an orphan", resource.slot))
    })
}

pub(crate) fn steady(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Settled { driver } = event else { return Ok(()) };
    sim.coverage.count();
    let state = driver.controller();
    let plan = reconcile(state.cluster(), state.shape(), sim.wall());
    if plan.is_empty() { Ok(()) } else { Err(format!("a settled run still decides {plan:?}")) }
}
