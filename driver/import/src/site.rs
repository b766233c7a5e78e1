//! The hosts and domains that `init` deploys a project to.

use std::{collections::BTreeSet, fmt, net::Ipv6Addr, path::PathBuf};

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
            tracked: &[],
            may_have_volume: &|_| true,
            separate_volume: &|_| None,
            has_docker: true,
        }
    }
}

impl fmt::Debug for Target<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Target")
            .field("run", &self.run)
            .field("site", &self.site)
            .finish_non_exhaustive()
    }
}

impl Target<'_> {
    /// Starts the file. With a `uuid`, every checkout of the project means the same run.
    pub(super) fn root(&self, project: &str) -> Table {
        let mut root = Table::root(self.run.map_or(project, RunName::as_str));
        root.set("uuid", self.site.map(|site| Value::text(site.uuid.to_string())));
        root
    }
}

/// Where a project is deployed.
#[derive(Debug)]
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
    pub fn new(uuid: Uuid, hosts: &[String], domains: &[String]) -> Result<Self> {
        let mut named: Vec<(String, String)> = Vec::new();
        for (number, address) in (1..).zip(hosts) {
            let host = host_of(address).ok_or_else(|| {
                // The text may hold a password, so it is not repeated.
                let message = format!("--host number {number} is not an SSH address");
                ImportError::hinted(message, "write it as USER@HOST or USER@HOST:PORT")
            })?;
            if named.iter().any(|(_, known)| known == address) {
                return Err(ImportError::hinted(
                    format!("{address} is given twice"),
                    "remove one --host",
                ));
            }
            let is_usable =
                is_word(host, "") && host.len() < 64 && named.iter().all(|it| it.0 != host);
            let name = if is_usable { host.to_owned() } else { format!("host_{number}") };
            named.push((name, address.clone()));
        }
        let domains: Vec<_> = domains.iter().map(|domain| ascii_domain(domain)).collect();
        if let Some(bad) =
            domains.iter().find(|name| !name.split('.').all(|label| is_word(label, "")))
        {
            let hint = "write only the name, as in --domain shop.example.com";
            return Err(ImportError::hinted(format!("{bad:?} is not a domain name"), hint));
        }
        Ok(Self {
            uuid,
            hosts: named,
            domains,
            choices: Choices::default(),
            secrets_file: "cluster.env".to_owned(),
        })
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

    /// The tables of the provider, the driver, the ingress and the deploys.
    pub(super) fn tables(&self, packages: &BTreeSet<&str>, service_names: bool) -> Vec<Table> {
        let mut deploy = Table::single("deploy");
        deploy.set("atomic", Value::Flag(true));
        deploy.set("strict", Value::Flag(true));
        let Some(first) = self.first_host() else { return vec![deploy] };
        deploy.set("env", Value::text("server"));
        let entry = |(name, address): &(String, String)| {
            Value::fields([
                ("name", Some(Value::text(name))),
                ("address", Some(Value::text(address))),
            ])
        };
        let mut provider = Table::new("provider", PROVIDER);
        provider.set("kind", Value::text("ssh"));
        provider.set_list("hosts", self.hosts.iter().map(entry).collect());
        provider.set("packages", Value::texts(packages.iter().copied()));
        provider.set("service_names", service_names.then_some(Value::Flag(true)));
        let mut driver = Table::single("driver");
        driver.set("host", first);
        let mut ingress = Table::single("ingress");
        ingress.set_list("hosts", self.hosts.iter().map(|(name, _)| Value::text(name)).collect());
        [provider, driver]
            .into_iter()
            .chain(self.has_domains().then_some(ingress))
            .chain([deploy])
            .collect()
    }

    pub(super) fn first_host(&self) -> Option<Value> {
        self.hosts.first().map(|(name, _)| Value::text(name))
    }

    /// Puts a group on the hosts.
    pub(super) fn place(&self, group: &mut Table) {
        group.set("provider", self.has_hosts().then(|| Value::text(PROVIDER)));
    }

    /// Gives a group one node for each host.
    pub(super) fn spread(&self, group: &mut Table) {
        let count = i64::try_from(self.hosts.len()).ok().filter(|count| *count > 1);
        group.set("count", count.map(Value::Number));
    }

    /// Makes a new node show that it gives more than 5xx. A redirect, a login or a refused `Host` will
    /// do. Readiness stays a matter of the port, so that a slow page takes no node out of service.
    /// Each new node is then watched, and the errors that visitors get can fail its update.
    pub(super) fn guard(&self, group: &mut Table) {
        group.set("policy.probes.readiness", Value::tcp_probe("http"));
        // With these, it gets as far as a visitor does, past checks of the host and the scheme.
        let headers = self.domains.first().map(|domain| {
            let scheme = Some(Value::text("https"));
            Value::fields([("Host", Some(Value::text(domain))), ("X-Forwarded-Proto", scheme)])
        });
        let probe = Value::fields([
            ("http", Some(Value::text("/"))),
            ("headers", headers),
            ("statuses", Some(Value::text("200-499"))),
            ("interval", Some(Value::text("1s"))),
            ("failures", Some(Value::Number(100))),
        ]);
        group.comment("100 tries are the most. For a slower start, raise the interval.");
        group.set("policy.probes.startup", probe);
        group.set("policy.update.observation", self.has_hosts().then(|| Value::text("5s")));
        group.set("policy.update.max_errors", self.has_domains().then(|| Value::text("5%")));
    }

    /// Lets the visitors of a web server judge an application behind it that has no probe. That server keeps
    /// the old address until the update ends, so the update does not wait for them.
    pub(super) fn judge_behind(&self, group: &mut Table) {
        group.set("policy.update.max_errors", self.has_domains().then(|| Value::text("5%")));
        group.set("policy.update.observation", self.has_domains().then(|| Value::text("0s")));
    }

    /// The service `web` in front of `group`. It listens on `listen` if there is no domain.
    pub(super) fn service(&self, group: &str, listen: Option<&str>) -> Table {
        let mut service = Table::new("service", "web");
        service.set("group", (group != "web").then(|| Value::text(group)));
        service.set("listen", listen.filter(|_| !self.has_domains()).map(Value::text));
        service.set_list("domains", self.domains.iter().map(Value::text).collect());
        service.set("buffer", self.has_domains().then_some(Value::Flag(true)));
        service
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
