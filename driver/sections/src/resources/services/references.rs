//! Checks the `{service:…}` and `{nodes:…}` placeholders, and records which services a group uses.

use std::{collections::BTreeMap, ops::Range};

use driver_syntax::{
    diagnostics::{
        diagnostic::{Diagnostic, Report},
        suggest::listed,
    },
    parse::version::FileVersion,
};
use executor_util::placeholder::{Address, find};
use reconciler_core::{
    desired::{ProbeCheck, ProbeKind, RunNodeGroupSpec, ServiceSpec},
    id::ResourceName,
    tree::CollectTree as _,
};
use toml::{Spanned, de::DeValue};

use super::table::port_names;
use crate::{parsed_group::ParsedGroup, resources::read::Declarations};

/// An error message and its hint.
type Problem = (String, String);

/// Checks the placeholders of every group, and adds the services that it uses to its spec.
pub(super) fn resolve(
    file: &Declarations<'_, '_>,
    services: &[(ResourceName, ServiceSpec)],
    groups: &mut [ParsedGroup<'_>],
    out: &mut Report,
) {
    let specs: Vec<_> = groups.iter().map(|group| group.group.clone()).collect();
    for (group, own) in groups.iter_mut().zip(&specs) {
        let found = texts(own).flat_map(|text| find(text)).filter(|found| !found.doubled);
        let found: BTreeMap<_, _> =
            found.filter_map(|service| Some((service.name, service.address()?))).collect_tree();
        let mut used = Vec::new();
        for (written, address) in found {
            let (table, name) = match address {
                Address::Service(name, _) => ("service", name),
                Address::Nodes(name, _) => ("group", name),
            };
            let declared = file.root.sub_free(table, "", &mut Report::default());
            let problem = match address {
                _ if declared.raw(name).is_none() => {
                    let names = listed(declared.entries().map(|(name, _)| name.value));
                    let message = format!("`{{{written}}}` names a {table} that is not declared");
                    let hint = format!("declared {table}s: {names}; or add [{table}.{name}]");
                    // In release 0.1, a name with a dot in braces was plain text.
                    let is_text = file.version == FileVersion::V1 && written.contains('.');
                    (!is_text).then_some((message, hint))
                }
                Address::Service(_, part) => {
                    let named = services.iter().filter(|(known, _)| known.as_str() == name);
                    used.extend(named.map(|(name, spec)| (name.clone(), spec.listen)));
                    part.filter(|part| !matches!(*part, "host" | "port")).map(|_| {
                        let hint = format!("write `{{service:{name}}}`, or add `.host` or `.port`");
                        (format!("`{{{written}}}` is not a placeholder"), hint)
                    })
                }
                Address::Nodes(_, port) => {
                    let target = specs.iter().find(|spec| spec.group.as_str() == name);
                    target.and_then(|target| nodes_problem(own, target, port))
                }
            };
            if let Some((message, hint)) = problem {
                out.push(Diagnostic::new(locate(group, written), message).hint(hint));
            }
        }
        if !used.is_empty() {
            group.edit_spec(|spec| spec.with_services_used(&used));
        }
    }
}

/// Says why nodes of `own` cannot be given the addresses of `target`.
fn nodes_problem(
    own: &RunNodeGroupSpec,
    target: &RunNodeGroupSpec,
    port: Option<&str>,
) -> Option<Problem> {
    let (name, ports) = (&target.group, port_names(&target.spec));
    let Some(found) = ports.iter().find(|known| port.is_none_or(|port| port == **known)) else {
        let which = port.map(|port| format!(" `{port}`")).unwrap_or_default();
        let hint = format!("its ports: {}; add one to [group.{name}.boot]", listed(ports));
        return Some((format!("`{{nodes:{name}}}`: the group has no port{which}"), hint));
    };
    // A container's command is fixed when it is created, which is before its peers have ports.
    let is_container = own.spec.shape.image.is_some();
    (is_container && own.group == *name && target.spec.port(found).port.is_none()).then(|| {
        let message = format!("containers that list their peers need a number for port `{found}`");
        let hint = format!("write `ports = {{ {found} = 7000 }}`; this takes no port of the host");
        (message, hint)
    })
}

fn texts(group: &RunNodeGroupSpec) -> impl Iterator<Item = &String> {
    let hooks = group.policy.hooks.declared().flat_map(|(_, hook)| &hook.argv);
    let probes =
        ProbeKind::ALL.into_iter().filter_map(|kind| match &group.policy.probes.of(kind)?.check {
            ProbeCheck::Exec { argv } => Some(argv),
            ProbeCheck::Http { .. } | ProbeCheck::Tcp { .. } => None,
        });
    group.spec.boot.texts().chain(hooks).chain(probes.flatten())
}

/// The location of the first string in the group's table that has the placeholder `name`.
fn locate(group: &ParsedGroup<'_>, name: &str) -> Range<usize> {
    fn search(value: &Spanned<DeValue<'_>>, name: &str) -> Option<Range<usize>> {
        let inner = value.get_ref();
        let items = inner.as_array().into_iter().flat_map(|items| items.iter());
        let mut children = items.chain(inner.as_table().into_iter().flat_map(|it| it.values()));
        let has_it = inner.as_str().is_some_and(|text| find(text).any(|found| found.name == name));
        has_it.then(|| value.span()).or_else(|| children.find_map(|child| search(child, name)))
    }
    let found = group.section.entries().find_map(|(_, value)| search(value, name));
    found.unwrap_or_else(|| group.section.span.clone())
}
