//! Decides what a save needs: a copy, a restart, a build or a new plan.

use std::{sync::Arc, time::Instant};

use driver_client::DriverClient;
use driver_protocol::{Edit, RunView};
use reconciler_core::{
    desired::{ClusterShape, GroupKind},
    id::GroupId,
    observed::Prices,
    plan::{NeedsUp, needs_up},
    tree::CollectTree as _,
};
use tui_inspect::logs;
use tui_session::output::{
    exit::{Exit, Failure},
    print,
};

use super::session::{Session, confirm, ships};
use crate::{
    Paths, WatchError,
    containers::Rest,
    database,
    loops::Verdict,
    report,
    selection::{Groups, names},
    settings,
};

/// Leaves out stopped groups and scheduled jobs, which read their code when they next start.
pub(super) async fn restart(
    link: &DriverClient,
    live: &ClusterShape,
    groups: &Groups,
) -> Result<(), Failure> {
    let runs = |name: &&GroupId| {
        live.group(name).is_some_and(|group| group.count_on() > 0) && live.schedule(name).is_none()
    };
    let subjects = names(groups.iter().filter(runs));
    if !subjects.is_empty() {
        confirm(link, Edit::Restart { subjects }.into()).await?;
    }
    Ok(())
}

/// Refuses a saved file that removes a group or empties a variable, as a half-finished edit does.
///
/// Jobs are left out, because running them again is the purpose of a save in `dev`. So are prices,
/// because a plan that costs money asks.
pub(super) fn check_save(live: &ClusterShape, file: &ClusterShape) -> Result<(), Failure> {
    let jobs = live.groups().filter(|group| group.policy.kind == GroupKind::Job);
    let target = file.with_specs(jobs.map(|job| (job.group.clone(), Arc::clone(&job.spec))));

    match needs_up(live, &target, &Prices::default()) {
        Some(reason @ (NeedsUp::RemovesGroup(_) | NeedsUp::EmptiesVariable { .. })) => {
            let failure = Failure::new(Exit::Refused, format!("the file is not applied: {reason}"));
            Err(failure.hint("to apply it, press Ctrl-C, and run `levelhead dev` again"))
        }
        Some(NeedsUp::EndsOrRepeatsJob(_) | NeedsUp::Rents(_)) | None => Ok(()),
    }
}

