//! Remembers the address of each host that has had a gateway.
//!
//! One edit can take a host out of both `hosts` and the ingress. The driver still has to remove the run's
//! table there, which has the private keys of the site.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
};

use executor_plugin::ProviderEnv;
use executor_remote::link::Target;
use executor_util::{documents::Documents, mutex::locked};
use reconciler_model::{id::RevisionDigest, redact::Redacted};

use super::{hosts::Host, options::Options};

pub(super) struct FormerHosts {
    options: Options,
    env: ProviderEnv,
    documents: Documents,
    /// The hosts that this process has stored.
    stored: Mutex<BTreeSet<Arc<str>>>,
}

impl FormerHosts {
    pub(super) fn new(options: &Options, env: &ProviderEnv) -> Self {
        let documents = Documents::of(&env.state_dir).folder("ssh");
        Self { options: options.clone(), env: env.clone(), documents, stored: Mutex::default() }
    }

    pub(super) fn remember(&self, host: &Host) {
        if locked(&self.stored).insert(Arc::clone(&host.name)) {
            // A table must not wait for a full disk. If the write fails, the next driver repeats it.
            self.documents.put_json_async(&document(&host.name), &host.target).detach();
        }
    }

    /// The host's session ends when the result is dropped.
    pub(super) fn recall(&self, name: &str) -> Result<Option<Host>, Redacted> {
        let target = self.documents.get_json::<Target>(&document(name));
        let target = target.map_err(|error| format!("cannot read its last address: {error}"))?;
        Ok(target.map(|target| Host::new(name, &target, &self.options, &self.env)))
    }
}

fn document(host: &str) -> String {
    format!("{}.target", RevisionDigest::of(host.as_bytes()).short())
}
