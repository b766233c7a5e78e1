//! Keeps the values of env files out of the differences and the specs that a plan shows.

use std::{cmp::Reverse, collections::BTreeSet, sync::Arc};

use reconciler_core::{
    desired::{ClusterShape, NodeSpec},
    observed::ClusterState,
    plan::{Coverage, LifecyclePlan, StoredPlan},
    redact::MARK,
    tree::CollectTree as _,
};

use super::value::{Value, format_pair};

/// A shorter value cannot be told from other text, so it is hidden only where it stands alone.
const PART_LEN_MIN: usize = 6;

/// The values that two shapes have from env files.
#[derive(Default)]
pub(super) struct PrivateValues {
    all: BTreeSet<String>,
    /// Those that are also hidden inside a longer text, longest first.
    parts: Vec<String>,
    /// True if only the new shape lists any. An earlier release did not record them.
    are_old_unknown: bool,
}

impl PrivateValues {
    pub(super) fn of(base: &ClusterShape, target: &ClusterShape) -> Self {
        let values = base.env_file_values().chain(target.env_file_values());
        let mut all: BTreeSet<String> = values.map(str::to_owned).collect_tree();
        let are_old_unknown = !all.is_empty() && base.env_file_values().next().is_none();

        let of_server = base.origin().releases.env_files().into_values().flatten();
        all.extend(of_server.filter_map(|(_, variable)| variable.value));
        all.retain(|value| !value.is_empty() && value != MARK);

        // A name is shown everywhere, and a mark in its place would only reveal the value.
        let groups = target.groups().map(|group| group.group.as_str());
        let resources = target.resources().keys().map(|id| id.name.as_str());
        let names: Vec<&str> = groups.chain(resources).chain([target.run.as_str()]).collect();
        let is_part = |value: &&String| {
            value.len() >= PART_LEN_MIN && !names.iter().any(|name| name.contains(value.as_str()))
        };
        let mut parts: Vec<String> = all.iter().filter(is_part).cloned().collect();
        parts.sort_by_key(|value| Reverse(value.len()));

        Self { all, parts, are_old_unknown }
    }

    /// Like [`format_pair`], without these values.
    pub(super) fn format_pair(&self, old: Option<&Value>, new: Option<&Value>) -> [String; 2] {
        let mut shown_old = old.map(|value| self.hidden(value));
        let shown_new = new.map(|value| self.hidden(value));

        // The old text may have an earlier value of the same variable, which nothing lists.
        let may_be_private =
            if new.is_some() { shown_new.as_ref() != new } else { self.are_old_unknown };
        let is_text = matches!(old, Some(Value::Text(_) | Value::List(_) | Value::Masked { .. }));
        if may_be_private && is_text && shown_old.as_ref() == old {
            shown_old = Some(Value::Sensitive(String::new()));
        }
        format_pair(shown_old.as_ref(), shown_new.as_ref())
    }

    /// `spec` without these values. `declared` are the texts of the specs whose values are all listed.
    fn hidden_spec(&self, spec: &NodeSpec, declared: &BTreeSet<&String>) -> NodeSpec {
        let mut shown = spec.clone();
        let boot = &mut shown.boot;
        let verify = boot.verify.iter_mut().flat_map(|check| &mut check.argv);
        for text in boot.command.iter_mut().chain(boot.env.values_mut()).chain(verify) {
            // The text of an old node may have an earlier value, which nothing lists.
            let is_declared = declared.contains(&*text);
            *text = if is_declared { self.hidden_in(text) } else { MARK.to_owned() };
        }
        for text in shown.shape.labels.values_mut().chain(&mut shown.boot.workdir) {
            *text = self.without_parts(text);
        }
        shown
    }

    fn hidden(&self, value: &Value) -> Value {
        match value {
            Value::Literal(text) => Value::Literal(self.without_parts(text)),
            Value::Text(text) => Value::Text(self.hidden_in(text)),
            Value::List(items) => {
                Value::List(items.iter().map(|item| self.hidden_in(item)).collect())
            }
            Value::Masked { raw, shown } => {
                Value::Masked { raw: raw.clone(), shown: Box::new(self.hidden(shown)) }
            }
            Value::Reference(_) | Value::Sensitive(_) => value.clone(),
        }
    }

