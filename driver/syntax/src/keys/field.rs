//! Reads the value of a group's key back from a shape, which may have no file any more.

use std::fmt::Display;

use reconciler_core::{
    desired::{
        Amount, Autoscale, Cron, GroupSettings, JoinMode, NodeSpec, OnFailure, Overlap, Policy,
        UpdateMode,
    },
    time::Millis,
};

use crate::parse::quantity;

/// The part of a group that stores a key, with a function that reads it.
///
/// The function of a new key must return `None` unless the file sets the key. Otherwise no file could
/// be sent to an older driver.
#[derive(Clone, Copy, Debug)]
pub enum Field {
    /// The spec of the nodes, so a change replaces them.
    Node(fn(&NodeSpec) -> Option<Stored>),
    Policy(fn(&Policy) -> Option<Stored>),
    Settings(fn(&GroupSettings) -> Option<Stored>),
}

/// The value of a key. It is not redacted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stored {
    Number(u32),
    Text(String),
    /// The default of a key that exists only beside another, such as the `timezone` of a `schedule`.
    Default(String),
    List(Vec<String>),
}

#[expect(clippy::unnecessary_wraps, reason = "it is the result of a field's function")]
pub(super) fn text(value: impl Display) -> Option<Stored> {
    Some(Stored::Text(value.to_string()))
}

#[expect(clippy::unnecessary_wraps, reason = "it is the result of a field's function")]
pub(super) const fn number(value: u32) -> Option<Stored> {
    Some(Stored::Number(value))
}

pub(super) fn duration(length: Millis) -> Option<Stored> {
    text(quantity::show(length))
}

pub(super) fn flag(is_set: bool) -> Option<Stored> {
    if is_set { text("true") } else { None }
}

pub(super) fn list(items: &[String]) -> Option<Stored> {
    (!items.is_empty()).then(|| Stored::List(items.to_vec()))
}

pub(super) fn mebibytes(mib: u32) -> Option<Stored> {
    match mib % 1024 {
        0 => text(format!("{} GiB", mib / 1024)),
        _ => text(format!("{mib} MiB")),
    }
}

pub(super) fn amount(amount: Amount) -> Option<Stored> {
    match amount {
        Amount::Nodes(nodes) => number(nodes),
        Amount::Percent(percent) => text(format!("{percent}%")),
    }
}

fn with_default(value: &str, default: &str) -> Option<Stored> {
    if value == default { Some(Stored::Default(value.to_owned())) } else { text(value) }
}

pub(super) fn join_mode(spec: &NodeSpec) -> Option<Stored> {
    text(match spec.join {
        JoinMode::None => "none",
        JoinMode::Probe => "probe",
        JoinMode::Agent => "agent",
    })
}

pub(super) fn update_mode(policy: &Policy) -> Option<Stored> {
    text(match policy.update.mode {
        UpdateMode::Rolling => "rolling",
        UpdateMode::Recreate => "recreate",
    })
}

pub(super) fn on_failure(policy: &Policy) -> Option<Stored> {
    text(match policy.update.on_failure {
        OnFailure::Rollback => "rollback",
        OnFailure::Hold => "hold",
    })
}

pub(super) fn timezone(settings: &GroupSettings) -> Option<Stored> {
    let cron = settings.schedule.as_ref()?.cron.as_ref();
    with_default(cron.map_or(Cron::UTC, |cron| &cron.timezone), Cron::UTC)
}

pub(super) fn overlap(settings: &GroupSettings) -> Option<Stored> {
    with_default(settings.schedule.as_ref()?.overlap.as_str(), Overlap::default().as_str())
}

pub(super) fn inputs(settings: &GroupSettings) -> Option<Stored> {
    let paths: Vec<_> = settings.job.inputs.iter().map(|input| input.from.as_str()).collect();
    if paths.is_empty() { None } else { text(paths.join(", ")) }
}

/// `connections` and `target` are stored in one field.
pub(super) fn connections(settings: &GroupSettings) -> Option<Stored> {
    let autoscale = settings.autoscale.as_ref()?;
    if autoscale.command.is_none() { number(autoscale.target) } else { None }
}

pub(super) fn target(settings: &GroupSettings) -> Option<Stored> {
    let autoscale = settings.autoscale.as_ref()?;
    if autoscale.command.is_some() { number(autoscale.target) } else { None }
}

pub(super) fn down_after(settings: &GroupSettings) -> Option<Stored> {
    let time = settings.autoscale.as_ref()?.down_after;
    with_default(&quantity::show(time), &quantity::show(Autoscale::DOWN_AFTER))
}
