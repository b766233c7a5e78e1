//! The order in which services start, and how they are restarted and stopped.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use driver_config::parse::quantity::parse_duration;
use driver_project::yaml::Node;
use reconciler_core::desired::{RestartPolicy, Timeouts};

use super::project::Project;
use crate::document::{Table, Value};

const COMPLETED: &str = "completed";
const STARTED: &str = "started";
/// The most that `policy.restart.attempts` allows.
const ATTEMPTS_MAX: i64 = 1_000;

/// The `after` table of each group, and the groups that are jobs.
#[derive(Default)]
pub(super) struct Dependencies<'a> {
    pub(super) after: BTreeMap<&'a str, Value>,
    pub(super) jobs: BTreeSet<&'a str>,
}

impl<'a> Dependencies<'a> {
    pub(super) fn read(project: &'a Project<'a>) -> Self {
        let mut all = Self::default();
        for service in &project.services {
            let node = service.node;
            let items = node.items_of("links").iter().chain(node.items_of("volumes_from"));
            let named = items.filter_map(|item| project.find(item.fixed().split(':').next()?));
            let implied = named.chain(super::networks::network_owner(project, node));

            let mut after = BTreeMap::new();
            after.extend(implied.map(|other| (other.group.as_str(), STARTED)));
            let declared = node.entries_of("depends_on").iter();
            after.extend(declared.filter_map(|entry| dependency(project, entry)));
            all.jobs.extend(after.keys().filter(|group| after[*group] == COMPLETED));
            all.after.insert(&service.group, Value::table(after));

            if node.get_at(&["deploy", "mode"]).is_some_and(|mode| mode.fixed().ends_with("-job")) {
                all.jobs.insert(&service.group);
            }
        }
        all
    }
}

fn dependency<'a>(project: &'a Project<'a>, entry: &Node) -> Option<(&'a str, &'static str)> {
    let name = entry.as_map().fixed_key();
    let is_optional = entry.flag_of("required") == Some(false);
    if is_optional && project.find(&name).is_none() {
        entry.skip("there is no such service");
        return None;
    }

    let other = project.service(&name, entry)?;
    if is_optional && other.is_enabled() {
        entry.note("`required: false` is not imported: the service waits for this one unless its count is 0");
    }
    // A group always restarts after an update of one that it waits for.
    entry.flag_of("restart");

    let condition = match entry.fixed_of("condition").as_str() {
        "" | "service_started" => STARTED,
        "service_healthy" => "ready",
        "service_completed_successfully" => COMPLETED,
        _ => {
            entry.require("condition").fail("`condition` must be service_started, service_healthy or service_completed_successfully");
            return None;
        }
    };
    Some((&other.group, condition))
}

pub(super) fn has_restart_policy(service: &Node) -> bool {
    service.has("restart") || service.peek_at(&["deploy", "restart_policy"]).is_some()
}

/// Writes the stop grace and the restart policy. Returns true if the service is always restarted.
pub(super) fn write_policy(service: &Node, is_job: bool, table: &mut Table) -> bool {
    if let Some(grace) = service.setting_of("stop_grace_period") {
        let limit = Duration::from_millis(Timeouts::default().cancel.get());
        let long = parse_duration(&grace.value()).filter(|grace| *grace >= limit);
        table.set("boot.stop_grace", grace);
        let cancel = long.map(|grace| format!("{}s", (grace + limit).as_secs()));
        table.set("policy.timeouts.cancel", cancel);
    }

    let field = |key| service.get_at(&["deploy", "restart_policy", key]);
    if let (Some(_), Some(unused)) = (field("condition"), service.get("restart")) {
        unused.skip("`deploy.restart_policy` overrides it");
    }
    let node = field("condition").or_else(|| service.get("restart"));
    let text = node.map(Node::fixed).unwrap_or_default();
    let (mode, retries) = text.split_once(':').unwrap_or((&text, ""));
    let when = match mode {
        "always" | "unless-stopped" | "any" => None,
        // The default condition of a `restart_policy` is `any`.
        "" if service.get_at(&["deploy", "restart_policy"]).is_some() => None,
        "no" | "none" | "false" => Some("never"),
        "" if is_job => Some("never"),
        _ => Some("failure"),
    };

    if let Some(node) = node {
        let is_known = when != Some("failure") || matches!(mode, "on-failure" | "");
        node.must_be(is_known, "no, always, unless-stopped or on-failure");
        if is_job && when.is_none() {
            node.skip("another service waits for this one to complete, so it is a job");
        }
    }
    table.set("policy.restart.when", when.filter(|when| !is_job || *when == "never"));

    let retries = field("max_attempts").map_or(retries.to_owned(), Node::fixed);
    if let Ok(retries @ 1..) = retries.parse::<i64>()
        && when != Some("never")
    {
        table.set("policy.restart.attempts", retries.saturating_add(1).min(ATTEMPTS_MAX));
    }
    if let Some(delay) = field("delay").and_then(Node::setting) {
        let length = parse_duration(&delay.value()).unwrap_or_default();
        let cap = Duration::from_millis(RestartPolicy::default().cap.get());
        let delay = if length.is_zero() { "1ms".to_owned() } else { delay.written() };
        table.set("policy.restart.initial", &delay);
        table.set("policy.restart.cap", (length > cap).then_some(delay));
    }
    when.is_none() && !is_job
}