impl Session<'_> {
    /// Watches the whole project if it can, to name the saves that reload nothing.
    pub(super) fn watch(&mut self) -> Result<(), Failure> {
        let needed = self.project.scope()?;
        let mut whole = needed.clone();
        whole.others.push(self.project.patterns(&[".".to_owned()])?);
        match self.watcher.set_scope(whole) {
            Err(WatchError::Limit { .. }) => {
                self.watcher.set_scope(needed)?;
                print::note(
                    "warning: the project has too many folders to name the saves that reload nothing",
                );
            }
            result => result?,
        }
        self.report.watching(&self.project, &self.watcher, logs::buffers);
        Ok(())
    }

    /// True for a group that keeps running when its variables change.
    pub(super) fn is_database(&self, name: &GroupId) -> bool {
        let Some(group) = self.context().loaded.shape.group(name) else { return false };
        let has_code =
            self.watcher.scope().groups.contains_key(name) || self.project.syncs.contains_key(name);
        group.policy.kind == reconciler_core::desired::GroupKind::Service
            && (self.outputs.stores.contains(name)
                || (!has_code && database::holds_data(&group.spec)))
    }

    /// Reads the file again. Its notes are shown only if it `has_changed`.
    fn reopen(&mut self, has_changed: bool) -> Result<(), Failure> {
        if self.project.converted_from.is_empty() {
            // A branch without the file must not bring a Procfile's groups in its place.
            driver_config::read(self.target.file).map_err(driver_config::ConfigError::from)?;
        }
        let muted = (!has_changed).then(print::mute);
        let mut project = self.args.open(self.target)?;
        drop(muted);
        if project.context.loaded.shape.uuid != self.context().loaded.shape.uuid {
            let failure = Failure::new(Exit::Invalid, "the file now describes another run");
            return Err(failure.hint("press Ctrl-C, and run `levelhead dev` again"));
        }
        project.context.launcher = self.project.context.launcher.take();
        self.project = project;
        if has_changed { self.watch() } else { Ok(()) }
    }

    /// `files` without those that nodes seem to write.
    pub(super) fn without_generated(&mut self, mut files: Paths) -> Paths {
        let scope = self.watcher.scope();
        files.retain(|file| {
            let restarts = scope.groups.values().any(|patterns| patterns.matches(file));
            if !restarts || scope.config.contains(file) || self.outputs.entries.contains(file) {
                return true;
            }
            let verdict = self.loops.judge(file, Instant::now(), || self.project.is_source(file));
            report::judged(&self.project.name_of(file), verdict);
            verdict == Verdict::Reload
        });
        files
    }

    pub(super) async fn load(&mut self, link: &DriverClient, files: &Paths) -> Result<(), Failure> {
        let scope = self.watcher.scope();
        let is_config = !files.is_disjoint(&scope.config);
        let watching = scope.groups_of(files);
        let mut syncing = Groups::new();
        let mut unused = files.clone();
        unused.retain(|file| {
            let mut is_used = scope.config.contains(file)
                || scope
                    .groups
                    .values()
                    .chain(self.outputs.watcher.scope().groups.values())
                    .any(|patterns| patterns.matches(file));
            for (group, rules) in &self.project.syncs {
                if rules.iter().any(|rule| rule.target_of(file).is_some()) {
                    syncing.insert(group.clone());
                    is_used = true;
                }
            }
            !is_used
        });
        self.report.unused(&self.project, files, &unused);
        let used: Paths = files.difference(&unused).cloned().collect_tree();
        if used.is_empty() {
            return Ok(());
        }
        self.outputs.note_save();
        let Some(live) = self.live() else { return Ok(()) };
        let mut rest = Rest::default();
        // A new image has the files too.
        let is_built = |name: &GroupId| live.group(name).is_some_and(|group| group.spec.is_built());
        syncing.retain(|name| !(watching.contains(name) && is_built(name)));
        for group in &syncing {
            report::saved(&self.project, &used, &format!("copying into {group}"));
            self.containers.note_copy(&live, group);
            self.containers.copy(link, &self.project, group, &used, &mut rest).await?;
        }
        restart(link, &live, &rest.restart).await?;
        if !watching.is_empty() {
            let groups = names(watching.union(&self.unloaded)).join(", ");
            report::saved(&self.project, &used, &format!("reloading {groups}"));
        } else if is_config {
            report::saved(&self.project, &used, "applying it");
        } else if rest.reload.is_empty() {
            return Ok(());
        }
        self.unloaded.extend(watching.into_iter().chain(rest.reload));
        Box::pin(self.reload(link, &live, is_config)).await
    }

    pub(super) async fn load_outputs(
        &mut self,
        link: &DriverClient,
        files: &Paths,
    ) -> Result<(), Failure> {
        let groups = self.outputs.take_outdated(&self.project, files);
        if groups.is_empty() {
            return Ok(());
        }
        let Some(live) = self.live() else { return Ok(()) };
        report::saved(&self.project, files, &format!("reloading {}", names(&groups).join(", ")));
        self.loops.note_reload(Instant::now());
        restart(link, &live, &groups).await
    }

    /// Does the work that no save has caused just now.
    pub(super) async fn catch_up(
        &mut self,
        link: &DriverClient,
        view: &RunView,
    ) -> Result<(), Failure> {
        let paths = self.context().paths.clone();
        let live = || tui_session::known_runs::KnownRun::read(paths.dir()).map(|run| run.shape);
        for group in self.containers.take_outdated(&self.project, view, live) {
            let Some(live) = live() else { break };
            if live.group(&group).is_some_and(|found| found.spec.is_built()) {
                print::note(format!(
                    "a new container of {group} lacks the copied files; building it again"
                ));
                self.unloaded.insert(group);
                Box::pin(self.reload(link, &live, false)).await?;
            } else {
                let mut rest = Rest::default();
                self.containers
                    .copy(link, &self.project, &group, &self.watcher.files(), &mut rest)
                    .await?;
                restart(link, &live, &rest.restart).await?;
            }
        }
        let due = self.loops.take_due(Instant::now());
        if due.is_empty() { Ok(()) } else { Box::pin(self.load(link, &due)).await }
    }

    /// Gives the groups of [`Self::unloaded`] their new code, and with `is_config` all their new settings.
    async fn reload(
        &mut self,
        link: &DriverClient,
        before: &ClusterShape,
        is_config: bool,
    ) -> Result<(), Failure> {
        self.unloaded.retain(|name| before.group(name).is_some_and(|group| group.count > 0));
        let needs_file = |name: &GroupId| {
            is_config || before.group(name).is_some_and(|group| ships(&group.spec))
        };
        let (mut applied, in_place): (Groups, Groups) =
            self.unloaded.iter().cloned().partition(needs_file);
        self.loops.note_reload(Instant::now());
        // These must not wait for the build of another group, nor fail with it.
        restart(link, before, &in_place).await?;
        self.unloaded.clone_from(&applied);
        if !is_config && applied.is_empty() {
            return Ok(());
        }
        if is_config {
            self.outputs.find_stores(&self.project);
        }
        self.reopen(is_config)?;
        Box::pin(self.apply(Some(&applied))).await?;
        self.loops.note_reload(Instant::now());
        let Some(after) = self.live() else { return Ok(()) };
        let secrets = settings::secrets(&self.project);
        for (name, old) in std::mem::replace(&mut self.secrets, secrets) {
            if self.secrets.get(&name).is_none_or(|new| new.to_bytes() == old.to_bytes()) {
                continue;
            }
            if self.is_database(&name) {
                self.report.kept(&name);
            } else {
                applied.insert(name);
            }
        }
        // A new revision replaces its nodes anyway.
        let revision =
            |shape: &ClusterShape, name: &GroupId| shape.group(name).map(|group| group.revision);
        applied.retain(|name| revision(before, name) == revision(&after, name));
        restart(link, &after, &applied).await?;
        self.unloaded.clear();
        Ok(())
    }
}
