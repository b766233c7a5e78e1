//! The config file of a script with a [`Setup`], and the factories of the providers that it declares.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
    sync::Arc,
};

use driver_config::{Inputs, Source};
use driver_sections::{ProviderDecl, ProviderRegistry};
use executor_plugin::{
    BuildError, Capabilities, OptionProblem, Provider, ProviderEnv, ProviderFactory,
    ProviderOptions, SiteDecl,
};
use reconciler_core::{
    cost::Money,
    desired::{ClusterShape, GateCondition, GroupKind, NodeSpec, Policy, Probe, ProbeCheck},
    hazard::Hazard,
    id::ProviderName,
    ownership::Capacity,
};

use super::{
    edits::Edits,
    hosts::{HOSTS, OWN},
    images::image,
    provider::capabilities,
    training::{self, TRAIN},
};
use crate::{
    bugs::defects::Defect,
    invariants::autoscale,
    invariants::deploys::oracle::Content,
    invariants::truth::READINESS_FAILURES,
    scenario::{
        fleet::{PARALLELISM, RUN, START_TIME_MS},
        model::Group,
        script::{Schedule, Setup},
    },
};

/// The provider that rents machines.
pub(crate) const RENTED: &str = "rented";
/// The hourly price of each of its leases.
pub(crate) const HOURLY_DOLLARS: u64 = 36;
/// The minute of the wall clock in which a scenario begins.
pub(crate) const FIRST_MINUTE: u64 = START_TIME_MS / 60_000;

/// The name of the scheduled job.
pub(crate) const CRON: &str = "cron";
/// The revision with which a site that has moved to a cluster retires its gateway.
pub(crate) const RETIRING: u32 = 2;
/// The last minute in which it fires, counted from [`FIRST_MINUTE`].
pub(crate) const LAST_CRON_MINUTE: u64 = 4;

/// The command of a probe that never passes.
pub(crate) const WRONG_PROBE: &str = "aks";

pub(crate) fn has_wrong_probe(policy: &Policy) -> bool {
    let wrong = ProbeCheck::Exec { argv: vec![WRONG_PROBE.to_owned()] };
    policy.probes.readiness.as_ref().is_some_and(|probe| probe.check == wrong)
}

/// The placeholder `{data}`, with a typing error.
pub(crate) const MISSPELT: &str = "{dta}";

/// The variable of `env set`.
pub(crate) const VARIABLE: &str = "MODE";

/// The content of the file, as an operator edits it.
pub(crate) struct ConfigFile {
    pub(crate) setup: Setup,
    /// Each group with its revision.
    pub(crate) groups: Vec<(Group, u32)>,
    /// The groups among them that the file leaves out.
    absent: BTreeSet<String>,
    /// The run's value of [`VARIABLE`].
    pub(crate) variable: Option<u32>,
    pub(crate) has_wrong_probe: bool,
    /// The hazards in the keys of the writer.
    pub(crate) flaws: Vec<Hazard>,
    pub(crate) registry: ProviderRegistry,
    /// The providers of the first valid content. No edit changes them.
    pub(crate) providers: BTreeMap<ProviderName, ProviderDecl>,
    defect: Option<Defect>,
}

impl ConfigFile {
    pub(crate) fn new(setup: &Setup, groups: &[Group], defect: Option<Defect>) -> Self {
        let nodes = setup.host_nodes.filter(|_| defect != Some(Defect::CapacityDropped));
        let factory = |kind| {
            Arc::new(Factory {
                kind,
                nodes,
                is_cluster: setup.cluster.as_deref() == Some(kind),
                has_files: setup.training.is_some() && defect != Some(Defect::DataUndeclared),
                defect,
            }) as Arc<dyn ProviderFactory>
        };
        let cron = setup.schedule.map(|schedule| Group {
            name: CRON.to_owned(),
            count: 1,
            provider: if schedule.on_hosts { OWN } else { "strict" }.to_owned(),
            kind: GroupKind::Job,
            surge: 0,
            after: groups
                .first()
                .filter(|_| schedule.waits)
                .map(|first| (first.name.clone(), GateCondition::Completed)),
            probed: false,
        });
        let train = setup.training.clone().map(training::group);
        Self {
            setup: setup.clone(),
            groups: groups
                .iter()
                .chain(&cron)
                .chain(&train)
                .map(|group| (group.clone(), 0))
                .collect(),
            absent: BTreeSet::new(),
            variable: None,
            has_wrong_probe: false,
            flaws: Vec::new(),
            registry: ProviderRegistry::new(["strict", RENTED, OWN].map(factory)),
            providers: BTreeMap::new(),
            defect,
        }
    }

