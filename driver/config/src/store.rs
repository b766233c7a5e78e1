//! The `[store]` table: where the journal is kept.

use std::{
    ops::RangeInclusive,
    path::{Path, PathBuf},
    time::Duration,
};

use checkpoint::etcd::{EncryptionKey, Location, Login, Settings};
use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::reader::{At, Section, wrong_type},
};
use executor_secret::Secrets;
use reconciler_core::desired::SecretRef;

use super::agent::is_host_and_port;
use crate::applied::absolute_path;

/// The allowed lease times, in seconds. etcd grants none below two.
const LEASE_SECONDS: RangeInclusive<u64> = 2..=600;

/// The kinds of store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[non_exhaustive]
pub enum StoreKind {
    /// A file in the state directory.
    #[default]
    Sqlite,
    /// An etcd cluster, which several drivers share.
    Etcd,
}

/// The `[store]` table. The etcd keys may be set for either kind, because a move needs them.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[non_exhaustive]
pub struct StoreConfig {
    /// Where the journal is kept.
    pub kind: StoreKind,
    /// The client URLs of the etcd members.
    pub endpoints: Vec<String>,
    /// The start of every key of the run, without a trailing slash.
    pub prefix: String,
    /// How long a leader that stops responding keeps the run.
    pub lease: Duration,
    /// The absolute path of the authorities to trust.
    pub ca: Option<PathBuf>,
    /// The absolute paths of a client certificate and its key.
    pub client_certificate: Option<(PathBuf, PathBuf)>,
    /// An etcd user and its password.
    pub login: Option<(String, SecretRef)>,
    /// Whether to compact etcd's history.
    pub compact: bool,
    /// The key that encrypts the private keys in etcd and in backups.
    pub encryption_key: Option<SecretRef>,
    /// The directory that relative secret references start at.
    pub base_dir: PathBuf,
}

impl StoreConfig {
    /// The settings of the etcd cluster, whatever the kind. `None` without `endpoints`.
    pub fn settings(&self) -> Option<Settings> {
        self.settings_with(&crate::delivered::secrets(&self.base_dir))
    }

    /// Like [`Self::settings`], and reads the password and the key from `secrets`.
    #[doc(hidden)]
    pub fn settings_with(&self, secrets: &Secrets) -> Option<Settings> {
        let mut settings = Settings::new(self.endpoints.clone(), &self.prefix);
        (settings.lease, settings.compact) = (self.lease, self.compact);
        settings.ca.clone_from(&self.ca);
        settings.client_certificate.clone_from(&self.client_certificate);
        settings.login = self.login.clone().map(|(user, password)| {
            let secrets = secrets.clone();
            Login::new(user, move || {
                let unreadable = |why| format!("cannot read store.password ({password}): {why}");
                secrets.credential(&password).map_err(unreadable)
            })
        });
        settings.encryption_key = self.key_with(secrets.clone());
        (!self.endpoints.is_empty()).then_some(settings)
    }

    /// Reads `encryption_key` when it is needed.
    #[doc(hidden)]
    pub fn key(&self) -> Option<EncryptionKey> {
        self.key_with(crate::delivered::secrets(&self.base_dir))
    }

    fn key_with(&self, secrets: Secrets) -> Option<EncryptionKey> {
        let key = self.encryption_key.clone()?;
        Some(EncryptionKey::new(move || {
            let unreadable = |why| format!("cannot read store.encryption_key ({key}): {why}");
            secrets.credential(&key).map_err(unreadable)
        }))
    }

    /// Describes the difference, if the journal is at `location` and the table names another place.
    pub fn mismatch(&self, location: &Location) -> Option<String> {
        let in_etcd = |prefix: &str| format!("etcd under {prefix}");
        let declared = match self.kind {
            StoreKind::Sqlite => "SQLite".to_owned(),
            StoreKind::Etcd => in_etcd(&self.prefix),
        };
        let actual = if let Location::Etcd(prefix) = location {
            in_etcd(prefix)
        } else {
            (*location == Location::Sqlite).then(|| "SQLite".to_owned())?
        };
        (actual != declared)
            .then(|| format!("the run's journal is in {actual}, but the file says {declared}"))
    }
}

/// Reads the table of the config file at `file`.
pub(crate) fn read(root: &Section<'_>, file: &Path, out: &mut Report) -> StoreConfig {
    let section = root.sub("store", &keys::STORE, out);
    let base_dir = absolute_path(file).parent().map(Path::to_owned).unwrap_or_default();
    let kind = kind(&section, out);
    if kind == StoreKind::Etcd {
        section.require("endpoints", "add `endpoints = [\"https://HOST:2379\"]`", out);
        if root.raw("uuid").is_none() {
            let message = "a run in etcd needs a `uuid`, which is the same on every machine";
            let hint = "add `uuid = \"...\"` at the top: `levelhead status --json` shows that of an \
                        existing run, and `levelhead init --uuid` generates a new one";
            out.push(Diagnostic::new(section.span.clone(), message).hint(hint));
        }
    }
    for (key, other) in
        [("cert", "key"), ("key", "cert"), ("user", "password"), ("password", "user")]
    {
        if section.raw(key).is_some() {
            section.require(other, &format!("set `{key}` and `{other}` together"), out);
        }
    }
    let mut path = |key| Some(base_dir.join(section.text(key, out)?.value));
    let (ca, cert, key) = (path("ca"), path("cert"), path("key"));
    let user = section.text("user", out).map(|user| user.value.to_owned());
    let run = root.raw("run").and_then(|run| run.get_ref().as_str()).unwrap_or_default();
    StoreConfig {
        kind,
        endpoints: endpoints(&section, out),
        prefix: prefix(&section, out).unwrap_or_else(|| format!("/levelhead/{run}")),
        lease: lease(&section, out).unwrap_or(Settings::LEASE),
        ca,
        client_certificate: cert.zip(key),
        login: user.zip(secret(&section, "password", out)),
        compact: compact(&section, out),
        encryption_key: secret(&section, "encryption_key", out),
        base_dir,
    }
}

