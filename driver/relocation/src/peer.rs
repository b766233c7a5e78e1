//! Gives a host the list of expelled hosts, and asks it what it knows of the run.

use std::{io, path::Path};

use executor_plugin::{
    ProviderEnv, ProviderOptions,
    expelled::{ASK, TELL, UNCHECKED},
    journal_copy::{CopyDir, CopyInfo},
    permit::Permit,
};
use executor_remote::link::{Link, SshOptions};
pub use executor_remote::{journal_id, link::Target};
use executor_util::atomic_file::write_private;
use reconciler_core::{
    id::Uuid,
    run_record::{Expulsions, Presence},
};
use serde::de::DeserializeOwned;

use crate::place::{MARK, Place};

/// A host of a run, also one that has left its file.
pub struct Peer {
    link: Link,
    env: ProviderEnv,
    root: String,
    run: String,
}

/// Levelhead's directory on the hosts of a provider.
pub fn remote_dir(options: &ProviderOptions) -> &str {
    options.get("remote_dir").and_then(serde_json::Value::as_str).unwrap_or(".levelhead")
}

impl Peer {
    pub fn new(target: Target, options: &ProviderOptions, env: &ProviderEnv, run: Uuid) -> Self {
        let link = Link::new(target, &SshOptions::of(options), env);
        Self { link, env: env.clone(), root: remote_dir(options).to_owned(), run: run.to_string() }
    }

    /// Another host of the provider, which is reached through this one.
    #[must_use]
    pub fn onward(self, target: Target) -> Self {
        Self { link: self.link.onward(target, &self.env), ..self }
    }

    /// Returns once the host has stopped the nodes that `notice` covers, or has refused the login.
    pub async fn tell(&self, permit: &Permit, notice: &Expulsions) -> io::Result<Presence> {
        permit.check().map_err(io::Error::other)?;
        // A driver that was recovered while the host was away has exchanged no keys with it.
        if !self.link.try_login().await? {
            return Ok(Presence::LockedOut);
        }
        let list = serde_json::to_string(notice)?;
        let output = self.link.script(TELL, &[&self.root, &self.run, &list]).await?;
        let is_unchecked = output.lines().any(|line| line == UNCHECKED);
        Ok(if is_unchecked { Presence::LockedOut } else { Presence::Stopped })
    }

    /// True if this machine has the directory that the run has made on the host `name` of `provider`.
    pub async fn was_called(&self, provider: &str, name: &str) -> io::Result<bool> {
        let script = "cd; if test -e \"${1#\"~/\"}/runs/$2/$3/identity\"; then echo; echo levelhead-known; fi";
        let leaf = executor_remote::leaf(provider, name);
        let output = self.link.script(script, &[&self.root, &self.run, &leaf]).await?;
        Ok(output.lines().any(|line| line == "levelhead-known"))
    }

    /// This also works with the key of a replaced driver, which can do nothing else.
    pub async fn ask(&self) -> io::Result<Expulsions> {
        let output = self.link.script(ASK, &[&self.root, &self.run]).await?;
        Ok(first_json(&output).unwrap_or_default())
    }

    /// Describes the host's copy of the journal.
    pub async fn copy_info(&self) -> io::Result<Option<CopyInfo>> {
        let script = "cd; echo; cat \"$1\" 2>/dev/null; exit 0";
        let path = self.copy_dir().info();
        Ok(first_json(&self.link.script(script, &[&path.to_string_lossy()]).await?))
    }

    /// Writes the host's copy of the journal, with its keys, to `to`.
    pub async fn fetch_copy(&self, to: &CopyDir) -> io::Result<()> {
        let from = self.copy_dir();
        for (source, target) in [(from.journal(), to.journal()), (from.keys(), to.keys())] {
            let content = self.link.read_file(&source).await?;
            write_private(&target, &content)?;
        }
        Ok(())
    }

    /// Relative to the login's home, unless `remote_dir` is absolute.
    fn copy_dir(&self) -> CopyDir {
        let root = self.root.strip_prefix("~/").unwrap_or(&self.root);
        CopyDir::of(&Path::new(root).join("runs").join(&self.run))
    }

    /// True if the host has a journal in `state_dir` too, and is not this machine.
    ///
    /// Two machines from one snapshot share every id and key, so this looks for a file that is new.
    pub async fn is_twin(&self, state_dir: &Path) -> io::Result<bool> {
        let token = tempfile::Builder::new().prefix(".starting-").tempfile_in(state_dir)?;
        let script =
            "if test -e \"$1/journal.db\" && ! test -e \"$2\"; then echo; echo levelhead-twin; fi";
        let paths = [state_dir, token.path()].map(Path::to_string_lossy);
        let output = self.link.script(script, &[&paths[0], &paths[1]]).await?;
        Ok(output.lines().any(|line| line == "levelhead-twin"))
    }
}

/// A login's own scripts may print other lines.
fn first_json<T: DeserializeOwned>(output: &str) -> Option<T> {
    output.lines().find_map(|line| serde_json::from_str(line).ok())
}

/// Keeps drivers out of `state_dir`, and leads checkouts to the server at `address`.
pub fn mark_replaced(state_dir: &Path, address: &str) -> io::Result<()> {
    let target = address.parse::<Target>().map_err(io::Error::other)?;
    let place = Place::Server { target, options: ProviderOptions::new() };
    write_private(&state_dir.join(MARK), &serde_json::to_vec(&place)?)
}
