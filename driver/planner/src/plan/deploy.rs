//! The target shapes of the edits that deploy something: a file, and a rolling restart.

use driver_protocol::{Edit, Refusal, RefusalCode, RefusalKind, refusal::refuse};
use executor_plugin::{ImageRequest, ImageResponse, ImageWant};
use reconciler_core::{
    desired::{
        ApplyOptions, ClusterShape, GroupKind, GuardedAction, Guardrail, NodeSpec, Origin,
        RunNodeGroupSpec,
    },
    drift::outdated_services,
    effect::FailureClass,
    id::{GroupId, LogicalNodeId, RevisionDigest},
    redact::Redacted,
    release,
    tree::CollectTree as _,
};

use super::{
    edit::{RunStateChange, invalid, started_if_stopped},
    images,
};
use crate::state::StateRef;

impl StateRef<'_> {
    /// The next generation with the content of `file`, and with the live edits that outlast it.
    pub(super) fn with_file(&self, file: &ClusterShape) -> Result<ClusterShape, Refusal> {
        let live = self.shape;
        // A client on another machine cannot know the UUID of a file that declares none.
        let is_anonymous = file.uuid.as_bytes() == &[0; 16] && file.run == live.run;
        if file.uuid != live.uuid && !is_anonymous {
            let text = format!("the config file belongs to run {} ({})", file.run, file.uuid);
            let here = format!("this driver supervises {} ({})", live.run, live.uuid);
            return Err(refuse(RefusalKind::Invalid, format!("{text}; {here}")));
        }
        file.check().map_err(|error| invalid(&error))?;
        refuse_lost_inputs(live.origin(), file.origin())?;
        let is_stale = file.origin().options.scales.is_some()
            && (live.origin().down || live.counts().keys().any(|name| file.group(name).is_none()));
        if is_stale {
            let refusal =
                refuse(RefusalKind::Forbidden, "the run changed while the image was built");
            return Err(refusal.with_hint("run the command again"));
        }
        let scaled = file.scaled_like(live).map_err(|error| invalid(&error))?;
        // A client of another version may compute digests differently, so recompute them.
        let shape = scaled.redigested().with_live_edits_of(live);
        self.refuse_missing_code(&shape)?;
        self.refuse_lost_login(&shape)?;
        let mut shape = shape.at_generation(live.generation.next());
        shape.uuid = live.uuid;
        if !file.origin().options.keeps_release {
            shape =
                release::with_setups_repeated(live, &shape, &file.origin().options.release.values);
            shape = release::with_migrations_repeated(self.cluster, live, &shape);
        }
        if replaces_outdated(file.origin()) {
            shape = self.with_outdated_replaced(shape, &file.origin().options);
        }
        shape.check().map_err(|error| invalid(&error))?;
        Ok(shape.redeployed_after(live, file.origin().options.moved_images.keys()))
    }

    /// `target` with a new revision for each service whose nodes would keep old secrets or options.
    fn with_outdated_replaced(&self, target: ClusterShape, request: &ApplyOptions) -> ClusterShape {
        let live = self.shape;
        let outdated = outdated_services(self.cluster, live, live, request);

        // A setup may have built a secret into its files. New code repeats it anyway, and so does a
        // set of secrets for a server.
        let needs_setup = |group: &RunNodeGroupSpec| {
            let Some(old) = outdated.iter().find(|old| *old.group == group.group) else {
                return false;
            };
            request.release.values.secrets.is_none()
                && live
                    .group(old.group)
                    .is_some_and(|live| live.spec.source() == group.spec.source())
                && group.spec.setup_secrets().any(|secret| old.secrets.contains(secret))
        };
        let target = if outdated.is_empty() {
            target
        } else {
            release::with_new_setups(live, &target, needs_setup)
        };

        let staying = outdated_services(self.cluster, live, &target, request);
        target.redeployed_after(live, staying.iter().map(|service| service.group))
    }

    /// The next generation, in which an update replaces the nodes of the groups `names`.
    pub(super) fn restarted_rolling(&self, names: &[String]) -> Result<ClusterShape, Refusal> {
        let groups: Result<Vec<_>, _> = names.iter().map(|name| self.restartable(name)).collect();
        let groups = groups?;
        self.refuse_without_nodes(names, RunStateChange::Restart)?;

        let setups = self.providers.setup_values();
        let target = release::restarted(self.shape, &groups, |spec| {
            setups.may_have_changed(self.shape, spec)
        });
        let restarted = target.groups().filter(|group| groups.contains(&group.group));
        let powers = restarted
            .map(|group| (group.group.clone(), started_if_stopped(&group.power, group.count)));
        Ok(target.with_power(powers.collect_tree()).at_generation(target.generation))
    }

    fn restartable(&self, name: &str) -> Result<GroupId, Refusal> {
        let Some(group) = name.parse().ok().filter(|group| self.shape.group(group).is_some())
        else {
            let slot = name.parse::<LogicalNodeId>().ok();
            let Some(slot) = slot.filter(|slot| self.shape.wanted(slot).is_some()) else {
                return Err(self.unknown("group", name));
            };
            let message = format!("a rolling restart replaces whole groups, and {slot} is a node");
            let hint = Some(format!("levelhead restart --rolling {}", slot.group));
            return Err(Refusal { hint, ..refuse(RefusalKind::Invalid, message) });
        };
        // The plan has only replacements, so its own check would miss this action.
        let denies = |rail: &&Guardrail| {
            rail.is_about(&group) && rail.deny.contains(&GuardedAction::Restart)
        };
        let Some(rail) = self.shape.guardrails().iter().find(denies) else { return Ok(group) };
        let reason = Redacted::new(&rail.reason);
        let message = format!("a guardrail forbids restarting group `{group}`: {reason}");
        let hint = Some("first apply a config file that only relaxes the guardrail".to_owned());
        Err(Refusal {
            hint,
            ..refuse(RefusalKind::Forbidden, message).with_code(RefusalCode::Guardrail)
        })
    }
}

