//! The options of every provider that uses SSH.

use std::path::{Path, PathBuf};

use executor_kit::options::OptionReader;
use reconciler_model::observed::NodeOptions;
use serde_json::Value;

/// Settings of `ssh` that Levelhead makes itself, and the option to use instead.
const RESERVED: [(&str, &str); 8] = [
    ("StrictHostKeyChecking", "host keys are always checked; see `trust_on_first_use`"),
    ("UserKnownHostsFile", "use the option `known_hosts`"),
    ("BatchMode", "a driver cannot answer prompts; load your key with ssh-add"),
    ("ControlMaster", "Levelhead shares its connections itself"),
    ("ControlPath", "Levelhead shares its connections itself"),
    ("ControlPersist", "Levelhead shares its connections itself"),
    ("RemoteCommand", "Levelhead runs its own command"),
    ("RequestTTY", "Levelhead runs its own command"),
];

/// How to reach hosts, and what to put on them. Paths are as they were written.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SshOptions {
    /// A file to read instead of `~/.ssh/config`.
    pub(super) config: Option<String>,
    pub(super) identity_file: Option<String>,
    pub(super) known_hosts: Option<String>,
    pub(super) trust_on_first_use: bool,
    /// Further settings of `ssh`, each as `NAME=VALUE`.
    pub(super) settings: Vec<String>,
    /// Builds to upload in preference to this program.
    pub(super) binaries: Vec<String>,
    /// Levelhead's directory on the host.
    pub(super) remote_dir: Option<String>,
    pub(super) direct: bool,
    /// How often in a row a crashed workload restarts on its rented machine.
    pub(crate) restarts_in_place: u64,
    /// The shell command with which a rented machine ends itself.
    pub(crate) shutdown_command: Option<String>,
    /// Shell commands that set up the environment which nodes inherit. Each ends with a semicolon.
    pub prelude: &'static str,
}

impl SshOptions {
    /// The keys that [`Self::read`] reads.
    pub const KEYS: [&str; 8] = [
        "ssh_config",
        "identity_file",
        "known_hosts",
        "trust_on_first_use",
        "ssh_options",
        "binary",
        "remote_dir",
        "addresses",
    ];

    /// The keys for [`Self::read_rented`]. The host keys of rented machines are always pinned.
    pub const RENTED_KEYS: [&str; 8] = [
        "ssh_config",
        "identity_file",
        "ssh_options",
        "binary",
        "remote_dir",
        "addresses",
        "restarts_in_place",
        "shutdown_command",
    ];

    /// Reads the options. An invalid one is reported and gets its default.
    pub fn read(reader: &mut OptionReader<'_>) -> Self {
        let mut path = |key: &str, example: &str| {
            reader.value(key, "a path", &format!("for example, {key} = \"{example}\""), text)
        };
        let config = path("ssh_config", "./ssh_config");
        let identity_file = path("identity_file", "~/.ssh/id_ed25519");
        let known_hosts = path("known_hosts", "./known_hosts");
        let remote_dir = path("remote_dir", "/var/lib/levelhead");
        let hint = "for example, binary = \"./levelhead-aarch64\"";
        let binaries = reader.value("binary", "a path or a list of paths", hint, |value| {
            text(value).map(|path| vec![path]).or_else(|| texts(value))
        });
        let hint = "choose \"direct\" only if the hosts and this machine reach each other's ports";
        let direct = reader.value("addresses", "\"tunnel\" or \"direct\"", hint, |value| {
            value.as_str().filter(|it| ["tunnel", "direct"].contains(it)).map(|it| it == "direct")
        });
        Self {
            prelude: "",
            config,
            identity_file,
            known_hosts,
            trust_on_first_use: reader.flag("trust_on_first_use"),
            settings: settings(reader),
            binaries: binaries.unwrap_or_default(),
            remote_dir,
            direct: direct.unwrap_or(false),
            restarts_in_place: 0,
            shutdown_command: None,
        }
    }

    /// Reads the options of a provider that rents its machines.
    pub fn read_rented(reader: &mut OptionReader<'_>) -> Self {
        let restarts =
            reader.integer("restarts_in_place", 0..=100, "0 replaces the machine at once");
        let hint = "for example, shutdown_command = \"sudo poweroff\"";
        let shutdown_command = reader.value("shutdown_command", "a shell command", hint, |value| {
            value.as_str().filter(|it| !it.trim().is_empty()).map(str::to_owned)
        });
        Self { shutdown_command, restarts_in_place: restarts.unwrap_or(3), ..Self::read(reader) }
    }

