//! The ways in which the built-in providers treat a key. Each key of a group or a resource names one.
//!
//! The findings of `validate` and the manual's table of providers come from these rules.

use Level::{Ignored, No, Partly, Yes};

pub const PROVIDERS: [&str; 6] = ["process", "docker", "ssh", "kubernetes", "vast", "exec"];

/// How far a provider supports a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    Yes,
    /// It depends on the value or on the provider's options, and the rest is refused.
    Partly,
    /// The key has no effect. The file stays valid, but a deploy that relies on the key is refused.
    Ignored,
    /// The key is refused. If only a plan or a step can refuse it, `validate` warns.
    No,
}

#[derive(Debug, PartialEq, Eq)]
pub struct Rule {
    /// One for each of [`PROVIDERS`].
    pub levels: [Level; 6],
    pub reason: &'static str,
    pub advice: &'static str,
    /// Lines of a group, separated by semicolons, which a test tries on each provider.
    pub sample: Option<&'static str>,
}

impl Rule {
    /// `None` for a provider that is not built in.
    pub fn level(&self, kind: &str) -> Option<Level> {
        self.levels.get(PROVIDERS.iter().position(|known| *known == kind)?).copied()
    }
}

/// The key works wherever the table that holds it does.
pub(super) const ALL: Rule = Rule { levels: [Yes; 6], reason: "", advice: "", sample: None };

pub(super) const IMAGE: Rule = Rule {
    levels: [No, Yes, Yes, Yes, Yes, Yes],
    reason: "a local process has no image",
    advice: "use a provider of containers",
    sample: None,
};

pub(super) const DISK: Rule = Rule {
    levels: [No, Yes, Yes, Yes, Yes, Yes],
    reason: "a local process shares the machine's disk",
    advice: "remove the key",
    sample: Some("shape.disk = '20G'"),
};

pub(super) const CONTAINER: Rule = Rule {
    levels: [No, Yes, Partly, Yes, No, No],
    reason: "it is a setting of containers",
    advice: "remove the key",
    sample: Some("boot.hostname = 'a'"),
};

pub(super) const CONTAINER_HOST: Rule = Rule {
    levels: [No, Yes, Partly, Partly, No, No],
    reason: "it is a setting of containers",
    advice: "remove the key",
    sample: Some("boot.mounts = ['/a:/b']"),
};

pub(super) const ENGINE: Rule = Rule {
    levels: [No, Yes, Partly, No, No, No],
    reason: "only a Docker Engine has it",
    advice: "remove the key",
    sample: Some("boot.ulimits.nofile = 9"),
};

pub(super) const START_PERIOD: Rule = Rule {
    levels: [No, Yes, Partly, Ignored, No, No],
    reason: "a Pod is simply not ready until its check passes",
    advice: "remove the key",
    sample: Some("boot.healthcheck = { command = 'a', start_period = '9s' }"),
};

pub(super) const SOURCE: Rule = Rule {
    levels: [Yes, No, Partly, No, Yes, Partly],
    reason: "a container gets its code from its image",
    advice: "use `shape.build`",
    sample: Some("boot.source = '.'"),
};

pub(super) const FILES: Rule = Rule {
    levels: [Yes, Yes, Yes, Ignored, Yes, Yes],
    reason: "a Pod gets no files from this machine",
    advice: "put them in the image, or in `secret_files`",
    sample: Some("boot.files = ['cluster.toml']"),
};

pub(super) const PROCESS_CONTROL: Rule = Rule {
    levels: [Yes, Partly, Partly, Partly, Yes, Yes],
    reason: "a container takes only some values",
    advice: "remove the key",
    sample: None,
};

pub(super) const TERMINAL: Rule = Rule {
    levels: [Yes, Yes, Yes, Yes, Partly, Partly],
    reason: "the workload has no terminal there",
    advice: "remove the key",
    sample: Some("boot.tty = true"),
};

pub(super) const VOLUMES: Rule = Rule {
    levels: [Yes, Yes, Yes, Yes, No, No],
    reason: "a rented machine has no volumes",
    advice: "use `outputs`",
    sample: None,
};

pub(super) const EXEC_OPTION: Rule = Rule {
    levels: [Yes, Yes, Yes, Yes, Yes, Partly],
    reason: "the program must support it",
    advice: "see its options",
    sample: None,
};