    fn hidden_in(&self, text: &str) -> String {
        if self.all.contains(text) { MARK.to_owned() } else { self.without_parts(text) }
    }

    fn without_parts(&self, text: &str) -> String {
        self.parts.iter().fold(text.to_owned(), |text, value| text.replace(value, MARK))
    }
}

/// Takes the values of env files out of the specs of `plan`. Its hash covers those, and so changes.
pub(in crate::plan) fn hide_in_specs(
    plan: &mut LifecyclePlan,
    coverage: &Coverage,
    cluster: &ClusterState,
    [base, target]: [&ClusterShape; 2],
) {
    let private = PrivateValues::of(base, target);
    if private.all.is_empty() || plan.specs.is_empty() {
        return;
    }

    let declared: BTreeSet<&String> =
        target.groups().flat_map(|group| group.spec.boot.texts()).collect_tree();
    for (revision, shown) in &mut plan.specs {
        let records = cluster.groups().flat_map(|(_, group)| group.records());
        let node =
            records.flat_map(|record| record.attempts()).find(|node| node.revision == *revision);
        let mut groups = target.groups().chain(base.groups());
        let group = groups.find(|group| group.revision == *revision);

        let spec = group.map(|group| Arc::clone(&group.spec));
        if let Some(spec) = spec.or_else(|| node.map(|node| node.spec.declared())) {
            let hidden = private.hidden_spec(&spec, &declared);
            *shown = hidden.with_stored_commands_redacted().canon().redacted();
        }
    }

    plan.hash = coverage.hash(&StoredPlan {
        header: plan.header.clone(),
        specs: plan.specs.clone(),
        steps: plan.steps.clone(),
        impacts: plan.impacts.clone(),
    });
}

#[cfg(test)]
mod tests {
    use reconciler_core::id::Uuid;

    use super::*;

    fn shape(values: &[&str]) -> ClusterShape {
        let shape =
            ClusterShape::empty("postgres-shop".parse().unwrap(), Uuid::from_bytes([1; 16]));
        let mut origin = shape.origin().clone();
        origin.inputs.env_file_values.extend(values.iter().map(|value| (*value).to_owned()));
        shape.with_origin(origin)
    }

    fn shown(private: &PrivateValues, old: &str, new: Option<&str>) -> String {
        let new = new.map(|text| Value::Text(text.to_owned()));
        private.format_pair(Some(&Value::Text(old.to_owned())), new.as_ref()).join(" ")
    }

    #[test]
    fn values_are_hidden_alone_and_inside_other_text() {
        let private =
            PrivateValues::of(&shape(&["old-Zq81", "7"]), &shape(&["new-Zq81", "8", "postgres"]));
        for (old, new, expected) in [
            ("old-Zq81", "new-Zq81", r#""[redacted]" "[redacted]""#),
            ("7", "8", r#""[redacted]" "[redacted]""#),
            ("/a/old-Zq81", "/b/new-Zq81", r#""/a/[redacted]" "/b/[redacted]""#),
            ("postgres:17", "postgres:18", r#""postgres:17" "postgres:18""#),
        ] {
            assert_eq!(shown(&private, old, Some(new)), expected);
        }
        assert_eq!(shown(&private, "written", None), r#""written" "#);
    }

    #[test]
    fn old_values_are_hidden_although_an_earlier_release_did_not_list_them() {
        let private = PrivateValues::of(&shape(&[]), &shape(&["new-Zq81"]));
        assert_eq!(shown(&private, "old-Zq81", Some("new-Zq81")), r#""[redacted]" "[redacted]""#);
        assert_eq!(shown(&private, "old-Zq81", None), r#""[redacted]" "#);
        assert_eq!(shown(&private, "1", Some("2")), r#""1" "2""#);
    }
}
