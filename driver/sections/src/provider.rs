//! The `[provider.NAME]` tables. The factory for each kind validates the options.

use std::{collections::BTreeMap, ops::Range};

use driver_syntax::{
    diagnostics::{
        diagnostic::{Diagnostic, Report},
        suggest::{listed, nearest},
    },
    parse::{
        reader::{self, At, Section},
        version::FileVersion,
    },
};
use executor_plugin::{Capabilities, OptionProblem, ProviderFactory, ProviderOptions};
use reconciler_core::{
    desired::{ClusterShape, NodeSpec},
    id::ProviderName,
    ownership::Capacity,
};
use serde_json::Value;
use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

use super::{capacity, registry::ProviderRegistry};

/// The name and kind of the provider that exists without being declared.
pub const BUILT_IN: &str = "process";
/// The name and kind of the built-in provider for containers. A run has it only if it uses it, and
/// a file may give the name to a provider of its own.
pub const CONTAINERS: &str = "docker";

pub(crate) const REPLACE_AFTER: &str = "replace_after";
const LIST_INTERVAL: &str = "list_interval";

/// The maximum number of providers. Each one is listed and rate-limited separately.
const PROVIDERS_MAX: usize = 64;

/// A provider as declared in the config file.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ProviderDecl {
    /// The kind, which selects the factory.
    pub kind: String,
    /// The options to pass to the factory.
    pub options: ProviderOptions,
    /// The limit on the resources requested from the provider, if one is declared.
    pub capacity: Option<Capacity>,
}

/// The providers of a config file.
#[derive(Debug, Default)]
pub struct Providers {
    /// The providers whose declaration has no errors.
    pub valid: BTreeMap<ProviderName, ProviderDecl>,
    capabilities: BTreeMap<ProviderName, Capabilities>,
    /// All provider names, including those whose declaration has errors.
    pub names: Vec<String>,
    /// The valid providers that run containers.
    with_containers: Vec<ProviderName>,
    /// The valid providers whose workloads Levelhead runs on other machines, with their sites.
    pub(crate) on_hosts: BTreeMap<ProviderName, Vec<String>>,
    /// The built-in provider for containers, unless the file has a table of that name.
    implicit: Option<ProviderName>,
    /// The valid providers that can hold volumes.
    pub(crate) with_volumes: Vec<ProviderName>,
}

impl Providers {
    /// Returns the capabilities of a valid provider.
    pub fn capabilities(&self, name: &ProviderName) -> Option<&Capabilities> {
        self.capabilities.get(name)
    }

    /// The capacity of each valid provider that declares one.
    pub fn capacities(&self) -> impl Iterator<Item = (ProviderName, Capacity)> {
        self.valid.iter().filter_map(|(name, decl)| Some((name.clone(), decl.capacity?)))
    }

    pub fn runs_containers(&self, name: &ProviderName) -> bool {
        self.with_containers.contains(name)
    }

    pub fn runs_on_hosts(&self, name: &ProviderName) -> bool {
        self.on_hosts.contains_key(name)
    }

    /// The names of the hosts that a provider declares.
    pub(crate) fn hosts(&self, name: &ProviderName) -> &[String] {
        self.on_hosts.get(name).map_or(&[], Vec::as_slice)
    }

    /// True if such a node is a process on another machine.
    pub fn is_remote_process(&self, name: &ProviderName, has_image: bool) -> bool {
        self.runs_on_hosts(name) && !(has_image && self.runs_containers(name))
    }

    /// True if a node with `spec` is a container.
    pub(crate) fn is_container(&self, spec: &NodeSpec) -> bool {
        self.runs_containers(&spec.provider)
            && !self.is_remote_process(&spec.provider, spec.shape.image.is_some())
    }

    /// The providers of the run. The built-in one for containers is among them only if it is used.
    pub fn into_used(mut self, shape: &ClusterShape) -> BTreeMap<ProviderName, ProviderDecl> {
        if let Some(unused) = self.implicit.filter(|name| !is_used(name, shape)) {
            self.valid.remove(&unused);
        }
        self.valid
    }

