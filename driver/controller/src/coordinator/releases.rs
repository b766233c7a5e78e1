//! Journals a release from its confirmation to its result.

use std::{collections::BTreeMap, sync::Arc};

use checkpoint::{
    model::event::{EventData, Subject},
    store::Commit,
};
use driver_planner::plan::{diff::compare::changed_keys, releases::deploy_in_progress};
use driver_protocol::{
    Edit, RecoveryVerb, Refusal,
    requester::{Frontend, Requester},
};
use executor_secret::document::place_in;
use reconciler_core::{
    desired::{ClusterShape, Origin},
    fold::Fact,
    id::LogicalNodeId,
    reconcile::standing,
    redact::Redacted,
    release::{
        self, Busy, Deploy, KeptShape, Kind, Outcome, Refresh, Release, Stage, after_deploy,
    },
    resource::ResourceFact,
    run_record::RunFact,
    time::Timestamp,
};
use serde::Serialize;

use super::state::Controller;

impl Controller {
    /// Describes a change for the core, and passes that to `decide`.
    fn with_deploy<T>(
        &self,
        (edit, source): (&Edit, &Requester),
        at: Timestamp,
        decide: impl FnOnce(Deploy<'_>) -> T,
    ) -> T {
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
        let refresh = if matches!(edit, Edit::Variables(_)) {
            Some(Refresh::Variables)
        } else {
            matches!(edit, Edit::RollingRestart { .. }).then_some(Refresh::Restart)
        };
        let none = Origin::default();
        let file = if let Edit::File { shape, .. } = edit { shape.origin() } else { &none };
        let keys = &|old: &_, new: &_| changed_keys(old, new, file);
        decide(Deploy {
            kind,
            refresh,
            rollback: None,
            reshapes: false,
            at,
            author,
            note: edit.release_note().unwrap_or(&none.options.release),
            is_file: matches!(edit, Edit::File { .. }),
            is_reload: source.face == Frontend::File,
            is_prepared: false,
            is_room_limited: self.state().is_room_limited(),
            keys,
        })
    }

    /// Returns the number of the release that now prepares for `target`, and the commit that journals it.
    pub(super) fn begin_release(
        &mut self,
        change: (&Edit, &Requester),
        target: &ClusterShape,
        now: Timestamp,
    ) -> Result<(u64, Commit), Refusal> {
        if let Some(release) = &self.shape().origin().releases.preparing {
            return Err(deploy_in_progress(Busy {
                release,
                migration: None,
                unreachable_host: None,
            }));
        }
        let releases = self
            .with_deploy(change, now, |deploy| release::preparing([self.shape(), target], &deploy));
        let number = releases.last_number();
        let mut commit = Commit { at: now, ..Commit::default() };
        // Machines are also prepared for a group that only gets nodes again.
        if let Some(release) =
            releases.preparing.as_ref().filter(|release| !release.groups.is_empty())
        {
            self.report(release, "preparing", &mut commit);
        }
        self.desired.set_releases(releases, &mut commit);
        Ok((number, commit))
    }

    /// The number of the release that is preparing.
    pub fn preparing(&self) -> Option<u64> {
        self.shape().origin().releases.preparing.as_ref().map(|release| release.number)
    }

    /// Ends the release that is preparing, if any. Without a `failure`, it was cancelled.
    pub fn abandon_release(&mut self, failure: Option<&str>, commit: &mut Commit) {
        let Some(release) = self.shape().origin().releases.preparing.clone() else { return };
        let result = failure.map_or("cancelled".to_owned(), |error| format!("failed: {error}"));
        self.report(&release, &result, commit);
        let releases = release::abandoned(self.shape(), failure.map(Redacted::new));
        self.desired.set_releases(releases, commit);
    }

    /// Adds the results that have become final to `commit`, which has the records that decided them.
    pub(super) fn settle_releases(&mut self, commit: &mut Commit) {
        let old = Arc::clone(self.shape());
        if let Some(results) = release::results(&self.cluster, &old) {
            self.store_results(results, commit);
            self.mark_retired(&old);
        }
        let Some(releases) = release::settled(&self.cluster, &old) else { return };
        self.desired.set_releases(releases, commit);
        self.mark_retired(&old);
    }

    /// Records `results`, with an event for each that is new.
    fn store_results(&mut self, results: BTreeMap<u64, Outcome>, commit: &mut Commit) {
        let live = Arc::clone(self.shape());
        for release in &live.origin().releases.list {
            if let Some(result) = results.get(&release.number)
                && self.cluster.result_of(release) != Some(*result)
            {
                self.report(release, result.text_for(release.kind), commit);
            }
        }
        self.cluster.fold_run_record(RunFact::Results(results));
    }

    /// Has the next pass decide the groups that were retiring in `old`.
    pub(super) fn mark_retired(&mut self, old: &ClusterShape) {
        for group in old.origin().releases.retiring.keys() {
            self.cluster.mark_group(group, 0);
        }
    }

    /// Ends the holds of the failures that a deploy retries, and returns their slots.
    pub(super) fn retry_failures(
        &mut self,
        retries: Vec<Fact>,
        who: &str,
        commit: &mut Commit,
    ) -> Vec<LogicalNodeId> {
        let mut slots = Vec::new();
        for fact in retries {
            let subject = if let Fact::ReleasedSlot(slot) = &fact {
                slots.push(slot.clone());
                Subject::Slot(slot.clone())
            } else if let Fact::ReleasedGroup(group) = &fact {
                Subject::Group(group.clone())
            } else {
                continue;
            };
            self.fold(fact, commit.at);
            let text = format!("released by an operator: {who} has applied the file again");
            self.recorder.record(subject, "hold", &text, commit.at, commit);
            self.recorder.attach(EventData::Released, commit);
        }
        slots
    }

    fn report(&mut self, release: &Release, state: &str, commit: &mut Commit) {
        let text = format!("release {} by {}: {state}", release.number, release.author);
        self.recorder.record(Subject::Run, "release", &text, commit.at, commit);
    }

    /// Adds a release to `commit` if the change has given a group of `old` another revision.
    pub(super) fn record_release(
        &mut self,
        change: (&Edit, &Requester),
        old: &ClusterShape,
        (is_prepared, stage): (bool, Option<&Stage>),
        commit: &mut Commit,
    ) {
        let (releases, results) = self.with_deploy(change, commit.at, |deploy| {
            let reshapes = stage.is_some_and(|stage| stage.reshapes);
            let rollback = stage.and_then(|stage| stage.course.rollback());
            let deploy = Deploy { rollback, reshapes, is_prepared, ..deploy };
            after_deploy(&self.cluster, [old, self.shape()], &deploy)
        });
        let has_changed = releases.is_some();
        if let Some(releases) = releases {
            self.desired.set_releases(releases, commit);
        }
        if results != self.cluster.run_record().results {
            self.store_results(results, commit);
        }

        if let Some(stage) = stage {
            let origin = stage.origin_after([old, self.shape()]);
            if origin != *self.shape().origin() {
                self.desired.set_origin(origin, commit);
            }
        }
        if has_changed || matches!(change.0, Edit::File { .. }) {
            self.drop_old_credentials(commit);
        }
    }

    /// Drops the shapes that have a credential which was taken out of the file, so that it can leave the
    /// journal. The one that an open release may need follows when that ends.
    fn drop_old_credentials(&mut self, commit: &mut Commit) {
        let live = self.shape();
        let known = &live.origin().releases;
        let baseline = known.baseline().map(|kept| kept.release);

        let mut releases = known.clone();
        releases
            .shapes
            .retain(|kept| Some(kept.release) == baseline || !has_old_credential(kept, live));
        if releases.shapes.len() < known.shapes.len() {
            self.desired.set_releases(releases, commit);
        }
    }

    /// Ends the pending part of the release, if that is due. Returns true if the next pass has work.
    pub(super) fn conclude_release(&mut self, commit: &mut Commit) -> bool {
        let old = Arc::clone(self.shape());
        let has_converged = || standing(&self.cluster, &old).converged;
        let Some(conclusion) = release::conclusion(&self.cluster, &old, has_converged) else {
            return false;
        };
        let tables = old.origin().releases.pending.iter().flat_map(|pending| pending.tables());
        let tables = tables.collect::<Vec<_>>().join(", ");
        if !tables.is_empty() {
            let text = match conclusion.applied {
                Some(_) => format!("the new nodes have succeeded; applying {tables}"),
                None => format!("the release was cut short; the next `up` applies {tables}"),
            };
            self.recorder.record(Subject::Run, "release", &text, commit.at, commit);
        }
        self.desired.set_aside(conclusion.shape, commit);
        self.drop_old_credentials(commit);
        for (id, action) in conclusion.applied.iter().flat_map(|pending| &pending.deletions) {
            self.cluster.fold_resource(id, ResourceFact::Deletion(Some(*action)), commit.at);
        }
        for id in conclusion.applied.iter().flat_map(|pending| &pending.removed_resources) {
            self.cluster.forget_if_lost(id, commit.at);
        }

        let has_changed = self.shape().generation != old.generation;
        if has_changed {
            self.mark_all();
        }
        has_changed
    }
}

fn has_old_credential(kept: &KeptShape, live: &ClusterShape) -> bool {
    if !has_credential(&kept.shape.with_origin(Origin::default())) {
        return false;
    }

    let mut groups = kept.shape.groups().filter(has_credential);
    groups.any(|old| !live.group(&old.group).is_some_and(has_credential))
        || !has_credential(&live.with_origin(Origin::default()))
}

fn has_credential(value: &impl Serialize) -> bool {
    serde_json::to_value(value).is_ok_and(|document| place_in(&document).is_some())
}
