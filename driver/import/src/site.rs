//! The hosts and domains that `init` deploys a project to.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv6Addr,
    path::PathBuf,
};

use driver_project::{
    Choices,
    outcome::{ImportError, Result},
};
use driver_sections::ascii_domain;
use reconciler_core::id::{RunName, Uuid};

use super::document::{Table, Value};

const PROVIDER: &str = "servers";

/// The purpose of a converted file.
#[derive(Clone, Copy)]
pub struct Target<'a> {
    /// Without it, the project names the run.
    pub run: Option<&'a RunName>,
    /// Without it, the project runs from its working copy, and each checkout is a run of its own.
    pub site: Option<&'a Site>,
    /// The Compose profiles to enable.
    pub profiles: &'a [String],
    /// The files that git tracks in the project, which tell code from data.
    pub tracked: &'a [PathBuf],
    /// False if the Docker Engine has no volume of that name, so that there is nothing to adopt.
    pub may_have_volume: &'a dyn Fn(&str) -> bool,
    /// The name for this checkout's own volume, if the one of that name belongs to another folder.
    pub separate_volume: &'a dyn Fn(&str) -> Option<String>,
    /// False if this machine has no `docker`, so that a Procfile runs without a Compose file beside it.
    pub has_docker: bool,
}

impl Default for Target<'_> {
    fn default() -> Self {
        Self {
            run: None,
            site: None,
            profiles: &[],
            tracked: &[],
            may_have_volume: &|_| true,
            separate_volume: &|_| None,
            has_docker: true,
        }
    }
}

impl Target<'_> {
    /// Starts the file. With a `uuid`, every checkout of the project means the same run.
    pub(super) fn root(&self, project: &str) -> Table {
        Table::default()
            .with("version", 2)
            .with("run", self.run.map_or(project, RunName::as_str))
            .with("uuid", self.site.map(|site| site.uuid.to_string()))
    }
}

/// Where a project is deployed.
#[derive(Clone, Debug)]
pub struct Site {
    uuid: Uuid,
    /// The name and the address of each host. Without any, the project runs on this machine.
    hosts: Vec<(String, String)>,
    pub(super) domains: Vec<String>,
    pub choices: Choices,
    /// The env file for generated secrets.
    pub secrets_file: String,
}

impl Site {
    /// Checks the addresses of the hosts, and the domains.
    pub fn new(uuid: Uuid, addresses: &[String], domains: &[String]) -> Result<Self> {
        let mut hosts: Vec<(String, String)> = Vec::new();
        for (number, address) in (1..).zip(addresses) {
            let Some(host) = host_of(address) else {
                // The text may hold a password, so it is not repeated.
                let message = format!("--host number {number} is not an SSH address");
                let hint = "write it as USER@HOST or USER@HOST:PORT";
                return Err(ImportError::hinted(message, hint));
            };
            if hosts.iter().any(|(_, known)| known == address) {
                let message = format!("{address} is given twice");
                return Err(ImportError::hinted(message, "remove one --host"));
            }

            // A host's data is found by its name, which must therefore outlast its address.
            let is_alias = is_word(host, "") && host.len() < 64 && !host.contains('.');
            let numbered = (number..).map(|number| format!("web{number}"));
            let mut names = is_alias.then(|| host.to_owned()).into_iter().chain(numbered);
            let name = names.find(|name| hosts.iter().all(|(known, _)| known != name));
            hosts.push((name.unwrap_or_default(), address.clone()));
        }

        let domains: Vec<_> = domains.iter().map(|domain| ascii_domain(domain)).collect();
        if let Some(bad) = domains.iter().find(|name| !name.split('.').all(|it| is_word(it, ""))) {
            let hint = "write only the name, as in --domain shop.example.com";
            return Err(ImportError::hinted(format!("{bad:?} is not a domain name"), hint));
        }
        let secrets_file = "cluster.env".to_owned();
        Ok(Self { uuid, hosts, domains, choices: Choices::default(), secrets_file })
    }

    pub(super) fn has_hosts(&self) -> bool {
        !self.hosts.is_empty()
    }

    pub(super) fn has_several_hosts(&self) -> bool {
        self.hosts.len() > 1
    }

