//! The group with `autoscale`: its keys, its readings, and the invariant of its count.

use driver_mailbox::message::Message;
use reconciler_core::{observed::LoadReading, time::Millis};

use super::registry::{CheckResult, unless};
use crate::{
    Defect,
    scenario::{
        event::{Event, Written},
        script::{Action, Setup},
    },
    simulation::Simulation,
};

const DOWN_AFTER: Millis = Millis::from_secs(15);

/// The line of the file for the group `name`, which is empty for any other group.
pub(crate) fn keys(setup: &Setup, name: &str, defect: Option<Defect>) -> String {
    let Some((_, max)) = setup.autoscale.as_ref().filter(|(group, _)| group == name) else {
        return String::new();
    };
    let ms = if defect == Some(Defect::DelaySkipped) { 1 } else { DOWN_AFTER.get() };
    format!(
        "autoscale = {{ min = 0, max = {max}, command = 'ask', target = 1, down_after = '{ms}ms' }}"
    )
}

/// The message that the driver gets for `action`, if that is a reading.
pub(crate) fn reading(sim: &Simulation, action: &Action) -> Option<Message> {
    let Action::Load(load) = action else { return None };
    let load = load.or((sim.defect == Some(Defect::MissingIsZero)).then_some(0));
    let reading = load.map_or_else(
        || LoadReading::missing("injected by the scenario"),
        |load| LoadReading::of(load.into()),
    );
    Some(Message::Load(sim.setup()?.autoscale.as_ref()?.0.parse().ok()?, reading))
}

/// The old and the new count, if a commit changes it without a plan.
pub(super) fn decision(sim: &Simulation, written: &Written<'_>) -> Option<(u32, u32)> {
    let name = sim.setup()?.autoscale.as_ref()?.0.parse().ok()?;
    let row = written.commit.shape.as_ref().filter(|row| row.plan.is_none())?;
    Some((written.shape?.group(&name)?.count, row.shape.group(&name)?.count))
        .filter(|(from, to)| from != to)
}

pub(crate) fn count_follows_load(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    let group = sim.setup().and_then(|setup| setup.autoscale.as_ref());
    let Some((((from, to), (name, max)), old)) =
        decision(sim, written).zip(group).zip(written.shape)
    else {
        return Ok(());
    };
    sim.coverage.count();
    let is_off = old.origin().down
        || old.budget().expiry.groups.keys().any(|expired| expired.as_str() == name);
    let (now, loads) = (written.commit.at, &sim.truth.loads);
    let is_justified = if to > from {
        to <= *max && loads.iter().any(|(_, load)| *load >= Some(to))
    } else {
        let mut recent = loads.iter().filter(|(at, _)| *at < now && now.since(*at) < DOWN_AFTER);
        sim.history.jumped || recent.all(|(_, load)| load.is_some_and(|load| load <= to))
    };
    unless(is_off || !is_justified, || {
        format!("{name} goes from {from} to {to} nodes at {now:?}, after {loads:?}")
    })
}
