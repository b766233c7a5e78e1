//! Recomputes the revision digests of records that were stored with another digest version.

use crate::{
    desired::{NodeSpec, revision::VERSION},
    id::RevisionDigest,
    record::node::NodeRecord,
};
use alloc::{collections::BTreeMap, sync::Arc};

/// Recomputes the digests of many records. Consecutive records with equal specs share one digest.
#[derive(Debug, Default)]
pub struct Redigest {
    last: Option<(Arc<NodeSpec>, RevisionDigest)>,
    /// Maps old digests to new ones. An update stores only the digest of its target, not the spec.
    pub renamed: BTreeMap<RevisionDigest, RevisionDigest>,
}

impl Redigest {
    /// Upgrades both attempts of a record to the current version. Returns whether either changed.
    pub fn upgrade(&mut self, record: &mut NodeRecord) -> bool {
        let second_changed =
            record.second.as_mut().is_some_and(|second| self.upgrade(&mut second.record));
        if record.revision_version == VERSION {
            return second_changed;
        }
        let known = self.last.as_ref().filter(|(spec, _)| *spec == record.spec);
        let revision =
            known.map_or_else(|| record.spec.declared().revision(), |(_, revision)| *revision);
        self.last = Some((Arc::clone(&record.spec), revision));
        self.renamed.insert(record.revision, revision);
        record.revision = revision;
        record.revision_version = VERSION;
        true
    }
}
