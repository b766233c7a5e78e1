//! Compares the inputs of two plans, to say why a confirmation is stale.

use std::collections::{BTreeMap, BTreeSet};

use reconciler_core::{
    effect::CommandKind,
    id::{Fence, Generation, GroupId, LogicalNodeId, PlanHash, PlanSerial, ProviderName},
    observed::StageName,
    plan::Coverage,
    tree::CollectTree as _,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{
    config_change::{ConfigChange, as_written},
    model::{ChangeKind, Plan},
};

/// The maximum number of lines about what has changed.
const MOVED_MAX: usize = 10;

/// The part of the run that the hash of a plan covers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Covered {
    /// The groups that the plan edits or stops nodes of, and those that they depend on.
    pub groups: BTreeSet<GroupId>,
    /// The generation of the last change that was confirmed before the plan.
    pub requested: Generation,
    /// The digest of each provider's capabilities, options and backend.
    pub providers: BTreeMap<ProviderName, PlanHash>,
    /// The names of the secrets that get a new value.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub secrets: BTreeSet<String>,
    /// The id of the set that has those values. It is salted, and so reveals none of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_set: Option<String>,
}

impl Covered {
    pub(super) fn coverage(&self) -> Coverage {
        Coverage { groups: self.groups.clone(), requested: self.requested }
    }
}

/// The inputs that a plan's hash depends on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Basis {
    serial: PlanSerial,
    fence: Fence,
    parallelism: u32,
    spec: PlanHash,
    capability: PlanHash,
    /// `None` for the plan of an earlier release, which covers the whole run.
    covers: Option<Covered>,
    wanted: BTreeMap<GroupId, u32>,
    keys: BTreeMap<String, ConfigChange>,
    /// The redacted spec of the nodes that each group gets.
    definitions: BTreeMap<GroupId, Value>,
    images: BTreeMap<GroupId, String>,
    /// The first node that changes in each group, with the reason.
    reasons: BTreeMap<GroupId, String>,
    observed: String,
    /// The volumes that are deleted.
    deleted: BTreeSet<String>,
}

impl Plan {
    /// Returns the inputs that the plan's hash depends on.
    pub fn basis(&self) -> Basis {
        let deleted = self.resources.iter().filter(|change| change.is_deletion());
        let mut revisions = BTreeMap::new();
        for step in
            self.steps.iter().filter(|step| step.action == CommandKind::CreateLease.as_str())
        {
            revisions.insert(&step.slot.group, step.revision);
        }
        let definitions = revisions.into_iter().filter_map(|(group, revision)| {
            Some((group.clone(), self.bound.specs.get(&revision)?.clone()))
        });
        let reasons = self.groups.iter().filter_map(|group| {
            let change = group.changes.first()?;
            Some((group.group.clone(), format!("{}: {}", change.slot, change.why)))
        });

        Basis {
            reasons: reasons.collect_tree(),
            deleted: deleted.map(|change| change.id.to_string()).collect_tree(),
            serial: self.serial,
            fence: self.bound.fence,
            parallelism: self.bound.parallelism,
            spec: self.bound.spec,
            capability: self.bound.capability,
            covers: self.covers.clone(),
            wanted: self.groups.iter().map(|group| (group.group.clone(), group.to)).collect_tree(),
            keys: self.all_keys().map(|change| (change.key.clone(), change.clone())).collect_tree(),
            definitions: definitions.collect_tree(),
            images: self.images.clone(),
            observed: self.bound.observed.clone(),
        }
    }

    /// True if a change in `group` changes the plan's hash.
    pub fn covers_group(&self, group: &GroupId) -> bool {
        self.covers.as_ref().is_none_or(|covers| covers.groups.contains(group))
    }

