//! Records a confirmed change as a release.

use checkpoint::store::Commit;
use driver_protocol::{
    Edit, RecoveryVerb,
    requester::{Frontend, Requester},
};
use executor_plugin::secret::document::place_in;
use reconciler_core::{
    desired::{ClusterShape, Origin},
    release::{Deploy, Kept, Kind, after_deploy},
};
use serde::Serialize;

use super::state::Controller;
use crate::plan::diff::compare::changed_keys;

impl Controller {
    /// Adds a release to `commit` if `edit` has given a group of `old` another revision.
    pub(super) fn record_release(
        &mut self,
        (edit, source): (&Edit, &Requester),
        old: &ClusterShape,
        commit: &mut Commit,
    ) {
        let goes_back = matches!(
            edit,
            Edit::Rollback { .. }
                | Edit::Restore { .. }
                | Edit::Recover { verb: RecoveryVerb::Rollback, .. }
        );
        let (kind, author) = match (goes_back, source.face == Frontend::Driver) {
            (true, true) => (Kind::AutomaticRollback, "the driver"),
            (true, false) => (Kind::Rollback, source.who.as_str()),
            (false, _) => (Kind::Deploy, source.who.as_str()),
        };
        let none = Origin::default();
        let file = if let Edit::File { shape, .. } = edit { shape.origin() } else { &none };
        let keys = &|old: &_, new: &_| changed_keys(old, new, file);
        let deploy = Deploy { kind, at: commit.at, author, note: &file.options.release, keys };
        if let Some(mut releases) = after_deploy(&self.cluster, [old, self.shape()], &deploy) {
            // A credential that was taken out of the file must not stay in every later shape.
            let has_one = |kept: &Kept| {
                self.shape()
                    .group(&kept.group)
                    .is_some_and(|it| has_credential(&(&it.spec, &it.policy)))
            };
            releases.kept.retain(|kept| !has_credential(kept) || has_one(kept));
            self.desired.set_releases(releases, commit);
        }
    }
}

fn has_credential(value: &impl Serialize) -> bool {
    serde_json::to_value(value).is_ok_and(|document| place_in(&document).is_some())
}
