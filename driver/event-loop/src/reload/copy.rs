//! Keeps one machine's copy of the config file from undoing what was applied from another.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Duration,
};

use driver_sections::ProviderDecl;
use executor_util::documents::{Documents, Queued};
use reconciler_core::{desired::ClusterShape, id::ProviderName};
use tokio::time::Instant;

use crate::applied::{Applied, matched, note_match};

/// Why a copy is not applied.
pub(super) const BEHIND: &str = "it differs from the file that was last applied from another \
    machine, and may be older; replace it with that file, or run `levelhead up` to apply this one";

/// The delay before the providers are stored again after a failure.
const RETRY: Duration = Duration::from_secs(2);

/// This machine's copy of the file, in a run that several machines share.
pub(super) struct FileCopy {
    dir: PathBuf,
    /// The digest of the file whose providers the other machines know, or are being given.
    published: Option<String>,
    /// The write of those providers, until its result is taken.
    publishing: Option<Queued<()>>,
    retry_at: Option<Instant>,
    /// The digest of the applied content that the copy was last seen to have.
    matched: Option<String>,
    /// The content that is not an edit: the copy had it at the takeover, or it was applied.
    base: Option<ClusterShape>,
    /// True once the copy has had valid content.
    was_read: bool,
    /// The digest of that content, until the copy is edited.
    inherited: Option<String>,
}

impl FileCopy {
    /// `None` unless the state directory `dir` is shared.
    pub(super) fn of(dir: &Path) -> Option<Self> {
        Documents::of(dir).is_shared().then(|| Self {
            dir: dir.to_owned(),
            published: Applied::read(dir).map(|it| it.digest().to_owned()),
            publishing: None,
            retry_at: None,
            matched: None,
            base: None,
            was_read: false,
            inherited: None,
        })
    }

    /// True if the copy is unread, and never had the content with the digest `applied`.
    pub(super) fn may_be_older(&self, applied: Option<&str>) -> bool {
        let has_matched =
            |digest| self.matched.as_deref() == Some(digest) || matched(&self.dir, digest);
        !self.was_read && applied.is_some_and(|digest| !has_matched(digest))
    }

    /// True if the copy, which has `digest`, was not edited since this driver first read it. Call
    /// it before [`Self::is_behind`].
    pub(super) fn is_inherited(&mut self, digest: &str) -> bool {
        if !self.was_read {
            self.inherited = Some(digest.to_owned());
        }
        self.inherited.take_if(|first| first != digest);
        self.inherited.is_some()
    }

    /// Records that the copy declares `shape`. Returns true if that must not be applied.
    pub(super) fn is_behind(
        &mut self,
        shape: &ClusterShape,
        is_new: bool,
        applied: Option<&str>,
    ) -> bool {
        if !is_new || self.may_be_older(applied) {
            self.base = Some(shape.clone());
        }
        self.was_read = true;
        is_new && self.base.as_ref() == Some(shape)
    }

    /// Records that the copy has the applied content, which declares `shape`.
    pub(super) fn note_match(&mut self, digest: &str, shape: &ClusterShape) {
        if self.matched.as_deref() == Some(digest) {
            return;
        }
        (self.matched, self.base) = (Some(digest.to_owned()), Some(shape.clone()));
        let dir = self.dir.clone();
        let digest = digest.to_owned();
        let noted = Documents::of(&self.dir).submit(move |_| {
            note_match(&dir, &digest).inspect_err(|error| {
                tracing::warn!(%error, "cannot record that the config file is up to date");
            })
        });
        noted.detach();
    }

    /// Gives the other machines the providers of the applied file, unless they have them.
    pub(super) fn publish(
        &mut self,
        digest: &str,
        providers: &BTreeMap<ProviderName, ProviderDecl>,
    ) {
        if let Some(result) = self.publishing.as_mut().and_then(Queued::try_take) {
            self.publishing = None;
            if let Err(error) = result {
                self.published = None;
                self.retry_at = Some(Instant::now() + RETRY);
                tracing::warn!(%error, "cannot share the settings of the providers");
            }
        }
        let is_early = self.retry_at.is_some_and(|at| Instant::now() < at);
        if is_early || self.published.as_deref() == Some(digest) {
            return;
        }
        self.published = Some(digest.to_owned());
        let applied = Applied::new(digest, providers);
        self.publishing = Some(applied.write_async(&Documents::of(&self.dir)));
    }
}