    /// The things in this plan that most often make an earlier one stale, for when that is not at
    /// hand: nodes that are not well, new secrets and changed keys.
    pub fn likely_changes(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for name in self.covers.iter().flat_map(|covers| &covers.secrets) {
            lines.push(format!("the plan now gives the secret {name} a new value"));
        }

        let groups = self.groups.iter().filter(|group| self.covers_group(&group.group));
        for change in groups.flat_map(|group| &group.changes).filter(|change| !change.ready) {
            match change.kind {
                ChangeKind::Repair | ChangeKind::Held => {
                    lines.push(format!("{}: {}", change.slot, change.why));
                }
                ChangeKind::Replace | ChangeKind::Destroy => {
                    lines.push(format!("{} is not ready", change.slot));
                }
                ChangeKind::Create
                | ChangeKind::Stop
                | ChangeKind::Start
                | ChangeKind::Restart
                | ChangeKind::Waits => {}
            }
        }

        for change in self.all_keys() {
            lines.push(format!("the plan now changes {} to {}", change.key, new_value(change)));
        }
        limited(lines)
    }

    fn all_keys(&self) -> impl Iterator<Item = &ConfigChange> {
        let of_resources = self.resources.iter().flat_map(|change| &change.config_changes);
        self.config_changes.iter().chain(of_resources)
    }
}

impl Basis {
    /// Describes how `now` differs from these inputs, one line per difference. Changes to the whole
    /// run come first, then those to the file, then those to nodes. The number of lines is limited.
    pub fn moved(&self, now: &Self) -> Vec<String> {
        let mut lines = Vec::new();
        if self.serial != now.serial {
            lines.push("another change was applied after this plan was made".to_owned());
        }
        if self.fence != now.fence {
            lines.push("another driver has started since this plan was made".to_owned());
        }
        if self.parallelism != now.parallelism {
            lines.push(format!("parallelism is now {}, not {}", now.parallelism, self.parallelism));
        }

        lines.extend(self.outside_changes(now));
        lines.extend(self.desired_changes(now));
        lines.extend(self.observed_changes(now));
        limited(lines)
    }

    fn covers_group(&self, group: &GroupId) -> bool {
        self.covers.as_ref().is_none_or(|covers| covers.groups.contains(group))
    }

    /// The changes to volumes, images, providers and secrets.
    fn outside_changes(&self, now: &Self) -> Vec<String> {
        let mut lines = Vec::new();
        for volume in now.deleted.difference(&self.deleted) {
            lines.push(format!("the plan now deletes {volume}"));
        }
        for volume in self.deleted.difference(&now.deleted) {
            lines.push(format!("the plan no longer deletes {volume}"));
        }
        for (group, image) in &now.images {
            if self.images.get(group).is_some_and(|planned| planned != image) {
                lines.push(format!("the tag of group {group} now names another image"));
            }
        }

        if let Some((was, is)) = self.covers.as_ref().zip(now.covers.as_ref()) {
            for (name, _, _) in differing(&was.providers, &is.providers) {
                lines.push(format!(
                    "provider {name} has other options, abilities or another backend"
                ));
            }
            lines.extend(secret_changes(was, is));
        }

        if lines.is_empty() && self.capability != now.capability {
            lines.push("a provider, an image or its supply check has changed".to_owned());
        }
        lines
    }

    fn desired_changes(&self, now: &Self) -> Vec<String> {
        let mut lines = Vec::new();
        for (key, was, is) in differing(&self.keys, &now.keys) {
            lines.push(match (was.map(new_value), is.map(new_value)) {
                (Some(was), Some(is)) if was == is => continue,
                (Some(was), Some(is)) => format!("{key} is now {is}, not {was}"),
                (None, Some(is)) => format!("{key} is now {is}, which the plan did not show"),
                (_, None) => format!("{key} no longer changes"),
            });
        }

        // A plan lists no keys of a new group.
        if lines.is_empty() {
            for (group, was, is) in differing(&self.definitions, &now.definitions) {
                if let Some((was, is)) = was.zip(is).filter(|_| now.covers_group(group)) {
                    lines.push(format!("group.{group}{} has changed", differing_path(was, is)));
                }
            }
        }

        for (group, was, is) in differing(&self.wanted, &now.wanted) {
            if self.covers_group(group) || now.covers_group(group) {
                let [was, is] = [was, is].map(|count| count.copied().unwrap_or(0));
                lines.push(format!("the count of {group} would now be {is}, not {was}"));
            }
        }

        let groups = |basis: &Self| basis.covers.as_ref().map(|covers| covers.groups.clone());
        if lines.is_empty() && self.spec != now.spec && groups(self) == groups(now) {
            lines.push("the configuration has changed".to_owned());
        }
        lines
    }

