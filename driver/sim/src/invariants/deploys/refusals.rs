//! Invariants of the refusal of harmful changes, and of `--allow`.

use driver_protocol::RefusalCode;
use reconciler_core::{
    desired::{ClusterShape, NodeSpec},
    hazard::{Allowed, Hazard},
    id::ResourceId,
    release::Kind,
};

use crate::{
    invariants::{
        registry::{CheckResult, Invariant, invariant, unless},
        truth::commands_of,
    },
    scenario::{
        event::{Event, Written},
        model::Input,
        script::Command,
    },
    simulation::Simulation,
    world::config::MISSPELT,
};

pub(crate) const INVARIANTS: [Invariant; 3] = [
    invariant(
        "harm-needs-its-code",
        "releases",
        "an empty volume or a misspelt placeholder is deployed only if `--allow` names that very harm",
        harm_needs_its_code,
    ),
    invariant(
        "refusal-changes-nothing",
        "releases",
        "a command that is refused for a hazard has changed no group and no resource",
        refusal_changes_nothing,
    ),
    invariant(
        "hazard-blocks-no-repair",
        "releases",
        "a hazard refuses only a deploy that does not allow it, and no rollback, restart or `down`",
        hazard_blocks_no_repair,
    ),
];

/// What the operator has allowed, and what the command in progress has done.
#[derive(Default)]
pub(crate) struct Refusals {
    /// The `--allow` of the next `up`.
    pub(crate) allowed: Allowed,
    /// That of the last one that was sent.
    sent: Allowed,
    /// True if a confirmed plan has changed the run since the last command was sent.
    has_changed: bool,
}

impl Refusals {
    pub(crate) fn note_sent(&mut self, command: &Command) {
        self.has_changed = false;
        if *command == Command::Up {
            self.sent = self.allowed;
        }
    }
}

/// Records a commit.
pub(crate) fn wrote(sim: &mut Simulation, written: &Written<'_>) {
    let Some((old, row)) = written.shape.zip(written.commit.shape.as_ref()) else { return };

    // A second command may be the source: an earlier one that was answered before it could be stored.
    if written.commit.used_plan.is_none() || commands_of(sim, written).count() != 1 {
        return;
    }

    let nodes = |shape: &ClusterShape| -> Vec<_> {
        shape.groups().map(|group| (group.group.clone(), group.revision, group.count)).collect()
    };
    let is_same = nodes(old) == nodes(&row.shape) && old.resources() == row.shape.resources();
    sim.truth.refusals.has_changed |= !is_same;
}

fn harm_needs_its_code(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Event::Written(written) = event else { return Ok(()) };
    let Some((old, row)) = written.shape.zip(written.commit.shape.as_ref()) else { return Ok(()) };

    for group in row.shape.groups().filter(|group| group.count > 0) {
        let name = &group.group;
        let Some(before) = old.group(name) else { continue };
        let last = row.shape.origin().releases.last_of(name);
        if last.is_some_and(|(release, _)| release.kind != Kind::Deploy) {
            continue;
        }

        for hazard in harms(sim, &before.spec, &group.spec) {
            sim.coverage.count();
            let is_up = commands_of(sim, written).any(|command| *command == Command::Up);
            unless(!is_up || !sim.truth.refusals.sent.contains(hazard), || {
                format!("{name} is deployed without `--allow {hazard}`")
            })?;
        }
    }
    Ok(())
}

/// The harms that nodes of `new` suffer, and those of `old` do not.
fn harms(sim: &Simulation, old: &NodeSpec, new: &NodeSpec) -> Vec<Hazard> {
    let mut harms = Vec::new();

    let is_misspelt = |spec: &NodeSpec| spec.boot.env.values().any(|value| value == MISSPELT);
    if is_misspelt(new) && !is_misspelt(old) {
        harms.push(Hazard::UnknownPlaceholder);
    }

    let volume =
        |spec: &NodeSpec| spec.volume_mounts().pop().map(|mount| ResourceId::volume(mount.name));
    let existing = &sim.attachments.existing;
    let has_data = sim.attachments.data.writer_started > 0;
    if let Some((had, gets)) = volume(old).zip(volume(new))
        && has_data
        && existing.contains(&had)
        && !existing.contains(&gets)
    {
        harms.push(Hazard::EmptyData);
    }
    harms
}

const fn refused_for(event: &Event<'_>) -> Option<Hazard> {
    let Event::Refused(refusal) = event else { return None };
    let RefusalCode::Hazard { code, .. } = &refusal.code else { return None };
    Some(*code)
}

fn refusal_changes_nothing(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Some(hazard) = refused_for(event) else { return Ok(()) };
    sim.coverage.count();
    unless(sim.truth.refusals.has_changed, || format!("{hazard} is refused after the change"))
}

fn hazard_blocks_no_repair(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Some(hazard) = refused_for(event) else { return Ok(()) };
    sim.coverage.count();

    let command = sim.requests.front();
    if command == Some(&Command::Up) {
        return unless(sim.truth.refusals.sent.contains(hazard), || {
            format!("{hazard} is refused although it is allowed")
        });
    }

    let is_deploy = matches!(
        command,
        Some(
            Command::SetVariable(_)
                | Command::Plain(Input::File(..) | Input::Revise(..))
                | Command::Override(Input::File(..) | Input::Revise(..))
        )
    );
    unless(!is_deploy, || format!("{hazard} refuses {command:?}"))
}
