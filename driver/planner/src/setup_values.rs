//! Remembers the secrets that each setup ran with, so that a restart repeats it only for other values.
//!
//! A driver's server needs none of this: there, the change that brings a value repeats the setups.

use std::{collections::BTreeMap, fs, path::PathBuf};

use driver_config::fingerprints::fingerprint;
use executor_plugin::Preparation;
use executor_secret::Secrets;
use executor_util::atomic_file::write_private;
use reconciler_core::{
    desired::{ClusterShape, NodeSpec},
    id::RevisionDigest,
};

/// The fingerprint of the values by the setup. `None` if its machines may have had different ones.
type Known = BTreeMap<RevisionDigest, Option<String>>;

#[derive(Default)]
pub struct SetupValues {
    /// `None` on a driver's server.
    pub(crate) file: Option<PathBuf>,
    pub(crate) secrets: Secrets,
}

impl SetupValues {
    /// True unless the setup of `spec` is known to have run with the present values.
    pub(crate) fn may_have_changed(&self, live: &ClusterShape, spec: &NodeSpec) -> bool {
        if self.file.is_none() || spec.setup_secrets().next().is_none() {
            return false;
        }
        let then = self.read().remove(&setup_of(spec)).flatten();
        then.is_none() || then != self.present(live, spec)
    }

    /// Call it before `machines` are prepared. Without the record, a restart only repeats their setups.
    pub fn note(&self, live: &ClusterShape, machines: &[Preparation]) -> std::io::Result<()> {
        let specs = machines.iter().map(|machine| &machine.spec);
        let mut specs = specs.filter(|spec| spec.setup_secrets().next().is_some()).peekable();
        let (Some(file), Some(_)) = (&self.file, specs.peek()) else { return Ok(()) };

        let mut before = self.read();
        let mut known = Known::new();
        for setup in live.needed_specs().map(|spec| setup_of(spec)) {
            known.entry(setup).or_insert_with(|| before.remove(&setup).flatten());
        }
        for spec in specs {
            let setup = setup_of(spec);
            let present = self.present(live, spec);
            let noted = known
                .entry(setup)
                .or_insert_with(|| before.remove(&setup).unwrap_or(present.clone()));
            // A machine that has the directory already keeps what was built with the earlier values.
            if *noted != present {
                *noted = None;
            }
        }
        write_private(file, &serde_json::to_vec(&known)?)
    }

    /// `None` if a value is unknown. A `cmd:` secret is, because its command may block.
    fn present(&self, live: &ClusterShape, spec: &NodeSpec) -> Option<String> {
        let mut values = Vec::new();
        for secret in spec.setup_secrets() {
            if secret.command().is_some() {
                return None;
            }
            values.push(self.secrets.credential(secret).ok()?);
        }
        Some(fingerprint(live.uuid, &values.join("\0")))
    }

    /// A file that is missing or damaged knows no setup.
    fn read(&self) -> Known {
        let text = self.file.as_ref().and_then(|file| fs::read(file).ok());
        text.and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default()
    }
}

fn setup_of(spec: &NodeSpec) -> RevisionDigest {
    let mut words = spec.setup_identity();
    words.extend(spec.source().and_then(|source| source.snapshot));
    RevisionDigest::of(words.join("\0").as_bytes())
}
