//! The SSH key with which instances are reached.
//!
//! The run has its own key. It is attached to each instance through the API, which also works with
//! a team's API key and leaves the account's keys alone.

use std::{
    fs::{self, DirBuilder},
    io,
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
    process::Stdio,
};

use executor_kit::unique::unique_name;
use executor_plugin::atomic_file::write_state;
use serde_json::json;
use tokio::{process::Command, sync::OnceCell};

use super::api::{Api, ApiError, Call, Kind};

#[derive(Debug)]
pub(super) struct Login {
    identity: PathBuf,
    /// The directory with a file for each instance, which holds the key that was attached to it.
    attached: PathBuf,
    public_key: OnceCell<String>,
}

impl Login {
    pub(super) fn new(state_dir: &Path) -> Self {
        let (identity, attached) = (state_dir.join("id_ed25519"), state_dir.join("attached"));
        Self { identity, attached, public_key: OnceCell::new() }
    }

    pub(super) fn identity(&self) -> &Path {
        &self.identity
    }

    /// The public key. The pair is created on first use.
    pub(super) async fn public_key(&self) -> Result<&str, ApiError> {
        let key = self.public_key.get_or_try_init(|| self.load()).await;
        key.map(String::as_str).map_err(|error| {
            let path = self.identity.display();
            let text = format!("cannot create or read the SSH key {path} with ssh-keygen: {error}");
            ApiError::new(Kind::Invalid, text)
        })
    }

    async fn load(&self) -> io::Result<String> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.attached)?;
        if !self.identity.exists() {
            let new = self.identity.with_file_name(unique_name());
            keygen(&["-q", "-t", "ed25519", "-N", "", "-C", "levelhead"], &new).await?;
            fs::File::open(&new)?.sync_all()?;
            fs::remove_file(new.with_extension("pub"))?;
            fs::rename(new, &self.identity)?;
            executor_plugin::mirror::written(&self.identity, &fs::read(&self.identity)?)?;
        }
        keygen(&["-y"], &self.identity).await
    }

    pub(super) async fn is_attached(&self, instance: u64) -> bool {
        let Ok(attached) = fs::read_to_string(self.marker(instance)) else { return false };
        self.public_key().await.is_ok_and(|key| key == attached)
    }

    /// Attaches the key, unless that was done before.
    pub(super) async fn attach(&self, api: &Api, instance: u64) -> Result<(), ApiError> {
        // tidy: reads the messages of Vast.ai
        if self.is_attached(instance).await {
            return Ok(());
        }
        let key = self.public_key().await?;
        match api.call(Call::AttachKey(instance), &json!({"ssh_key": key})).await {
            Err(error) if !error.message.as_str().contains("already") => {
                return Err(error.before_sending());
            }
            Ok(_) | Err(_) => {}
        }
        write_state(&self.attached.join(instance.to_string()), key.as_bytes()).map_err(|error| {
            let dir = self.attached.display();
            ApiError::new(Kind::Unsent, format!("cannot write to {dir}: {error}"))
        })
    }

    pub(super) fn forget(&self, instance: u64) {
        let _never_attached = executor_plugin::mirror::remove(&self.marker(instance));
    }

    fn marker(&self, instance: u64) -> PathBuf {
        self.attached.join(instance.to_string())
    }
}

async fn keygen(words: &[&str], file: &Path) -> io::Result<String> {
    let mut command = Command::new("ssh-keygen");
    let output = command.args(words).arg("-f").arg(file).stdin(Stdio::null()).output().await?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    if output.status.success() {
        Ok(text(&output.stdout))
    } else {
        Err(io::Error::other(text(&output.stderr)))
    }
}
