//! The `[driver]` table, and the things that a driver on a server needs besides the file.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use driver_sections::{ProviderDecl, ProviderRegistry, provider};
use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::{
        reader::{At, Section},
        strings::strings,
    },
};
use reconciler_core::{desired::SecretRef, id::ProviderName, release::EnvFiles};
use toml::de::DeTable;

use crate::{
    Inputs, Source, StoreConfig, StoreKind,
    assemble::document::{Document, Texts},
    store,
};

/// The keys, outside the groups, whose values may name a file that the driver reads or runs.
const FILE_KEYS: [&str; 7] = ["binary", "ca", "cert", "command", "key", "kubeconfig", "program"];
const HINT: &str = "name a host of an `ssh` provider, or write `host = \"USER@HOST:PORT\"`";

/// Where a file wants its driver.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DriverHost {
    /// The value of `[driver] host`.
    pub host: Option<String>,
    /// The value of `[driver] standby`.
    pub standby: Vec<String>,
    /// True for the copy of the file that `up` has left on that server.
    pub is_delivered: bool,
    /// The existing files that the tables outside the groups name by a relative path.
    pub files: BTreeSet<String>,
    /// The secrets that those tables refer to.
    pub secrets: BTreeSet<SecretRef>,
    /// The env files that were read, without their secrets.
    pub env_files: EnvFiles,
    pub wiring: crate::run_variables::Wiring,
    /// The variables of a run on a server, with which the env files were read.
    pub owner: Option<std::sync::Arc<executor_secret::variables::OwnedVariables>>,
}

impl DriverHost {
    /// Adds the files and secrets that `tree` names. Relative paths start in `base`.
    pub(crate) fn with_inputs(self, tree: &DeTable<'_>, base: &Path) -> Self {
        let mut found = self;
        for (key, text) in strings(tree, |key| !["group", "template"].contains(&key)) {
            found.add(key, text, base);
        }
        found
    }

    fn add(&mut self, key: &str, text: &str, base: &Path) {
        let is_command = ["command", "program"].contains(&key);
        // Such a path is resolved in the checkout, so it cannot mean the server's home.
        let is_in_home = ["ca", "cert", "key"].contains(&key) && Path::new(text).starts_with("~");
        if let Some(reference) = text.parse().ok().filter(|_| !is_command) {
            self.secrets.insert(reference);
        } else if FILE_KEYS.contains(&key)
            && Path::new(text).is_relative()
            && (is_in_home || base.join(text).is_file())
        {
            self.files.insert(text.to_owned());
        }
    }
}

/// Reads `host` and `standby`.
pub(crate) fn read(root: &Section<'_>, store: &StoreConfig, out: &mut Report) -> DriverHost {
    let section = root.sub("driver", &keys::DRIVER, out);
    let host = section.text("host", out).and_then(|host| checked("host", host, out));
    let mut found =
        DriverHost { host: host.map(|host| host.value.to_owned()), ..DriverHost::default() };
    let Some(list) = section.texts("standby", out).filter(|list| !list.value.is_empty()) else {
        return found;
    };
    section.require("host", "name the first server, as in `host = \"web1\"`", out);
    if store.kind != StoreKind::Etcd {
        let hint = "add a `[store]` table with `kind = \"etcd\"` and its `endpoints`; without it, \
                    remove `standby`, and `up` recovers a lost server from the other hosts";
        out.push(Diagnostic::new(list.span, "`standby` needs the journal in etcd").hint(hint));
    }
    for entry in list.value {
        let Some(At { value, span }) = checked("standby", entry, out) else { continue };
        if found.host.iter().chain(&found.standby).any(|known| known == value) {
            let message = format!("`{value}` is named twice as a driver's server");
            out.push(Diagnostic::new(span, message).hint("remove it from `standby`"));
        } else {
            found.standby.push(value.to_owned());
        }
    }
    found
}

fn checked<'d>(key: &str, host: At<&'d str>, out: &mut Report) -> Option<At<&'d str>> {
    let is_legal = |c: char| c.is_ascii_alphanumeric() || "._-@:[]".contains(c);
    let address = host.value.strip_prefix("ssh://").unwrap_or(host.value);
    let has_password = address.rsplit_once('@').is_some_and(|(user, _)| user.contains(':'));
    if address.is_empty() || address.starts_with('-') || !address.chars().all(is_legal) {
        out.push(Diagnostic::new(host.span, format!("`{key}` is not an SSH address")).hint(HINT));
    } else if has_password {
        let message = "an SSH address cannot have a password";
        out.push(Diagnostic::new(host.span, message).hint("log in with a key").secret());
    } else {
        return Some(host);
    }
    None
}

