//! Describes the changes that are not keys of the file: redeploys, and the file's inputs.

use std::collections::BTreeMap;

use driver_protocol::plan::config_change::{ConfigChange, ROLLING_RESTART};
use executor_secret::written;
use reconciler_core::{
    desired::{ClusterShape, NodeSpec, Origin, RunNodeGroupSpec},
    drift::outdated_services,
    id::GroupId,
    observed::ClusterState,
};

use super::{
    keys::{Entry, Keys, SNAPSHOT},
    value::{Value, format_pair},
};
use crate::plan::coverage;

/// The length of an abbreviated image id, as `docker images` shows it.
const SHORT_ID: usize = 12;
const SETUP_VALUES: &str = "boot.setup_values";

/// Replaces the mark of a redeploy, which means nothing to the user, by its cause.
pub(super) fn describe_redeploy(
    old: &mut Keys,
    new: &mut Keys,
    file: &Origin,
    declared: &RunNodeGroupSpec,
) {
    let group = &declared.group;
    for keys in [&mut *old, &mut *new] {
        // The plan's notes give the provider generation of a migration.
        keys.0.remove(&format!("boot.{}", NodeSpec::PROVIDER_GENERATION));
    }
    let key = format!("boot.{}", NodeSpec::REDEPLOY);
    let [before, after] = [&mut *old, &mut *new].map(|it| it.0.remove(&key).map(|it| it.value));
    let set = |keys: &mut Keys, key: &str, text: &str| {
        let entry = Entry { value: Value::Literal(text.to_owned()), is_default: false };
        keys.0.insert(key.to_owned(), entry);
    };
    if old.0.remove(SETUP_VALUES).map(|entry| entry.value)
        != new.0.remove(SETUP_VALUES).map(|entry| entry.value)
    {
        set(new, "setup", "for other values of its secrets");
    }
    if let Some((files, entry)) = file.options.release.files.get(group).zip(new.0.get_mut(SNAPSHOT))
        && let Value::Literal(id) = &entry.value
    {
        entry.value = Value::Literal(format!("{id} ({files})"));
    }
    if let Some((from, to)) = file.options.moved_images.get(group) {
        for (keys, id) in [(old, from), (new, to)] {
            let short: String = id.trim_start_matches("sha256:").chars().take(SHORT_ID).collect();
            set(keys, "image id", if short.is_empty() { "deleted" } else { &short });
        }
    } else if before != after {
        // The mark is a generation, so a rollback lowers it.
        let generation = |mark: &Option<Value>| {
            if let Some(Value::Text(mark)) = mark { mark.parse::<u64>().ok() } else { None }
        };
        let keys = if generation(&before) < generation(&after) { new } else { old };
        let is_on_cluster = file.clusters.contains(&declared.spec.provider);
        let text = if is_on_cluster { "new Pods" } else { "same configuration, new nodes" };
        set(keys, ROLLING_RESTART, text);
    }
}

/// Names the secrets and the provider's options that the new nodes of replaced services get.
pub(super) fn outdated_changes(
    cluster: &ClusterState,
    base: &ClusterShape,
    target: &ClusterShape,
) -> Vec<ConfigChange> {
    let mut changes = Vec::new();
    for service in outdated_services(cluster, base, base, &target.origin().options) {
        let group = service.group;
        let Some((old, new)) = base.group(group).zip(target.group(group)) else { continue };
        if old.revision == new.revision || new.count == 0 {
            continue;
        }

        let secrets = service.secrets.iter().map(coverage::name).collect::<Vec<_>>().join(", ");
        let options = Vec::from_iter(service.options).join(", ");
        for (key, names) in [("new value of secret", secrets), ("new value of option", options)] {
            if !names.is_empty() {
                changes.push(ConfigChange::new(Some(group), key, [String::new(), names], true));
            }
        }
    }
    changes
}

/// Drops the update budget if the file does not set it. It then differs only by the surge that a
/// rolling restart adds.
pub(super) fn hide_added_surge(keys: [&mut Keys; 2], shapes: [&ClusterShape; 2], group: &GroupId) {
    if shapes.iter().all(|shape| shape.origin().may_surge(group)) {
        for keys in keys {
            keys.0.remove("policy.update.max_surge");
            keys.0.remove("policy.update.max_unavailable");
        }
    }
}

/// The overlays, env files and variables that differ between two applications of a file.
pub(super) fn input_changes(base: &ClusterShape, target: &ClusterShape) -> Vec<ConfigChange> {
    if base.origin().path.is_none() || target.origin().path.is_none() {
        return Vec::new();
    }
    // A variable with a harmless name may fill the `--password` of a command.
    let credentials = [base, target].map(written::in_shape).concat();
    let variable = |name: &str, value: &String| {
        if credentials.contains(value) {
            Value::Sensitive(value.clone())
        } else {
            Value::named(name, value)
        }
    };
    let mut pairs: BTreeMap<String, [Option<Value>; 2]> = BTreeMap::new();
    for (side, inputs) in [&base.origin().inputs, &target.origin().inputs].into_iter().enumerate() {
        let files = [("--overlay", &inputs.overlays), ("--env-file", &inputs.env_files)];
        let files = files.into_iter().filter(|(_, paths)| !paths.is_empty());
        let files = files.map(|(flag, paths)| (flag.to_owned(), Value::List(paths.clone())));
        let variables = inputs.variables.iter();
        let variables = variables.map(|(name, value)| (format!("${name}"), variable(name, value)));
        for (key, value) in files.chain(variables) {
            pairs.entry(key).or_default()[side] = Some(value);
        }
    }
    let differing = pairs.into_iter().filter(|(_, [old, new])| old != new);
    let change = |(key, [old, new]): (String, [Option<Value>; 2])| {
        ConfigChange::new(None, &key, format_pair(old.as_ref(), new.as_ref()), false)
    };
    differing.map(change).collect()
}
