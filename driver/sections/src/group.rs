//! The `[group.NAME]` tables. Their sub-tables are read by the other modules here.

use std::{collections::BTreeMap, ops::Range};

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::{
        reader::{At, Section, wrong_type},
        version::FileVersion,
    },
};
use executor_plugin::Capabilities;
use reconciler_core::{
    desired::{DesiredRunState, JoinMode, NodeSpec, Policy, RunNodeGroupSpec},
    id::{GroupId, LogicalNodeId, ProviderName},
    limits,
    tree::CollectTree as _,
};
use toml::{Spanned, de::DeValue};

use super::{
    boot,
    dependencies::{self, Declared},
    parsed_group::ParsedGroup,
    placement, policy,
    probes::table,
    provider::Providers,
    schedule, shape, update,
};

/// The maximum length of a role. It is shown in a table column and passed to providers as a label.
const ROLE_LEN_MAX: usize = 63;
/// No further group is read after this many problems. Each group repeats those of its template.
const PROBLEMS_MAX: usize = 20_000;

/// Reads all groups, and returns those with a valid name, count and provider.
pub fn read<'d>(
    root: &Section<'d>,
    version: FileVersion,
    providers: &Providers,
    out: &mut Report,
) -> Vec<ParsedGroup<'d>> {
    root.require("group", "declare at least one group as [group.NAME]", out);
    let declared = root.sub_free("group", "of groups", out);
    let names: Vec<_> = declared.entries().map(|(name, _)| name).collect();
    if names.len() > limits::GROUPS_MAX {
        let message = format!("too many groups: {}", names.len());
        let hint = format!("at most {} are allowed", limits::GROUPS_MAX);
        out.push(Diagnostic::new(declared.span.clone(), message).hint(hint));
    }
    check_collisions(&names, out);
    let read = declared.entries().take(limits::GROUPS_MAX);
    let mut gates = Vec::new();
    let mut groups = Vec::new();
    for (name, value) in read {
        groups.extend(read_group(&name, value, version, providers, &mut gates, out));
        if out.len() > PROBLEMS_MAX {
            return groups;
        }
    }
    dependencies::check(&gates, out);
    groups
}

/// Reports a group named like a slot of another group, since `web-0` would be ambiguous.
fn check_collisions(names: &[At<&str>], out: &mut Report) {
    let by_name: BTreeMap<_, _> = names.iter().map(|name| (name.value, &name.span)).collect_tree();
    for name in names {
        let Ok(slot) = name.value.parse::<LogicalNodeId>() else { continue };
        let group = slot.group.as_str();
        if let Some(owner) = by_name.get(group) {
            let message =
                format!("group `{}` has the same name as a node of group `{group}`", name.value);
            let collision = Diagnostic::new(name.span.clone(), message).hint(format!(
                "choose a name that does not end in a hyphen and a number, such as `{}{}`",
                group, slot.index
            ));
            out.push(
                collision.related(
                    Range::clone(owner),
                    "this group's nodes are named NAME-0, NAME-1, ...",
                ),
            );
        }
    }
}

fn read_group<'d>(
    name: &At<&str>,
    value: &'d Spanned<DeValue<'d>>,
    version: FileVersion,
    providers: &Providers,
    gates: &mut Vec<Declared>,
    out: &mut Report,
) -> Option<ParsedGroup<'d>> {
    let section = Section::open(value, &keys::GROUP, out);
    let parsed = name.value.parse::<GroupId>();
    if let Err(error) = &parsed {
        let hint = "use up to 63 letters, digits, hyphens and underscores, starting with a letter";
        out.push(Diagnostic::new(name.span.clone(), error.to_string()).hint(hint));
    }
    let count = count(&section, version, out);
    let role = role(&section, out).unwrap_or_else(|| name.value.to_owned());
    let (before, rules) = (out.len(), placement::rules::read(&section, version, providers, out));
    let provider = rules.providers.first().cloned();
    let capabilities = provider.as_ref().and_then(|name| providers.capabilities(name));
    let shape = shape::read(&section, capabilities, out);
    let has_image = shape.image.is_some();
    let is_remote = provider.as_ref().is_some_and(|it| providers.is_remote_process(it, has_image));
    let boot = boot::read(&section, has_image && !is_remote, is_remote, capabilities, out);
    super::container::health::check_placeholders(&section, &boot, out);
    let (join, join_span) = join(&section, capabilities, out);
    let declared = Declared::read(name, &section, out);
    let by_agent = join == JoinMode::Agent;
    if by_agent && shape.image.is_some() && boot.spec.command.is_empty() {
        let span = join_span.clone().unwrap_or_else(|| section.span.clone());
        let hint = "set `boot.command`; the agent replaces the image's ENTRYPOINT and CMD";
        out.push(Diagnostic::new(span, "an agent needs a command to run").hint(hint));
    }
    // An agent runs exec probes itself, even if the provider cannot.
    let probing = capabilities.map(|c| Capabilities { probes: c.probes || by_agent, ..c.clone() });
    let (policy, mut settings) = policy::read(&section, &boot, probing.as_ref(), out);
    table::check_join(join_span, join, &policy.probes, out);
    let policy = Policy { kind: declared.kind(), after: declared.gates(), ..policy };
    gates.push(declared);
    schedule::read(&section, policy.kind, &mut settings, out);
    settings.scratch = crate::boot::scratch::read(&section, out);
    settings.canary = update::canary(&section, &policy, out);
    settings.max_errors = update::max_errors(&section, &policy, out);
    settings.judge_for = update::judge_for(&section, out);
    if out.len() == before {
        rules.providers.iter().skip(1).for_each(|it| check_support(&section, it, providers, out));
    }
    let (power, mut node_settings) = (power(&section, out), boot.settings);
    node_settings.completes = policy::completes(&section, policy.kind, out);
    let spec = NodeSpec { role, provider: provider?, shape, boot: boot.spec, join };
    let spec = spec.with_settings(&node_settings).with_ports(&boot.port_specs);
    let spec = super::provider_settings::read(&section, spec, out);
    let group = RunNodeGroupSpec::new(parsed.ok()?, count?, spec, policy);
    Some(ParsedGroup {
        section,
        group: RunNodeGroupSpec { power, ..group },
        settings,
        rules,
        may_surge: false,
    })
}

