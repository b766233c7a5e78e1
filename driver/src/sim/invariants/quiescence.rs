//! Laws of a driver at a safe point: what it knows is what is synced, and what rests is as it should be.

use reconciler_core::{
    observed::{DeadlinePause, NodeRecord, Rollout, Shared},
    reconcile::reconcile,
};

use super::effects::owns;
use crate::{
    runtime::event_loop::EventLoop,
    sim::{scenario::event::Event, simulation::Scene},
};

type Verdict = Result<(), String>;

pub(crate) fn promise_kept(scene: &Scene, event: &Event<'_>) -> Verdict {
    let Event::Stepped { .. } = event else { return Ok(()) };
    let promised = scene.book.promised;
    let kept = scene.disk.shape().map(|row| row.shape.generation).unwrap_or_default();
    if kept < promised {
        return Err(format!("an operator was told of generation {promised}, synced is {kept}"));
    }
    Ok(())
}

/// Steps that a driver may take within one moment: far more than there are slots and effects in a story.
const STEPS_MAX: u32 = 400;

pub(crate) fn sleeps(scene: &Scene, event: &Event<'_>) -> Verdict {
    let Event::Stepped { driver, .. } = event else { return Ok(()) };
    if scene.book.steps.1 <= STEPS_MAX {
        return Ok(());
    }
    let due = driver.controller().next_due();
    Err(format!(
        "a driver spins at {:?}; due is {due:?}, by its {}",
        scene.wall(),
        driver.trigger()
    ))
}

pub(crate) fn disk_is_memory(scene: &Scene, event: &Event<'_>) -> Verdict {
    let Event::Stepped { life, driver } = event else { return Ok(()) };
    let state = driver.controller();
    let over = life + 1 < scene.lives.len() || scene.is_dead(*life);
    if over || scene.book.jumped || driver.has_open_commits() || state.cluster().has_dirty() {
        return Ok(());
    }
    agree(scene, driver, |record| record)
}

pub(crate) fn taken_over(scene: &Scene, event: &Event<'_>) -> Verdict {
    let Event::Began { driver } = event else { return Ok(()) };
    if scene.book.jumped {
        return Ok(());
    }
    // What was under way is in doubt now; all else is as it was written.
    agree(scene, driver, |mut record| {
        (record.pending, record.ambiguity) = (None, None);
        if let Some(second) = &mut record.second {
            (second.record.pending, second.record.ambiguity) = (None, None);
        }
        record
    })
}

/// What a driver knows is what is synced, as `seen` shows both.
fn agree(scene: &Scene, driver: &EventLoop, seen: impl Fn(NodeRecord) -> NodeRecord) -> Verdict {
    let state = driver.controller();
    let mut known = state.cluster().groups().flat_map(|(_, group)| group.records());
    let mut kept = scene.disk.records();
    let same = |known: &Shared<NodeRecord>, kept: &Shared<NodeRecord>| {
        let shown = |record: &NodeRecord| serde_json::to_string(&seen(record.clone())).ok();
        Shared::ptr_eq(known, kept) || known.slot == kept.slot && shown(known) == shown(kept)
    };
    loop {
        match (known.next(), kept.next()) {
            (None, None) => break,
            (Some(known), Some(kept)) if same(known, kept) => {}
            (known, kept) => return Err(differs(known, kept)),
        }
    }
    let holds = state.cluster().groups().filter_map(|(name, group)| Some((name, group.hold()?)));
    if !holds.eq(scene.disk.holds()) {
        return Err("the holds of groups that are known are not those that are synced".to_owned());
    }
    let has_passed = driver.first_round_over();
    let kept = scene.disk.rollouts().map(|(group, kept)| {
        let is_as_kept = has_passed || state.cluster().rollout(group) == Some(kept);
        (group, if is_as_kept { kept.clone() } else { with_respite(kept) })
    });
    if !state.cluster().rollouts().map(|(group, known)| (group, known.clone())).eq(kept) {
        return Err("the updates that are known are not those that are synced".to_owned());
    }
    let shape = scene.disk.shape().is_none_or(|row| row.shape.same_content(state.shape()));
    let why = || "the shape that is known is not the one that is synced".to_owned();
    if shape { Ok(()) } else { Err(why()) }
}

/// An update as a driver takes it over, which its first pass writes: its clock stands, with all of its time left.
fn with_respite(kept: &Rollout) -> Rollout {
    let respite =
        DeadlinePause { left: Some(kept.patience), takeovers: kept.respite.takeovers + 1 };
    Rollout { deadline: None, respite, ..kept.clone() }
}

/// How two records differ, field by field as they are written.
fn differs(known: Option<&Shared<NodeRecord>>, kept: Option<&Shared<NodeRecord>>) -> String {
    let (Some(known), Some(kept)) = (known, kept) else {
        let slot =
            |record: Option<&Shared<NodeRecord>>| record.map(|record| record.slot.to_string());
        return format!("known is {:?}, synced is {:?}", slot(known), slot(kept));
    };
    let fields = |record| serde_json::to_value(record).unwrap_or_default();
    let (one, other) = (fields(known.as_ref()), fields(kept.as_ref()));
    let names = one.as_object().into_iter().flatten().map(|(name, _)| name);
    let differing = names.filter(|name| one.get(name) != other.get(name));
    let texts = differing.map(|name| format!("{name}: {} / {}", one[name], other[name]));
    let texts: Vec<String> = texts.collect();
    format!("{} as it is known and as it is synced differs: {}", known.slot, texts.join("; "))
}

pub(crate) fn all_accounted(scene: &Scene, event: &Event<'_>) -> Verdict {
    let Event::Settled { driver } = event else { return Ok(()) };
    let lost = scene.land.things.iter().find(|(id, thing)| {
        let record = driver.controller().cluster().record(&thing.slot);
        let mut attempts = record.into_iter().flat_map(|record| record.attempts());
        let owned = attempts.any(|one| one.attempt.uuid == thing.attempt && owns(one));
        let group = driver.controller().cluster().group(&thing.slot.group);
        let reported = group.is_some_and(|group| {
            group.orphans().any(|(_, orphan)| orphan.lease.id.as_str() == id.as_str())
        });
        !owned && !reported
    });
    lost.map_or(Ok(()), |(id, thing)| {
        Err(format!("{id} of {} exists, and nobody knows of it", thing.slot))
    })
}

pub(crate) fn steady(scene: &Scene, event: &Event<'_>) -> Verdict {
    let Event::Settled { driver } = event else { return Ok(()) };
    let state = driver.controller();
    let plan = reconcile(state.cluster(), state.shape(), scene.wall());
    if plan.is_empty() { Ok(()) } else { Err(format!("a settled run still decides {plan:?}")) }
}
