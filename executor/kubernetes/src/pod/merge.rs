//! Merges `kubernetes.spec` or `driver_spec` into the spec of a Pod.

use executor_plugin::OptionProblem;
use serde_json::{Map, Value};

use crate::names;

/// The lists of a container whose entries merge, and the field that tells their entries apart.
const LISTS: [(&str, &str); 4] =
    [("env", "name"), ("envFrom", ""), ("ports", "containerPort"), ("volumeMounts", "mountPath")];

/// Containers and volumes merge by name, and tables key by key. Any other value replaces the old one.
pub(crate) fn into_pod(pod: &mut Value, given: &Map<String, Value>) {
    for (field, value) in given {
        match field.as_str() {
            "containers" => merge_list(&mut pod[field], value, "name", into_container),
            "volumes" => merge_list(&mut pod[field], value, "name", replace),
            _ => merge(&mut pod[field], value),
        }
    }
}

pub(super) fn into_container(container: &mut Value, given: &Value) {
    for (field, value) in given.as_object().into_iter().flatten() {
        if let Some((_, key)) = LISTS.iter().find(|(list, _)| list == field) {
            merge_list(&mut container[field], value, key, replace);
        } else if field.ends_with("Probe") {
            // A probe has one kind of check.
            replace(&mut container[field], value);
        } else {
            merge(&mut container[field], value);
        }
    }
}

fn merge_list(into: &mut Value, given: &Value, key: &str, combine: fn(&mut Value, &Value)) {
    // The cluster explains what is wrong with any other value.
    let Some(items) = given.as_array() else { return replace(into, given) };

    let mut all = into.as_array().cloned().unwrap_or_default();
    for item in items {
        match all.iter_mut().find(|known| !item[key].is_null() && known[key] == item[key]) {
            Some(known) => combine(known, item),
            None => all.push(item.clone()),
        }
    }
    *into = all.into();
}

fn merge(into: &mut Value, from: &Value) {
    match from.as_object() {
        Some(table) if into.is_object() => {
            table.iter().for_each(|(key, value)| merge(&mut into[key], value));
        }
        Some(_) | None => replace(into, from),
    }
}

fn replace(into: &mut Value, from: &Value) {
    from.clone_into(into);
}

/// The reasons why `given`, the value of `key`, cannot be merged.
pub(crate) fn problems(key: &str, given: &Map<String, Value>) -> Vec<OptionProblem> {
    let mut problems = Vec::new();
    let mut report = |message: String, hint: String| {
        problems.push(OptionProblem { key: key.to_owned(), message, hint: Some(hint) });
    };

    let mut own_fields =
        Vec::from_iter(given.contains_key("restartPolicy").then_some("restartPolicy"));
    for list in ["containers", "volumes"] {
        let Some(value) = given.get(list) else { continue };
        let items = value.as_array().filter(|all| all.iter().all(|item| item["name"].is_string()));
        let Some(items) = items else {
            let hint = format!("for example, {list} = [{{ name = \"{}\" }}]", names::NODE);
            report(format!("`{list}` must be a list of tables that have a `name`"), hint);
            continue;
        };

        for container in items.iter().filter(|_| list == "containers") {
            let has = |field: &&str| !container[*field].is_null();
            if container["name"] == names::NODE {
                own_fields
                    .extend(["image", "command", "args", "restartPolicy"].into_iter().filter(has));
            } else if !has(&"image") {
                let hint =
                    format!("add one, or change the program's container, \"{}\"", names::NODE);
                report(format!("the container {} has no `image`", container["name"]), hint);
            }
        }
    }

    for field in own_fields {
        report(format!("Levelhead sets the pod's `{field}` itself"), format!("remove `{field}`"));
    }
    problems
}