    /// Adds the options that a node keeps from the time when its lease was created.
    pub fn add_node_options(&self, found: &mut NodeOptions) {
        found.at_create("addresses", self.direct);
    }

    /// Like [`Self::add_node_options`], for a node on a rented machine.
    pub fn add_rented_node_options(&self, found: &mut NodeOptions) {
        self.add_node_options(found);
        found.at_create("restarts_in_place", self.restarts_in_place);
    }

    /// Uses the private key `path` unless the options name one.
    #[must_use]
    pub fn with_default_identity(mut self, path: &Path) -> Self {
        self.identity_file.get_or_insert_with(|| path.to_string_lossy().into_owned());
        self
    }

    /// The private key that `identity_file` names, if any.
    pub(crate) fn identity_file(&self, base_dir: &Path) -> Option<PathBuf> {
        self.identity_file.as_deref().map(|path| resolve(path, base_dir))
    }
}

/// Makes a path of the config file absolute. `~/` is the user's home directory.
pub(super) fn resolve(path: &str, base_dir: &Path) -> PathBuf {
    let in_home = path.strip_prefix("~/").zip(std::env::home_dir());
    let path = in_home.map_or_else(|| base_dir.join(path), |(rest, home)| home.join(rest));
    std::path::absolute(&path).unwrap_or(path)
}

fn settings(reader: &mut OptionReader<'_>) -> Vec<String> {
    let hint = "for example, ssh_options = [\"ProxyJump=bastion\"]";
    let all = reader.value("ssh_options", "a list of strings", hint, texts).unwrap_or_default();
    for setting in &all {
        let name = setting.split_once('=').map(|(name, _)| name.trim());
        let Some(name) = name.filter(|name| name.chars().all(|c| c.is_ascii_alphanumeric())) else {
            reader.report("ssh_options", format!("{setting:?} is not NAME=VALUE"), hint);
            continue;
        };
        if let Some((name, why)) = RESERVED.iter().find(|(it, _)| it.eq_ignore_ascii_case(name)) {
            reader.report("ssh_options", format!("{name} cannot be set"), why);
        }
    }
    all
}

fn text(value: &Value) -> Option<String> {
    let is_plain = |text: &&str| !text.is_empty() && !text.contains(char::is_control);
    value.as_str().filter(is_plain).map(str::to_owned)
}

fn texts(value: &Value) -> Option<Vec<String>> {
    value.as_array()?.iter().map(text).collect()
}

#[cfg(test)]
mod tests {
    use executor_plugin::OptionProblem;
    use executor_testing::{assert_problem, options};
    use serde_json::json;

    use super::*;

    fn read(given: &Value) -> (SshOptions, Vec<OptionProblem>) {
        let given = options(given);
        let mut reader = OptionReader::new(&given);
        (SshOptions::read(&mut reader), reader.finish(&SshOptions::KEYS, |key| key))
    }

    #[test]
    fn settings_that_levelhead_makes_cannot_be_given_in_any_spelling() {
        for (setting, expected) in [
            ("StrictHostKeyChecking=no", "host keys are always checked"),
            (" stricthostkeychecking =no", "host keys are always checked"),
            ("StrictHostKeyChecking no", "is not NAME=VALUE"),
            ("StrictHostKeyChecking no x=y", "is not NAME=VALUE"),
            ("UserKnownHostsFile=hosts", "`known_hosts`"),
            ("Port=22\nBatchMode=no", "must be a list of strings"),
        ] {
            assert_problem(&read(&json!({"ssh_options": [setting]})).1, "ssh_options", expected);
        }
    }

    #[test]
    fn valid_options_are_kept_as_written() {
        let (found, problems) = read(
            &json!({"ssh_options": ["ProxyJump=jump"], "binary": "./one", "addresses": "direct"}),
        );
        assert!(problems.is_empty() && found.direct && !found.trust_on_first_use);
        assert_eq!(found.settings, ["ProxyJump=jump"]);
        assert_eq!(found.binaries, ["./one"]);
        assert_eq!(read(&json!({"binary": ["a", "b"]})).0.binaries, ["a", "b"]);
        assert_problem(
            &read(&json!({"addresses": "vpn"})).1,
            "addresses",
            "\"tunnel\" or \"direct\"",
        );
    }

    #[test]
    fn a_given_identity_is_relative_to_the_file_and_precedes_the_default() {
        let identity = |given| {
            let found = read(&given).0.with_default_identity(Path::new("/state/key"));
            found.identity_file(Path::new("/project")).unwrap()
        };
        assert_eq!(identity(json!({})), Path::new("/state/key"));
        assert_eq!(identity(json!({"identity_file": "./own"})), Path::new("/project/own"));
    }
}