    fn observed_changes(&self, now: &Self) -> Vec<String> {
        let (was, is) = (Observed::read(&self.observed), Observed::read(&now.observed));
        let is_in_both = |group: &GroupId| self.covers_group(group) && now.covers_group(group);

        let mut lines = Vec::new();
        for (slot, was, is) in differing(&was.slots, &is.slots) {
            if is_in_both(&slot.group) {
                lines.push(format!("{slot} {}", slot_change(was, is)));
            }
        }
        for (group, was, is) in differing(&was.groups, &is.groups) {
            let [was, is] = [was, is].map(|row| row.and_then(|row| row.hold.as_deref()));
            if is_in_both(group) {
                let what = hold_change(was, is);
                let what = what.as_deref().unwrap_or("has other unmanaged nodes");
                lines.push(format!("group {group} {what}"));
            }
        }
        for group in was.paused.symmetric_difference(&is.paused).filter(|group| is_in_both(group)) {
            let state = if is.paused.contains(group) { "now" } else { "no longer" };
            lines.push(format!("the update of {group} is {state} paused"));
        }

        for group in self.wanted.keys().filter(|group| !is_in_both(group)) {
            if now.covers_group(group) {
                let reason = now.reasons.get(group).map(|reason| format!(" ({reason})"));
                let reason = reason.unwrap_or_default();
                lines.push(format!("the plan now also involves group {group}{reason}"));
            } else if self.covers_group(group) && now.covers.is_some() == self.covers.is_some() {
                lines.push(format!("the plan no longer involves group {group}"));
            }
        }
        lines
    }
}

fn secret_changes(was: &Covered, is: &Covered) -> Vec<String> {
    let mut lines = Vec::new();
    if was.secret_set == is.secret_set {
        return lines;
    }

    for name in is.secrets.difference(&was.secrets) {
        lines.push(format!("the secret {name} now gets a new value, which the plan did not show"));
    }
    for name in was.secrets.difference(&is.secrets) {
        lines.push(format!("the secret {name} no longer gets a new value"));
    }

    // Only the whole set has a digest, so any of the secrets that both plans change may be the one.
    if lines.is_empty() {
        let names: Vec<&str> = is.secrets.iter().map(String::as_str).collect();
        lines.push(if names.is_empty() {
            "a secret has another value than the one that was planned".to_owned()
        } else {
            let names = names.join(" or ");
            format!("the secret {names} has another value than the one that was planned")
        });
    }
    lines
}

fn new_value(change: &ConfigChange) -> String {
    change.new.as_deref().map_or_else(|| "unset".to_owned(), as_written)
}

/// The keys whose values differ, each with its value in `was` and in `is`.
fn differing<'a, K: Ord, V: PartialEq>(
    was: &'a BTreeMap<K, V>,
    is: &'a BTreeMap<K, V>,
) -> impl Iterator<Item = (&'a K, Option<&'a V>, Option<&'a V>)> {
    let keys: BTreeSet<&K> = was.keys().chain(is.keys()).collect_tree();
    keys.into_iter().map(|key| (key, was.get(key), is.get(key))).filter(|(_, was, is)| was != is)
}