    pub(super) fn has_domains(&self) -> bool {
        !self.domains.is_empty()
    }

    /// The tables of the provider, the driver and the ingress.
    pub(super) fn tables(&self, packages: &BTreeSet<&str>, service_names: bool) -> Vec<Table> {
        let Some(first) = self.first_host() else { return Vec::new() };

        let entry =
            |(name, address): &(String, String)| Value::with("name", name).and("address", address);
        let provider = Table::new("provider", PROVIDER)
            .with("kind", "ssh")
            .with("hosts", Value::list(self.hosts.iter().map(entry)))
            .with("packages", Value::List(packages.iter().map(|name| (*name).into()).collect()))
            .with("service_names", service_names.then_some(true));
        let mut tables = vec![provider, Table::single("driver").with("host", first)];
        if self.has_domains() {
            let names = Value::list(self.hosts.iter().map(|(name, _)| name));
            tables.push(Table::single("ingress").with("hosts", names));
        }
        tables
    }

    pub(super) fn first_host(&self) -> Option<&String> {
        self.hosts.first().map(|(name, _)| name)
    }

    /// Puts a group on the hosts.
    pub(super) fn place(&self, group: &mut Table) {
        group.set("provider", self.has_hosts().then_some(PROVIDER));
    }

    /// Gives a group one node for each host.
    pub(super) fn spread(&self, group: &mut Table) {
        group.set("count", i64::try_from(self.hosts.len()).ok().filter(|count| *count > 1));
    }

    /// Makes a new node show that it gives more than 5xx. A redirect, a login or a refused `Host` will
    /// do. Readiness stays a matter of the port, so that a slow page takes no node out of service.
    pub(super) fn guard(&self, group: &mut Table) {
        // With these, it gets as far as a visitor does, past checks of the host and the scheme.
        let headers = |domain| Value::with("Host", domain).and("X-Forwarded-Proto", "https");
        let probe = Value::with("http", "/").and("headers", self.domains.first().map(headers));
        let probe = probe.and("statuses", "200-499").and("interval", "1s").and("failures", 100);

        group.add_lines("# 100 tries are the most. For a slower start, raise the interval.");
        group.set("policy.probes.startup", probe);
    }

    /// Lets the visitors of a web server judge an application behind it that has no probe. That server keeps
    /// the old address until the update ends, so the update does not wait for them.
    pub(super) fn judge_behind(&self, group: &mut Table) {
        group.set("policy.update.max_errors", self.has_domains().then_some("5%"));
        group.set("policy.update.observation", self.has_domains().then_some("0s"));
    }

    /// The service `web` in front of `group`. It listens on `listen` if there is no domain.
    pub(super) fn service(&self, group: &str, listen: Option<&str>) -> Table {
        Table::new("service", "web")
            .with("group", (group != "web").then_some(group))
            .with("listen", listen.filter(|_| !self.has_domains()))
            .with("domains", Value::list(&self.domains))
            .with("buffer", self.has_domains().then_some(true))
    }
}

fn is_word(text: &str, also: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric() || also.contains(c))
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c) || also.contains(c))
}

/// The host in `[USER@]HOST[:PORT]`.
pub(super) fn host_of(address: &str) -> Option<&str> {
    let (user, rest) = address.rsplit_once('@').unwrap_or(("user", address));
    let is_ipv6 = |text: &str| text.trim_matches(['[', ']']).parse::<Ipv6Addr>().is_ok();
    let (host, port) = rest.rsplit_once(':').filter(|_| !is_ipv6(rest)).unwrap_or((rest, "22"));
    let has_port = port.parse::<u16>().is_ok_and(|port| port > 0);
    (is_word(user, "@_") && has_port && (is_word(host, "") || is_ipv6(host))).then_some(host)
}

/// The services of a Compose file that get the requests of a site.
#[derive(Clone, Debug, Default)]
pub(crate) struct Front {
    /// The service that gets the domain.
    pub(crate) service: Option<String>,
    /// That service and the applications to which it passes requests, each with its port if that speaks HTTP.
    pub(crate) ports: BTreeMap<String, Option<u16>>,
    /// The volumes that would hide a new image's files, each with the service that has that image.
    pub(crate) built_volumes: BTreeMap<String, String>,
}
