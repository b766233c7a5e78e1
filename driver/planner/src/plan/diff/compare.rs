//! Compares the live configuration with the target of a plan, key by key.

use std::collections::{BTreeMap, BTreeSet};

use driver_protocol::plan::config_change::ConfigChange;
use reconciler_core::{
    desired::{ClusterShape, Guardrail, Origin, RunNodeGroupSpec, RunSettings},
    id::GroupId,
    observed::ClusterState,
    plan::{ChangeKind, LifecyclePlan},
    tree::CollectTree as _,
};

use super::{
    deploy,
    keys::{Keys, duration},
    private::PrivateValues,
    value::{Value, format_pair, quoted},
};

/// The keys that differ between `base` and `target`.
///
/// The keys of an added or removed group are not listed. Counts are in the plan's groups.
pub(crate) fn config_changes(
    plan: &LifecyclePlan,
    cluster: &ClusterState,
    base: &ClusterShape,
    target: &ClusterShape,
) -> Vec<ConfigChange> {
    let private = &PrivateValues::of(base, target);
    let mut changes = Vec::new();
    for new in target.groups() {
        let name = &new.group;
        let Some(old) = base.group(name) else { continue };
        // If an update is resumed, only the nodes that it replaces still have the old values.
        let spec = if old.revision == new.revision {
            let replaced = plan
                .changes
                .iter()
                .find(|change| change.kind == ChangeKind::Replace && change.slot.group == *name);
            replaced.and_then(|change| cluster.record(&change.slot)).map(|it| it.spec.declared())
        } else {
            Some(std::sync::Arc::clone(&old.spec))
        };
        if let Some(spec) = spec {
            let has_nodes = old.count > 0 && new.count > 0;
            let mut before = Keys::of_spec(&spec);
            let mut after = Keys::of_spec(&new.spec);
            deploy::describe_redeploy(&mut before, &mut after, target.origin(), new);
            changes.extend(compare(name, has_nodes, &before, &after, private));
        }
        let policy = |group: &RunNodeGroupSpec, shape: &ClusterShape| {
            let keys = Keys::of_policy(group, shape.settings(name));
            keys.with_disruption_budget(shape.disruption_budget(group))
        };
        if old != new || base.settings(name) != target.settings(name) {
            let (mut old, mut new) = (policy(old, base), policy(new, target));
            deploy::hide_added_surge([&mut old, &mut new], [base, target], name);
            changes.extend(compare(name, false, &old, &new, private));
        }
    }
    changes.extend(deploy::outdated_changes(cluster, base, target));
    changes.extend(guardrails(base.guardrails(), target.guardrails()));
    changes.extend(run_settings(base, target, private));
    changes.extend(deploy::input_changes(base, target));
    changes
}

/// The first keys that differ between two revisions of a group, for the history.
pub fn changed_keys(old: &RunNodeGroupSpec, new: &RunNodeGroupSpec, file: &Origin) -> Vec<String> {
    const LISTED: usize = 8;
    let (mut before, mut after) = (Keys::of_spec(&old.spec), Keys::of_spec(&new.spec));
    deploy::describe_redeploy(&mut before, &mut after, file, new);
    let changes = compare(&new.group, true, &before, &after, &PrivateValues::default());
    let has_cause = changes.iter().any(|change| !change.is_derived());
    let changes = changes.into_iter().filter(|change| !(has_cause && change.is_derived()));
    changes.filter_map(|change| Some(change.in_group()?.1.to_owned())).take(LISTED).collect()
}

fn compare(
    group: &GroupId,
    replaces: bool,
    old: &Keys,
    new: &Keys,
    private: &PrivateValues,
) -> Vec<ConfigChange> {
    let keys: BTreeSet<&String> = old.0.keys().chain(new.0.keys()).collect_tree();
    let change = |key: &String| {
        let (old, new) = (old.0.get(key), new.0.get(key));
        let differs = match old.zip(new) {
            Some((old, new)) => old.value != new.value,
            None => !old.or(new)?.is_default,
        };
        differs.then(|| {
            let values =
                private.format_pair(old.map(|entry| &entry.value), new.map(|entry| &entry.value));
            ConfigChange::new(Some(group), key, values, replaces)
        })
    };
    keys.into_iter().filter_map(change).collect()
}

/// The settings of a new run are not listed, like the keys of a new group.
fn run_settings(
    base: &ClusterShape,
    target: &ClusterShape,
    private: &PrivateValues,
) -> Vec<ConfigChange> {
    let [old, new] = [base, target].map(|shape| shown_settings(shape.run_settings()));
    let keys: BTreeSet<&String> = old.keys().chain(new.keys()).collect_tree();
    let changed =
        keys.into_iter().filter(|key| base.groups().len() > 0 && old.get(*key) != new.get(*key));
    changed
        .map(|key| {
            ConfigChange::new(None, key, private.format_pair(old.get(key), new.get(key)), false)
        })
        .collect()
}