    pub(crate) fn provider_names(&self) -> impl Iterator<Item = &'static str> + use<> {
        ["strict", RENTED].into_iter().chain(self.setup.host_nodes.map(|_| OWN))
    }

    pub(crate) fn group_mut(&mut self, name: &str) -> Option<&mut (Group, u32)> {
        self.groups.iter_mut().find(|(group, _)| group.name == name)
    }

    pub(crate) fn declared(&self) -> impl Iterator<Item = &(Group, u32)> {
        self.groups.iter().filter(|(group, _)| !self.absent.contains(&group.name))
    }

    /// Gives a group another revision, or without one leaves it out.
    pub(crate) fn revise(&mut self, name: &str, revision: Option<u32>) {
        let Some(new) = revision else {
            self.absent.insert(name.to_owned());
            return;
        };
        self.absent.remove(name);
        if let Some((_, revision)) = self.group_mut(name) {
            *revision = new;
        }
    }

    /// Gives each group the code that it has in `live`.
    pub(crate) fn revert_revisions(&mut self, live: &ClusterShape) {
        for (group, revision) in &mut self.groups {
            let live = group.name.parse().ok().and_then(|name| live.group(&name));
            if let Some(code) = live.and_then(|live| Content::of(&live.spec).code) {
                *revision = code;
            }
        }
    }

    /// Parses the file, or returns its first problem.
    pub(crate) fn load(&mut self) -> Result<ClusterShape, String> {
        let source = Source::new("/sim/cluster.toml", self.text());
        let inputs = Inputs::default();
        let resolved =
            driver_config::resolve(&source, &inputs, &self.registry).map_err(|error| {
                error.to_views().into_iter().next().map_or_else(String::new, |view| view.message)
            })?;
        self.providers.clone_from(&resolved.loaded.providers);
        let shape = self.with_code(resolved.shape_to_apply(&inputs));
        let mut shape = self.with_simulated_ports(&shape);
        if self.defect == Some(Defect::TrafficUnjudged)
            && let Some(site) = self.setup.site.as_ref().and_then(|name| name.parse().ok())
        {
            let mut settings = shape.settings(&site).cloned().unwrap_or_default();
            settings.max_errors = None;
            shape = shape.with_settings(&site, settings);
        }
        let mut origin = shape.origin().clone();
        origin.options.release.values.secrets =
            self.setup.secrets.then(|| resolved.loaded.digest.clone());
        let shape = shape.with_origin(origin);
        // A service would set this, but its proxy is a process.
        let served = self.setup.keeps_files.as_ref().and_then(|name| name.parse().ok());
        let Some(name) = served.filter(|name| shape.group(name).is_some()) else {
            return Ok(shape);
        };
        let mut settings = shape.settings(&name).cloned().unwrap_or_default();
        settings.surge_unless_data = self.defect != Some(Defect::FilesIgnored);
        Ok(shape.with_settings(&name, settings))
    }

    /// A simulated node has no socket, so its provider answers the probe of a served port.
    fn with_simulated_ports(&self, declared: &ClusterShape) -> ClusterShape {
        let mut shape = declared.clone();
        for group in declared.groups() {
            let mut probes = group.policy.probes.clone();
            if probes.readiness.take_if(|probe| probe.is_of_served_port()).is_none() {
                continue;
            }

            if self.defect != Some(Defect::PortUnprobed) {
                let check = ProbeCheck::Exec { argv: vec!["connect".to_owned()] };
                let probe = Probe { failures: READINESS_FAILURES, ..Probe::new(check) };
                probes.readiness = Some(Arc::new(probe));
            }
            shape = shape.with_own(&group.group, &probes, &group.policy.hooks);
        }
        shape
    }

    /// Gives the group with a setup its code, as `up` does from a real folder.
    fn with_code(&self, shape: ClusterShape) -> ClusterShape {
        let Some(name) = &self.setup.shipped else { return shape };
        let edited = self.groups.iter().find(|(group, _)| group.name == *name);
        let declared = shape.groups().find(|group| group.group.as_str() == name);
        let Some((_, revision)) = edited else { return shape };
        let Some(declared) = declared else { return shape };
        let code = reconciler_core::release::Source {
            dir: ".".to_owned(),
            snapshot: Some(format!("{revision:016}")),
            setup: super::work::setup_of(*revision),
            ..Default::default()
        };
        let spec = NodeSpec::clone(&declared.spec).with_source(code);
        shape.with_specs([(declared.group.clone(), Arc::new(spec))])
    }

    fn text(&self) -> String {
        let Setup { replace_after, max_per_hour, max_total, restart_budget, window, .. } =
            self.setup;
        let mut lines = vec![format!("run = 'sim'\nuuid = '{RUN}'\nparallelism = {PARALLELISM}")];
        lines.extend(self.provider_names().map(|name| format!("provider.{name}.kind = '{name}'")));
        lines.extend(replace_after.map(|after| format!("provider.own.replace_after = '{after}s'")));
        lines.extend(max_per_hour.map(|limit| format!("budget.max_per_hour = {limit}")));
        lines.extend(max_total.map(|limit| format!("budget.max_total = {limit}")));
        lines.extend(restart_budget.map(|(attempts, window)| {
            format!("restart_budget = {{ attempts = {attempts}, window = '{window}s' }}")
        }));
        lines.extend(window.map(|(start, length)| {
            let length = if self.defect == Some(Defect::WindowMisread) { 60 } else { length };
            let (hour, minute) = ((FIRST_MINUTE + start) / 60 % 24, (FIRST_MINUTE + start) % 60);
            let window = format!("{{ at = '{hour}:{minute:02}', length = '{length}m' }}");
            format!("maintenance = {{ timezone = 'UTC', window = [{window}] }}")
        }));
        if self.setup.atomic_off || self.defect == Some(Defect::AtomicIgnored) {
            lines.push("deploy.atomic = false".to_owned());
        }
        lines.extend(self.setup.supply.then(|| "supply.images = 'digests'".to_owned()));
        lines.extend(self.declared().map(|(group, revision)| self.group_text(group, *revision)));
        lines.extend(
            self.setup.site.as_deref().map(|site| super::gateways::tables(site, &self.edits())),
        );
        lines.extend(self.setup.served.as_ref().map(|group| format!("[service.{group}]")));
        if let Some(group) = &self.setup.assets
            && self.defect != Some(Defect::NeighbourIgnored)
        {
            lines.push(format!(
                "[service.{group}]\ndomains = ['{}']\npath = '/static'",
                super::gateways::DOMAIN
            ));
        }
        lines.join("\n")
    }

    fn edits(&self) -> Edits {
        let served =
            self.groups.iter().find(|(group, _)| self.setup.site.as_ref() == Some(&group.name));
        match (self.setup.edits, served) {
            (Some(seed), Some((_, revision))) => Edits::new(seed, *revision),
            (None, Some((_, RETIRING))) if self.setup.cluster.is_some() => {
                Edits { service: "ingress.gateway = false".to_owned(), ..Edits::default() }
            }
            _ => self.site_keys(),
        }
    }

    /// The keys of a site that has the same ones at every revision.
    fn site_keys(&self) -> Edits {
        let mut keys = Edits::default();
        if self.setup.exposed.is_some() {
            keys.service.push_str("basic_auth = 'env:LOGIN'\n");
        }
        if self.defect == Some(Defect::RequestsCut) {
            keys.service.push_str("drain = '10s'");
        }
        if self.defect == Some(Defect::FirewallAssumed) {
            keys.ingress.push_str("firewall = true");
        }
        keys
    }

    /// The keys for the restarts and updates of a group. A minimal file leaves those to the defaults.
    fn policy_text(&self, Group { name, surge, .. }: &Group) -> String {
        let setup = &self.setup;
        let mut text = String::new();
        let mut add = |line: &str| writeln!(text, "{line}").unwrap_or_default();

        if !setup.minimal {
            add(&format!("policy.stable = '5s'\npolicy.update.max_surge = {surge}"));
        } else if self.defect == Some(Defect::ServiceSurges) && setup.served.as_ref() == Some(name)
        {
            add("policy.update.max_surge = 1\npolicy.update.max_unavailable = 0");
        }

        match setup.schedule.filter(|_| name == CRON) {
            Some(schedule) => add(&schedule_text(schedule)),
            // With a limit, a cluster would not be given the probes.
            None if setup.cluster.is_some() && setup.site.is_none() && !setup.bare_pods => {}
            None if setup.minimal || (name == TRAIN && setup.minimal_job) => {
                if self.defect == Some(Defect::JobRetried) {
                    add("policy.restart.attempts = 5");
                }
            }
            None => add("policy.restart.attempts = 4"),
        }
        text
    }

    fn group_text(&self, group: &Group, revision: u32) -> String {
        let (Group { name, count, provider, .. }, setup) = (group, &self.setup);
        let kind = if group.kind == GroupKind::Job { "job" } else { "service" };
        let size =
            if name == TRAIN { training::size(setup, *count) } else { format!("count = {count}") };
        let mut text = format!(
            "[group.{name}]\n{size}\nkind = '{kind}'\n\
             boot.command = ['serve', '--revision={revision}']\n{}",
            self.policy_text(group)
        );
        let mut add = |line: &str| writeln!(text, "{line}").unwrap_or_default();
        let canary = setup.canary.as_ref().filter(|_| self.defect != Some(Defect::CanaryIgnored));
        if let Some((_, nodes)) = canary.filter(|(of, _)| of == name) {
            add(&format!("policy.update.canary = {nodes}"));
        }
        if setup.visitors.is_some() && setup.site.as_ref() == Some(name) {
            if setup.visitors.is_some_and(|visitors| visitors.late)
                && self.defect != Some(Defect::JudgeForIgnored)
            {
                add("policy.update.judge_for = '1h'");
            }
        } else if self.defect == Some(Defect::TrialSkipped) {
            add("policy.update.observation = '0s'");
        }
        if let Some(seconds) = setup.observation
            && self.defect != Some(Defect::ObservationIgnored)
        {
            add(&format!("policy.update.observation = '{seconds}s'"));
        }
        if setup.overflow.contains(name) {
            add("providers = ['own', 'rented']");
        } else {
            add(&format!("provider = '{provider}'"));
        }
        add(&autoscale::keys(setup, name, self.defect));
        if name == TRAIN {
            add(&training::keys(setup, self.defect));
        }
        if setup.east.contains(name) {
            add("placement.require.zone = 'east'");
        }
        if setup.fixed_port.contains(name) {
            let port = if self.defect == Some(Defect::PortIgnored) { "auto" } else { "8080:8080" };
            add(&format!("boot.ports.http = '{port}'"));
        } else if setup.site.as_ref() == Some(name) {
            add("boot.ports.http = 'auto'");
            add(&self.edits().group);
        } else if [&setup.assets, &setup.served].iter().any(|other| other.as_ref() == Some(name)) {
            add("boot.ports.http = 'auto'");
        }
        if setup.has_secret && group.kind == GroupKind::Service {
            add(&format!("boot.secret_env.KEY = '{}'", super::secret::REFERENCE));
        }
        if setup.gpu_job.as_ref() == Some(name) {
            add("shape.gpus = 1");
        }
        if let Some(site) = &setup.site
            && setup.caller.as_ref() == Some(name)
        {
            add(&format!("boot.env.SITE = '{{service:{site}}}'"));
        }
        if let Some(value) = self.variable.filter(|_| group.kind == GroupKind::Service) {
            add(&format!("boot.env.{VARIABLE} = '{value}'"));
        }
        if setup.supply {
            add(&format!("shape.image = '{}'", image(revision)));
        }
        if let Some((on, condition)) = &group.after
            && self.defect != Some(Defect::DependencyIgnored)
        {
            add(&format!("after.{on} = '{}'", condition.as_str()));
        }
        if let Some((_, ttl)) = setup.ttl.as_ref().filter(|(of, _)| of == name) {
            add(&format!("ttl = '{ttl}s'"));
        }
        let probes = [("startup", 2, 5), ("liveness", 5, 3), ("readiness", 3, 2)];
        for (kind, interval, failures) in probes.into_iter().filter(|_| group.probed) {
            let is_wrong = self.has_wrong_probe && kind == "readiness";
            let command = if is_wrong { WRONG_PROBE } else { "ask" };
            let probe =
                format!("exec = ['{command}'], interval = {interval}, failures = {failures}");
            add(&format!("policy.probes.{kind} = {{ {probe} }}"));
        }
        if setup.writer.as_ref() == Some(name) {
            text.push_str(&self.writer_text(provider));
        }
        text
    }

    /// The last keys of the group that writes to the volume, and the table of that volume.
    fn writer_text(&self, provider: &str) -> String {
        let setup = &self.setup;
        let mut text = String::new();
        let mut add = |line: &str| writeln!(text, "{line}").unwrap_or_default();

        if self.defect == Some(Defect::GraceShortened) {
            add("boot.stop_grace = '10s'");
        }
        if self.flaws.contains(&Hazard::UnknownPlaceholder) {
            add(&format!("boot.env.FOLDER = '{MISSPELT}'"));
        }

        let volume = if self.flaws.contains(&Hazard::EmptyData) { "renamed" } else { "data" };
        let mode = if self.defect == Some(Defect::WriterUnlisted) { ":ro" } else { "" };
        add(&format!("boot.volumes = ['{volume}{mode}']\n[volume.{volume}]"));
        if self.defect == Some(Defect::AccessIgnored) {
            add("access = 'shared'");
        }
        if provider == OWN {
            add(&format!("host = '{}'", super::volume_moves::FIRST_HOST));
        }
        if setup.backups {
            let stops = setup.backups_stop && self.defect != Some(Defect::BackupStopIgnored);
            let stop = if stops { ", stop = true" } else { "" };
            add(&format!(
                "backup = {{ schedule = '{}', to = 'backups', keep = 1{stop} }}",
                cron(30)
            ));
        }
        text
    }
}

