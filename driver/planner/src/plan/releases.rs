//! The parts of a plan that concern releases: a rollback to an earlier one, and the machines that
//! get the code of a new one.

use std::{sync::Arc, time::Duration};

use driver_protocol::{
    Edit, Refusal, RefusalCode, RefusalKind, history::Deploying, refusal::refuse,
};
use executor_plugin::Preparation;
use reconciler_core::{
    desired::{ClusterShape, GroupKind, NodeSpec, RunNodeGroupSpec},
    effect::{EffectFailure, FailureClass},
    hazard::Hazard,
    id::{GroupId, LogicalNodeId},
    observed::ClusterState,
    placement::Forecast,
    release::{self, Busy, NoRollback, Outcome},
};

use crate::state::StateRef;

/// The way to an earlier version that no rollback can restore.
pub(super) const DEPLOY_EARLIER: &str =
    "check out that version, and run `levelhead up --allow newer-release`";

impl StateRef<'_> {
    /// Refuses a rollback of unknown groups, or of a run that is down.
    pub(super) fn check_restorable(&self, groups: &[GroupId]) -> Result<(), Refusal> {
        self.all_known(groups)?;
        if self.shape.origin().down {
            let hint = Some("`levelhead up` starts it with the code that is on disk".to_owned());
            return Err(Refusal {
                hint,
                ..refuse(RefusalKind::Invalid, "the run is down".to_owned())
            });
        }
        Ok(())
    }

    /// Refuses a deploy while another one is preparing, or if it would end a running migration.
    pub(super) fn check_turn(&self, edit: &Edit, target: &ClusterShape) -> Result<(), Refusal> {
        self.refuse_during_backup(target)?;
        if edit.release_note().is_none() {
            return Ok(());
        }
        let Some(busy) = release::busy(self.cluster, self.shape) else { return Ok(()) };
        let is_kept = |old: &Arc<RunNodeGroupSpec>| {
            target.group(&old.group).is_some_and(|new| new.revision == old.revision)
        };
        if busy.migration.is_some() && self.shape.groups().all(is_kept) {
            return Ok(());
        }
        Err(deploy_in_progress(busy))
    }

    /// An update of a group that is stopped would count as done without a start.
    fn refuse_during_backup(&self, target: &ClusterShape) -> Result<(), Refusal> {
        for (task, slot) in self.cluster.run_record().stopped() {
            if let (Some(old), Some(new)) =
                (self.shape.group(&slot.group), target.group(&slot.group))
                && old.revision != new.revision
            {
                let message = format!("{slot} is stopped for a {}", task.action);
                let hint =
                    format!("repeat this when that has ended, or after `levelhead start {slot}`");
                return Err(refuse(RefusalKind::Busy, message).with_hint(hint));
            }
        }
        Ok(())
    }

    /// Refuses a file whose commit another deploy has overtaken.
    pub(super) fn refuse_older_commit(&self, edit: &Edit) -> Result<(), Refusal> {
        let Edit::File { shape, .. } = edit else { return Ok(()) };
        let Some(newer) = release::newer_release(self.shape, shape) else { return Ok(()) };
        let commit = newer.commit.clone().unwrap_or_default();
        let message = format!("release {} has deployed the newer commit {commit}", newer.number);
        Err(Refusal::hazard(Hazard::NewerRelease, message, Vec::new(), "update your checkout")
            .with_code(RefusalCode::NewerRelease { release: newer.number }))
    }

    /// Refuses a file that needs code which no person has deployed.
    pub(super) fn refuse_missing_code(&self, file: &ClusterShape) -> Result<(), Refusal> {
        let Some(group) = file.group_without_code(self.shape) else { return Ok(()) };
        let message = format!(
            "`{}` may need code that no release has; run `levelhead up` to ship it",
            group.group
        );
        Err(refuse(RefusalKind::Invalid, message))
    }
}

pub(super) fn no_rollback(why: &NoRollback) -> Refusal {
    let hint = match why {
        NoRollback::NoRelease
        | NoRollback::Unknown(_)
        | NoRollback::Unapplied(_)
        | NoRollback::NoEarlier(_) => "`levelhead history` lists the releases".to_owned(),
        NoRollback::RolledBack(_) => {
            "to go back further, use `rollback --to` with a number from `levelhead history`"
                .to_owned()
        }
        NoRollback::OtherProvider(group, provider) => {
            format!(
                "to move it back, run `levelhead migrate {group} --to {provider}`, or deploy its earlier file"
            )
        }
        NoRollback::NotKept(_)
        | NoRollback::Unmigrated(..)
        | NoRollback::OnlyJob(_)
        | NoRollback::Undeclared(..)
        | NoRollback::Shape(_) => DEPLOY_EARLIER.to_owned(),
    };
    Refusal { hint: Some(hint), ..refuse(RefusalKind::Invalid, why.to_string()) }
}

