//! The hosts of a file's `ssh` providers, and the options with which each side reaches them.

use std::{collections::BTreeMap, path::Path};

use driver_relocation::keys::{CONFIG, KEY, KNOWN_HOSTS};
use driver_sections::ProviderDecl;
use executor_plugin::ProviderOptions;
use executor_remote::link::{SshOptions, Target};
use reconciler_core::id::ProviderName;
use serde_json::Value;

use crate::{error::InputError, journal::Place};

pub(crate) type Providers = BTreeMap<ProviderName, ProviderDecl>;

const KIND: &str = "ssh";

/// The kind of provider that can be the server itself. The options of such a server are its own, with `kind`.
pub(crate) const CLUSTER: &str = "kubernetes";
/// The settings of `ssh` that describe the user's machine, its keys or its way to the hosts.
const PERSONAL: [&str; 9] = [
    "CertificateFile",
    "GlobalKnownHostsFile",
    "IdentityAgent",
    "IdentityFile",
    "KnownHostsCommand",
    "PKCS11Provider",
    "ProxyCommand",
    "ProxyJump",
    "SecurityKeyProvider",
];

/// A host of an `ssh` provider.
#[derive(Clone)]
pub(crate) struct Host {
    name: String,
    pub(crate) target: Target,
    /// The provider's SSH options.
    pub(crate) options: ProviderOptions,
}

impl Host {
    /// A server that no provider lists any more. Nothing waits long for it, since it is probably gone.
    pub(crate) fn former(providers: &Providers, target: &Target) -> Self {
        let mut options = options_for(providers, target).unwrap_or_default();
        let settings = options.entry("ssh_options".to_owned()).or_insert(Value::Array(Vec::new()));
        if let Some(settings) = settings.as_array_mut() {
            settings.insert(0, "ConnectTimeout=2".into());
        }
        Self { name: target.host().to_owned(), target: target.clone(), options }
    }

    pub(crate) fn place(&self) -> Place {
        Place::Server { target: self.target.clone(), options: self.options.clone() }
    }
}

/// Each host once.
pub(crate) fn all(providers: &Providers) -> Vec<Host> {
    let mut found: Vec<Host> = Vec::new();
    for host in listed(providers) {
        if found.iter().all(|known| known.target != host.target) {
            found.push(host);
        }
    }
    found
}

pub(crate) fn ssh_providers(providers: &Providers) -> impl Iterator<Item = &ProviderName> {
    providers.iter().filter(|(_, decl)| decl.kind == KIND).map(|(name, _)| name)
}

/// The address of each host, once.
pub(crate) fn targets(providers: &Providers) -> Vec<Target> {
    all(providers).into_iter().map(|host| host.target).collect()
}

fn listed(providers: &Providers) -> impl Iterator<Item = Host> {
    providers.values().filter(|decl| decl.kind == KIND).flat_map(|decl| {
        let mut options = decl.options.clone();
        options.retain(|key, _| SshOptions::KEYS.contains(&key.as_str()));
        Target::listed(&decl.options).map(move |(name, target)| Host {
            name,
            target,
            options: options.clone(),
        })
    })
}

/// The options for `target`: those of the provider that lists it, or else of the first one.
pub(crate) fn options_for(providers: &Providers, target: &Target) -> Option<ProviderOptions> {
    let own = listed(providers).find(|host| host.target == *target);
    if own.is_none()
        && let Some((_, decl)) = providers
            .iter()
            .find(|(name, decl)| decl.kind == CLUSTER && name.as_str() == target.to_string())
    {
        let mut options = decl.options.clone();
        options.insert("kind".to_owned(), CLUSTER.into());
        return Some(options);
    }
    own.or_else(|| listed(providers).next()).map(|host| host.options)
}

/// The address that the value of `[driver] host` means.
pub(crate) fn named(providers: &Providers, host: &str) -> Result<Target, InputError> {
    let mut found: Vec<_> = listed(providers)
        .filter(|listed| listed.name == host)
        .map(|listed| listed.target)
        .collect();
    found.sort();
    found.dedup();
    match found.as_slice() {
        [] => host.parse().map_err(|reason| InputError::InvalidHost { reason }),
        [one] => Ok(one.clone()),
        [..] => Err(InputError::AmbiguousHost { name: host.to_owned() }),
    }
}