/// The parts of a file that say how to reach its driver.
#[derive(Clone, Debug, Default)]
pub struct Whereabouts {
    pub host: Option<String>,
    pub standby: Vec<String>,
    /// True if the file has the journal in etcd.
    pub is_in_etcd: bool,
    pub providers: BTreeMap<ProviderName, ProviderDecl>,
}

/// Reads them even if the rest of the file is invalid. The host may be a name that a provider
/// defines, so it is left out if a provider cannot be read.
pub fn whereabouts(source: &Source, inputs: &Inputs, registry: &ProviderRegistry) -> Whereabouts {
    let Ok(texts) = Texts::read(source, inputs) else { return Whereabouts::default() };
    let document = Document::new(&texts);
    let (found, _, _) = document.read(|tree, out| {
        let root = Section::root(tree, out);
        let providers = provider::read(&root, document.version, registry, out);
        let is_intact =
            document.syntax.is_empty() && providers.names.len() == providers.valid.len();
        let store = store::read(&root, &source.path, out);
        let driver = if is_intact { read(&root, &store, out) } else { DriverHost::default() };
        Whereabouts {
            host: driver.host,
            standby: driver.standby,
            is_in_etcd: store.kind == StoreKind::Etcd,
            providers: providers.valid,
        }
    });
    found
}

/// False if neither the file nor an overlay can have the table. It spares most runs a parse.
pub fn may_be_declared(source: &Source, inputs: &Inputs) -> bool {
    Texts::read(source, inputs).is_ok_and(|texts| texts.files.text().contains("driver"))
}

#[cfg(test)]
mod tests {
    use std::{fs, sync::Arc};

    use super::*;

    fn registry() -> ProviderRegistry {
        ProviderRegistry::new([Arc::new(executor_process::ProcessFactory) as _])
    }

    fn source(dir: &Path, body: &str) -> Source {
        let head = "run = \"shop\"\nuuid = \"5e0b1c52-7a54-4d0e-9a3b-0d6f4a1e2c77\"\n";
        Source::new(dir.join("cluster.toml"), format!("{head}{body}"))
    }

    #[test]
    fn the_files_and_secrets_of_the_driver_are_found_but_not_those_of_groups() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["notify.py", "data.db"] {
            fs::write(dir.path().join(name), "").unwrap();
        }
        let body = "driver.host = \"me@box:22\"\n\
                    notify = { command = \"python3 ./notify.py\", url = \"env:HOOK\" }\n\
                    group.web.boot = { command = \"cat data.db\", env = { DB = \"file:data.db\" } }";
        let resolved = crate::resolve(&source(dir.path(), body), &Inputs::default(), &registry());
        let driver = resolved.unwrap().driver;
        assert_eq!(driver.host.as_deref(), Some("me@box:22"));
        assert_eq!(Vec::from_iter(driver.files), ["./notify.py"]);
        assert_eq!(Vec::from_iter(driver.secrets), ["env:HOOK".parse().unwrap()]);
    }

    #[test]
    fn a_host_that_is_no_address_or_a_standby_without_etcd_is_refused() {
        for (body, expected) in [
            ("driver.host = \"-oProxyCommand=x\"", "not an SSH address"),
            ("driver.host = \"a b\"", "not an SSH address"),
            ("driver.host = \"me:pw@box\"", "cannot have a password"),
            ("driver.hosts = \"box\"", "unknown key"),
            ("driver = { host = \"a\", standby = [\"b\"] }", "needs the journal in etcd"),
            ("driver = { host = \"a\", standby = [\"a\"] }", "named twice"),
            ("driver = { host = \"a\", standby = [\"-b\"] }", "`standby` is not an SSH address"),
            ("driver.standby = [\"b\"]", "`host`"),
        ] {
            let source = source(Path::new("/"), body);
            let problems = crate::resolve(&source, &Inputs::default(), &registry()).unwrap_err();
            assert!(problems.to_views().iter().any(|it| it.message.contains(expected)), "{body}");
        }
    }

    #[test]
    fn the_host_survives_an_error_in_a_group_but_not_one_in_a_provider() {
        let host = |rest: &str| {
            let source = source(Path::new("/"), &format!("driver.host = \"box\"\n{rest}"));
            whereabouts(&source, &Inputs::default(), &registry()).host
        };
        assert_eq!(host("group.web.count = \"many\"").as_deref(), Some("box"));
        assert_eq!(host("provider.own.kind = \"shh\""), None);
    }
}
