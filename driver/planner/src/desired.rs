//! The desired state: the live shape, and the config file that was last applied.
//!
//! The file is tracked so that a reload can distinguish a real change from a new comment.

use std::sync::Arc;

use checkpoint::{
    model::{
        record::{ShapeRow, ShapeSource},
        recovered::Recovered,
    },
    store::Commit,
};
use driver_operations::rollback::shape_of_row;
use driver_protocol::{
    Change, Edit,
    requester::{Frontend, Requester},
};
use reconciler_core::{
    desired::{ClusterShape, DeferredFile, Origin},
    id::{Generation, GroupId, PlanHash, RevisionDigest, RunName, Uuid},
    plan::DeleteVolumes,
    redact::Redacted,
    release::{Kind, Releases, ValuesInUse, after_file},
    run_record::RunRecord,
    time::Timestamp,
};

/// How the config file differs from the one that was last applied.
pub enum FileChange {
    Unchanged,
    /// Only its comments or layout differ. The commit records the new digest.
    Reformatted(Box<Commit>),
    Changed,
}

/// A digest of everything that `shape` declares for the run `uuid`.
fn declared(shape: &ClusterShape, uuid: Uuid) -> Option<String> {
    let mut plain =
        shape.as_written().at_generation(Generation::new(1)).with_origin(Origin::default());
    plain.uuid = uuid;
    Some(RevisionDigest::of(&serde_json::to_vec(&plain).ok()?).to_string())
}

/// True if the run is down once `edit` is applied to `live`.
pub(crate) fn is_down_after(edit: &Edit, live: &ClusterShape) -> bool {
    let raises = matches!(edit, Edit::File { .. } | Edit::Counts { .. });
    matches!(edit, Edit::Down) || (live.origin().down && !raises)
}

/// The most earlier paths that a run remembers. The first users matter most, so later ones are dropped.
const PATHS_MAX: usize = 16;

/// Gives `origin` the path of `file`, and remembers the one that it had.
fn move_to(origin: &mut Origin, file: &Origin) {
    let Some(new) = &file.path else { return };
    if let Some(old) = origin.path.replace(new.clone())
        && old != *new
        && !origin.earlier_paths.contains(&old)
    {
        origin.earlier_paths.truncate(PATHS_MAX - 1);
        origin.earlier_paths.push(old);
    }
}

/// The live shape, with who set it and the config file that it came from.
pub struct Desired {
    shape: Arc<ClusterShape>,
    source: Option<ShapeSource>,
    who: Option<Arc<str>>,
    /// The digest of the file's bytes when it was last applied.
    file_digest: Option<String>,
    /// True while the journal has the shape in the form of an earlier release.
    is_migrated: bool,
}

impl Desired {
    /// Restores the journaled shape. A new run starts with an empty one.
    pub fn restore(recovered: &Recovered, run: RunName, uuid: Uuid) -> Self {
        let row = recovered.shape.as_ref();
        let applied = row.filter(|row| !row.shape.is_blank());
        Self {
            shape: row.map_or_else(|| Arc::new(ClusterShape::empty(run, uuid)), shape_of_row),
            source: applied.map(|row| row.source),
            who: applied.map(|row| row.who.as_str().into()),
            file_digest: recovered.file_digest.clone(),
            is_migrated: false,
        }
    }

    /// Replaces the restored shape with its present form, which the next commit stores.
    pub fn migrate(&mut self, shape: ClusterShape) {
        self.shape = Arc::new(shape);
        self.is_migrated = true;
    }

    /// Adds a migrated shape to `commit`, once.
    pub fn store_migration(&mut self, commit: &mut Commit) {
        if std::mem::take(&mut self.is_migrated) && commit.shape.is_none() {
            commit.shape = Some(self.row(commit.at));
        }
    }

    pub const fn shape(&self) -> &Arc<ClusterShape> {
        &self.shape
    }

    /// The kind of front end that last changed the shape.
    pub const fn source(&self) -> Option<ShapeSource> {
        self.source
    }

    /// The redacted name of the requester who last changed the shape.
    pub const fn who(&self) -> Option<&Arc<str>> {
        self.who.as_ref()
    }

    pub fn file_digest(&self) -> Option<&str> {
        self.file_digest.as_deref()
    }