/// The settings as a plan shows them. The hashed form of two durations is hard to read.
fn shown_settings(settings: &RunSettings) -> BTreeMap<String, Value> {
    let keys = settings.keys().into_iter().map(|(key, value)| (key, Value::Literal(value)));
    let replace_after = settings.replace_after.iter();
    let replace_after = replace_after
        .map(|(name, after)| (format!("provider.{name}.replace_after"), duration(*after)));
    let destroy_after = settings
        .destroy_orphans_after
        .map(|after| ("orphans.destroy_after".to_owned(), duration(after)));
    keys.chain(replace_after).chain(destroy_after).chain(with_credentials(settings)).collect_tree()
}

/// The commands and URLs among `settings` that have a credential, which their hashed form may show.
fn with_credentials(settings: &RunSettings) -> Vec<(String, Value)> {
    let mut found = Vec::new();
    for (volume, backup) in &settings.backups {
        found.push((format!("volume.{volume}.backup.after"), Value::List(backup.after.clone())));
        found.push((format!("volume.{volume}.backup.before"), Value::List(backup.before.clone())));
    }
    if let Some(notify) = &settings.notify {
        if let Some(command) = &notify.command {
            found.push(("notify.command".to_owned(), Value::List(command.clone())));
        }
        for (key, reference) in notify.secrets() {
            found.push((key.to_owned(), Value::Reference(reference.clone())));
        }
    }
    if let Some(url) = settings.ingress.as_ref().and_then(|ingress| ingress.acme.directory.clone())
    {
        found.push(("ingress.acme.directory".to_owned(), Value::Text(url)));
    }
    found.retain(|(_, value)| value.has_credential());
    found
}

/// Guardrails have no name, so an edited one is listed as removed and added.
fn guardrails(old: &[Guardrail], new: &[Guardrail]) -> Vec<ConfigChange> {
    let removed = old.iter().filter(|rail| !new.contains(rail));
    let removed = removed.map(|rail| format_pair(Some(&guardrail(rail)), None));
    let added = new.iter().filter(|rail| !old.contains(rail));
    let added = added.map(|rail| format_pair(None, Some(&guardrail(rail))));
    let change = |values| ConfigChange::new(None, "guardrail", values, false);
    removed.chain(added).map(change).collect()
}

fn guardrail(rail: &Guardrail) -> Value {
    let Guardrail { group, deny, confirm, max_destroy, reason } = rail;
    let deny: Vec<_> = deny.iter().map(|action| quoted(action.as_str())).collect();
    let members = [
        group.as_ref().map(|group| format!("group = \"{group}\"")),
        (!deny.is_empty()).then(|| format!("deny = [{}]", deny.join(", "))),
        confirm.map(|confirm| format!("confirm = \"{}\"", confirm.as_str())),
        max_destroy.map(|max| format!("max_destroy = {max}")),
        Some(format!("reason = {}", quoted(reason))),
    ];
    let members: Vec<_> = members.into_iter().flatten().collect();
    Value::Literal(format!("{{ {} }}", members.join(", ")))
}

#[cfg(test)]
mod tests {
    use reconciler_core::{
        desired::{BootSpec, DesiredNodeShape, JoinMode, NodeSpec},
        time::Millis,
    };

    use super::*;

    fn keys(shape: DesiredNodeShape) -> Keys {
        let (role, provider) = ("web".to_owned(), "box".parse().unwrap());
        let (boot, join) = (BootSpec::default(), JoinMode::None);
        Keys::of_spec(&NodeSpec { role, provider, shape, boot, join })
    }

    #[test]
    fn durations_are_shown_in_their_largest_units() {
        let mut settings = RunSettings::default();
        settings.destroy_orphans_after = Some(Millis::new(1_800_000));
        settings.replace_after.insert("box".parse().unwrap(), Millis::new(7_200_000));
        let shown = shown_settings(&settings);
        let value = |key: &str| format_pair(None, shown.get(key))[1].clone();
        assert_eq!(value("orphans.destroy_after"), r#""30m""#);
        assert_eq!(value("provider.box.replace_after"), r#""2h""#);
    }

    #[test]
    fn images_resources_and_labels_use_the_syntax_of_the_file() {
        let old = keys(DesiredNodeShape {
            image: Some("auth-server:1".into()),
            cpu_millis: Some(500),
            memory_mib: Some(512),
            gpus: Some(1),
            labels: [("api-token".into(), "old".into())].into(),
            disk_gib: None,
        });
        let new = keys(DesiredNodeShape {
            image: Some("auth-server:2".into()),
            cpu_millis: Some(2000),
            memory_mib: Some(2048),
            gpus: None,
            labels: [("api-token".into(), "new".into()), ("a.io/tier".into(), "db".into())].into(),
            disk_gib: Some(10),
        });
        let changes =
            compare(&"web".parse().unwrap(), false, &old, &new, &PrivateValues::default());
        let lines: Vec<_> = changes.iter().map(ConfigChange::line).collect();
        let expected = [
            r#"~ shape.cpus: "0.5" -> "2""#,
            r#"+ shape.disk: "10 GiB""#,
            "- shape.gpus: 1",
            r#"~ shape.image: "auth-server:1" -> "auth-server:2""#,
            r#"+ shape.labels."a.io/tier": "db""#,
            r#"~ shape.labels.api-token: "[redacted]" -> "[redacted]""#,
            r#"~ shape.memory: "512 MiB" -> "2 GiB""#,
        ];
        assert_eq!(lines, expected);
    }
}