    fn add(&mut self, name: ProviderName, decl: ProviderDecl, registry: &ProviderRegistry) {
        if let Some(factory) = registry.get(&decl.kind) {
            self.with_containers.extend(factory.runs_containers().then(|| name.clone()));
            self.capabilities.insert(name.clone(), factory.capabilities(&decl.options));
            self.with_volumes.extend(factory.has_volumes().then(|| name.clone()));
            if factory.runs_on_hosts(&decl.options) {
                let sites = factory.sites(&decl.options).into_iter().map(|site| site.name);
                self.on_hosts.insert(name.clone(), sites.collect());
            }
            self.valid.insert(name, decl);
        }
    }
}

/// True if a group or a resource of `shape` is on the provider `name`.
pub fn is_used(name: &ProviderName, shape: &ClusterShape) -> bool {
    shape.groups().any(|it| shape.placement().providers_of(&it.group, &it.spec).contains(name))
        || shape.resources().values().any(|spec| spec.provider() == Some(name))
}

/// The built-in provider for containers, if this build has it.
pub fn containers(
    version: FileVersion,
    registry: &ProviderRegistry,
) -> Option<(ProviderName, ProviderDecl)> {
    let options = default_options(registry.get(CONTAINERS)?.as_ref(), version);
    let decl = ProviderDecl { kind: CONTAINERS.to_owned(), options, capacity: None };
    Some((CONTAINERS.parse().ok()?, decl))
}

fn default_options(factory: &dyn ProviderFactory, version: FileVersion) -> ProviderOptions {
    match version {
        FileVersion::V1 => ProviderOptions::new(),
        FileVersion::V2 => factory.version_2_defaults(),
    }
}

pub fn read(
    root: &Section<'_>,
    version: FileVersion,
    registry: &ProviderRegistry,
    out: &mut Report,
) -> Providers {
    let mut providers = Providers::default();
    let declared = root.sub_free("provider", "of providers", out);
    let count = declared.entries().count();
    if count > PROVIDERS_MAX {
        let message = format!("too many providers: {count}");
        let hint = format!("at most {PROVIDERS_MAX} are allowed");
        out.push(Diagnostic::new(declared.span.clone(), message).hint(hint));
    }
    for (name, value) in declared.entries().take(PROVIDERS_MAX) {
        providers.names.push(name.value.to_owned());
        let parsed = name.value.parse::<ProviderName>();
        if let Err(error) = &parsed {
            out.push(Diagnostic::new(name.span.clone(), error.to_string()).hint(error.rule));
        }
        let decl = declaration(&name, value, version, registry, out);
        if let (Ok(name), Some(decl)) = (parsed, decl) {
            providers.add(name, decl, registry);
        }
    }
    let built_in = BUILT_IN.parse::<ProviderName>();
    if let (Ok(name), Some(_), None) = (built_in, registry.get(BUILT_IN), declared.raw(BUILT_IN)) {
        let decl = ProviderDecl {
            kind: BUILT_IN.to_owned(),
            options: ProviderOptions::new(),
            capacity: None,
        };
        providers.names.push(BUILT_IN.to_owned());
        providers.add(name, decl, registry);
    }
    if let (Some((name, decl)), None) = (containers(version, registry), declared.raw(CONTAINERS)) {
        providers.names.push(CONTAINERS.to_owned());
        providers.implicit = Some(name.clone());
        providers.add(name, decl, registry);
    }
    providers
}