    /// Makes `target` the live shape, adds its row to `commit` if it differs, and returns the
    /// previous shape.
    pub fn replace(
        &mut self,
        edit: &Edit,
        target: &ClusterShape,
        plan: PlanHash,
        source: &Requester,
        commit: &mut Commit,
    ) -> Arc<ClusterShape> {
        let digest = if let Edit::File { digest, .. } = edit { Some(digest.clone()) } else { None };
        let origin = self.origin_after(edit, target);
        let mut target = self.keeping_failed_updates(edit, source, target.with_origin(origin));
        if let Edit::File { shape, .. } = edit {
            target = target.with_hosts_of_file(shape);
        }
        let reshaped = target.generation != self.shape.generation;
        let file_changed = (digest.is_some() && digest != self.file_digest)
            || (target.origin() != self.shape.origin() && self.source.is_some());
        let failures_changed = target.failed_updates().ne(self.shape.failed_updates());
        let moves_changed = target.volume_moves != self.shape.volume_moves;
        let old = std::mem::replace(&mut self.shape, Arc::new(target));
        if digest.is_some() {
            self.file_digest = digest;
        }
        if reshaped || file_changed || failures_changed || moves_changed {
            let who = Redacted::new(&source.who);
            (self.source, self.who) = (Some(source.face.into()), Some(who.as_str().into()));
            commit.shape = Some(ShapeRow {
                shape: Arc::clone(&self.shape),
                source: source.face.into(),
                who,
                plan: Some(plan),
                file_digest: self.file_digest.clone(),
                at: commit.at,
            });
        }
        old
    }

    /// A person who has raised `stop_grace` in the file expects the next stop to use it.
    fn lengthen_stops(&mut self, change: &Change, before: &ClusterShape, commit: &mut Commit) {
        if self.shape.generation == before.generation {
            return;
        }
        for (name, grace) in &change.stop_graces {
            if self.shape.group(name).is_some_and(|group| group.policy.stop_grace < *grace) {
                let shape = self.shape.with_slots(name, |group| {
                    Arc::make_mut(&mut group.policy).lengthen_stop(*grace);
                });
                let origin = shape.origin().clone();
                self.shape = Arc::new(shape);
                self.set_origin(origin, commit);
            }
        }
    }

    /// Adds to the origin what the options of `change` mean. `before` is the shape that it has replaced.
    pub fn note_options(&mut self, change: &Change, before: &ClusterShape, commit: &mut Commit) {
        self.lengthen_stops(change, before, commit);
        let mut origin = self.shape.origin().clone();

        // The end of `dev` is its `down`, after which nothing of a failed deploy is left to show.
        if change.ends_dev.is_some() && self.shape.failed_updates().next().is_some() {
            self.shape = Arc::new(ClusterShape::clone(&self.shape).with_failed_updates([]));
            self.set_origin(origin.clone(), commit);
        }

        if change.ends_dev.is_some() || origin.down {
            origin.started_by_dev = None;
        }
        if change.ends_dev.is_none() {
            if change.edit == Edit::Down || !origin.down {
                origin.kept_logs.clear();
            }
        } else if origin.down {
            origin.kept_logs.extend(before.counts().into_iter().filter(|(_, count)| *count > 0));
        } else {
            // These stops are no live edits: the next file starts the groups again.
            for (name, declared) in &mut origin.groups {
                let is_off = |shape: &ClusterShape| {
                    shape.group(name).is_some_and(|group| group.power.is_all_off())
                };
                declared.off |= is_off(&self.shape) && !is_off(before);
            }
        }
        if origin.down && change.delete_volumes == DeleteVolumes::All {
            origin.earlier_paths.clear();
            origin.releases.values = ValuesInUse::default();
        }
        if origin != *self.shape.origin() {
            self.set_origin(origin, commit);
        }
    }

    /// Compares the config file with the one that was last applied.
    pub fn compare_file(
        &mut self,
        shape: &ClusterShape,
        digest: &str,
        now: Timestamp,
    ) -> FileChange {
        if self.file_digest() == Some(digest) {
            self.adopt_attempt_limits(shape);
        }
        if !self.has_applied(shape, digest) {
            return FileChange::Changed;
        }
        let commit = self.record_reformatted(shape.origin(), digest, now).map(Box::new);
        commit.map_or(FileChange::Unchanged, FileChange::Reformatted)
    }

