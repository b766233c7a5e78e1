//! The defaults that depend on the kind of a provider.

use std::{collections::BTreeMap, slice, time::Duration};

use driver_sections::{
    ProviderDecl, ProviderRegistry, group,
    parsed_group::ParsedGroup,
    provider::{BUILT_IN, Providers},
    resources::read::{Declarations, apply_defaults},
};
use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::{reader::Section, version::FileVersion},
};
use reconciler_core::{
    desired::{DefaultsByProvider, Probe, ProviderDefaults, ResourceSpec},
    id::{GroupId, ProviderName, ResourceName},
    time::Millis,
    tree::CollectTree as _,
};

/// The time that `boot.setup` gets unless the group sets `policy.timeouts.create`.
const SETUP_TIME: Duration = Duration::from_mins(15);

/// The `progress_deadline` of a service that is down for as long as its new process does not listen.
const OUTAGE_DEADLINE: Millis = Millis::from_secs(45);

/// Starts the processes of a version 2 file in its directory, and those with `source` in their
/// snapshot, unless they set `workdir`.
pub(super) fn workdirs(
    version: FileVersion,
    providers: &Providers,
    groups: &mut [ParsedGroup<'_>],
) {
    let has_source = |parsed: &ParsedGroup<'_>| parsed.table(&["boot"]).raw("source").is_some();
    for parsed in groups.iter_mut().filter(|it| version == FileVersion::V2 || has_source(it)) {
        let spec = &parsed.group.spec;
        let is_local = providers.valid.get(&spec.provider).is_some_and(|it| it.kind == BUILT_IN);
        if (is_local || providers.is_remote_process(&spec.provider, spec.shape.image.is_some()))
            && parsed.table(&["boot"]).raw("workdir").is_none()
        {
            parsed.edit_spec(|mut spec| {
                spec.boot.workdir = Some(".".to_owned());
                spec
            });
        }
    }
}

/// Gives the groups that have data the time to save it, unless they set `stop_grace`.
pub(super) fn stop_graces(groups: &mut [ParsedGroup<'_>]) {
    for parsed in groups.iter_mut().filter(|parsed| parsed.group.spec.declares_data()) {
        if parsed.table(&["boot"]).raw("stop_grace").is_none() {
            let policy = parsed.policy_mut();
            policy.stop_grace = policy.stop_grace_with_data();
        }
    }
}

/// Adds the time of a setup, and the longest boot time of its providers' machines, to the time limits
/// that a group does not set.
pub(super) fn boot_times(
    providers: &Providers,
    registry: &ProviderRegistry,
    groups: &mut [ParsedGroup<'_>],
) {
    for parsed in groups {
        let table = parsed.table(&["boot"]);
        let setup = table.raw("setup").or(table.raw("install")).map(|_| SETUP_TIME);
        if setup.is_some() && parsed.table(&["policy", "timeouts"]).raw("create").is_none() {
            parsed.policy_mut().timeouts.create = Millis::from_secs(SETUP_TIME.as_secs());
        }
        let decls = parsed.rules.providers.iter().filter_map(|name| providers.valid.get(name));
        let boot =
            decls.filter_map(|decl| registry.get(&decl.kind)?.boot_time(&decl.options)).max();
        // A rented machine runs the setup while its node waits for an address.
        let boot = boot.map(|boot| boot + setup.unwrap_or_default());
        let Some(boot) = boot.and_then(|boot| u64::try_from(boot.as_millis()).ok()) else {
            continue;
        };
        let extend = |limit: &mut Millis| *limit = Millis::new(limit.get().saturating_add(boot));
        if parsed.table(&["policy", "timeouts"]).raw("endpoint").is_none() {
            extend(&mut parsed.policy_mut().timeouts.endpoint);
        }
        if parsed.table(&["policy", "update"]).raw("progress_deadline").is_none() {
            extend(&mut parsed.policy_mut().update.progress_deadline);
        }
    }
}

/// Shortens the deadline of a lone served process that stops first, so that a release which never listens
/// is soon rolled back. A file that says anything about the start of its nodes keeps the usual one.
pub(super) fn outage_deadlines(providers: &Providers, groups: &mut [ParsedGroup<'_>]) {
    // A new container or machine may need minutes before its program starts.
    let starts_at_once = |name: &ProviderName| {
        providers.valid.get(name).is_some_and(|decl| decl.kind == BUILT_IN || decl.kind == "ssh")
    };

    for parsed in groups {
        let group = &parsed.group;
        let policy = &group.policy;
        let is_outage = group.count == 1 && policy.update.surge(1) == 0;
        let is_process =
            group.spec.shape.image.is_none() && parsed.rules.providers.iter().all(starts_at_once);
        // A database may need minutes to recover its files, and must not be stopped for that.
        let has_data = group.spec.boot.uses_data() || !group.spec.volume_mounts().is_empty();
        if !is_outage || !is_process || has_data {
            continue;
        }

        let update = parsed.table(&["policy", "update"]);
        let has_own_start = update.raw("progress_deadline").or(update.raw("observation")).is_some()
            || parsed.table(&["boot"]).raw("settle").is_some()
            || parsed.table(&["policy"]).raw("probes").is_some()
            || !policy.hooks.is_empty()
            || !group.spec.boot.verify.is_empty();
        let is_served = policy.probes.readiness.as_deref().is_some_and(Probe::is_of_served_port);
        if is_served && !has_own_start {
            parsed.policy_mut().update.progress_deadline = OUTAGE_DEADLINE;
        }
    }
}

/// The values that each group would have on each provider, for the groups where they differ.
pub(super) fn by_provider<'d>(
    file: &Declarations<'_, 'd>,
    registry: &ProviderRegistry,
    groups: &[ParsedGroup<'d>],
    resources: &[(ResourceName, ResourceSpec)],
    report: &Report,
) -> BTreeMap<GroupId, DefaultsByProvider> {
    let providers = file.providers;
    let of_group = |parsed: &ParsedGroup<'d>| {
        let has_image = parsed.group.spec.shape.image.is_some();
        let fits = |name: &&ProviderName| {
            if has_image {
                providers.capabilities(name).is_some_and(|can| can.images)
            } else {
                !providers.runs_containers(name) || providers.runs_on_hosts(name)
            }
        };
        let read = |name: &ProviderName| {
            let mut out = Report::with_rules(report.rules);
            let mut moved = group::read_for(parsed, name, providers, &mut out);
            workdirs(file.version, providers, slice::from_mut(&mut moved));
            boot_times(providers, registry, slice::from_mut(&mut moved));
            apply_defaults(file, &mut moved, resources, &mut out);
            let problem = out.iter().next().map(|it| it.message.as_str().into());
            (moved.group, problem)
        };
        let all: Vec<_> = providers.valid.keys().filter(fits).map(read).collect();
        let valid: Vec<_> = all.iter().filter(|it| it.1.is_none()).map(|it| &it.0).collect();
        let mut found = DefaultsByProvider::new();
        for (group, problem) in &all {
            let mut defaults = ProviderDefaults::of(group, &valid);
            defaults.problem.clone_from(problem);
            found.insert(group.spec.provider.clone(), defaults);
        }
        let differs = found.values().any(|it| *it != ProviderDefaults::default());
        differs.then(|| (parsed.group.group.clone(), found))
    };
    // No group can move between the two built-in providers.
    let may_migrate = file.root.raw("provider").is_some() && report.is_empty();
    groups.iter().filter(|_| may_migrate).filter_map(of_group).collect_tree()
}

/// Refuses a provider that may cost money in a file without `uuid`. If the file moved or the state
/// were lost, nothing would lead back to the machines that it rented.
pub(super) fn require_uuid(
    root: &Section<'_>,
    providers: &Providers,
    registry: &ProviderRegistry,
    out: &mut Report,
) {
    let rents = |decl: &ProviderDecl| {
        registry.get(&decl.kind).is_some_and(|factory| factory.rents_machines(&decl.options))
    };
    let Some((name, _)) = providers.valid.iter().find(|(_, decl)| rents(decl)) else {
        return;
    };
    let declared = root.sub_free("provider", "", &mut Report::default());
    let span = declared.raw(name.as_str()).map_or_else(|| root.span.clone(), toml::Spanned::span);
    let message = format!("`uuid` is missing, and provider `{name}` may rent machines");
    let hint = "add `uuid = \"…\"` at the top of the file; take it from `levelhead init --uuid`, or \
                for an existing run from `levelhead status --json`";
    out.push(Diagnostic::new(span, message).hint(hint));
}
