//! The values that a shape has from env files. No plan shows them, and the journal has markers in their place.

use alloc::{collections::BTreeSet, string::String};

use crate::{
    desired::{ClusterShape, NodeSpec},
    id::RevisionDigest,
    util::tree::CollectTree as _,
};

impl NodeSpec {
    /// Begins the text that stands for a value of an env file.
    #[doc(hidden)]
    pub const ENV_VALUE_MARKER: &str = "{env-file-value ";

    /// True if the spec was read from a journal whose file of values lacks one. No node may start with it.
    #[doc(hidden)]
    pub fn lacks_env_value(&self) -> bool {
        // tidy: reads the stored form of the values of env files
        let mut texts = self.boot.texts().chain(self.shape.labels.values());
        texts.any(|text| text.contains(Self::ENV_VALUE_MARKER))
    }

    /// The digest of a stored spec. One that lacks a value keeps its `stored` digest, and so its nodes.
    #[doc(hidden)]
    pub fn revision_or(&self, stored: RevisionDigest) -> RevisionDigest {
        if self.lacks_env_value() { stored } else { self.revision() }
    }
}

impl ClusterShape {
    /// The values of env files in this shape and in its stored releases, each once.
    #[doc(hidden)]
    pub fn env_file_values(&self) -> impl Iterator<Item = &str> {
        // tidy: reads the stored form of the values of env files
        let kept = self.origin().releases.shapes.iter().map(|kept| &kept.shape);
        let all = kept.chain([self]).flat_map(|shape| &shape.origin().inputs.env_file_values);
        let all: BTreeSet<&str> = all.map(String::as_str).collect_tree();
        all.into_iter().filter(|value| !value.contains(NodeSpec::ENV_VALUE_MARKER))
    }
}
