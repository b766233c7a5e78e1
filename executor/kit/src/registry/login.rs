//! Finds the user's login for a registry, where `docker login` or `podman login` stored it.

use std::{env, fs::File, io::BufReader, path::PathBuf, time::Duration};

use docker_credential::{CredentialRetrievalError as Error, DockerCredential};
use tokio::sync::oneshot;

use super::{reference::DOCKER_HUB, settings::config_home};

/// A credential helper may wait for a passphrase that nobody types.
const HELPER_TIMEOUT: Duration = Duration::from_secs(20);

/// The name under which the `docker` command stores the login for `host`.
pub fn server(host: &str) -> &str {
    if host == DOCKER_HUB { "https://index.docker.io/v1/" } else { host }
}

/// The login for `host`. The error says why there is none, and never quotes a helper's output.
pub async fn find(host: &str) -> Result<DockerCredential, &'static str> {
    let (sender, receiver) = oneshot::channel();
    let (host, server) = (host.to_owned(), server(host).to_owned());
    // The runtime would wait at exit for a blocking task of its own.
    let lookup = move || {
        let found = docker_credential::get_credential(&server);
        drop(sender.send(found.or_else(|error| in_files(&podman_files(), &host).ok_or(error))));
    };
    let _detached = std::thread::Builder::new().spawn(lookup);
    match tokio::time::timeout(HELPER_TIMEOUT, receiver).await {
        Ok(Ok(found)) => found.map_err(|error| reason(&error)),
        Ok(Err(_)) | Err(_) => Err("Docker's credential helper did not respond"),
    }
}

/// The files in which Podman looks for a login, in its order.
fn podman_files() -> Vec<PathBuf> {
    let variable = |name| env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    if let Some(file) = variable("REGISTRY_AUTH_FILE") {
        return vec![file];
    }
    let user = rustix::process::getuid().as_raw();
    let session = variable("XDG_RUNTIME_DIR").map(|dir| dir.join("containers"));
    let session = session.unwrap_or_else(|| format!("/run/containers/{user}").into());
    let dirs = [session].into_iter().chain(config_home().map(|dir| dir.join("containers")));
    dirs.map(|dir| dir.join("auth.json")).collect()
}

fn in_files(files: &[PathBuf], host: &str) -> Option<DockerCredential> {
    let server = if host == DOCKER_HUB { "docker.io" } else { host };
    files.iter().find_map(|file| {
        docker_credential::get_credential_from_reader(
            BufReader::new(File::open(file).ok()?),
            server,
        )
        .ok()
    })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn login_of_podman_is_found_in_its_first_file_that_has_one() {
        let dir = tempfile::tempdir().unwrap();
        let files = ["missing", "session", "lasting"].map(|name| dir.path().join(name));
        std::fs::write(&files[1], r#"{"auths": {"quay.example": {"auth": "YTpi"}}}"#).unwrap();
        std::fs::write(&files[2], r#"{"auths": {"docker.io": {"auth": "Yzpk"}}}"#).unwrap();
        let login =
            |user: &str, word: &str| DockerCredential::UsernamePassword(user.into(), word.into());
        assert_eq!(in_files(&files, "quay.example"), Some(login("a", "b")));
        assert_eq!(in_files(&files, DOCKER_HUB), Some(login("c", "d")));
        assert_eq!(in_files(&files, "other.example"), None);
    }
}
