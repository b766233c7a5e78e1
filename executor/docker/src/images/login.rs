//! The user's login for a registry, in the form that the engine takes.

use bollard::auth::DockerCredentials;
use docker_credential::DockerCredential;
use executor_kit::registry::{login, reference::Reference};

/// The login for the registry of one image. It has no `Debug`, so that it cannot be logged.
pub(super) struct Login {
    host: String,
    /// The error says why there is none.
    found: Result<DockerCredentials, &'static str>,
}

impl Login {
    pub(super) async fn find(image: &str) -> Self {
        let host = Reference::parse(image).host.to_owned();
        let serveraddress = Some(login::server(&host).to_owned());
        let empty = DockerCredentials { serveraddress, ..Default::default() };
        let found = login::find(&host).await.map(|found| match found {
            DockerCredential::UsernamePassword(username, password) => {
                DockerCredentials { username: Some(username), password: Some(password), ..empty }
            }
            DockerCredential::IdentityToken(token) => {
                DockerCredentials { identitytoken: Some(token), ..empty }
            }
        });
        Self { host, found }
    }

    pub(super) fn credentials(&self) -> Option<DockerCredentials> {
        self.found.clone().ok()
    }

    /// Removes the password or token from a message of the engine.
    pub(super) fn hide(&self, text: String) -> String {
        let secrets = self.found.iter().flat_map(|it| it.password.iter().chain(&it.identitytoken));
        let hide =
            |text: String, secret: &String| text.replace(secret, reconciler_model::redact::MARK);
        secrets.filter(|secret| !secret.is_empty()).fold(text, hide)
    }

    /// What to do after the registry refused a pull.
    pub(super) fn advice(&self) -> String {
        login::advice(&self.host, self.found.as_ref().err().copied())
    }
}