/// True for the file of `up`. A reload is no deploy, and `dev` restarts nodes for a secret itself.
pub(super) const fn replaces_outdated(file: &Origin) -> bool {
    !file.options.keeps_release && file.started_by_dev.is_none()
}

/// Refuses a file that lacks the overlays or env files of the last one, which would usually put
/// development settings into production.
fn refuse_lost_inputs(live: &Origin, file: &Origin) -> Result<(), Refusal> {
    let kinds = [
        ("--overlay", &live.inputs.overlays, &file.inputs.overlays),
        ("--env-file", &live.inputs.env_files, &file.inputs.env_files),
    ];
    let lost = kinds.into_iter().find(|(_, before, now)| !before.is_empty() && now.is_empty());
    let Some((flag, before, _)) = lost.filter(|_| !file.options.reset_inputs) else {
        return Ok(());
    };
    let message = format!("the run was last applied with {flag} {}", before.join(", "));
    let hint = format!("pass {flag} again, or --reset-inputs to apply the file without it");
    Err(Refusal { hint: Some(hint), ..refuse(RefusalKind::Invalid, message) })
}

/// True if `target` begins a rolling restart of a service that neither surges nor has an image or a
/// snapshot, so that a rollback would run the new code too.
pub(super) fn restarts_unprotected(
    base: &ClusterShape,
    target: &ClusterShape,
    name: &GroupId,
) -> bool {
    let requested = base.requested_generation();
    let mark = if base.generation == target.generation { requested } else { requested.next() };
    let mark = mark.to_string();
    target.group(name).is_some_and(|group| {
        group.spec.stored_settings().any(|setting| setting == (NodeSpec::REDEPLOY, &mark))
            && group.policy.kind == GroupKind::Service
            && group.policy.update.surge(group.count) == 0
            && group.spec.shape.image.is_none()
            && group.spec.source().is_none()
    })
}

/// The groups of a file that keep their revision, unless their image tag has moved. Each has the
/// revision that a person has just rolled it back from, if any.
pub struct FollowedTags(Vec<(RunNodeGroupSpec, Option<RevisionDigest>)>);

impl FollowedTags {
    /// Finds the groups. There are none unless `edit` applies a file.
    pub fn of(edit: &Edit, live: &ClusterShape) -> Self {
        let Edit::File { shape, .. } = edit else { return Self(Vec::new()) };
        let file = shape.with_live_edits_of(live);
        let followed = live.groups().filter(|group| {
            let keeps_nodes =
                |new: &RunNodeGroupSpec| new.spec == group.spec && new.count.min(group.count) > 0;
            file.origin().follows_image(&group.group)
                && file.group(&group.group).is_some_and(|new| keeps_nodes(new))
        });
        let undone =
            |group: &RunNodeGroupSpec| live.origin().releases.rolled_back_from(&group.group);
        Self(followed.map(|group| (RunNodeGroupSpec::clone(group), undone(group))).collect())
    }

    /// For each group, looks up the image that it runs, the one that its tag names, and the one that
    /// it was rolled back from.
    pub fn lookups(&self) -> Vec<ImageRequest> {
        let all = self.0.iter().flat_map(|(group, undone)| {
            let both = [ImageWant::Locked, ImageWant::Present].map(|it| images::request(group, it));
            let locked =
                |revision| ImageRequest { revision, ..images::request(group, ImageWant::Locked) };
            both.into_iter().chain(undone.map(locked))
        });
        all.collect()
    }

    /// Notes in `edit` which tags have moved, given the responses to [`Self::lookups`].
    pub fn note_moved(&self, found: &[ImageResponse], edit: &mut Edit) {
        let Edit::File { shape, .. } = edit else { return };
        let mut origin = shape.origin().clone();
        let mut found = found.iter();
        for (group, undone) in &self.0 {
            let answers: Vec<_> = found.by_ref().take(2 + usize::from(undone.is_some())).collect();
            let ids = match answers[..] {
                // The tag has not moved since the rollback.
                [_, Ok(Some(new)), Ok(Some(undone))] if new == undone => continue,
                [Ok(Some(old)), Ok(Some(new)), ..] if old != new => (old.clone(), new.clone()),
                // The old image has been deleted.
                [Err(gone), Ok(Some(new)), ..] if gone.class == FailureClass::Invalid => {
                    (String::new(), new.clone())
                }
                _ => continue,
            };
            origin.options.moved_images.insert(group.group.clone(), ids);
        }
        **shape = shape.with_origin(origin);
    }
}