pub fn deploy_in_progress(busy: Busy<'_>) -> Refusal {
    let deploying = Box::new(Deploying::from(busy));
    refuse(RefusalKind::Busy, deploying.to_string())
        .with_hint("wait for it; `levelhead status` shows its progress")
        .with_code(RefusalCode::DeployInProgress { deploying })
}

/// The sentences about the variables of `group`, which goes back to `spec` of release `number`.
pub(super) fn variables_note(
    cluster: &ClusterState,
    live: &ClusterShape,
    group: &GroupId,
    spec: &NodeSpec,
    number: Option<u64>,
) -> String {
    let note = secrets_note(live, group, spec, number);
    let values = &live.origin().releases.values;
    if live.group(group).is_none() && !values.current.set_by_hand.is_empty() {
        return format!(
            "{note} Warning: of the later values of `env set`, it gets only those that another group has under the same name. Repeat `env set` for the others."
        );
    }

    let later = live.origin().releases.split_after(number.unwrap_or(0)).1;
    let later = later.iter().filter(|release| release.groups.contains_key(group));
    if !later.clone().any(|release| release.refresh == Some(release::Refresh::Variables)) {
        return note;
    }
    let unfinished = later.clone().find(|release| {
        let step = &release.groups[group];
        release.refresh == Some(release::Refresh::Variables)
            && matches!(cluster.result_of(release), None | Some(Outcome::Superseded))
            && values.staged.is_some()
            && values.on_trial.contains_key(&step.to)
    });
    if let Some(change) = unfinished {
        return format!(
            " Warning: this also undoes the unfinished change of `env` in release {}, with its secrets. Repeat that afterwards to keep it.",
            change.number
        );
    }
    let releases = &live.origin().releases;
    if releases.code_of(group) != releases.code_at(group, number.unwrap_or(0)) {
        return format!("{note} The later changes of `env` stay.");
    }
    let differs = live.group(group).is_some_and(|present| {
        present.spec.boot.env != spec.boot.env
            || !present.spec.boot.secret_env.keys().eq(spec.boot.secret_env.keys())
    });
    if !differs {
        return note;
    }
    format!(
        "{note} Warning: it gets the variables of that release, without the later changes of `env`, until you repeat those or run `up`."
    )
}

fn secrets_note(
    live: &ClusterShape,
    group: &GroupId,
    spec: &NodeSpec,
    number: Option<u64>,
) -> String {
    if spec.all_secrets().secret_env.is_empty() {
        return String::new();
    }
    let newer = release::newer_secrets(live, spec, number.unwrap_or(0));
    let present = live.group(group).map_or(&spec.boot.env, |group| &group.spec.boot.env);
    let older = spec.boot.env.iter().filter(|(name, value)| present.get(*name) != Some(value));
    let older: Vec<_> = older.map(|(name, _)| name.as_str()).collect();
    let note = " Its secrets keep their current values.";
    if newer.is_empty() || older.is_empty() {
        return note.to_owned();
    }
    format!(
        "{note} Warning: this pairs the old value of {} with a secret that may be newer ({}).",
        older.join(", "),
        newer.join(", ")
    )
}

/// Warns if `edit` runs a migration whose code a rollback has taken from the groups that wait for it.
pub(super) fn rerun_notes(live: &ClusterShape, edit: &Edit) -> Vec<(GroupId, String)> {
    let is_run = |job: &GroupId| {
        let is_slot = |name: &str| name.parse().is_ok_and(|slot: LogicalNodeId| slot.group == *job);
        let is_job = |name: &String| name == job.as_str() || is_slot(name);
        matches!(edit, Edit::Restart { subjects } if subjects.iter().any(is_job))
            || matches!(edit, Edit::Run { groups } if groups.contains(job))
    };
    let releases = &live.origin().releases;
    let mut notes = Vec::new();
    for job in live.groups().filter(|job| is_run(&job.group)) {
        let has_left = live.groups().any(|group| {
            group.policy.after.contains_key(&job.group)
                && releases.went_back_without(&group.group, &job.group)
        });
        if has_left
            && release::runs_at_deploy(live, &job.group)
            && let Some(number) = releases.number_of(&job.group, job.revision, u64::MAX)
        {
            let note = format!(
                "Warning: this runs the code of release {number}, because a rollback leaves this job alone. To run other code, check it out and run `up`."
            );
            notes.push((job.group.clone(), note));
        }
    }
    notes
}

