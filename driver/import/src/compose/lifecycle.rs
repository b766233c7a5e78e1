//! The order in which services start, and how they are restarted and stopped.

use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use driver_config::parse::quantity::parse_duration;
use driver_project::{
    outcome::{Rank, Result},
    yaml::Node,
};
use reconciler_core::desired::{RestartPolicy, Timeouts};

use super::project::{Project, Service};
use crate::{
    document::{Table, Value},
    variables::Variables,
};

const COMPLETED: &str = "completed";
const STARTED: &str = "started";
/// The most that `policy.restart.attempts` allows.
const ATTEMPTS_MAX: i64 = 1_000;

/// The `after` table of each group, and the groups that are jobs.
#[derive(Default)]
pub(super) struct Dependencies<'a> {
    after: BTreeMap<&'a str, BTreeMap<&'a str, &'static str>>,
    jobs: BTreeSet<&'a str>,
    /// True once a service was written that the engine would start at boot.
    pub(super) starts_at_boot: Cell<bool>,
}

impl<'a> Dependencies<'a> {
    pub(super) fn read(project: &'a Project<'a>) -> Result<Self> {
        let (variables, mut all) = (project.variables, Self::default());
        for service in &project.services {
            let mut after = BTreeMap::new();
            for key in ["links", "volumes_from"] {
                for item in service.node.items_of(key)? {
                    let text = variables.fixed(item)?;
                    let other = project.find(text.split(':').next().unwrap_or_default());
                    after.extend(other.map(|other| (other.group.as_str(), STARTED)));
                }
            }
            let owner = super::networks::network_owner(project, service.node)?;
            after.extend(owner.map(|owner| (owner.group.as_str(), STARTED)));
            for entry in service.node.entries_of("depends_on")? {
                after.extend(dependency(project, entry)?);
            }
            all.jobs.extend(
                after
                    .iter()
                    .filter(|(_, condition)| **condition == COMPLETED)
                    .map(|(group, _)| *group),
            );
            all.after.insert(&service.group, after);
            let mode = service.node.section(&["deploy"])?.and_then(|deploy| deploy.get("mode"));
            match mode.zip(mode.map(|mode| variables.fixed(mode)).transpose()?) {
                Some((_, mode)) if mode.ends_with("-job") => drop(all.jobs.insert(&service.group)),
                Some((node, mode)) if mode != "replicated" => {
                    node.skip("it applies only to a swarm");
                }
                Some(_) | None => {}
            }
        }
        Ok(all)
    }

    /// Writes `kind` and `after`.
    pub(super) fn write_order(&self, service: &Service<'_>, table: &mut Table) {
        if self.jobs.contains(service.group.as_str()) {
            table.set("kind", Value::text("job"));
        }
        let after = self.after.get(service.group.as_str()).into_iter().flatten();
        let after = after.map(|(group, condition)| ((*group).to_owned(), Value::text(*condition)));
        table.set("after", Value::Table(after.collect()));
    }

    /// Writes the stop grace and the restart policy.
    pub(super) fn write_policy(
        &self,
        variables: &Variables,
        service: &Service<'_>,
        table: &mut Table,
    ) -> Result<()> {
        if let Some(grace) = variables.setting(service.node.get("stop_grace_period"))? {
            table.set("boot.stop_grace", Value::Text(grace.written()));
            let limit = Duration::from_millis(Timeouts::default().cancel.get());
            let long = parse_duration(&grace.value()).filter(|grace| *grace >= limit);
            table.set(
                "policy.timeouts.cancel",
                long.map(|grace| Value::Text(format!("{}s", (grace + limit).as_secs()))),
            );
        }
        let is_job = self.jobs.contains(service.group.as_str());
        if restart(variables, service.node, is_job, table)? {
            self.starts_at_boot.set(true);
        }
        Ok(())
    }

    /// Names the services that Compose would not restart, and Levelhead does.
    pub(super) fn advice(&self, project: &Project<'_>) -> Option<String> {
        let has_policy = |node: &Node| {
            node.peek("restart").or_else(|| node.peek("deploy")?.peek("restart_policy")).is_some()
        };
        let groups = project
            .services
            .iter()
            .filter(|service| !has_policy(service.node))
            .map(|it| it.group.as_str());
        let groups: Vec<&str> = groups.filter(|group| !self.jobs.contains(group)).collect();
        (!groups.is_empty()).then(|| {
            format!(
                "without `restart`, these are still restarted when they fail: {}",
                groups.join(", ")
            )
        })
    }
}

