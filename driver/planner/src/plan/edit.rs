//! Turns an edit into a target shape. From here on, every kind of edit is planned in the same way.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use driver_config::validate::claims;
use driver_protocol::{Change, Edit, Refusal, RefusalCode, RefusalKind, refusal::refuse};
use reconciler_core::{
    desired::{ClusterShape, DesiredRunState, RunNodeGroupSpec, ShapeError},
    gateways,
    hazard::Hazard,
    id::{GroupId, LogicalNodeId, ResourceName, RevisionDigest},
    job,
    redact::excerpt,
    release,
    tree::CollectTree as _,
};

use crate::{desired::is_down_after, state::StateRef};

/// A group or slot that an edit names.
enum Subject {
    Group(GroupId),
    Slot(LogicalNodeId),
}

/// A requested change of a workload's run state.
#[derive(Clone, Copy)]
pub(super) enum RunStateChange {
    Stop,
    Start,
    Restart,
}

impl StateRef<'_> {
    /// Like [`Self::target`], for a live shape in which nothing is expired.
    pub(super) fn edited(&self, change: &Change) -> Result<Arc<ClusterShape>, Refusal> {
        let (live, edit) = (self.shape, &change.edit);

        let target = match edit {
            Edit::None => return Ok(Arc::clone(live)),
            Edit::CancelDeferred | Edit::Orphans { .. } | Edit::ClearExpiry { .. } => {
                ClusterShape::clone(live)
            }
            Edit::Migrate { group, to } => self.migrated(group, to)?,
            Edit::MoveVolume(request) => self.with_volume_moved(request)?,
            Edit::Hosts { action, hosts, abandon_data } => {
                self.with_hosts(*action, hosts, *abandon_data)?
            }
            Edit::Pause { groups } => return self.may_pause(groups, true),
            Edit::Resume { groups } => return self.may_pause(groups, false),
            Edit::Rollback { groups } => self.rolled_back(groups)?,
            Edit::Restore { groups, .. } => {
                self.check_restorable(groups)?;
                ClusterShape::clone(live)
            }
            Edit::Recover { operation, verb } => match self.recovered(*operation, *verb)? {
                Some(target) => target,
                None => return Ok(Arc::clone(live)),
            },
            Edit::Down => live.emptied(),
            Edit::Counts { counts } => {
                self.all_known(counts.keys())?;
                counts
                    .iter()
                    .try_for_each(|(group, count)| within_autoscale(live, group, *count))?;
                self.refuse_without_resources(counts)?;
                self.refuse_scaled_matrix(counts)?;
                live.with_counts(counts).map_err(|error| invalid(&error))?
            }
            Edit::File { shape, .. } => self.with_file(shape)?,
            Edit::Stop { subjects } => self.with_run_state(subjects, RunStateChange::Stop)?,
            Edit::Start { subjects } => self.with_run_state(subjects, RunStateChange::Start)?,
            Edit::Restart { subjects } => self.with_run_state(subjects, RunStateChange::Restart)?,
            Edit::RollingRestart { subjects } => self.restarted_rolling(subjects)?,
            Edit::Variables(variables) => variables.applied_to(live),
            Edit::Run { groups } => self.run_again(groups)?,
            Edit::Remove { groups } => {
                self.all_known(groups)?;
                let names: BTreeSet<GroupId> = groups.iter().cloned().collect_tree();
                live.without(&names).map_err(|error| still_needed(&error))?
            }
        };
        let target = self.restored(edit, target)?;
        let target = self.with_callers_restarted(target);
        let target = job::with_runs(self.cluster, live, &target, job_flags(edit));
        let target =
            target.with_settings_history(live, |group, revision| self.may_run(group, revision));
        target
            .groups()
            .filter(|group| group.count > 0)
            .try_for_each(|group| refuse_unbuilt(group))?;
        self.refuse_stranding(&target)?;
        self.refuse_during_move(edit, &target)?;
        let target = self.with_placement_checked(target, edit)?;
        // Other edits, and rollbacks in particular, must never be blocked by this check.
        if matches!(edit, Edit::Counts { .. } | Edit::File { .. } | Edit::Variables(_)) {
            self.refuse_unsupported(&target)?;
        } else if matches!(
            edit,
            Edit::Restore { .. } | Edit::Rollback { .. } | Edit::Recover { .. }
        ) {
            self.refuse_exposure(&target)?;
        }
        live.may_become(&target).map_err(|error| invalid(&error))?;
        let mut origin = target.origin().clone();
        origin.down = is_down_after(edit, live);
        origin.kept_gateways = self.kept_gateways(edit, &target)?;
        let clusters = self.providers.fit().clusters();
        origin.outside_callers =
            gateways::outside_callers(live, &target, &|name| clusters.contains(name));

        let is_same = live.same_content(&target)
            && live.volume_moves.open == target.volume_moves.open
            && (origin.down == live.origin().down || !depends_on_down(&target));
        Ok(if is_same { Arc::clone(live) } else { Arc::new(target.with_origin(origin)) })
    }

    fn kept_gateways(
        &self,
        edit: &Edit,
        target: &ClusterShape,
    ) -> Result<BTreeSet<ResourceName>, Refusal> {
        let clusters = self.providers.fit().clusters();
        let is_cluster = &|name: &_| clusters.contains(name);
        if matches!(edit, Edit::File { .. })
            && !edit.allows(Hazard::IngressNotReady)
            && let Some((name, why)) =
                gateways::closed_too_early(self.cluster, self.shape, target, is_cluster)
        {
            let text = format!("closing the gateway would take `{name}` down: {why}");
            let next_step = "correct that first, unless visitors reach the cluster anyway";
            return Err(Refusal::hazard(Hazard::IngressNotReady, text, Vec::new(), next_step));
        }
        Ok(gateways::kept(self.shape, target, is_cluster))
    }

    /// `target` with a restart of the running containers that would keep a stale address.
    fn with_callers_restarted(&self, target: ClusterShape) -> ClusterShape {
        let runs = |name: &&GroupId| {
            self.cluster.group(name).is_some_and(|seen| seen.started() > seen.completed())
        };
        let clusters = self.providers.fit().clusters();
        let pods =
            gateways::callers_left_behind(self.shape, &target, &|name| clusters.contains(name));
        let containers = release::stale_callers([self.shape, &target]);
        if containers.is_empty() && pods.is_empty() {
            return target;
        }
        release::with_restarts(&target, containers.keys().chain(pods.keys()).filter(runs))
    }

    /// True if nodes of `group` run `revision`, or a rollback may restore it.
    fn may_run(&self, group: &GroupId, revision: RevisionDigest) -> bool {
        let declared = self.shape.group(group).map(|declared| declared.revision);
        let prior = self.cluster.rollout(group).and_then(|rollout| rollout.prior.as_ref());
        let compensation = self.operations.get(group).and_then(|open| open.compensation.as_ref());
        let before = compensation.and_then(|compensation| compensation.before.as_ref());
        let records = self.cluster.group(group).into_iter().flat_map(|group| group.records());
        let mut attempts = records.flat_map(|record| record.attempts());
        [declared, prior.map(|prior| prior.revision), before.map(|before| before.revision)]
            .contains(&Some(revision))
            || self.shape.origin().releases.kept_of(group, revision).is_some()
            || attempts.any(|attempt| attempt.revision == revision)
    }

    /// Validates the groups that grow or change against their providers, as for a config file. A
    /// group that is already invalid may still shrink.
    pub(crate) fn refuse_unsupported(&self, target: &ClusterShape) -> Result<(), Refusal> {
        let grows_or_changes = |group: &RunNodeGroupSpec| {
            let live = self.shape.group(&group.group);
            live.is_none_or(|live| live.count < group.count || live.revision != group.revision)
        };
        let (growing, others): (Vec<_>, Vec<_>) =
            target.groups().partition(|group| grows_or_changes(group));
        let found = self
            .providers
            .fit()
            .problems(others.into_iter().chain(growing).map(Arc::as_ref), false);
        let found = found.into_iter().chain(self.providers.fit().overflow_problems(target, false));
        let mut found = found.filter(|(group, _)| grows_or_changes(group));
        let claims_of = |spec: &_| self.cluster.claims_of(target, spec);
        let conflict =
            || claims::conflicts(target, self.providers.fit(), claims_of).into_iter().next();
        let Some((group, problem)) = found.next().or_else(conflict) else {
            return Ok(());
        };
        let message = format!("group `{}`: {}", group.group, problem.message);
        Err(Refusal { hint: problem.hint, ..refuse(RefusalKind::Invalid, message) })
    }

    /// A rollback can leave a group with a network that is no longer declared. Once `down` has removed
    /// that, nothing could create it again.
    fn refuse_without_resources(&self, counts: &BTreeMap<GroupId, u32>) -> Result<(), Refusal> {
        for (name, count) in counts {
            let Some(group) = self.shape.group(name).filter(|group| group.count < *count) else {
                continue;
            };
            for id in group.spec.resources() {
                let stays = self
                    .cluster
                    .resource(&id)
                    .is_some_and(|record| record.holds_data() || !self.shape.origin().down);
                if !stays && !self.shape.resources().contains_key(&id) {
                    let message = format!("`{name}` uses {id}, which is no longer declared");
                    return Err(refuse(RefusalKind::Invalid, message).with_hint("levelhead up"));
                }
            }
        }
        Ok(())
    }

    /// Refuses to return to a release that mounts a host's keys, which earlier versions deployed.
    fn refuse_exposure(&self, target: &ClusterShape) -> Result<(), Refusal> {
        for group in target.groups() {
            let name = &group.group;
            if self.shape.group(name).is_some_and(|live| live.revision == group.revision) {
                continue;
            }
            for provider in target.placement().providers_of(name, &group.spec) {
                if let Some(problem) = self.providers.fit().exposures(provider, &group.spec).pop() {
                    let message = format!("cannot roll back `{name}`: {}", problem.message);
                    let hint = "check out the earlier code, and deploy it without that mount";
                    return Err(refuse(RefusalKind::Invalid, message).with_hint(hint));
                }
            }
        }
        Ok(())
    }

    /// Refuses to change a group that has nodes at an undeclared provider, which could not be
    /// removed.
    fn refuse_stranding(&self, target: &ClusterShape) -> Result<(), Refusal> {
        let changed =
            self.cluster.groups().filter(|(name, _)| self.shape.group(name) != target.group(name));
        let records = changed.flat_map(|(_, group)| group.records());
        let mut owning = records.flat_map(|record| record.attempts()).filter(|one| one.may_own());
        let Some(one) =
            owning.find(|one| !self.providers.capabilities().contains_key(&one.spec.provider))
        else {
            return Ok(());
        };
        let (slot, provider) = (&one.slot, &one.spec.provider);
        let message = format!("{slot} runs on provider `{provider}`, which is not declared");
        let hint = format!("keep [provider.{provider}] in the file until its nodes are gone");
        Err(Refusal { hint: Some(hint), ..refuse(RefusalKind::Forbidden, message) })
    }

    pub(crate) fn all_known<'a>(
        &self,
        groups: impl IntoIterator<Item = &'a GroupId>,
    ) -> Result<(), Refusal> {
        let unknown = groups.into_iter().find(|group| self.shape.group(group).is_none());
        unknown.map_or(Ok(()), |unknown| Err(self.unknown("group", unknown.as_str())))
    }

    pub fn unknown(&self, what: &str, name: &str) -> Refusal {
        let known: Vec<&str> = self.shape.groups().map(|g| g.group.as_str()).collect();
        Refusal {
            hint: Some(format!("the groups are: {}", known.join(", "))),
            ..refuse(RefusalKind::Invalid, format!("there is no {what} `{name}`"))
                .with_code(RefusalCode::UnknownSubject { name: excerpt(name).into_owned() })
        }
    }

    /// The live shape with `change` applied to each of `subjects`.
    fn with_run_state(
        &self,
        subjects: &[String],
        change: RunStateChange,
    ) -> Result<ClusterShape, Refusal> {
        if !matches!(change, RunStateChange::Stop) {
            self.refuse_without_nodes(subjects, change)?;
        }

        let mut powers: BTreeMap<GroupId, DesiredRunState> = BTreeMap::new();
        for name in subjects {
            let subject = self.subject(name)?;
            let group = match &subject {
                Subject::Group(group) => group,
                Subject::Slot(slot) => &slot.group,
            };
            let Some(spec) = self.shape.group(group) else {
                return Err(self.unknown("group", group.as_str()));
            };
            if matches!(change, RunStateChange::Restart) {
                self.refuse_scheduled_restart(group)?;
            }
            let power = powers.entry(group.clone()).or_insert_with(|| spec.power.clone());
            *power = match (&subject, change) {
                (Subject::Group(_), RunStateChange::Stop) => power.switched(true),
                (Subject::Group(_), RunStateChange::Start) => power.switched(false),
                (Subject::Group(_), RunStateChange::Restart) => {
                    started_if_stopped(power, spec.count).restarted()
                }
                (Subject::Slot(slot), RunStateChange::Stop) => {
                    power.switched_slot(slot.index, true, spec.count)
                }
                (Subject::Slot(slot), RunStateChange::Start) => {
                    power.switched_slot(slot.index, false, spec.count)
                }
                (Subject::Slot(slot), RunStateChange::Restart) => {
                    power.switched_slot(slot.index, false, spec.count).restarted_slot(slot.index)
                }
            };
        }
        Ok(self.shape.with_power(powers))
    }

    /// Refuses to start or restart only groups with a count of 0, since nothing would run afterwards.
    pub(super) fn refuse_without_nodes(
        &self,
        subjects: &[String],
        change: RunStateChange,
    ) -> Result<(), Refusal> {
        let is_empty = |name: &String| {
            let group = name.parse().ok().and_then(|name| self.shape.group(&name));
            // `start` lets a stopped group get nodes again, from `autoscale` for example.
            let may_be_stopped = matches!(change, RunStateChange::Restart);
            group.is_some_and(|group| {
                group.count == 0 && (may_be_stopped || !group.power.is_all_off())
            })
        };
        let Some(name) = subjects.first().filter(|_| subjects.iter().all(is_empty)) else {
            return Ok(());
        };

        if self.shape.origin().down {
            return Err(refuse(RefusalKind::Invalid, "the run is down").with_hint("levelhead up"));
        }
        let message = format!("group `{name}` has no nodes");
        Err(refuse(RefusalKind::Invalid, message).with_hint(format!("levelhead scale {name}=1")))
    }

    /// Resolves `name` to a declared group or slot.
    fn subject(&self, name: &str) -> Result<Subject, Refusal> {
        if let Ok(group) = name.parse::<GroupId>()
            && self.shape.group(&group).is_some()
        {
            return Ok(Subject::Group(group));
        }
        match name.parse::<LogicalNodeId>() {
            Ok(slot) if self.shape.wanted(&slot).is_some() => Ok(Subject::Slot(slot)),
            Ok(_) | Err(_) => Err(self.unknown("declared slot or group", name)),
        }
    }
}