/// Fires every `every` seconds in the scenario's first minutes.
fn cron(every: u64) -> String {
    let day = FIRST_MINUTE / 1_440 + 1;
    let hour = FIRST_MINUTE / 60 % 24;
    let first = FIRST_MINUTE % 60;
    format!("*/{every} {first}-{} {hour} {day} 1 *", first + LAST_CRON_MINUTE)
}

fn schedule_text(Schedule { every, replaces, time_limit, .. }: Schedule) -> String {
    let overlap = if replaces { "replace" } else { "skip" };
    let limit =
        time_limit.map(|seconds| format!("\ntime_limit = '{seconds}s'")).unwrap_or_default();
    format!("schedule = '{}'\noverlap = '{overlap}'{limit}", cron(every))
}

/// Describes a simulated provider to the parser and the planner.
struct Factory {
    kind: &'static str,
    /// The capacity of each host.
    nodes: Option<u32>,
    /// True if outputs can be fetched from a rented lease.
    has_files: bool,
    is_cluster: bool,
    defect: Option<Defect>,
}

impl ProviderFactory for Factory {
    fn is_platform(&self) -> bool {
        self.is_cluster && self.defect != Some(Defect::ClusterUndeclared)
    }

    fn kind(&self) -> &'static str {
        self.kind
    }

    fn capabilities(&self, _options: &ProviderOptions) -> Capabilities {
        Capabilities {
            images: true,
            hooks: true,
            secrets: true,
            resources: true,
            ..capabilities(self.kind)
        }
    }

    fn validate(&self, _options: &ProviderOptions) -> Vec<OptionProblem> {
        Vec::new()
    }

    fn sites(&self, _options: &ProviderOptions) -> Vec<SiteDecl> {
        let is_mixed_up = self.defect == Some(Defect::LabelsMixedUp);
        let site = |(name, zone): (&str, &str)| SiteDecl {
            name: name.to_owned(),
            labels: [("zone".into(), if is_mixed_up { HOSTS[0].1 } else { zone }.into())].into(),
            capacity: Some(Capacity { nodes: self.nodes.map(u64::from), ..Capacity::default() }),
            ..SiteDecl::default()
        };
        HOSTS.into_iter().filter(|_| self.kind == OWN).map(site).collect()
    }

    fn runs_on_hosts(&self, _options: &ProviderOptions) -> bool {
        self.kind == OWN || (self.kind == RENTED && self.has_files)
    }

    fn rents_machines(&self, _options: &ProviderOptions) -> bool {
        self.kind == RENTED && self.defect != Some(Defect::RentUndeclared)
    }

    fn max_price(&self, _options: &ProviderOptions, _spec: &NodeSpec) -> Option<Money> {
        (self.kind == RENTED).then_some(Money::from_micros(HOURLY_DOLLARS * 1_000_000))
    }

    fn has_volumes(&self) -> bool {
        true
    }

    fn build(&self, _: &ProviderOptions, _: &ProviderEnv) -> Result<Arc<dyn Provider>, BuildError> {
        Err(BuildError::Options("a simulated driver gets its providers at its start".to_owned()))
    }
}