/// Reads one provider. Returns `None` if it has errors.
fn declaration(
    name: &At<&str>,
    value: &Spanned<DeValue<'_>>,
    version: FileVersion,
    registry: &ProviderRegistry,
    out: &mut Report,
) -> Option<ProviderDecl> {
    let before = out.len();
    let section = Section::free(value, "for a provider", out);
    let kind = kind(name, &section, registry, out)?;
    let factory = registry.get(kind)?;
    let mut options = default_options(factory.as_ref(), version);
    let mut spans = BTreeMap::new();
    let labels = super::placement::pools::own_key(&section, factory.as_ref(), out);
    let is_own = |key: &str| driver_syntax::keys::PROVIDER.allows(key) || labels == Some(key);
    for (key, value) in section.entries().filter(|(key, _)| !is_own(key.value)) {
        flatten(key.value, &key.span, value, &mut options, &mut spans);
    }
    // Factories get durations in one spelling.
    let lists = factory.version_2_defaults().contains_key(LIST_INTERVAL).then_some(LIST_INTERVAL);
    let durations = factory.duration_options().iter().copied().chain(lists);
    for key in durations.filter(|key| section.raw(key).is_some()) {
        let length = section.duration(key, out)?.value;
        options.insert(key.to_owned(), format!("{}ms", length.get()).into());
    }
    for problem in factory.validate(&options) {
        out.push(located(problem, &spans, &section.span));
    }
    drop_old_defaults(factory.as_ref(), &mut options);
    let capacity = capacity::read(&section, out);
    (out.len() == before).then(|| ProviderDecl { kind: kind.to_owned(), options, capacity })
}

/// Removes the options that only restate a default of version 1. A converted file then has the same
/// providers as before, and a running driver can reload it.
fn drop_old_defaults(factory: &dyn ProviderFactory, options: &mut ProviderOptions) {
    let changed = factory.version_2_defaults();
    if changed.contains_key("pull") && options.get("pull").is_some_and(|pull| pull == "never") {
        options.remove("pull");
    }
    let mut without = options.clone();
    let period = |options: &ProviderOptions| factory.capabilities(options).listing_period;
    if changed.contains_key(LIST_INTERVAL)
        && without.remove(LIST_INTERVAL).is_some()
        && period(&without) == period(options)
    {
        *options = without;
    }
}

fn kind<'d>(
    name: &At<&str>,
    section: &Section<'d>,
    registry: &ProviderRegistry,
    out: &mut Report,
) -> Option<&'d str> {
    let kinds = listed(registry.kinds());
    if section.raw("kind").is_none() && name.value == BUILT_IN {
        return Some(BUILT_IN);
    }
    if section.raw("kind").is_none()
        && name.value == CONTAINERS
        && registry.get(CONTAINERS).is_some()
    {
        return Some(CONTAINERS);
    }
    section.require("kind", &format!("add `kind`, one of: {kinds}"), out);
    let kind = section.text("kind", out)?;
    if registry.get(kind.value).is_none() {
        let hint = nearest(kind.value, registry.kinds())
            .map_or(format!("expected one of {kinds}"), |near| format!("did you mean `{near}`?"));
        let message = format!("unknown provider kind `{}`", kind.value);
        out.push(Diagnostic::new(kind.span, message).hint(hint));
        return None;
    }
    if name.value == BUILT_IN && kind.value != BUILT_IN {
        let message = format!("provider `{BUILT_IN}` must have kind `{BUILT_IN}`");
        out.push(Diagnostic::new(kind.span, message).hint("give this provider another name"));
        return None;
    }
    Some(kind.value)
}

type Spans = BTreeMap<String, Range<usize>>;

/// Stores a value under its dotted key, recursing into tables.
fn flatten(
    path: &str,
    key: &Range<usize>,
    value: &Spanned<DeValue<'_>>,
    options: &mut ProviderOptions,
    spans: &mut Spans,
) {
    // Span `key = value`, or only the key for a table with a header, which can be spread over the
    // file.
    let whole =
        if value.span().start >= key.end { key.start..value.span().end } else { key.clone() };
    spans.insert(path.to_owned(), whole);

    // A Pod's spec stays whole, because its labels have dots in their names.
    if let DeValue::Table(table) = value.get_ref()
        && path != "driver_spec"
    {
        for (name, value) in table {
            let path = format!("{path}.{}", name.get_ref());
            flatten(&path, &name.span(), value, options, spans);
        }
    } else {
        options.insert(path.to_owned(), to_json(value.get_ref()));
    }
}