/// Reports the keys of a group that the provider `name` does not support.
fn check_support(
    section: &Section<'_>,
    name: &ProviderName,
    providers: &Providers,
    out: &mut Report,
) {
    let Some(capabilities) = providers.capabilities(name) else { return };
    let has_image = shape::read(section, Some(capabilities), out).image.is_some();
    let is_remote = providers.is_remote_process(name, has_image);
    let boot = boot::read(section, has_image && !is_remote, is_remote, Some(capabilities), out);
    let probes = join(section, Some(capabilities), out).0 == JoinMode::Agent || capabilities.probes;
    policy::read(section, &boot, Some(&Capabilities { probes, ..capabilities.clone() }), out);
}

/// Reads the keys of `parsed` that depend on the provider again, as if that were `name`.
pub fn read_for<'d>(
    parsed: &ParsedGroup<'d>,
    name: &ProviderName,
    providers: &Providers,
    out: &mut Report,
) -> ParsedGroup<'d> {
    let (section, capabilities) = (parsed.section.clone(), providers.capabilities(name));
    let shape = shape::read(&section, capabilities, out);
    let has_image = shape.image.is_some();
    let is_remote = providers.is_remote_process(name, has_image);
    let boot = boot::read(&section, has_image && !is_remote, is_remote, capabilities, out);
    let (policy, settings) = policy::read(&section, &boot, None, out);
    let (role, join) = (parsed.group.spec.role.clone(), parsed.group.spec.join);
    let spec = NodeSpec { role, provider: name.clone(), shape, boot: boot.spec, join };
    let mut node_settings = boot.settings;
    node_settings.completes = parsed.group.spec.settings().completes;
    let spec = spec.with_settings(&node_settings).with_ports(&boot.port_specs);
    let group = RunNodeGroupSpec::new(parsed.group.group.clone(), parsed.group.count, spec, policy);
    let mut rules = parsed.rules.clone();
    rules.providers = vec![name.clone()];
    ParsedGroup { section, group, settings, rules, may_surge: false }
}

fn count(section: &Section<'_>, version: FileVersion, out: &mut Report) -> Option<u32> {
    let is_optional =
        version == FileVersion::V2 || section.raw("autoscale").or(section.raw("matrix")).is_some();
    if is_optional && section.raw("count").is_none() {
        return Some(1);
    }
    section.require("count", "add the number of nodes, such as `count = 3`", out);
    section.whole("count", 0..=limits::GROUP_COUNT_MAX, out).map(|count| count.value)
}

fn power(section: &Section<'_>, out: &mut Report) -> DesiredRunState {
    if let Some(value) = section.raw("power")
        && let Some(on) = value.get_ref().as_bool()
    {
        let hint = format!("write `power = \"{}\"`", if on { "on" } else { "off" });
        out.push(wrong_type(value, "a string").hint(hint));
        return DesiredRunState::default();
    }
    let Some(power) = section.text("power", out) else { return DesiredRunState::default() };
    match power.value {
        "on" => DesiredRunState::default(),
        "off" => DesiredRunState::switched_off(),
        other => {
            let message = format!("unknown value `{other}` for `power`");
            let hint = "use \"on\", or \"off\" to stop the nodes without destroying them";
            out.push(Diagnostic::new(power.span, message).hint(hint));
            DesiredRunState::default()
        }
    }
}

fn role(section: &Section<'_>, out: &mut Report) -> Option<String> {
    let role = section.text("role", out)?;
    let fits = !role.value.is_empty() && role.value.len() <= ROLE_LEN_MAX;
    if !fits || role.value.contains(char::is_control) {
        let hint = format!("use 1 to {ROLE_LEN_MAX} bytes on one line, or remove the key");
        out.push(Diagnostic::new(role.span, "invalid `role`").hint(hint));
        return None;
    }
    Some(role.value.to_owned())
}

/// Returns the join mode, and its location if the file sets it.
fn join(
    section: &Section<'_>,
    capabilities: Option<&Capabilities>,
    out: &mut Report,
) -> (JoinMode, Option<Range<usize>>) {
    let join = section.sub("join", &keys::JOIN, out);
    let Some(mode) = join.text("mode", out) else { return (JoinMode::None, None) };
    let span = Some(mode.span.clone());
    let (message, hint) = match mode.value {
        "none" => return (JoinMode::None, span),
        "probe" => return (JoinMode::Probe, span),
        "agent" => match capabilities.filter(|capabilities| !capabilities.agents) {
            None => return (JoinMode::Agent, span),
            Some(gap) => (
                format!("this `{}` provider does not support agents", gap.kind),
                "use \"none\" or \"probe\", or choose a provider that supports agents",
            ),
        },
        other => (format!("unknown join mode `{other}`"), "use \"none\", \"probe\" or \"agent\""),
    };
    out.push(Diagnostic::new(mode.span, message).hint(hint));
    (JoinMode::None, None)
}
