//! Keeps track of the config file that was last applied, so that a reload can tell a change from a new comment.

use std::sync::Arc;

use checkpoint::{
    model::record::{ShapeRow, ShapeSource},
    store::Commit,
};
use reconciler_core::{
    desired::{ClusterShape, Origin},
    id::{Generation, RevisionDigest},
    redact::Redacted,
    time::Timestamp,
};

use super::state::Controller;
use crate::{runtime::reload::watched_file::Content, view::Edit};

/// A digest of everything that `shape` declares.
fn declared(shape: &ClusterShape) -> Option<String> {
    let plain = shape.at_generation(Generation::new(1)).with_origin(Origin::default());
    Some(RevisionDigest::of(&serde_json::to_vec(&plain).ok()?).to_string())
}

impl Controller {
    /// The origin of the live shape once `edit` is applied.
    pub(crate) fn origin_after(&self, edit: &Edit) -> Origin {
        let mut origin = self.shape.origin().clone();
        if let Edit::File { shape, .. } = edit {
            origin.path = shape.origin().path.clone().or(origin.path);
            origin.declared = declared(shape);
        }
        let raises = matches!(edit, Edit::File { .. } | Edit::Counts { .. });
        origin.down = matches!(edit, Edit::Down) || (origin.down && !raises);
        origin
    }

    /// True if `content` declares the same as the file that was last applied.
    pub(crate) fn has_applied(&mut self, content: &Content) -> bool {
        let declared = declared(&content.shape);
        if self.file_digest.as_ref() != Some(&content.digest) {
            return declared.is_some() && self.shape.origin().declared == declared;
        }
        // Older journals have only the digest of the file's bytes.
        if self.shape.origin().declared != declared {
            let mut origin = self.shape.origin().clone();
            origin.declared = declared;
            self.shape = Arc::new(self.shape.with_origin(origin));
        }
        true
    }

    /// Records `digest` as applied without changing the shape; returns the commit, if the digest is new.
    pub(crate) fn record_reformatted(&mut self, digest: &str, now: Timestamp) -> Option<Commit> {
        if self.file_digest.as_deref() == Some(digest) {
            return None;
        }
        self.file_digest = Some(digest.to_owned());
        let row = ShapeRow {
            shape: Arc::clone(&self.shape),
            source: self.source.unwrap_or(ShapeSource::File),
            who: Redacted::new(self.who.as_deref().unwrap_or_default()),
            plan: None,
            file_digest: self.file_digest.clone(),
            at: now,
        };
        Some(Commit { at: now, shape: Some(row), ..Commit::default() })
    }

    /// Forgets the applied file if the run is down, so that the next read of the file applies it.
    pub(crate) fn forget_file_if_down(&mut self) {
        if self.shape.origin().down {
            let mut origin = self.shape.origin().clone();
            (origin.declared, self.file_digest) = (None, None);
            self.shape = Arc::new(self.shape.with_origin(origin));
        }
    }
}
