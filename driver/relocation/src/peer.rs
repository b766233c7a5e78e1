//! Gives a host the list of expelled hosts, or asks it for that list.

use std::{io, path::Path};

use executor_plugin::{
    ProviderEnv, ProviderOptions,
    expelled::{ASK, TELL, UNCHECKED},
    permit::Permit,
};
use executor_remote::link::{Link, SshOptions};
pub use executor_remote::{journal_id, link::Target};
use executor_util::atomic_file::write_private;
use reconciler_core::{
    id::Uuid,
    run_record::{Expulsions, Presence},
};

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
        Ok(output.lines().find_map(|line| serde_json::from_str(line).ok()).unwrap_or_default())
    }
}

/// Keeps drivers out of `state_dir`, and leads checkouts to the server at `address`.
pub fn mark_replaced(state_dir: &Path, address: &str) -> io::Result<()> {
    let target = address.parse::<Target>().map_err(io::Error::other)?;
    let place = Place::Server { target, options: ProviderOptions::new() };
    write_private(&state_dir.join(MARK), &serde_json::to_vec(&place)?)
}