fn dependency<'a>(
    project: &'a Project<'a>,
    entry: &Node,
) -> Result<Option<(&'a str, &'static str)>> {
    let variables = project.variables;
    entry.entries()?;
    let name = super::container::key(entry, variables)?;
    let is_optional = variables.flag(entry.get("required"))? == Some(false);
    if is_optional && project.find(&name).is_none() {
        entry.skip("there is no such service");
        return Ok(None);
    }
    let other = project.service(&name, entry)?;
    if is_optional && other.count != Some(Value::Number(0)) {
        entry.note("`required: false` is not imported: the service waits for this one unless its count is 0");
    }
    if let Some(restart) = entry.get("restart")
        && variables.flag(Some(restart))? == Some(true)
    {
        restart.note("the service restarts after an update of this one, but not after `levelhead restart` of it alone");
    }
    let condition = entry.get("condition");
    let condition = match condition.map(|node| variables.fixed(node)).transpose()?.as_deref() {
        None | Some("service_started") => STARTED,
        Some("service_healthy") => "ready",
        Some("service_completed_successfully") => COMPLETED,
        Some(_) => {
            let wanted = "service_started, service_healthy or service_completed_successfully";
            return Err(condition.unwrap_or(entry).wrong_type(wanted));
        }
    };
    Ok(Some((&other.group, condition)))
}

/// Writes `policy.restart`. Returns true if the service is always restarted.
fn restart(variables: &Variables, service: &Node, is_job: bool, table: &mut Table) -> Result<bool> {
    let policy = service.section(&["deploy", "restart_policy"])?;
    let field = |key| policy.and_then(|policy| policy.get(key));
    let node = field("condition").or_else(|| service.get("restart"));
    if let (Some(_), Some(unused)) = (field("condition"), service.get("restart")) {
        unused.skip("`deploy.restart_policy` overrides it");
    }
    let text = node.map(|node| variables.fixed(node)).transpose()?.unwrap_or_default();
    let (mode, retries) = text.split_once(':').unwrap_or((&text, ""));
    let retries = field("max_attempts")
        .map(|node| variables.fixed(node))
        .transpose()?
        .unwrap_or(retries.to_owned());
    let retries = retries.parse::<i64>().ok().filter(|retries| *retries > 0);
    let attempts = retries.map(|retries| retries.saturating_add(1).min(ATTEMPTS_MAX));
    let when = match (mode, node) {
        ("always" | "unless-stopped" | "any", _) => None,
        // The default condition of a `restart_policy` is `any`.
        ("", _) if policy.is_some() => None,
        ("no" | "none" | "false", _) => Some("never"),
        ("", _) if is_job => Some("never"),
        ("on-failure" | "", _) | (_, None) => Some("failure"),
        (_, Some(node)) => return Err(node.wrong_type("no, always, unless-stopped or on-failure")),
    };
    match node {
        Some(node) if is_job && when.is_none() => {
            node.skip("another service waits for this one to complete, so it is a job");
        }
        Some(node) if !is_job && when.is_some() => {
            let message =
                "once it has exited with 0, `levelhead restart` runs it again, but `up` does not";
            node.note_as(Rank::Harmless, message);
        }
        Some(_) | None => {}
    }
    table.set(
        "policy.restart.when",
        when.filter(|when| !is_job || *when == "never").map(Value::text),
    );
    table.set(
        "policy.restart.attempts",
        attempts.filter(|_| when != Some("never")).map(Value::Number),
    );
    if let Some(delay) = variables.setting(field("delay"))? {
        let length = parse_duration(&delay.value()).unwrap_or_default();
        let cap = Duration::from_millis(RestartPolicy::default().cap.get());
        table.set(
            "policy.restart.initial",
            Value::Text(if length.is_zero() { "1ms".to_owned() } else { delay.written() }),
        );
        table.set("policy.restart.cap", (length > cap).then(|| Value::Text(delay.written())));
    }
    Ok(when.is_none() && !is_job)
}