/// The name of the host at `target`, whichever user logs in there.
pub(crate) fn name_of(providers: &Providers, target: &Target) -> String {
    let same = listed(providers).find(|host| host.target == *target);
    let found = same.or_else(|| listed(providers).find(|host| host.target.host() == target.host()));
    found.map_or_else(|| target.host().to_owned(), |host| host.name)
}

/// The listed host of which `host` is probably a misspelling.
pub(crate) fn similar(providers: &Providers, host: &str) -> Option<String> {
    let names: Vec<_> = listed(providers).map(|listed| listed.name).collect();
    let target: Target = host.parse().ok()?;
    let nearest = driver_config::nearest(target.host(), names.iter().map(String::as_str))?;
    (nearest != target.host()).then(|| nearest.to_owned())
}

/// Makes `providers` log in with the run's files in the server's directory `dir`.
pub(crate) fn for_server(providers: &mut Providers, dir: &Path) -> Result<(), InputError> {
    for (name, ProviderDecl { kind, options, .. }) in providers {
        if kind == KIND {
            use_files_in(dir, options);
            continue;
        }
        for key in ["identity_file", "ssh_config"] {
            if options.get(key).and_then(Value::as_str).is_some_and(|path| !path.starts_with('/')) {
                return Err(InputError::PersonalFile { provider: name.clone(), key });
            }
        }
    }
    Ok(())
}

fn use_files_in(dir: &Path, options: &mut ProviderOptions) {
    for (key, name) in
        [("ssh_config", CONFIG), ("identity_file", KEY), ("known_hosts", KNOWN_HOSTS)]
    {
        options.insert(key.to_owned(), dir.join(name).to_string_lossy().into());
    }
    options.remove("trust_on_first_use");
    let is_personal = |setting: &Value| {
        let name = setting.as_str().and_then(|text| text.split('=').next()).unwrap_or_default();
        PERSONAL.iter().any(|personal| personal.eq_ignore_ascii_case(name.trim()))
    };
    if let Some(Value::Array(settings)) = options.get_mut("ssh_options") {
        settings.retain(|setting| !is_personal(setting));
    }
}

pub(crate) fn is_cluster(options: &ProviderOptions) -> bool {
    options.contains_key("kind")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::failure::{Exit, Failure};

    fn providers(all: &[(&str, &str, Value)]) -> Providers {
        let decl = |(name, kind, options): &(&str, &str, Value)| {
            let options = serde_json::from_value(options.clone()).unwrap();
            (name.parse().unwrap(), ProviderDecl { kind: (*kind).into(), options, capacity: None })
        };
        all.iter().map(decl).collect()
    }

    #[test]
    fn the_host_is_a_name_of_a_provider_or_an_address() {
        let all = providers(&[
            (
                "a",
                "ssh",
                json!({"hosts": ["me@web1", {"name": "db", "address": "me@10.0.0.7:22"}]}),
            ),
            ("b", "ssh", json!({"hosts": ["you@web1"]})),
        ]);
        assert_eq!(named(&all, "db").unwrap().to_string(), "me@10.0.0.7:22");
        assert_eq!(named(&all, "ops@other:2222").unwrap().to_string(), "ops@other:2222");
        assert_eq!(Failure::from(named(&all, "web1").unwrap_err()).exit, Exit::Invalid);
        assert_eq!(Failure::from(named(&all, "other:ssh").unwrap_err()).exit, Exit::Invalid);
    }

    #[test]
    fn a_server_uses_nothing_of_the_users_own_login() {
        let own = json!({
            "hosts": ["web1"], "identity_file": "~/.ssh/id", "trust_on_first_use": true,
            "ssh_options": ["proxyjump =bastion", "ConnectTimeout=3"],
        });
        let mut all = providers(&[("a", "ssh", own)]);
        for_server(&mut all, Path::new("/run")).unwrap();
        let expected = json!({
            "hosts": ["web1"], "identity_file": "/run/id_ed25519", "ssh_config": "/run/config",
            "known_hosts": "/run/known_hosts", "ssh_options": ["ConnectTimeout=3"],
        });
        assert_eq!(all, providers(&[("a", "ssh", expected)]));
        let mut rented = providers(&[("gpu", "vast", json!({"identity_file": "./key"}))]);
        assert_eq!(
            Failure::from(for_server(&mut rented, Path::new("/run")).unwrap_err()).exit,
            Exit::Invalid
        );
    }
}
