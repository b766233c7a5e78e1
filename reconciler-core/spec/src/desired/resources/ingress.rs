//! HTTP routing: the domains of a service, and the machines that listen for them.

use alloc::{
    boxed::Box,
    collections::BTreeMap,
    format,
    string::{String, ToString},
    vec,
    vec::Vec,
};
use core::net::SocketAddr;

use serde::{Deserialize, Serialize};

use super::keys::{Keys, duration, flag, size, text};
use crate::{
    desired::{Location, PortSpec, SecretRef, compact_serde::is_default},
    id::PlanHash,
    redact::Redacted,
    time::Millis,
};

/// The requests that a service gets from the ingress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpRoute {
    /// Host names in lower case. A first label `*` stands for any one label, and `*` alone for any name.
    pub domains: Vec<String>,
    /// The path that requests start with, without a final slash. Empty for all paths.
    pub path: String,
    /// The source of the certificate.
    pub tls: Tls,
    /// The treatment of its requests by the gateways.
    #[serde(default, skip_serializing_if = "is_default")]
    pub options: Box<HttpOptions>,
    /// The settings for a provider that serves the domains itself.
    #[serde(default, skip_serializing_if = "is_default")]
    pub native: Box<NativeIngress>,
}

/// The keys of a service that only gateways implement.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HttpOptions {
    /// Host names that are redirected to the first exact one of the service.
    pub redirect_from: Vec<String>,
    /// The `USER:PASSWORD` that visitors must give.
    pub basic_auth: Option<SecretRef>,
    /// Keeps a visitor on one node, with a cookie.
    pub sticky: bool,
    /// Removes the service's path from the start of a request's.
    pub strip_path: bool,
    /// Keeps slow visitors from occupying a node.
    pub buffer: bool,
    /// The largest body of a request, in bytes.
    pub max_body: Option<u64>,
    /// How long a node may take to begin its response.
    pub response_timeout: Option<Millis>,
    /// The HTML for the gateways' own answers, by the three digits of their status.
    pub error_pages: BTreeMap<String, String>,
}

/// The `ingress` table of a service on Kubernetes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NativeIngress {
    /// The name of the class of the Ingress.
    pub class: Option<String>,
    /// Its annotations.
    pub annotations: BTreeMap<String, String>,
    /// True if the gateway that served it before a move is to close.
    #[serde(skip_serializing_if = "is_default")]
    pub retires_gateway: bool,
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
    /// The networks whose `X-Forwarded-For` and `X-Forwarded-Proto` are believed, as `IP/LENGTH`.
    #[serde(skip_serializing_if = "is_default")]
    pub trusted_proxies: Vec<String>,
    /// The headers that nodes get from those proxies, and from nobody else. In lower case.
    #[serde(skip_serializing_if = "is_default")]
    pub trusted_headers: Vec<String>,
    /// True if a firewall keeps strangers away from the ports of the nodes.
    #[serde(skip_serializing_if = "is_default")]
    pub firewall: bool,
    /// True if the names under `localhost` are served only to clients on the gateway's machine.
    #[serde(skip_serializing_if = "is_default")]
    pub hides_localhost: bool,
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
    /// The authority's name for a kind of certificate.
    #[serde(skip_serializing_if = "is_default")]
    pub profile: Option<String>,
}

impl HttpRoute {
    /// True if its path is usual for the style sheets and scripts of `pages`.
    #[doc(hidden)]
    pub fn has_assets_of(&self, pages: &Self) -> bool {
        let is_for_assets = |path: &str| {
            path.split('/')
                .any(|part| matches!(part, "static" | "assets" | "build" | "dist" | "css" | "js"))
        };
        is_for_assets(&self.path)
            && !is_for_assets(&pages.path)
            && self.domains.iter().any(|domain| pages.domains.contains(domain))
    }

    /// The domain that takes every name which no service has.
    pub const ANY: &str = "*";

