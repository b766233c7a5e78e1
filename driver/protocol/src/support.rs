//! The support bundles of a run, as `GET /v1/support` returns them.

use std::fs;

use checkpoint::local::{Receipt, paths::StatePaths};
use reconciler_core::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::released;

use crate::explain::{ExplainView, FactView};

/// A support bundle that is still where it was written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct BundleView {
    /// The absolute path.
    pub path: String,
    /// The size of the file.
    pub bytes: u64,
    /// The SHA-256 of the content that was written.
    pub sha256: String,
    /// When it was written.
    pub created: Timestamp,
}

impl BundleView {
    /// The bundles that were made for the run in `paths`, oldest first. This reads files.
    pub fn all(paths: &StatePaths) -> Vec<Self> {
        let is_there = |it: &Receipt| {
            fs::symlink_metadata(&it.path)
                .is_ok_and(|file| it.is_for(&file) && file.len() == it.bytes)
        };
        let view =
            |Receipt { path, bytes, sha256, created, .. }| Self { path, bytes, sha256, created };
        Receipt::all(paths).into_iter().filter(is_there).map(view).collect()
    }

    /// Names the newest bundle in each explanation.
    pub fn explain(paths: &StatePaths, views: &mut [released::ExplainView]) {
        let fact = Self::newest_fact(paths);
        for view in views {
            view.facts.extend(fact.clone());
        }
    }

    #[doc(hidden)]
    pub fn name_newest(paths: &StatePaths, views: &mut [ExplainView]) {
        let fact = Self::newest_fact(paths);
        for view in views {
            view.facts.extend(fact.clone());
        }
    }

    fn newest_fact(paths: &StatePaths) -> Option<FactView> {
        Some(FactView::text("support bundle", Self::all(paths).pop()?.path))
    }
}