/// The run state of a group that is restarted. If some of its nodes run, the others were stopped one
/// by one, and stay so.
pub(super) fn started_if_stopped(power: &DesiredRunState, count: u32) -> DesiredRunState {
    if power.off_count(count) == count { power.switched(false) } else { power.clone() }
}

/// True if going down or coming up is a change even when no count differs. Resources and
/// `autoscale` are in force unless the run is down.
pub(super) fn depends_on_down(shape: &ClusterShape) -> bool {
    !shape.resources().is_empty()
        || shape.groups().any(|group| shape.autoscale(&group.group).is_some())
}

/// Refuses a node for a group whose image `up` has left out. A driver builds nothing.
pub fn refuse_unbuilt(group: &RunNodeGroupSpec) -> Result<(), Refusal> {
    if !group.spec.is_unbuilt() {
        return Ok(());
    }
    let name = &group.group;
    let message = format!("the image of `{name}` was not built, because the group had no nodes");
    let hint = format!("set `count = 1` in [group.{name}], and run `levelhead up`");
    Err(refuse(RefusalKind::Invalid, message).with_hint(hint))
}

/// Refuses a count that `autoscale` would undo whatever the load is.
fn within_autoscale(live: &ClusterShape, group: &GroupId, count: u32) -> Result<(), Refusal> {
    let Some(range) = live.autoscale(group).filter(|range| range.bounded(count) != count) else {
        return Ok(());
    };
    let message =
        format!("`autoscale` keeps group `{group}` at {} to {} nodes", range.min, range.max);
    let hint = if count == 0 {
        format!("levelhead stop {group}")
    } else {
        "change its `min` or `max` in the file, and run `levelhead up`".to_owned()
    };
    Err(refuse(RefusalKind::Forbidden, message).with_hint(hint))
}

/// The refusal to remove a group that another one depends on.
fn still_needed(error: &ShapeError) -> Refusal {
    let hint = "remove the groups that depend on it too, or first edit their `after` lists";
    Refusal { hint: Some(hint.to_owned()), ..invalid(error) }
}

pub(super) fn invalid(error: &ShapeError) -> Refusal {
    refuse(RefusalKind::Invalid, error.to_string())
}

fn job_flags(edit: &Edit) -> job::JobFlags {
    let keeps_finished =
        matches!(edit, Edit::File { shape, .. } if shape.origin().options.keeps_finished);
    job::JobFlags { resumes: resumes(edit), keeps_finished }
}

/// True for `up --resume`.
pub(super) fn resumes(edit: &Edit) -> bool {
    matches!(edit, Edit::File { shape, .. } if shape.origin().options.resumes)
}