/// Converts a TOML value to the JSON value that factories take.
pub(super) fn to_json(value: &DeValue<'_>) -> Value {
    match value {
        DeValue::String(text) => Value::from(text.as_ref()),
        DeValue::Integer(number) => i64::from_str_radix(number.as_str(), number.radix())
            .map_or_else(|_too_large| Value::from(number.to_string()), Value::from),
        DeValue::Float(float) => float
            .as_str()
            .parse::<f64>()
            .map_or_else(|_odd| Value::from(float.as_str()), Value::from),
        DeValue::Boolean(flag) => Value::from(*flag),
        DeValue::Datetime(time) => Value::from(time.to_string()),
        DeValue::Array(items) => items.iter().map(|item| to_json(item.get_ref())).collect(),
        DeValue::Table(table) => Value::Object(object(table)),
    }
}

fn object(table: &DeTable<'_>) -> serde_json::Map<String, Value> {
    let member =
        |(key, value): (&Spanned<_>, &Spanned<_>)| (name_of(key), to_json(value.get_ref()));
    table.iter().map(member).collect()
}

fn name_of(key: &Spanned<std::borrow::Cow<'_, str>>) -> String {
    key.get_ref().to_string()
}

/// Turns a factory's problem into a diagnostic at its key, or at the nearest parent key.
fn located(problem: OptionProblem, spans: &Spans, section: &Range<usize>) -> Diagnostic {
    let mut key = problem.key.as_str();
    let span = loop {
        if let Some(span) = spans.get(key) {
            break span.clone();
        }
        match key.rsplit_once('.') {
            Some((parent, _)) => key = parent,
            None => break section.clone(),
        }
    };
    let message = if problem.key.is_empty() {
        problem.message
    } else {
        format!("option `{}`: {}", problem.key, problem.message)
    };
    let diagnostic = Diagnostic::new(span, message);
    diagnostic
        .hint(problem.hint.as_deref().unwrap_or("see the documentation of this provider kind"))
}

/// Reads the `provider` key of a group. In version 2, a group with an image defaults to containers.
pub(crate) fn of_group(
    group: &Section<'_>,
    version: FileVersion,
    providers: &Providers,
    out: &mut Report,
) -> Option<ProviderName> {
    let has_image = group.raw("shape").is_some_and(|shape| {
        ["image", "build"].iter().any(|key| shape.get_ref().get(*key).is_some())
    });
    let is_open = version == FileVersion::V2 && has_image && group.raw("provider").is_none();
    if is_open && providers.names.iter().any(|name| name == CONTAINERS) {
        return CONTAINERS.parse().ok();
    }
    chosen(group, providers, out)
}

/// Reads the `provider` key of a table, which defaults to the built-in provider.
pub(crate) fn chosen(
    group: &Section<'_>,
    providers: &Providers,
    out: &mut Report,
) -> Option<ProviderName> {
    let Some(raw) = group.raw("provider") else { return BUILT_IN.parse().ok() };
    named(reader::text(raw, "the name of a provider", out)?, providers, out)
}

/// The provider that `name` refers to.
pub(crate) fn named(
    name: At<&str>,
    providers: &Providers,
    out: &mut Report,
) -> Option<ProviderName> {
    if !providers.names.iter().any(|known| known == name.value) {
        let known = || providers.names.iter().map(String::as_str);
        let hint = nearest(name.value, known()).map_or_else(
            || format!("use one of {}, or declare it as [provider.NAME]", listed(known())),
            |near| format!("did you mean `{near}`?"),
        );
        let message = format!("unknown provider `{}`", name.value);
        out.push(Diagnostic::new(name.span, message).hint(hint).doubtful());
        return None;
    }
    name.value.parse().ok()
}