/// One request for each machine that will run new code of a group, or a first container of it.
pub(super) fn preparations(
    [base, target]: [&ClusterShape; 2],
    placed: Option<&Forecast>,
) -> Vec<Preparation> {
    let specs = base.needed_specs().chain(target.groups().map(|group| &group.spec));
    let images: Vec<_> = specs.filter_map(|it| it.unpushed_image()).map(str::to_owned).collect();
    let is_shipped = |group: &&Arc<RunNodeGroupSpec>| {
        let spec = &group.spec;
        let before = base.group(&group.group);
        // A host without an engine must show before the nodes of other groups are replaced.
        let needs_engine = spec.shape.image.is_some()
            && before.is_none_or(|before| before.spec.shape.image.is_none())
            && target.placement().pools.get(&spec.provider).is_some_and(|it| !it.sites.is_empty())
            && base.groups().any(|it| it.count > 0);
        (needs_engine
            || spec.source().is_some()
            || spec.unpushed_image().is_some()
            || spec.files().next().is_some())
            && group.count > 0
            && before.is_none_or(|before| before.revision != group.revision || before.count == 0)
    };
    // A shared setup writes to the logs of the first group, and those of a job are read least.
    let (mut all, mut groups) =
        (Vec::new(), target.groups().filter(is_shipped).collect::<Vec<_>>());
    groups.sort_by_key(|group| group.policy.kind == GroupKind::Job);
    for group in groups {
        let specs: Vec<Arc<NodeSpec>> = match placed.and_then(|it| it.nodes.get(&group.group)) {
            Some(nodes) => nodes.keys().map(|at| Arc::new(group.spec.at(at))).collect(),
            None if target.placement().places(&group.group, &group.spec) => Vec::new(),
            None => vec![Arc::clone(&group.spec)],
        };
        all.extend(specs.into_iter().map(|spec| Preparation {
            run: target.uuid,
            group: group.group.clone(),
            spec,
            timeout: Duration::from_millis(group.policy.timeouts.create.get()),
            images: images.clone(),
        }));
    }
    all
}

/// Refuses a plan if a machine could not be prepared. One that was not reached is prepared when
/// its first new node is created.
pub fn check_prepared(failures: Vec<(Preparation, EffectFailure)>) -> Result<(), Refusal> {
    let mut failures = failures.into_iter().filter(|(_, it)| it.class != FailureClass::Unavailable);
    let Some((request, failure)) = failures.next() else { return Ok(()) };
    let (group, site) = (&request.group, request.spec.location().and_then(|at| at.site));
    let place = site.map(|host| format!(" on host {host}")).unwrap_or_default();
    let message = format!("cannot deploy {group}{place}: {}", failure.message);
    let source = request.spec.source();
    let source = source.filter(|source| !source.setup.is_empty() || source.install.is_some());
    let hint = source.map(|source| {
        let boot = &request.spec.boot;
        let names = boot.env.keys().chain(boot.secret_env.keys());
        let withheld = names.filter(|name| *name != "PATH" && !source.setup_env.contains(name));
        setup_hint(group, failure.message.as_str(), withheld)
    });
    Err(Refusal { hint, ..refuse(RefusalKind::Forbidden, message) })
}

/// Most setups fail for other reasons, so `boot.setup_env` is suggested only if the `output` names
/// a variable that the setup did not get.
fn setup_hint<'a>(
    group: &GroupId,
    output: &str,
    mut withheld: impl Iterator<Item = &'a String>,
) -> String {
    let words: Vec<_> = output.split(|c: char| !c.is_alphanumeric() && c != '_').collect();
    let logs = format!("`levelhead logs {group}` shows the output of the setup");
    match withheld.find(|name| words.contains(&name.as_str())) {
        Some(name) => format!("{logs}, which does not get {name} unless `boot.setup_env` lists it"),
        None => logs,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_setup_blames_only_a_variable_that_its_output_names() {
        let withheld = ["PORT".to_owned(), "SECRET_KEY".to_owned()];
        let hint = |output| setup_hint(&"web".parse().unwrap(), output, withheld.iter());
        assert!(!hint("IMPORT error: command 'gcc' failed").contains("setup_env"));
        assert!(hint("KeyError: 'SECRET_KEY'").contains("not get SECRET_KEY unless"));
    }
}
