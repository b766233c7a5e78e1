//! Compares the inputs of two plans, to explain why a confirmation is stale.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
};

use reconciler_core::{
    id::{Fence, Generation, GroupId, PlanHash, PlanSerial},
    tree::CollectTree as _,
};
use serde_json::{Map, Value};

use super::model::Plan;

/// The maximum number of lines about individual slots and groups.
const MOVED_MAX: usize = 8;

/// The inputs that a plan's hash depends on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Basis {
    base: Generation,
    serial: PlanSerial,
    fence: Fence,
    parallelism: u32,
    spec: PlanHash,
    capability: PlanHash,
    wanted: BTreeMap<GroupId, u32>,
    observed: String,
    /// The volumes that are deleted.
    deleted: Vec<String>,
}

impl Plan {
    /// Returns the inputs that the plan's hash depends on.
    pub fn basis(&self) -> Basis {
        let deleted = self.resources.iter().filter(|change| change.is_deletion());
        Basis {
            deleted: deleted.map(|change| change.id.to_string()).collect(),
            base: self.base,
            serial: self.serial,
            fence: self.bound.fence,
            parallelism: self.bound.parallelism,
            spec: self.bound.spec,
            capability: self.bound.capability,
            wanted: self.groups.iter().map(|group| (group.group.clone(), group.to)).collect_tree(),
            observed: self.bound.observed.clone(),
        }
    }
}

impl Basis {
    /// Describes how `now` differs from these inputs, one line per difference. Run-level changes
    /// come first, then a limited number of groups and slots.
    pub fn moved(&self, now: &Self) -> Vec<String> {
        let mut lines = Vec::new();
        let mut number = |what: &str, was: &dyn Display, is: &dyn Display| {
            let (was, is) = (was.to_string(), is.to_string());
            if was != is {
                lines.push(format!("{what}: {was} -> {is}"));
            }
        };
        number("live generation", &self.base, &now.base);
        number("plans confirmed", &self.serial, &now.serial);
        number("fence", &self.fence, &now.fence);
        number("parallelism", &self.parallelism, &now.parallelism);
        if self.deleted != now.deleted {
            let (was, is) = (self.deleted.join(", "), now.deleted.join(", "));
            lines.push(format!("volumes to delete: [{was}] -> [{is}]"));
        } else if self.capability != now.capability {
            lines.push("provider capabilities, options or images have changed".to_owned());
        }
        let mut single = self.desired_changes(now);
        if self.spec != now.spec && single.is_empty() {
            single.push("the desired state of the groups has changed".to_owned());
        }
        single.extend(self.observed_changes(now));
        let more = single.len().saturating_sub(MOVED_MAX);
        single.truncate(MOVED_MAX);
        lines.extend(single);
        if more > 0 {
            lines.push(format!("and {more} more"));
        }
        lines
    }

    fn desired_changes(&self, now: &Self) -> Vec<String> {
        let names: BTreeSet<&GroupId> = self.wanted.keys().chain(now.wanted.keys()).collect_tree();
        let count = |of: &Self, name| of.wanted.get(name).copied().unwrap_or(0);
        let pairs = names.into_iter().map(|name| (name, count(self, name), count(now, name)));
        let differ = pairs.filter(|(_, was, is)| was != is);
        differ.map(|(name, was, is)| format!("{name}: wanted nodes {was} -> {is}")).collect()
    }

    fn observed_changes(&self, now: &Self) -> Vec<String> {
        let (was, is) = (rows(&self.observed), rows(&now.observed));
        let names: BTreeSet<&Key> = was.keys().chain(is.keys()).collect_tree();
        let line = |key: &Key| match (was.get(key), is.get(key)) {
            (Some(was), Some(is)) if was == is => None,
            (Some(was), Some(is)) => {
                Some(format!("{}: {}", subject_name(key), differences(was, is)))
            }
            (Some(was), None) => Some(format!("{}: {} -> gone", subject_name(key), brief(was))),
            (None, Some(is)) => Some(format!("{}: new, {}", subject_name(key), brief(is))),
            (None, None) => None,
        };
        names.into_iter().filter_map(line).collect()
    }
}

/// A slot or group, and the index of its row. A slot has two rows if it has two attempts.
type Key = (String, usize);

fn subject_name((subject, nth): &Key) -> String {
    if *nth == 0 { subject.clone() } else { format!("{subject}, second attempt") }
}

/// Parses the observed state into rows.
fn rows(observed: &str) -> BTreeMap<Key, Map<String, Value>> {
    let mut rows = BTreeMap::new();
    for line in observed.lines() {
        // The observed state is canonical JSON, one object per line. Skip anything else.
        let Ok(Value::Object(mut row)) = serde_json::from_str(line) else { continue };
        let name = |row: &mut Map<String, Value>, member: &str| {
            row.remove(member).map(|name| abbreviate(&name))
        };
        let subject = name(&mut row, "slot")
            .or_else(|| name(&mut row, "group").map(|group| format!("group {group}")))
            .or_else(|| name(&mut row, "paused").map(|group| format!("paused update of {group}")));
        let Some(subject) = subject else { continue };
        let nth = usize::from(rows.contains_key(&(subject.clone(), 0)));
        rows.insert((subject, nth), row);
    }
    rows
}

/// Lists each field that differs, with its old and new value.
fn differences(was: &Map<String, Value>, is: &Map<String, Value>) -> String {
    let names: BTreeSet<&String> = was.keys().chain(is.keys()).collect_tree();
    let member =
        |of: &Map<String, Value>, name: &String| of.get(name).map_or("none".into(), abbreviate);
    let pairs = names.into_iter().map(|name| (name, member(was, name), member(is, name)));
    let differ = pairs.filter(|(_, was, is)| was != is);
    differ.map(|(name, was, is)| format!("{name} {was} -> {is}")).collect::<Vec<_>>().join(", ")
}

/// Summarizes a row that exists in only one of the plans.
fn brief(row: &Map<String, Value>) -> String {
    let members = ["stage", "lease", "hold"].iter().filter_map(|name| {
        let value = row.get(*name).filter(|value| !value.is_null())?;
        Some(format!("{name} {}", abbreviate(value)))
    });
    let text = members.collect::<Vec<_>>().join(", ");
    if text.is_empty() { "present".to_owned() } else { text }
}

/// Abbreviates a value. Digests and UUIDs are cut to a short prefix.
fn abbreviate(value: &Value) -> String {
    const LETTERS_MAX: usize = 40;
    const LETTERS_OF_DIGEST: usize = 8;
    let text = match value {
        Value::String(text) => text.clone(),
        Value::Null => "none".to_owned(),
        Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => value.to_string(),
    };
    let digits = text.chars().all(|c| c.is_ascii_hexdigit() || c == '-');
    let bound = if digits && text.len() >= 32 { LETTERS_OF_DIGEST } else { LETTERS_MAX };
    text.chars().take(bound).collect()
}
