//! The engine that the `docker` command would use: environment variables first, then the current
//! context.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::TlsFiles;

/// The context that stands for `DOCKER_HOST` or the local socket.
const DEFAULT_CONTEXT: &str = "default";

/// The environment variables of the `docker` command.
#[derive(Clone, Debug, Default)]
pub struct CliEnv {
    /// `DOCKER_HOST`.
    host: Option<String>,
    /// `DOCKER_CONTEXT`.
    context: Option<String>,
    /// `DOCKER_CERT_PATH`, or the config directory if `DOCKER_TLS_VERIFY` or `DOCKER_TLS` is set.
    certs: Option<PathBuf>,
    /// `DOCKER_CONFIG`, or `~/.docker`.
    config: Option<PathBuf>,
}

/// An engine address and the setting that it comes from.
#[derive(Clone, Debug)]
pub struct Endpoint {
    pub address: String,
    pub tls: Option<TlsFiles>,
    pub source: String,
}

impl CliEnv {
    /// Reads the environment of this process. An empty variable counts as unset.
    pub fn read() -> Self {
        let var = |name| std::env::var_os(name).filter(|value| !value.is_empty());
        let text = |name| var(name).map(|value| value.to_string_lossy().into_owned());
        let path = |name| var(name).and_then(|value| std::path::absolute(value).ok());
        let config = path("DOCKER_CONFIG").or_else(|| Some(std::env::home_dir()?.join(".docker")));
        let wants_tls = var("DOCKER_TLS_VERIFY").or_else(|| var("DOCKER_TLS")).is_some();
        let certs = path("DOCKER_CERT_PATH").or_else(|| config.clone().filter(|_| wants_tls));
        Self { host: text("DOCKER_HOST"), context: text("DOCKER_CONTEXT"), certs, config }
    }

    /// The endpoint that `DOCKER_HOST` names.
    pub fn host(&self) -> Option<Endpoint> {
        let tls = self.certs.as_deref().map(tls_files);
        Some(Endpoint { address: self.host.clone()?, tls, source: "DOCKER_HOST".to_owned() })
    }

    /// The name of the selected context, unless it is the default one.
    pub(super) fn context_name(&self) -> Option<String> {
        // Like the `docker` command, this ignores a config file that cannot be read.
        let configured = || {
            let config = json(&self.config.as_ref()?.join("config.json")).ok()?;
            Some(config.get("currentContext")?.as_str()?.to_owned())
        };
        let name = self.context.clone().or_else(configured);
        name.filter(|name| !name.is_empty() && name != DEFAULT_CONTEXT)
    }

    /// The endpoint of the context `name`.
    pub(super) fn context(&self, name: &str) -> Result<Endpoint, String> {
        let source = format!("docker context `{}`", name.escape_debug());
        let contexts = self.config.clone().unwrap_or_default().join("contexts");
        let id = hex::encode(Sha256::digest(name.as_bytes()));
        let path = contexts.join("meta").join(&id).join("meta.json");
        let address = json(&path).and_then(|meta| {
            let host = meta.pointer("/Endpoints/docker/Host").and_then(Value::as_str);
            host.map(str::to_owned).ok_or_else(|| io::Error::other("it names no engine"))
        });
        let address = address.map_err(|error| {
            format!(
                "{source} cannot be read: {error}; choose one from `docker context ls`, or set the provider's `host`"
            )
        })?;
        let certs = contexts.join("tls").join(id).join("docker");
        Ok(Endpoint { address, tls: certs.is_dir().then(|| tls_files(&certs)), source })
    }

    #[cfg(test)]
    pub(super) fn with_host(host: Option<&str>) -> Self {
        Self { host: host.map(str::to_owned), ..Self::default() }
    }
}

fn tls_files(dir: &Path) -> TlsFiles {
    TlsFiles { ca: dir.join("ca.pem"), cert: dir.join("cert.pem"), key: dir.join("key.pem") }
}

fn json(path: &Path) -> io::Result<Value> {
    Ok(serde_json::from_slice(&fs::read(path)?)?)
}
