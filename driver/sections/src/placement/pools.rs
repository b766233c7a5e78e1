//! Collects the labels, capacities and sites of providers, and checks the groups' rules against them.

use std::collections::BTreeSet;

use driver_syntax::{
    diagnostics::{
        diagnostic::{Diagnostic, Report},
        suggest::{listed, nearest},
    },
    parse::reader::Section,
};
use executor_plugin::ProviderFactory;
use reconciler_core::{
    desired::{Location, Placement, PlacementRules, Pool, Site},
    id::ProviderName,
    tree::CollectTree as _,
};

use crate::{parsed_group::ParsedGroup, provider::Providers, registry::ProviderRegistry};

const LABELS: &str = "labels";

/// Checks the `labels` of a provider and returns that key, unless its kind has an option of that
/// name. Such an option is still passed to the factory, and placement reads it too.
pub(crate) fn own_key(
    table: &Section<'_>,
    factory: &dyn ProviderFactory,
    out: &mut Report,
) -> Option<&'static str> {
    table.raw(LABELS)?;
    let problems = factory.validate(&[(format!("{LABELS}.zone"), "a".into())].into());
    problems.iter().find(|problem| problem.key.starts_with(LABELS))?;
    table.text_map(LABELS, out);
    Some(LABELS)
}

/// The placement of a file. It has only the groups and providers that take part in placement.
pub fn read(
    root: &Section<'_>,
    groups: &[ParsedGroup<'_>],
    providers: &Providers,
    registry: &ProviderRegistry,
    out: &mut Report,
) -> Placement {
    // These tables were read before, so their errors are already reported.
    let mut ignored = Report::default();
    let tables = root.sub_free("provider", "", &mut ignored);
    let mut placement = Placement::default();
    for (name, decl) in &providers.valid {
        let mut pool = Pool::default();
        let labels =
            tables.sub_free(name.as_str(), "", &mut ignored).text_map(LABELS, &mut ignored);
        pool.labels =
            labels.iter().map(|(key, it)| (key.value.into(), it.value.into())).collect_tree();
        pool.capacity = decl.capacity;
        for declared in registry.get(&decl.kind).into_iter().flat_map(|it| it.sites(&decl.options))
        {
            let mut site = Site::default();
            (site.labels, site.capacity) = (declared.labels, declared.capacity);
            pool.sites.insert(declared.name, site);
        }
        placement.pools.insert(name.clone(), pool);
    }
    for group in groups {
        let (name, mut rules) = (&group.group.group, group.rules.clone());
        let has_rules = !rules.require.is_empty() || !rules.spread.is_empty();
        if has_rules || rules.providers.len() > 1 || placement.places(name, &group.group.spec) {
            let keeps = |name: &&ProviderName| keeps_data(group, name, providers, registry);
            rules.data_on = group.rules.providers.iter().filter(keeps).cloned().collect_tree();
            check_one_provider(group, out);
            if rules.providers.iter().all(|name| placement.pools.contains_key(name)) {
                check_labels(group, &placement, out);
            }
            placement.groups.insert(name.clone(), rules);
        }
    }
    let used: BTreeSet<_> =
        placement.groups.values().flat_map(|group| &group.providers).collect_tree();
    placement.pools.retain(|name, pool| !pool.sites.is_empty() || used.contains(name));
    placement
}

/// True if the slots of `group` have data at `provider` that outlives a lease. The volumes of an
/// image are known only from the lease.
fn keeps_data(
    group: &ParsedGroup<'_>,
    provider: &ProviderName,
    providers: &Providers,
    registry: &ProviderRegistry,
) -> bool {
    let Some(decl) = providers.valid.get(provider) else { return false };
    let Some(factory) = registry.get(&decl.kind) else { return false };
    let spec = &group.group.spec;
    factory.keeps_data(&group.group) && (spec.shape.image.is_none() || spec.boot.uses_data())
}

/// Refuses volumes and named networks in a group with several providers, since each is on one.
fn check_one_provider(group: &ParsedGroup<'_>, out: &mut Report) {
    let boot = group.table(&["boot"]);
    for key in ["volumes", "networks"].into_iter().filter(|_| group.rules.providers.len() > 1) {
        let Some(value) = boot.raw(key) else { continue };
        let message = format!("a group with `{key}` cannot have several providers");
        let hint =
            format!("providers cannot share {key}; keep one of `providers`, or remove `{key}`");
        out.push(Diagnostic::new(value.span(), message).hint(hint));
    }
}

/// Refuses a rule that none of the group's locations can meet, which is usually a misspelling.
fn check_labels(group: &ParsedGroup<'_>, placement: &Placement, out: &mut Report) {
    let PlacementRules { providers, require, spread, .. } = &group.rules;
    let locations: Vec<Location> =
        providers.iter().flat_map(|it| placement.locations(it)).collect();
    let values = |key: &str| -> BTreeSet<&str> {
        locations.iter().filter_map(|at| placement.label(at, key)).collect_tree()
    };
    let unknown = |key: &str| {
        let pools = providers.iter().filter_map(|name| placement.pools.get(name));
        let all =
            pools.flat_map(|it| it.sites.values().map(|site| &site.labels).chain([&it.labels]));
        nearest(key, all.flat_map(|labels| labels.keys().map(String::as_str))).map_or_else(
            || format!("add `labels = {{ {key} = \"…\" }}` to a host or to [provider.NAME]"),
            |near| format!("did you mean `{near}`?"),
        )
    };
    let none_has = |what: &str| {
        format!("no host or provider of group `{}` has the label {what}", group.group.group)
    };
    let (table, required) = (group.table(&["placement"]), group.table(&["placement", "require"]));
    for (key, wanted) in require.iter().filter(|(_, wanted)| !wanted.is_empty()) {
        let found = values(key);
        let Some(value) = required.raw(key) else { continue };
        if found.is_empty() {
            out.push(
                Diagnostic::new(value.span(), none_has(&format!("`{key}`"))).hint(unknown(key)),
            );
        } else if !wanted.iter().any(|it| found.contains(it.as_str())) {
            let message = none_has(&format!("{key} = {}", wanted.join(" or ")));
            let hint = format!("use one of {}", listed(found.into_iter()));
            out.push(Diagnostic::new(value.span(), message).hint(hint));
        }
    }
    for key in spread.iter().filter(|key| values(key).is_empty()) {
        let span = table.raw("spread").map_or_else(|| table.span.clone(), toml::Spanned::span);
        out.push(Diagnostic::new(span, none_has(&format!("`{key}`"))).hint(unknown(key)));
    }
}
