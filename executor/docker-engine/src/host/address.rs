//! The address of an engine: reading it from the options, and choosing among the settings that can
//! name it.

use std::{
    fmt,
    net::IpAddr,
    path::{Path, PathBuf},
};

use executor_kit::options::{OptionReader, is_plain};
use executor_plugin::ProviderEnv;
use serde::{Deserialize, Serialize};

use super::cli::{CliEnv, Endpoint};
use crate::fence_file;

/// The socket of the local engine.
const SOCKET: &str = "unix:///var/run/docker.sock";

/// The PEM files for mutual TLS.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TlsFiles {
    pub(crate) ca: PathBuf,
    pub(crate) cert: PathBuf,
    pub key: PathBuf,
}

/// The address and transport of an engine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Host {
    /// A Unix socket.
    Unix(String),
    /// Unencrypted TCP, which is allowed only on the loopback address.
    Plain(String),
    /// TCP with TLS.
    Tls(String, TlsFiles),
}

/// Reads the option `host`.
pub fn read(reader: &mut OptionReader<'_>) -> Option<String> {
    let hint = "for example, \"unix:///var/run/docker.sock\" or \"tcp://build-1:2376\"";
    let host = reader.text("host", hint)?;
    if let Err(message) = address(&host) {
        reader.report("host", message, hint);
    }
    Some(host)
}

/// Reads the option `tls`.
pub fn read_tls(reader: &mut OptionReader<'_>) -> Option<TlsFiles> {
    let members = reader.members("tls");
    if members.is_empty() {
        return None;
    }
    let hint = "set `ca`, `cert` and `key` in `tls`, each to the path of a PEM file";
    for (name, (key, _)) in &members {
        if !["ca", "cert", "key"].contains(name) {
            reader.report(key, "unknown option", hint);
        }
    }
    let file = |name: &str| {
        let text = members.get(name).and_then(|(_, value)| value.as_str());
        text.filter(|text| is_plain(text)).map(PathBuf::from)
    };
    let (ca, cert, key) = (file("ca"), file("cert"), file("key"));
    if let (Some(ca), Some(cert), Some(key)) = (ca, cert, key) {
        return Some(TlsFiles { ca, cert, key });
    }
    reader.report("tls", "`ca`, `cert` or `key` is missing", hint);
    None
}

/// A parsed engine address.
enum Address<'a> {
    Unix,
    Tcp(&'a str),
}

fn address(text: &str) -> Result<Address<'_>, String> {
    if let Some(path) = text.strip_prefix("unix://") {
        let absolute = path.starts_with('/');
        return absolute
            .then_some(Address::Unix)
            .ok_or_else(|| "the path of the socket is not absolute".to_owned());
    }
    match text.strip_prefix("tcp://").or_else(|| text.strip_prefix("https://")) {
        Some(rest) if rest.contains(':') && !rest.contains('/') => Ok(Address::Tcp(rest)),
        Some(_) => Err("the address must have a port and no path".to_owned()),
        None => Err("only unix:// and tcp:// are supported".to_owned()),
    }
}

/// The engine for the options `host` and `tls`, and the setting that chose it.
pub fn resolve(
    host: Option<&str>,
    tls: Option<&TlsFiles>,
    provider_env: &ProviderEnv,
    env: &CliEnv,
) -> Result<(Host, String), String> {
    let local = |source| Endpoint { address: SOCKET.to_owned(), tls: None, source };
    let endpoint = match (named(host, env), env.context_name()) {
        (Some(endpoint), _) => endpoint,
        (None, None) => local("the default".to_owned()),
        // Following the context now would abandon the containers that were made on the local
        // engine.
        (None, Some(name)) if fence_file::predates_contexts(&provider_env.state_dir) => {
            local(format!(
                "the default; this run was started by a version that ignored docker contexts, so `{}` is not used",
                name.escape_debug()
            ))
        }
        (None, Some(name)) => env.context(&name)?,
    };
    Ok((Host::of(&endpoint, tls, &provider_env.base_dir)?, endpoint.source))
}

/// The engine that the option `host` or `DOCKER_HOST` names, if it is valid.
pub fn explicit(host: Option<&str>, tls: Option<&TlsFiles>, env: &CliEnv) -> Option<Host> {
    Host::of(&named(host, env)?, tls, Path::new("")).ok()
}

fn named(host: Option<&str>, env: &CliEnv) -> Option<Endpoint> {
    let option = |address| Endpoint { address, tls: None, source: "the option `host`".to_owned() };
    host.map(str::to_owned).map(option).or_else(|| env.host())
}

