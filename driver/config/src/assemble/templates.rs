//! Gives each group the keys of the templates that it `extends`.
//!
//! A copied key keeps its place in the file, so an error points at the template that has it.

use std::collections::BTreeMap;

use driver_syntax::{
    diagnostics::{
        diagnostic::{Diagnostic, Report},
        suggest::{listed, nearest},
    },
    keys,
    parse::reader::{self, At, Section},
};
use reconciler_core::tree::CollectTree as _;
use toml::de::{DeTable, DeValue};

use super::{
    expansion::table_bytes,
    fill::Filler,
    tree::{self, Value},
};

/// The longest chain of templates that extend each other.
const DEPTH_MAX: usize = 32;

/// Merges the templates of `root` into its groups, and removes `template` and `extends`. Returns
/// false if a group may lack keys because of an error.
pub(super) fn apply(root: &mut DeTable<'_>, filler: &mut Filler, out: &mut Report) -> bool {
    let (before, declared) = (out.len(), root.remove("template"));
    let mut templates = Templates {
        declared: BTreeMap::new(),
        resolved: BTreeMap::new(),
        chain: Vec::new(),
        filler,
    };
    if let Some(declared) = declared {
        Section::free(&declared, "of templates, each written as [template.NAME]", out);
        if let DeValue::Table(table) = declared.into_inner() {
            let named = table.into_iter().map(|(name, it)| (name.get_ref().to_string(), it));
            templates.declared = named.collect_tree();
        }
    }
    let groups = root.get_mut("group").and_then(|groups| tree::table_mut(groups.get_mut()));
    for (_, group) in groups.into_iter().flat_map(DeTable::iter_mut) {
        templates.extend(group, out);
    }
    let is_complete = out.len() == before;
    templates.check_unused(out);
    is_complete
}

struct Templates<'d, 'f> {
    declared: BTreeMap<String, Value<'d>>,
    /// The templates that were needed so far, with the keys of those that they extend.
    resolved: BTreeMap<String, Value<'d>>,
    /// The templates that are being resolved. Each extends the next.
    chain: Vec<String>,
    filler: &'f mut Filler,
}

impl<'d> Templates<'d, '_> {
    /// Replaces the `extends` of a group or a template by the keys that it stands for.
    fn extend(&mut self, value: &mut Value<'d>, out: &mut Report) {
        let Some(table) = tree::table_mut(value.get_mut()) else { return };
        let Some(mut extends) = table.remove("extends") else { return };
        let before = out.len();
        self.filler.walk(&mut extends, &["extends"], out);
        if out.len() > before {
            return;
        }
        let names = extends.get_ref().as_array().map_or(std::slice::from_ref(&extends), |it| it);
        // A key is only added where it is missing, so the last template comes first.
        for name in names.iter().rev() {
            if self.filler.expansion.refusal.is_none()
                && let Some(name) = reader::text(name, "the name of a template", out)
                && self.is_usable(&name, out)
                && let Some(bytes) = self.resolve(name.value, out).map(table_bytes)
                && self.filler.expansion.add(bytes, &name.span)
                && let Some(template) = self.resolve(name.value, out)
            {
                inherit(table, template);
            }
        }
    }

    fn is_usable(&self, name: &At<&str>, out: &mut Report) -> bool {
        let known = || self.declared.keys().map(String::as_str);
        let (message, hint) = if !self.declared.contains_key(name.value) {
            let hint = match nearest(name.value, known()) {
                Some(near) => format!("did you mean `{near}`?"),
                None if self.declared.is_empty() => {
                    format!("put the shared keys in [template.{}]", name.value)
                }
                None => format!("the templates are {}", listed(known())),
            };
            (format!("there is no template `{}`", name.value), hint)
        } else if let Some(start) = self.chain.iter().position(|it| it == name.value) {
            let cycle = self.chain[start..].join(" -> ");
            let message = format!("templates extend each other: {cycle} -> {}", name.value);
            (message, "remove one `extends`".to_owned())
        } else if self.chain.len() >= DEPTH_MAX {
            let message = format!("more than {DEPTH_MAX} templates extend each other");
            (message, "merge some of them".to_owned())
        } else {
            return true;
        };
        out.push(Diagnostic::new(name.span.clone(), message).hint(hint));
        false
    }

    fn resolve(&mut self, name: &str, out: &mut Report) -> Option<&DeTable<'d>> {
        if !self.resolved.contains_key(name) {
            let mut template = self.declared.get(name)?.clone();
            Section::free(&template, "with keys of a group, written as [template.NAME]", out);
            self.chain.push(name.to_owned());
            self.extend(&mut template, out);
            self.chain.pop();
            self.resolved.insert(name.to_owned(), template);
        }
        self.resolved.get(name)?.get_ref().as_table()
    }

    /// Reports the unknown keys and templates in the templates that no group reads.
    fn check_unused(&mut self, out: &mut Report) {
        let unused = self.declared.iter().filter(|(name, _)| !self.resolved.contains_key(*name));
        let unused: Vec<_> = unused.map(|(name, it)| (name.clone(), it.clone())).collect();
        for (name, template) in unused {
            if self.resolve(&name, out).is_some() {
                check_keys(&template, out);
            }
        }
    }
}

/// Adds the keys of `template` that `table` lacks. Tables are merged, as for an overlay.
fn inherit<'d>(table: &mut DeTable<'d>, template: &DeTable<'d>) {
    for (key, value) in template {
        match table.get_mut(key) {
            None => drop(table.insert(key.clone(), value.clone())),
            Some(own) => {
                if let (DeValue::Table(own), DeValue::Table(value)) =
                    (own.get_mut(), value.get_ref())
                {
                    inherit(own, value);
                }
            }
        }
    }
}

/// Values are left unchecked, because their meaning depends on a group's provider and other keys.
fn check_keys(template: &Value<'_>, out: &mut Report) {
    let group = Section::open(template, &keys::GROUP, out);
    for (key, schema) in [("shape", &keys::SHAPE), ("boot", &keys::BOOT), ("join", &keys::JOIN)] {
        group.sub(key, schema, out);
    }
    let policy = group.sub("policy", &keys::POLICY, out);
    let tables = [
        ("restart", &keys::RESTART),
        ("timeouts", &keys::TIMEOUTS),
        ("update", &keys::UPDATE),
        ("hooks", &keys::HOOKS),
        ("probes", &keys::PROBES),
    ];
    for (key, schema) in tables {
        let section = policy.sub(key, schema, out);
        let member = match key {
            "hooks" => &keys::HOOK,
            "probes" => &keys::PROBE,
            _ => continue,
        };
        for (_, value) in section.entries().filter(|(_, value)| value.get_ref().is_table()) {
            Section::open(value, member, out);
        }
    }
}