    /// Its domains, and then those that are redirected.
    pub fn names(&self) -> impl Iterator<Item = &String> + Clone {
        self.domains.iter().chain(&self.options.redirect_from)
    }

    /// The domain that `redirect_from` leads to.
    pub fn main_domain(&self) -> Option<&String> {
        self.domains.iter().find(|domain| !domain.starts_with('*'))
    }

    /// True for a name that only leads to the machine on which it is looked up.
    pub fn is_local(domain: &str) -> bool {
        domain.rsplit('.').next() == Some("localhost")
    }

    pub(super) fn keys(&self) -> Keys {
        let HttpOptions {
            redirect_from,
            basic_auth,
            sticky,
            strip_path,
            buffer,
            max_body,
            response_timeout,
            error_pages,
        } = &*self.options;
        let page = |(status, html): (&String, &String)| {
            format!("{status}.html {}", PlanHash::of(html.as_bytes()).short())
        };
        let pages: Vec<_> = error_pages.iter().map(page).collect();
        let annotation = |(name, value): (&String, &String)| format!("{name:?} = {value:?}");
        let annotations: Vec<_> = self.native.annotations.iter().map(annotation).collect();

        // The command of a `cmd:` may have a credential of its own.
        let login = basic_auth.as_ref().map(|reference| Redacted::new(&format!("{reference}")));
        vec![
            ("domains", Some(format!("{:?}", self.domains))),
            ("path", (!self.path.is_empty()).then(|| text(&self.path))),
            ("tls", self.tls.shown()),
            ("redirect_from", (!redirect_from.is_empty()).then(|| format!("{redirect_from:?}"))),
            ("basic_auth", login.map(text)),
            ("sticky", flag(*sticky)),
            ("strip_path", flag(*strip_path)),
            ("buffer", flag(*buffer)),
            ("max_body", max_body.map(size)),
            ("response_timeout", response_timeout.map(duration)),
            ("error_pages", (!pages.is_empty()).then(|| format!("{pages:?}"))),
            ("ingress.gateway", self.native.retires_gateway.then(|| "false".into())),
            ("ingress.class", self.native.class.as_ref().map(text)),
            (
                "ingress.annotations",
                (!annotations.is_empty()).then(|| format!("{{ {} }}", annotations.join(", "))),
            ),
        ]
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
        Self {
            hosts: Vec::new(),
            http: on(80),
            https: on(443),
            acme: Acme::default(),
            trusted_proxies: Vec::new(),
            trusted_headers: Vec::new(),
            firewall: false,
            hides_localhost: false,
        }
    }
}

impl Ingress {
    pub(crate) fn keys(&self) -> impl Iterator<Item = (String, String)> {
        let Self {
            hosts,
            http,
            https,
            acme,
            trusted_proxies,
            trusted_headers,
            firewall,
            hides_localhost,
        } = self;
        let Acme { email, directory, ca, profile } = acme;
        let list = |values: &[String]| (!values.is_empty()).then(|| format!("{values:?}"));
        let hosts: Vec<_> = hosts.iter().map(ToString::to_string).collect();
        let text = |value: &Option<String>| value.as_ref().map(|text| format!("{text:?}"));
        let address = |address: &SocketAddr| match address.ip() {
            PortSpec::EVERY_ADDRESS => address.port().to_string(),
            core::net::IpAddr::V4(_) | core::net::IpAddr::V6(_) => format!("\"{address}\""),
        };
        let keys = [
            ("hosts", list(&hosts)),
            ("http", Some(address(http))),
            ("https", Some(address(https))),
            ("acme.email", text(email)),
            ("acme.directory", text(directory)),
            ("acme.ca", text(ca)),
            ("acme.profile", text(profile)),
            ("trusted_proxies", list(trusted_proxies)),
            ("trusted_headers", list(trusted_headers)),
            ("localhost", hides_localhost.then(|| "this machine only".into())),
            ("firewall", firewall.then(|| "true".into())),
        ];
        keys.into_iter().filter_map(|(key, value)| Some((format!("ingress.{key}"), value?)))
    }
}
