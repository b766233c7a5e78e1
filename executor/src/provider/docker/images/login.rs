//! Finds the user's login for a registry, where `docker login` stored it.

use std::time::Duration;

use bollard::auth::DockerCredentials;
use docker_credential::{CredentialRetrievalError as Error, DockerCredential};
use tokio::sync::oneshot;

/// The name under which the `docker` command stores the login for Docker Hub.
const DOCKER_HUB: &str = "https://index.docker.io/v1/";
/// A credential helper may wait for a passphrase that nobody types.
const HELPER_TIMEOUT: Duration = Duration::from_secs(20);

/// The login for the registry of one image. It has no `Debug`, so that it cannot be logged.
pub(super) struct Login {
    registry: String,
    /// The error says why there is none, and never quotes a helper's output.
    found: Result<DockerCredentials, &'static str>,
}

impl Login {
    pub(super) async fn find(image: &str) -> Self {
        let registry = registry(image).to_owned();
        let (sender, receiver) = oneshot::channel();
        let server = registry.clone();
        // The runtime would wait at exit for a blocking task of its own.
        let lookup = move || drop(sender.send(docker_credential::get_credential(&server)));
        let _detached = std::thread::Builder::new().spawn(lookup);
        let mut login =
            DockerCredentials { serveraddress: Some(registry.clone()), ..Default::default() };
        let found = match tokio::time::timeout(HELPER_TIMEOUT, receiver).await {
            Ok(Ok(Ok(DockerCredential::UsernamePassword(username, password)))) => {
                (login.username, login.password) = (Some(username), Some(password));
                Ok(login)
            }
            Ok(Ok(Ok(DockerCredential::IdentityToken(token)))) => {
                login.identitytoken = Some(token);
                Ok(login)
            }
            Ok(Ok(Err(error))) => Err(reason(&error)),
            Ok(Err(_)) | Err(_) => Err("Docker's credential helper did not respond"),
        };
        Self { registry, found }
    }

    pub(super) fn credentials(&self) -> Option<DockerCredentials> {
        self.found.clone().ok()
    }

    /// Removes the password or token from a message of the engine.
    pub(super) fn hide(&self, text: String) -> String {
        let secrets = self.found.iter().flat_map(|it| it.password.iter().chain(&it.identitytoken));
        let hide =
            |text: String, secret: &String| text.replace(secret, reconciler_core::redact::MARK);
        secrets.filter(|secret| !secret.is_empty()).fold(text, hide)
    }

    /// What to do after the registry refused a pull.
    pub(super) fn advice(&self) -> String {
        let state = self.found.as_ref().err().unwrap_or(&"Your stored login was sent");
        let server = if self.registry == DOCKER_HUB { "" } else { &self.registry };
        let command = format!("docker login {server}");
        format!(
            "{state}; check the image's name, and if it is private run `{}`",
            command.trim_end()
        )
    }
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

/// The first part of a name is a registry only if it looks like a host.
fn registry(image: &str) -> &str {
    match image.split_once('/') {
        Some(("docker.io" | "index.docker.io" | "registry-1.docker.io", _)) => DOCKER_HUB,
        Some((host, _)) if host.contains(['.', ':']) || host == "localhost" => host,
        Some(_) | None => DOCKER_HUB,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_is_looked_up_only_for_the_images_own_registry() {
        for image in ["redis", "redis:7.2", "library/redis", "docker.io/team/app:1"] {
            assert_eq!(registry(image), DOCKER_HUB, "{image}");
        }
        for host in ["ghcr.io", "localhost", "box:5000", "docker.io.example"] {
            assert_eq!(registry(&format!("{host}/team/app:1")), host);
        }
    }
}