/// The path of the first member that differs, such as `.boot.command`.
fn differing_path(was: &Value, is: &Value) -> String {
    let (Value::Object(old), Value::Object(new)) = (was, is) else { return String::new() };
    let Some(key) = old.keys().chain(new.keys()).find(|key| old.get(*key) != new.get(*key)) else {
        return String::new();
    };
    format!(".{key}{}", differing_path(&was[key], &is[key]))
}

fn limited(mut lines: Vec<String>) -> Vec<String> {
    let more = lines.len().saturating_sub(MOVED_MAX);
    if more > 0 {
        lines.truncate(MOVED_MAX);
        lines.push(format!("and {more} more"));
    }
    lines
}

/// The observed state of a plan.
#[derive(Default)]
struct Observed {
    /// The current attempt of each slot, and then its other one during an update.
    slots: BTreeMap<LogicalNodeId, Vec<AttemptRow>>,
    groups: BTreeMap<GroupId, GroupRow>,
    paused: BTreeSet<GroupId>,
}

/// One line of [`BoundView::observed`](super::model::BoundView::observed).
#[derive(Deserialize)]
#[serde(untagged)]
enum Row {
    Attempt(Box<AttemptRow>),
    Group(GroupRow),
    Paused { paused: GroupId },
}

#[derive(PartialEq, Eq, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "the fields of a released format")]
struct AttemptRow {
    slot: LogicalNodeId,
    attempt: String,
    certain: bool,
    completed: bool,
    deleting: bool,
    hold: Option<String>,
    lease: Option<String>,
    round: Value,
    session: Option<Value>,
    stage: String,
    #[serde(default)]
    unready: bool,
}

#[derive(PartialEq, Eq, Deserialize)]
struct GroupRow {
    group: GroupId,
    hold: Option<String>,
    orphans: Vec<String>,
}

impl Observed {
    fn read(text: &str) -> Self {
        let mut observed = Self::default();
        // A later release may add other kinds of line.
        for row in text.lines().filter_map(|line| serde_json::from_str(line).ok()) {
            match row {
                Row::Attempt(row) => observed.slots.entry(row.slot.clone()).or_default().push(*row),
                Row::Group(row) => observed.groups.extend([(row.group.clone(), row)]),
                Row::Paused { paused } => observed.paused.extend([paused]),
            }
        }
        observed
    }
}

/// The words that follow the name of a slot whose attempts differ.
fn slot_change(was: Option<&Vec<AttemptRow>>, is: Option<&Vec<AttemptRow>>) -> String {
    let Some(is) = is.and_then(|attempts| attempts.first()) else { return "is gone".to_owned() };
    let Some(was) = was.and_then(|attempts| attempts.first()) else { return "is new".to_owned() };
    if let Some(change) = hold_change(was.hold.as_deref(), is.hold.as_deref()) {
        return change;
    }

    let has_entered = |stage: StageName| was.stage != is.stage && is.stage == stage.as_str();
    let ready = StageName::Dormant.as_planned();
    let what = if was == is {
        "has gone on with its update"
    } else if has_entered(StageName::Failed) {
        "has failed"
    } else if has_entered(StageName::Destroyed) {
        "is gone"
    } else if was.attempt != is.attempt {
        "was replaced"
    } else if is.deleting && !was.deleting {
        "is being removed"
    } else if was.certain && !is.certain {
        "is in an unknown state"
    } else if is.completed && !was.completed {
        "has completed"
    } else if is.unready && !was.unready {
        "fails its readiness probe"
    } else if was.round != is.round || was.session != is.session {
        "was restarted"
    } else if has_entered(ready) || (was.unready && !is.unready) {
        "has become ready"
    } else if was.stage == ready.as_str() && was.stage != is.stage {
        "has stopped"
    } else {
        "has reached another stage"
    };
    what.to_owned()
}

fn hold_change(was: Option<&str>, is: Option<&str>) -> Option<String> {
    if was == is {
        return None;
    }
    Some(is.map_or("is no longer on hold".to_owned(), |code| format!("is now on hold ({code})")))
}
