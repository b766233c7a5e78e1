//! Formats the plan that `up` is about to apply. Unlike `plan`, it says each change once.
//!
//! ```text
//! ~ code: 1 file changed, in migrate, web
//! -/+ replace migrate-0, web-0, web-1  (code changed)
//! Plan: 0 to create, 3 to replace, 0 to repair, 0 to destroy, 1 unchanged, 0 held.
//! ```

use std::sync::Once;

use driver_protocol::{Plan, PlanGroupView, plan::config_change::ConfigChange};
use reconciler_core::desired::{ClusterShape, GroupKind};

use super::{plan_text, print};
use crate::{context::Context, remote_command};

/// The most nodes or groups that a line names.
const NAMED_MAX: usize = 8;

/// Distinct items in the order of their first use, each with the names that share it.
struct Shared<T>(Vec<(T, Vec<String>)>);

impl<T: PartialEq> Shared<T> {
    fn add(&mut self, item: T, name: String) {
        match self.0.iter_mut().find(|(known, _)| *known == item) {
            Some((_, names)) => names.push(name),
            None => self.0.push((item, vec![name])),
        }
    }

    fn entries(self) -> impl Iterator<Item = (T, String)> {
        self.0.into_iter().map(|(item, names)| (item, listed(&names)))
    }
}

/// The first few of `names`, and the number of the others.
pub fn listed(names: &[String]) -> String {
    match names.split_at_checked(NAMED_MAX) {
        Some((first, rest)) if !rest.is_empty() => {
            format!("{} and {} more", first.join(", "), rest.len())
        }
        Some(_) | None => names.join(", "),
    }
}

/// Names the run and the places of its nodes, so that production is not taken for staging.
pub fn heading(context: &Context) -> String {
    let shape = &context.loaded.shape;
    let mut places = Vec::new();
    for name in context.loaded.providers.keys() {
        let hosts = shape.placement().pools.get(name).map(|pool| &pool.sites);
        if let Some(hosts) = hosts.filter(|hosts| !hosts.is_empty()) {
            places.extend(hosts.keys().map(ToString::to_string));
        } else if shape.groups().any(|group| group.spec.provider == *name) {
            places.push(format!("provider {name}"));
        }
    }
    let mut heading = format!("Run: {}", shape.run);
    if !places.is_empty() {
        heading = format!("{heading} on {}", listed(&places));
    }
    let declared = context.config.resolved.as_ref().and_then(|file| file.driver.host.as_ref());
    match remote_command::current().map(|command| &command.server_name).or(declared) {
        Some(server) => format!("{heading}, with the driver on {server}"),
        None => heading,
    }
}

/// Prints the heading as a note, unless this command has done so.
pub fn announce(context: &Context) {
    static ANNOUNCED: Once = Once::new();
    // A checkout prints it before it builds the release that it sends to the server.
    if remote_command::current().is_none_or(|command| command.release.is_none()) {
        ANNOUNCED.call_once(|| print::note(heading(context)));
    }
}

/// The lines of a plan that leads to `file`.
pub fn lines(plan: &Plan, file: &ClusterShape) -> Vec<String> {
    let mut keys = Shared(Vec::new());
    let mut nodes = Shared(Vec::new());
    let mut remarks = Shared(Vec::new());
    for group in &plan.groups {
        for key in changed_keys(plan, group, file) {
            keys.add(key, group.group.to_string());
        }
        for change in &group.changes {
            nodes.add((plan_text::action(change), &change.why), change.slot.to_string());
        }
        for remark in downtime(group, file).into_iter().chain(plan_text::remarks(plan, group)) {
            remarks.add(remark, group.group.to_string());
        }
    }
    let mut lines: Vec<_> =
        keys.entries().map(|(key, groups)| format!("{key}, in {groups}")).collect();
    for (((mark, action), why), slots) in nodes.entries() {
        lines.push(format!("{mark} {action} {slots}  ({why})"));
    }
    lines.extend(remarks.entries().map(|(remark, groups)| format!("  {groups}: {remark}")));
    let footer = format!("plan {}", plan.hash.short());
    lines.extend(plan_text::after_groups(plan, Vec::new(), footer).concat());
    lines
}

fn changed_keys(plan: &Plan, group: &PlanGroupView, file: &ClusterShape) -> Vec<String> {
    let mut keys = Vec::new();
    // The line of its nodes says that a group is new.
    if group.from != group.to && (group.from > 0 || group.changes.is_empty()) {
        keys.push(format!("~ count: {} -> {}", group.from, group.to));
    }
    let files = file.origin().options.release.files.get(&group.group);
    for change in ConfigChange::shown(&plan.config_changes, Some(&group.group)) {
        keys.push(match files {
            Some(files) if change.is_new_code() => format!("~ code: {files}"),
            Some(_) | None => change.line(),
        });
    }
    keys
}

/// Says so if an update leaves a group that others call with fewer ready nodes than it should have.
fn downtime(group: &PlanGroupView, file: &ClusterShape) -> Option<String> {
    let impact = group.impact.as_ref()?;
    let declared = file.group(&group.group)?;
    let is_called = declared.policy.kind != GroupKind::Job && !declared.spec.boot.ports.is_empty();
    (is_called && impact.minimum_available < group.to).then(|| format!("This {}.", impact.summary))
}
