//! The logins for private images. They are options of the provider, so no spec has them, and a
//! changed password replaces no node.

use std::collections::BTreeMap;

use executor_kit::{
    options::OptionReader,
    registry::reference::{DOCKER_HUB, Reference},
};
use reconciler_model::desired::SecretRef;
use serde_json::{Map, Value};

use super::api::{Api, ApiError, Kind};

pub(super) const KEY: &str = "registries";
const HINT: &str =
    r#"for example, registries."ghcr.io" = { username = "me", password = "env:GHCR_TOKEN" }"#;

/// The option that a dotted key belongs to.
pub(super) fn option_name(key: &str) -> &str {
    if key.split('.').next() == Some(KEY) { KEY } else { key }
}

/// The user name and the password for each registry.
#[derive(Clone, Debug, Default)]
pub(super) struct Registries(BTreeMap<String, (String, SecretRef)>);

impl Registries {
    pub(super) fn read(reader: &mut OptionReader<'_>) -> Self {
        // The options have dotted keys, and a host has dots too.
        let mut tables: BTreeMap<&str, Map<String, Value>> = BTreeMap::new();
        let options = reader.options;
        for (key, value) in options.iter().filter(|(key, _)| option_name(key) == KEY) {
            match key.split_once('.').and_then(|(_, rest)| rest.rsplit_once('.')) {
                Some((host, field)) => {
                    tables.entry(host).or_default().insert(field.to_owned(), value.clone());
                }
                None => reader.report(key, "expected a table for each registry", HINT),
            }
        }
        let mut logins = BTreeMap::new();
        for (host, login) in tables {
            match read_login(host, &Value::Object(login)) {
                Ok((host, login)) => drop(logins.insert(host, login)),
                Err(problem) => reader.report(&format!("{KEY}.{host}"), problem, HINT),
            }
        }
        Self(logins)
    }

    /// The `image_login` of a create, if there is a login for the registry of `image`.
    pub(super) fn login(&self, api: &Api, image: &str) -> Result<Option<String>, ApiError> {
        let host = registry(image);
        let Some((username, reference)) = self.0.get(host) else { return Ok(None) };
        let secret = api.secret(&format!("the login to {host}"), reference)?;
        let password = secret.expose().trim();
        if !is_word(password) {
            let text = format!(
                "{reference} cannot be used to log in to {host}, because it is empty or has spaces \
                 or quotes; use an access token"
            );
            return Err(ApiError::new(Kind::Auth, text));
        }
        Ok(Some(format!("-u {username} -p {password} {host}")))
    }

    /// Removes the passwords from `text`, also if an earlier driver sent them.
    pub(super) fn cleaned(&self, api: &Api, text: &str) -> String {
        for (_, reference) in self.0.values() {
            // Reading a secret is what makes it known.
            let _unreadable = api.secret(KEY, reference);
        }
        api.cleaned(text)
    }
}

/// The registry of `image`, as `docker login` names it.
fn registry(image: &str) -> &str {
    let host = Reference::parse(image).host;
    if host == DOCKER_HUB { "docker.io" } else { host }
}

fn read_login(host: &str, login: &Value) -> Result<(String, (String, SecretRef)), &'static str> {
    let image = format!("{host}/image");
    let is_host =
        (host.contains(['.', ':']) || host == "localhost") && !host.contains('/') && is_word(host);
    let username = login["username"].as_str().filter(|it| is_word(it));
    let password = login["password"].as_str().and_then(|it| it.parse().ok());
    if !is_host {
        return Err("must be a host, such as \"ghcr.io\" or \"docker.io\"");
    }
    let username = username.ok_or("needs a `username` without spaces or quotes")?;
    let password =
        password.ok_or("needs a `password` that is a secret reference, env:NAME or file:PATH")?;
    if login.as_object().is_some_and(|keys| keys.len() > 2) {
        return Err("takes only `username` and `password`");
    }
    Ok((registry(&image).to_owned(), (username.to_owned(), password)))
}

/// Vast.ai takes the login as one line of arguments, and documents no quoting.
fn is_word(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|it| it.is_ascii_graphic() && !matches!(it, '"' | '\''))
}
