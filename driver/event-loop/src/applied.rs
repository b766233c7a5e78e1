//! The providers that are in effect, and whether this machine's config file is up to date.
//!
//! Each machine has its own copy of the file, and the desired state lacks the providers' options.
//! A copy that differs from the applied file is an edit only if it had that content before.
//! Otherwise it may be older.

use std::{collections::BTreeMap, fs, io, path::Path};

use checkpoint::local::paths::StatePaths;
use driver_controller::private_file;
use driver_sections::ProviderDecl;
use executor_plugin::ProviderOptions;
use executor_util::documents::{Documents, Queued};
use reconciler_core::{id::ProviderName, ownership::Capacity, tree::CollectTree as _};
use serde::{Deserialize, Serialize};

const DOCUMENT: &str = "applied.json";
/// Holds the digest that this machine's copy had when it last matched the applied file.
const MATCHED: &str = "applied.here";

/// The config file that was last applied to a run on etcd, as far as the desired state lacks it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Applied {
    digest: String,
    providers: BTreeMap<ProviderName, (String, ProviderOptions, Option<Capacity>)>,
}

impl Applied {
    #[doc(hidden)]
    pub fn new(digest: &str, providers: &BTreeMap<ProviderName, ProviderDecl>) -> Self {
        let stored = |(name, decl): (ProviderName, ProviderDecl)| {
            (name, (decl.kind, decl.options, decl.capacity))
        };
        Self {
            digest: digest.to_owned(),
            providers: providers.clone().into_iter().map(stored).collect_tree(),
        }
    }

    /// Reads it from the state directory `dir`.
    pub fn read(dir: &Path) -> Option<Self> {
        driver_documents::of(&StatePaths::new(dir)).get_json(DOCUMENT).ok()?
    }

    /// The digest of the file.
    pub fn digest(&self) -> &str {
        &self.digest
    }

    /// The providers of the file.
    pub fn providers(self) -> BTreeMap<ProviderName, ProviderDecl> {
        let declared =
            |(name, (kind, options, capacity))| (name, ProviderDecl { kind, options, capacity });
        self.providers.into_iter().map(declared).collect_tree()
    }

    /// True if this machine's copy of the file has had the applied content. `digest` is that of
    /// the copy as it is now, and a match is recorded.
    pub fn has_reached(&self, dir: &Path, digest: &str) -> bool {
        if digest == self.digest && !matched(dir, digest) {
            // Without the record, an edit only needs a `levelhead up`.
            drop(note_match(dir, digest));
        }
        digest == self.digest || matched(dir, &self.digest)
    }

    /// Stores it in the run's `documents`.
    pub(crate) fn write_async(&self, documents: &Documents) -> Queued<()> {
        documents.put_json_async(DOCUMENT, self)
    }

    /// Stores it, and records that it came from this machine's copy. This blocks.
    #[doc(hidden)]
    pub fn write(&self, dir: &Path) -> io::Result<()> {
        driver_documents::of(&StatePaths::new(dir)).put_json(DOCUMENT, self)?;
        note_match(dir, &self.digest)
    }
}

pub(crate) fn matched(dir: &Path, digest: &str) -> bool {
    fs::read(dir.join(MATCHED)).is_ok_and(|found| found == digest.as_bytes())
}

pub(crate) fn note_match(dir: &Path, digest: &str) -> io::Result<()> {
    private_file::replace(&dir.join(MATCHED), digest.as_bytes())
}
