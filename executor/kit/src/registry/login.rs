//! Finds the user's login for a registry, where `docker login` stored it.

use std::time::Duration;

use docker_credential::{CredentialRetrievalError as Error, DockerCredential};
use tokio::sync::oneshot;

use super::reference::DOCKER_HUB;

/// A credential helper may wait for a passphrase that nobody types.
const HELPER_TIMEOUT: Duration = Duration::from_secs(20);

/// The name under which the `docker` command stores the login for `host`.
pub fn server(host: &str) -> &str {
    if host == DOCKER_HUB { "https://index.docker.io/v1/" } else { host }
}

/// The login for `host`. The error says why there is none, and never quotes a helper's output.
pub async fn find(host: &str) -> Result<DockerCredential, &'static str> {
    let (sender, receiver) = oneshot::channel();
    let server = server(host).to_owned();
    // The runtime would wait at exit for a blocking task of its own.
    let lookup = move || drop(sender.send(docker_credential::get_credential(&server)));
    let _detached = std::thread::Builder::new().spawn(lookup);
    match tokio::time::timeout(HELPER_TIMEOUT, receiver).await {
        Ok(Ok(found)) => found.map_err(|error| reason(&error)),
        Ok(Err(_)) | Err(_) => Err("Docker's credential helper did not respond"),
    }
}

/// What to do after `host` refused a request. `missing` is the error of [`find`], if any.
pub fn advice(host: &str, missing: Option<&str>) -> String {
    let state = missing.unwrap_or("Your stored login was sent");
    let command = format!("docker login {}", if host == DOCKER_HUB { "" } else { host });
    format!("{state}; check the image's name, and if it is private run `{}`", command.trim_end())
}

const fn reason(error: &Error) -> &'static str {
    match error {
        Error::NoCredentialConfigured | Error::ConfigNotFound | Error::ConfigReadError => {
            "No login for its registry was found in Docker's config.json"
        }
        Error::CredentialDecodingError | Error::CredentialMismatchError => {
            "The login in Docker's config.json is invalid"
        }
        Error::HelperFailure { .. } => "Docker's credential helper gave no login for its registry",
        Error::HelperCommunicationError | Error::MalformedHelperResponse => {
            "Docker's credential helper is missing or broken"
        }
    }
}