/// Requires `encryption_key` of a run in etcd whose drivers share a private key.
pub(crate) fn require_key(root: &Section<'_>, has_private_key: bool, out: &mut Report) {
    let section = root.sub_free("store", "[store]", &mut Report::default());
    if has_private_key && kind(&section, &mut Report::default()) == StoreKind::Etcd {
        let hint = "the drivers share a private key for agents, certificates or rented machines; \
                    add `encryption_key = \"file:store.key\"`, and give every machine that file, \
                    made with `(umask 077; openssl rand -hex 32 > store.key)`";
        section.require("encryption_key", hint, out);
    }
}

fn kind(section: &Section<'_>, out: &mut Report) -> StoreKind {
    // A key for backups needs no other setting.
    if section.raw("encryption_key").is_none() || section.raw("endpoints").is_some() {
        section.require("kind", "add `kind = \"etcd\"` or `kind = \"sqlite\"`", out);
    }
    match section.text("kind", out) {
        Some(At { value: "etcd", .. }) => StoreKind::Etcd,
        Some(At { value: "sqlite", .. }) | None => StoreKind::Sqlite,
        Some(At { value, span }) => {
            let message = format!("unknown store kind `{value}`");
            out.push(Diagnostic::new(span, message).hint("use \"sqlite\" or \"etcd\""));
            StoreKind::Sqlite
        }
    }
}

fn endpoints(section: &Section<'_>, out: &mut Report) -> Vec<String> {
    let Some(list) = section.texts("endpoints", out) else { return Vec::new() };
    let hint = "use the client URL of each member, such as \"https://10.0.0.1:2379\"";
    if list.value.is_empty() {
        out.push(Diagnostic::new(list.span, "`endpoints` is empty").hint(hint));
    }
    let tls_key = ["ca", "cert"].into_iter().find(|key| section.raw(key).is_some());
    let check = |At { value, span }: At<&str>| {
        let url = value.trim_end_matches('/');
        let (scheme, address) = url.split_once("://").unwrap_or(("", url));
        if address.contains('@') {
            let wrong = Diagnostic::new(span, "an endpoint must not contain credentials");
            out.push(wrong.label("value hidden").hint("set `user` and `password`").secret());
        } else if !matches!(scheme, "http" | "https") || !is_host_and_port(address) {
            let message = format!("`{value}` is not of the form http[s]://HOST:PORT");
            out.push(Diagnostic::new(span, message).hint(hint));
        } else if let Some(key) = tls_key.filter(|_| scheme == "http") {
            let message = format!("`{key}` is set, but this endpoint does not use TLS");
            out.push(Diagnostic::new(span, message).hint(format!("use \"https://{address}\"")));
        }
        url.to_owned()
    };
    list.value.into_iter().map(check).collect()
}

fn prefix(section: &Section<'_>, out: &mut Report) -> Option<String> {
    let text = section.text("prefix", out)?;
    let prefix = text.value.trim_end_matches('/');
    if prefix.is_empty() || prefix.len() > 200 || !prefix.bytes().all(|b| b.is_ascii_graphic()) {
        let hint = "use up to 200 ASCII characters without spaces, such as \"/levelhead/shop\"";
        out.push(Diagnostic::new(text.span, "the prefix is not valid").hint(hint));
    }
    Some(prefix.to_owned())
}

fn lease(section: &Section<'_>, out: &mut Report) -> Option<Duration> {
    let found = section.duration("lease", out)?;
    let lease = Duration::from_millis(found.value.get());
    if lease.subsec_millis() != 0 || !LEASE_SECONDS.contains(&lease.as_secs()) {
        let message = "`lease` must be whole seconds, from 2s to 10m";
        out.push(Diagnostic::new(found.span, message).hint("the default is \"10s\""));
    }
    Some(lease)
}

fn compact(section: &Section<'_>, out: &mut Report) -> bool {
    let Some(value) = section.raw("compact") else { return true };
    value.get_ref().as_bool().unwrap_or_else(|| {
        out.push(wrong_type(value, "`true` or `false`"));
        true
    })
}

fn secret(section: &Section<'_>, key: &str, out: &mut Report) -> Option<SecretRef> {
    let value = section.raw(key)?;
    let parsed = value.get_ref().as_str().unwrap_or_default().parse::<SecretRef>();
    let report = |error: &reconciler_core::desired::SecretRefError| {
        let hint = "use a reference, \"env:NAME\" or \"file:PATH\", instead of the value";
        let wrong = Diagnostic::new(value.span(), error.to_string());
        out.push(wrong.label("value hidden").hint(hint).secret());
    };
    parsed.inspect_err(report).ok()
}
