//! Providers and text fragments for the configuration tests.

use std::{sync::Arc, time::Duration};

use driver_config::{ConfigError, Loaded, ProblemView, Source, check};
use driver_sections::ProviderRegistry;
use executor_plugin::{
    BuildError, Capabilities, Fencing, OptionProblem, Provider, ProviderEnv, ProviderFactory,
    ProviderOptions, SiteDecl,
};
use reconciler_core::desired::RunNodeGroupSpec;

/// A provider factory that only validates options.
struct Factory {
    kind: &'static str,
    required: Option<&'static str>,
    supports_images: bool,
}

impl ProviderFactory for Factory {
    fn kind(&self) -> &'static str {
        self.kind
    }

    fn rents_machines(&self, _options: &ProviderOptions) -> bool {
        matches!(self.kind, "exec" | "rented")
    }

    fn runs_on_hosts(&self, _options: &ProviderOptions) -> bool {
        matches!(self.kind, "ssh" | "rented")
    }

    /// Each host has its first letter as the label `zone`.
    fn sites(&self, options: &ProviderOptions) -> Vec<SiteDecl> {
        let hosts = options.get("hosts").and_then(|hosts| hosts.as_array()).into_iter().flatten();
        let site = |name: &str| SiteDecl {
            name: name.to_owned(),
            labels: [("zone".to_owned(), name[..1].to_owned())].into(),
            ..SiteDecl::default()
        };
        hosts.filter_map(|host| host.as_str()).map(site).collect()
    }

    fn keeps_data(&self, _group: &RunNodeGroupSpec) -> bool {
        self.kind == "docker"
    }

    fn capabilities(&self, _options: &ProviderOptions) -> Capabilities {
        Capabilities {
            kind: self.kind,
            version: 1,
            fencing: Fencing::Enforced,
            visibility: Duration::ZERO,
            listing_period: Duration::from_mins(1),
            rate: None,
            images: self.supports_images,
            resources: self.supports_images,
            hooks: self.kind == "process",
            probes: self.kind == "process",
            agents: true,
            secrets: self.kind == "process",
            mounts: Vec::new(),
        }
    }

    fn validate(&self, options: &ProviderOptions) -> Vec<OptionProblem> {
        let mut problems = Vec::new();
        if let Some(key) = self.required.filter(|key| !options.contains_key(*key)) {
            problems.push(OptionProblem {
                key: String::new(),
                message: format!("`{key}` is missing"),
                hint: Some("name it".to_owned()),
            });
        }
        for key in options.keys().filter(|key| Some(key.as_str()) != self.required) {
            problems.push(OptionProblem {
                key: key.clone(),
                message: "is not an option".to_owned(),
                hint: None,
            });
        }
        problems
    }

    fn build(
        &self,
        _options: &ProviderOptions,
        _env: &ProviderEnv,
    ) -> Result<Arc<dyn Provider>, BuildError> {
        Err(BuildError::Options("made for validation only".to_owned()))
    }
}

/// Two kinds: `process` supports hooks but no images or resources, and `exec` requires `program`
/// and supports the opposite.
pub(crate) fn registry() -> ProviderRegistry {
    let process: Arc<dyn ProviderFactory> =
        Arc::new(Factory { kind: "process", required: None, supports_images: false });
    let exec: Arc<dyn ProviderFactory> =
        Arc::new(Factory { kind: "exec", required: Some("program"), supports_images: true });
    ProviderRegistry::new([process, exec])
}

/// The required top-level keys, on lines 1 to 3.
pub(crate) const HEAD: &str =
    "version = 1\nrun = \"local\"\nuuid = \"0b6f4e1c-0f0e-4a51-9d58-6f1c2f3a4b5c\"\n";

/// A valid group. After `HEAD` it is on lines 4 to 8.
pub(crate) const WEB: &str =
    "[group.web]\ncount = 1\n[group.web.boot]\ncommand = [\"true\"]\nports = [\"http\"]\n";

/// Validates `text` as a configuration file.
pub(crate) fn checked(text: &str) -> Result<Loaded, ConfigError> {
    check(&Source::new("cluster.toml", text), &registry())
}

/// Validates `text` with the one kind `docker`, which runs images and keeps slot data.
pub(crate) fn checked_on_docker(text: &str) -> Result<Loaded, ConfigError> {
    let docker: Arc<dyn ProviderFactory> =
        Arc::new(Factory { kind: "docker", required: None, supports_images: true });
    check(&Source::new("cluster.toml", text), &ProviderRegistry::new([docker]))
}

/// The problems in `text`, or none if it is valid.
pub(crate) fn problems(text: &str) -> Vec<ProblemView> {
    checked(text).map_or_else(|error| error.to_views(), |_| Vec::new())
}

/// Validates `body` as a version 2 file in `/site`, with the kinds `process`, `ssh` and `rented`. A provider
/// of kind `ssh` with `hosts = []` stands for one that rents its hosts.
pub(crate) fn checked_with_hosts(body: &str) -> Result<Loaded, Vec<ProblemView>> {
    let factory = |(kind, required)| {
        Arc::new(Factory { kind, required, supports_images: false }) as Arc<dyn ProviderFactory>
    };
    let kinds = [("process", None), ("ssh", Some("hosts")), ("rented", None)];
    let registry = ProviderRegistry::new(kinds.map(factory));
    let text = format!("{}{body}\n", HEAD.replace("version = 1", "version = 2"));
    check(&Source::new("/site/cluster.toml", text), &registry).map_err(|error| error.to_views())
}

/// Asserts that `body` has one problem, whose message or hint contains `words`.
#[track_caller]
pub(crate) fn assert_one_problem(body: &str, words: &str) {
    let found = checked_with_hosts(body).err().unwrap_or_default();
    let said = |it: &ProblemView| format!("{}; {}", it.message, it.hint.as_deref().unwrap_or(""));
    let said: Vec<_> = found.iter().map(said).collect();
    assert!(said.len() == 1 && said[0].contains(words), "{body}\nwants {words:?}: {said:#?}");
}