    /// Copies `limit_attempts` from a file that is already applied. Release 0.1 did not journal it.
    fn adopt_attempt_limits(&mut self, file: &ClusterShape) {
        let limits =
            |shape: &ClusterShape, group| shape.settings(group).is_some_and(|s| s.limit_attempts);
        for group in file.groups().map(|group| &group.group) {
            if limits(file, group) && !limits(&self.shape, group) {
                let mut settings = self.shape.settings(group).cloned().unwrap_or_default();
                settings.limit_attempts = true;
                self.shape =
                    Arc::new(ClusterShape::clone(&self.shape).with_settings(group, settings));
            }
        }
    }

    /// Copies the failed updates that `edit` does not resolve to `target`.
    fn keeping_failed_updates(
        &self,
        edit: &Edit,
        source: &Requester,
        target: ClusterShape,
    ) -> ClusterShape {
        let mut kept = Vec::new();
        for (name, why) in self.shape.failed_updates() {
            // A count or a stop deploys nothing, so only the revision is compared.
            let revision = |shape: &ClusterShape| shape.group(name).map(|group| group.revision);
            if revision(&self.shape) == revision(&target) && !self.resolves(edit, source, name) {
                kept.push((name.clone(), why.clone()));
            }
        }
        target.with_failed_updates(kept)
    }

    /// True if `edit` accepts the revision that the driver has rolled `group` back to.
    fn resolves(&self, edit: &Edit, source: &Requester, group: &GroupId) -> bool {
        if !matches!(edit, Edit::File { .. }) {
            // Whoever takes the whole run back accepts the groups that the driver took back before.
            return *edit == Edit::Down
                || matches!(edit, Edit::Restore { groups, .. } if groups.is_empty());
        }

        // A reload of the file deploys no code, so it says nothing about a release of code alone.
        let releases = self.shape.origin().releases.list.iter();
        let mut deploys = releases.filter(|release| release.kind == Kind::Deploy).rev();
        let failed = deploys.find_map(|release| release.groups.get(group));
        let is_code_only = failed.is_some_and(|step| step.files.is_some() && step.keys.len() == 1);
        !(is_code_only && source.face == Frontend::File)
    }

    /// Adds `failed` to the live shape, and to the row in `commit` that journals the rollback.
    pub fn note_failed_updates(
        &mut self,
        failed: impl IntoIterator<Item = (GroupId, Redacted)>,
        commit: &mut Commit,
    ) {
        let known = self.shape.failed_updates().map(|(group, why)| (group.clone(), why.clone()));
        let all = known.chain(failed);
        self.shape = Arc::new(ClusterShape::clone(&self.shape).with_failed_updates(all));
        if let Some(row) = &mut commit.shape {
            row.shape = Arc::clone(&self.shape);
        }
    }

    /// Replaces the releases of the live shape, and adds that to `commit`.
    pub fn set_releases(&mut self, releases: Releases, commit: &mut Commit) {
        let mut origin = self.shape.origin().clone();
        origin.releases = releases;
        self.set_origin(origin, commit);
    }

    /// The origin of the live shape once `edit` is applied.
    fn origin_after(&self, edit: &Edit, target: &ClusterShape) -> Origin {
        let mut origin = self.shape.origin().clone();
        if let Edit::File { shape, .. } = edit {
            let file = shape.origin();
            move_to(&mut origin, file);
            origin.started_by_dev.clone_from(&file.started_by_dev);
            origin.declared = declared(shape, self.shape.uuid);
            origin.found_by_path = file.found_by_path;
            origin.deferred = None;
            origin.inputs.clone_from(&file.inputs);
            origin.groups.clone_from(&file.groups);
            origin.clusters.clone_from(&file.clusters);
            origin.defaults.clone_from(&file.defaults);
            origin.migrations = self.shape.migrations_under(shape);
            origin.releases = after_file(origin.releases, shape);
        } else if edit.keeps_workloads() {
            origin.migrations.extend(target.origin().migrations.clone());
        }
        // What `down` or a recovery undoes is no live edit: the next file sets it again.
        if matches!(edit, Edit::Down) {
            origin.groups.clear();
        } else if matches!(edit, Edit::Recover { .. }) {
            let size = |shape: &ClusterShape, name: &GroupId| {
                shape.group(name).map(|group| (group.count, group.count_on()))
            };
            origin.groups.retain(|name, _| size(&self.shape, name) == size(target, name));
        }
        origin.kept_gateways.clone_from(&target.origin().kept_gateways);
        origin.outside_callers.clone_from(&target.origin().outside_callers);
        origin.job_runs.extend(target.origin().job_runs.clone());
        origin.job_runs.retain(|name, _| target.group(name).is_some());
        origin.down = is_down_after(edit, &self.shape);
        origin
    }

