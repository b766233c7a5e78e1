//! HTTP routing: the domains of a service, and the machines that listen for them.

use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};
use core::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::desired::{Location, PortSpec};

/// The requests that a service gets from the ingress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpRoute {
    /// Host names in lower case. A first label `*` stands for any one label.
    pub domains: Vec<String>,
    /// The path that requests start with, without a final slash. Empty for all paths.
    pub path: String,
    /// The source of the certificate.
    pub tls: Tls,
}

/// The source of a domain's certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Tls {
    /// The ACME authority, or a local one for names under `localhost`.
    Automatic,
    /// None: the domain is served over plain HTTP.
    Off,
    /// The user's own.
    Files {
        /// The absolute path of the chain, in PEM.
        cert: String,
        /// The absolute path of the private key, in PEM.
        key: String,
    },
}

/// The `[ingress]` table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Ingress {
    /// The hosts that listen. Empty for the driver's machine.
    pub hosts: Vec<Location>,
    /// The address for HTTP.
    pub http: SocketAddr,
    /// The address for HTTPS.
    pub https: SocketAddr,
    /// The certificate authority.
    pub acme: Acme,
}

/// An account at a certificate authority.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Acme {
    /// The contact address.
    pub email: Option<String>,
    /// The URL of the directory. The default is Let's Encrypt.
    pub directory: Option<String>,
    /// The absolute path of a certificate to trust for that URL, in PEM.
    pub ca: Option<String>,
}

impl HttpRoute {
    /// True for a name that only leads to the machine on which it is looked up.
    pub fn is_local(domain: &str) -> bool {
        domain.rsplit('.').next() == Some("localhost")
    }
}

impl Tls {
    pub(super) fn shown(&self) -> Option<String> {
        match self {
            Self::Automatic => None,
            Self::Off => Some("false".into()),
            Self::Files { cert, key } => Some(format!("{{ cert = {cert:?}, key = {key:?} }}")),
        }
    }
}

impl Default for Ingress {
    fn default() -> Self {
        let on = |port| SocketAddr::new(PortSpec::EVERY_ADDRESS, port);
        Self { hosts: Vec::new(), http: on(80), https: on(443), acme: Acme::default() }
    }
}

impl Ingress {
    pub(crate) fn keys(&self) -> impl Iterator<Item = (String, String)> {
        let Self { hosts, http, https, acme: Acme { email, directory, ca } } = self;
        let hosts: Vec<_> = hosts.iter().map(ToString::to_string).collect();
        let text = |value: &Option<String>| value.as_ref().map(|text| format!("{text:?}"));
        let address = |address: &SocketAddr| match address.ip() {
            PortSpec::EVERY_ADDRESS => address.port().to_string(),
            core::net::IpAddr::V4(_) | core::net::IpAddr::V6(_) => format!("\"{address}\""),
        };
        let keys = [
            ("hosts", (!hosts.is_empty()).then(|| format!("{hosts:?}"))),
            ("http", Some(address(http))),
            ("https", Some(address(https))),
            ("acme.email", text(email)),
            ("acme.directory", text(directory)),
            ("acme.ca", text(ca)),
        ];
        keys.into_iter().filter_map(|(key, value)| Some((format!("ingress.{key}"), value?)))
    }
}