impl Host {
    /// `tls` overrides the endpoint's own files. Relative paths start at `base_dir`.
    fn of(endpoint: &Endpoint, tls: Option<&TlsFiles>, base_dir: &Path) -> Result<Self, String> {
        let Endpoint { address: named, source, .. } = endpoint;
        let invalid = |why| format!("{named} (from {source}): {why}; set the provider's `host`");
        let rest = match address(named).map_err(invalid)? {
            Address::Unix => return Ok(Self::Unix(named.clone())),
            Address::Tcp(rest) => rest,
        };
        match tls.or(endpoint.tls.as_ref()) {
            Some(files) => {
                let at = |path: &PathBuf| base_dir.join(path);
                let files =
                    TlsFiles { ca: at(&files.ca), cert: at(&files.cert), key: at(&files.key) };
                Ok(Self::Tls(format!("tcp://{rest}"), files))
            }
            None if is_loopback(rest) => Ok(Self::Plain(format!("tcp://{rest}"))),
            None => Err(format!(
                "tcp://{rest} (from {source}) is on another machine and needs TLS; add `tls` to the provider"
            )),
        }
    }

    /// `HOST:PORT`, unless this is a Unix socket.
    pub(crate) fn authority(&self) -> Option<&str> {
        match self {
            Self::Unix(_) => None,
            Self::Plain(address) | Self::Tls(address, _) => address.strip_prefix("tcp://"),
        }
    }

    /// True if the address names another machine.
    pub fn is_remote(&self) -> bool {
        self.authority().is_some_and(|authority| !is_loopback(authority))
    }

    /// True if the engine's host ports are ports of this machine.
    pub const fn is_here(&self) -> bool {
        matches!(self, Self::Unix(_))
    }

    /// The host name at which this machine reaches ports that are published on `publish`.
    pub fn reached_at(&self, publish: IpAddr) -> String {
        match self {
            Self::Plain(_) | Self::Tls(..) => {
                host_name(self.authority().unwrap_or_default()).to_owned()
            }
            Self::Unix(_) if publish.is_unspecified() && publish.is_ipv6() => "::1".to_owned(),
            Self::Unix(_) if publish.is_unspecified() => "127.0.0.1".to_owned(),
            Self::Unix(_) => publish.to_string(),
        }
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Unix(address) | Self::Plain(address) | Self::Tls(address, _)) = self;
        f.write_str(address)
    }
}

/// The host of `HOST:PORT`, without the brackets of an IPv6 address.
pub(crate) fn host_name(authority: &str) -> &str {
    let host = authority.rsplit_once(':').map_or(authority, |(host, _)| host);
    host.trim_matches(['[', ']'])
}

fn is_loopback(authority: &str) -> bool {
    let host = host_name(authority);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(host: Option<&str>, env: Option<&str>, tls: bool) -> Result<Host, String> {
        let files = TlsFiles { ca: "ca".into(), cert: "cert".into(), key: "/k/key".into() };
        let (state_dir, base_dir) = ("/state".into(), "/base".into());
        let provider_env =
            ProviderEnv { state_dir, base_dir, secrets: executor_secret::Secrets::default() };
        resolve(host, tls.then_some(&files), &provider_env, &CliEnv::with_host(env))
            .map(|(host, _)| host)
    }

    #[test]
    fn the_option_overrides_the_environment_and_the_default() {
        let unix = |path: &str| Ok(Host::Unix(path.to_owned()));
        assert_eq!(chosen(None, None, false), unix("unix:///var/run/docker.sock"));
        assert_eq!(chosen(None, Some("unix:///run/a"), false), unix("unix:///run/a"));
        assert_eq!(chosen(Some("unix:///b"), Some("unix:///a"), false), unix("unix:///b"));
        let files =
            TlsFiles { ca: "/base/ca".into(), cert: "/base/cert".into(), key: "/k/key".into() };
        let tls = Host::Tls("tcp://far:2376".to_owned(), files);
        assert_eq!(chosen(Some("tcp://far:2376"), None, true), Ok(tls));
    }

    /// Access to an engine gives control of its whole machine.
    #[test]
    fn plain_tcp_is_for_this_machine_alone() {
        assert!(chosen(Some("tcp://127.0.0.1:2375"), None, false).is_ok());
        assert!(chosen(Some("tcp://[::1]:2375"), None, false).is_ok());
        assert!(chosen(Some("tcp://far:2375"), None, false).is_err_and(|why| why.contains("tls")));
        assert!(chosen(None, Some("tcp://10.0.0.1:2375"), false).is_err());
    }

    #[test]
    fn other_addresses_are_refused() {
        for bad in ["ssh://a", "far:2376", "tcp://far", "unix://relative", "tcp://a:1/path"] {
            assert!(chosen(Some(bad), None, true).is_err(), "{bad}");
        }
    }

    #[test]
    fn published_ports_are_reached_at_the_engine_host() {
        let any = "0.0.0.0".parse().unwrap();
        let local = chosen(None, None, false).unwrap();
        assert_eq!(local.reached_at(any), "127.0.0.1");
        assert_eq!(local.reached_at("192.168.1.5".parse().unwrap()), "192.168.1.5");
        assert_eq!(chosen(Some("tcp://far:2376"), None, true).unwrap().reached_at(any), "far");
    }
}