    /// True if `shape` declares the same as the file that was last applied.
    fn has_applied(&mut self, shape: &ClusterShape, digest: &str) -> bool {
        let declared = declared(shape, self.shape.uuid);
        if self.file_digest() != Some(digest) {
            let (applied, file) = (self.shape.origin(), &shape.origin().groups);
            let same_groups = applied.groups.iter().all(|(name, it)| file.get(name) == Some(it));
            return declared.is_some() && applied.declared == declared && same_groups;
        }
        // Older journals have only the digest of the file's bytes.
        if self.shape.origin().declared != declared {
            let mut origin = self.shape.origin().clone();
            origin.declared = declared;
            self.shape = Arc::new(self.shape.with_origin(origin));
        }
        true
    }

    /// Records `digest` and the inputs of `file` as applied without changing the shape. Returns the
    /// commit, if they are new.
    fn record_reformatted(
        &mut self,
        file: &Origin,
        digest: &str,
        now: Timestamp,
    ) -> Option<Commit> {
        let mut origin = self.shape.origin().clone();
        if self.file_digest.as_deref() == Some(digest) && origin.inputs == file.inputs {
            return None;
        }
        if origin.inputs != file.inputs {
            // Another machine finds the inputs relative to this path.
            move_to(&mut origin, file);
        }
        origin.inputs.clone_from(&file.inputs);
        origin.clusters.clone_from(&file.clusters);
        origin.defaults.clone_from(&file.defaults);
        self.shape = Arc::new(self.shape.with_origin(origin));
        self.file_digest = Some(digest.to_owned());
        Some(Commit { at: now, shape: Some(self.row(now)), ..Commit::default() })
    }

    /// Records that the migration of `group` is committed. The shape keeps its generation.
    pub fn commit_migration(&mut self, group: &GroupId, generation: u64, commit: &mut Commit) {
        self.shape = Arc::new(self.shape.with_migration_committed(group, generation));
        commit.shape = Some(self.row(commit.at));
    }

    /// Makes `shape` live for a change that no plan made. The last requester stays.
    pub fn set_aside(&mut self, shape: ClusterShape, commit: &mut Commit) {
        self.shape = Arc::new(shape);
        commit.shape = Some(self.row(commit.at));
    }

    /// Adds the live shape to `commit`, with the history of `record` in it.
    pub fn store_with(&self, record: &RunRecord, commit: &mut Commit) {
        let at = commit.at;
        let row = commit.shape.get_or_insert_with(|| self.row(at));
        row.shape = Arc::new(record.carried_by(&self.shape));
    }

    /// The content of the config file that waits for a maintenance window, or was cancelled.
    pub fn deferred(&self) -> Option<&DeferredFile> {
        self.shape.origin().deferred.as_ref()
    }

    /// Replaces [`Self::deferred`], and adds that to `commit`. The shape keeps its generation.
    pub fn set_deferred(&mut self, deferred: Option<DeferredFile>, commit: &mut Commit) {
        let mut origin = self.shape.origin().clone();
        origin.deferred = deferred;
        self.set_origin(origin, commit);
    }

    pub fn set_origin(&mut self, origin: Origin, commit: &mut Commit) {
        self.shape = Arc::new(self.shape.with_origin(origin));
        let at = commit.at;
        let row = commit.shape.get_or_insert_with(|| self.row(at));
        row.shape = Arc::clone(&self.shape);
    }

    /// The row of the live shape, for a change that no plan made.
    fn row(&self, now: Timestamp) -> ShapeRow {
        ShapeRow {
            shape: Arc::clone(&self.shape),
            source: self.source.unwrap_or(ShapeSource::File),
            who: Redacted::new(self.who.as_deref().unwrap_or_default()),
            plan: None,
            file_digest: self.file_digest.clone(),
            at: now,
        }
    }

    /// Forgets the applied file if the run is down, so that the next read of the file applies it.
    pub fn forget_file_if_down(&mut self) {
        if self.shape.origin().down {
            let mut origin = self.shape.origin().clone();
            (origin.declared, origin.deferred, self.file_digest) = (None, None, None);
            self.shape = Arc::new(self.shape.with_origin(origin));
        }
    }
}
