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
use executor_util::documents::Documents;
use serde_json::json;
use tokio::{process::Command, sync::OnceCell};

use super::api::{Api, ApiError, Call, Kind};

const KEY: &str = "id_ed25519";

#[derive(Debug)]
pub(super) struct Login {
    identity: PathBuf,
    documents: Documents,
    public_key: OnceCell<String>,
}

impl Login {
    pub(super) fn new(state_dir: &Path) -> Self {
        let (identity, documents) = (state_dir.join(KEY), Documents::of(state_dir));
        Self { identity, documents, public_key: OnceCell::new() }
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
        // A call that was cancelled may still be writing its key.
        self.documents.flush().await;
        if !self.identity.exists() {
            DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(self.identity.with_file_name(""))?;
            let new = self.identity.with_file_name(unique_name());
            keygen(&["-q", "-t", "ed25519", "-N", "", "-C", "levelhead"], &new).await?;
            let key = fs::read(&new)?;
            fs::remove_file(new.with_extension("pub"))?;
            fs::remove_file(new)?;
            self.documents.submit(move |documents| documents.write_key(KEY, &key)).await?;
        }
        keygen(&["-y"], &self.identity).await
    }

    /// True if the instance accepts the key. One that got an earlier key, which was lost with the
    /// driver's machine, gets the new one.
    pub(super) async fn renew(&self, api: &Api, instance: u64) -> bool {
        let had_key = matches!(self.documents.get(&marker(instance)), Ok(Some(_)));
        had_key && self.attach(api, instance).await.is_ok()
    }

    async fn is_attached(&self, instance: u64) -> bool {
        let Ok(Some(attached)) = self.documents.get(&marker(instance)) else { return false };
        self.public_key().await.is_ok_and(|key| key.as_bytes() == attached)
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
        self.documents.put_async(&marker(instance), key.as_bytes()).await.map_err(|error| {
            ApiError::new(Kind::Unsent, format!("cannot record that the key is attached: {error}"))
        })
    }

    pub(super) async fn forget(&self, instance: u64) {
        // Ids are not used again, so a marker that stays does no harm.
        drop(self.documents.remove_async(&marker(instance)).await);
    }
}

/// The document with the public key that was attached to an instance.
fn marker(instance: u64) -> String {
    format!("attached/{instance}")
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