pub(super) const RESULTS: Rule = Rule {
    levels: [Yes, Partly, Partly, No, Yes, Partly],
    reason: "a Pod has no files once it has ended",
    advice: "write to a volume",
    sample: Some("kind = 'job'; outputs = 'out'"),
};

pub(super) const ENDED_NODE: Rule = Rule {
    levels: [Yes, Yes, Yes, Ignored, Yes, Yes],
    reason: "a Pod that has ended runs no `exec` or `cp`",
    advice: "keep the results in a volume",
    sample: Some("kind = 'job'; release_after = '1h'"),
};

pub(super) const GPU_USE: Rule = Rule {
    levels: [Yes, Yes, Yes, Ignored, Yes, Partly],
    reason: "Levelhead cannot measure the GPUs of a Pod",
    advice: "use `time_limit`",
    sample: Some("kind = 'job'; shape.gpus = 1; idle_limit = '1h'"),
};

pub(super) const REQUESTS: Rule = Rule {
    levels: [Yes, Yes, Yes, Ignored, Yes, Yes],
    reason: "Levelhead does not see the requests that pass the cluster's Ingress, so they roll nothing back",
    advice: "let a readiness probe load a real page",
    sample: Some("policy.update.max_errors = '5%'; [service.web]; domains = ['a.test']"),
};

pub(super) const CONNECTIONS: Rule = Rule {
    levels: [Yes, Yes, Yes, No, Yes, Yes],
    reason: "Levelhead does not see the connections to a Service",
    advice: "use `autoscale.command`",
    sample: Some("autoscale = { max = 2, connections = 1 }; [service.web]"),
};

pub(super) const SPREAD: Rule = Rule {
    levels: [Partly, Partly, Yes, Yes, Partly, Partly],
    reason: "it needs labelled providers or hosts",
    advice: "remove the key",
    sample: Some("placement.spread = 'host'"),
};

pub(super) const REQUIRE: Rule = Rule {
    levels: [Partly, Partly, Yes, Partly, Partly, Partly],
    reason: "it needs labelled providers or hosts",
    advice: "on Kubernetes, use `kubernetes.node_selector`",
    sample: None,
};

pub(super) const PROXY: Rule = Rule {
    levels: [Yes, Yes, Yes, Ignored, Yes, Yes],
    reason: "the cluster's Service passes connections on by itself",
    advice: "use `boot.stop_grace` and `ingress.annotations`",
    sample: Some("[service.web]; drain = '5s'"),
};

pub const GATEWAY: Rule = Rule {
    levels: [Yes, Yes, Yes, No, Yes, Yes],
    reason: "an Ingress has only `domains`, `path` and `tls`",
    advice: "configure its controller with `ingress.annotations`",
    sample: Some("[service.web]; domains = ['a.test']; sticky = true"),
};

pub const GATEWAY_SETUP: Rule = Rule {
    levels: [Yes, Yes, Yes, Ignored, Yes, Yes],
    reason: "only a gateway that the site has moved from uses it",
    advice: "configure the cluster's Ingress with `ingress.annotations` and its Secret",
    sample: Some("[service.web]; domains = ['a.test']; [ingress]; http = 8080"),
};

pub(super) const CLUSTER: Rule = Rule {
    levels: [No, No, No, Yes, No, No],
    reason: "only a cluster has an Ingress",
    advice: "remove the table",
    sample: Some("[service.web]; domains = ['a.test']; ingress.class = 'a'"),
};

pub(super) const FREE_SPACE: Rule = Rule {
    levels: [Yes, Yes, Yes, Ignored, No, No],
    reason: "the free space of a claim is not measured",
    advice: "use the cluster's monitoring",
    sample: Some("boot.volumes = ['v']; [volume.v]; min_free = '1G'"),
};

pub(super) const HOSTS: Rule = Rule {
    levels: [No, No, Yes, No, No, No],
    reason: "only an `ssh` provider has hosts",
    advice: "remove the key",
    sample: None,
};

pub(super) const ISOLATION: Rule = Rule {
    levels: [No, Yes, No, No, No, No],
    reason: "a network there only provides names",
    advice: "isolate Pods with a NetworkPolicy",
    sample: Some("boot.networks = ['n']; [network.n]; internal = true"),
};
