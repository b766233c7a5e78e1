//! Answers requests to plan and apply. Slow work runs outside the event loop.

use std::collections::BTreeSet;

use checkpoint::{
    local::{make_dir, paths::StatePaths},
    sqlite::maintenance::backup::{self, BackupError},
};
use driver_controller::Confirming;
use driver_mailbox::message::{Checked, DeferredApply, Message, Request, Responder};
use driver_planner::plan::{
    deploy::FollowedTags,
    prerequisites::{Checks, MissingPrerequisite},
    secrets::RunningSecrets,
};
use driver_protocol::{
    Accepted, Change, DevEnd, Edit, Plan, Refusal, RefusalKind,
    refusal::refuse,
    requester::{Consent, Requester},
};
use executor_util::task::{self, spawn_blocking};
use reconciler_core::{
    desired::ClusterShape, id::GroupId, plan::DeleteVolumes, time::Timestamp,
    tree::CollectTree as _,
};
use tokio::sync::oneshot;

use crate::{context::Context, preparations::Preparations, supply::plan_verifier};

/// Before a plan is made, asks the backends in the background which image tags have moved, and to
/// identify themselves, and compares the secrets of the nodes. The request then comes back as
/// [`Message::Refreshed`]. Returns it at once if there is nothing to ask.
pub(crate) fn refresh_backends(cx: &Context, mut request: Request) -> Option<Request> {
    let (controller, backends) = (&cx.controller, cx.controller.providers().backends());
    let Some(edit) = request.edit() else { return Some(request) };
    let tags = FollowedTags::of(edit, controller.shape());
    let lookups = tags.lookups();
    let secrets = RunningSecrets::of(edit, controller.state());
    // A driver that only observes has just listed its providers.
    let identifies = controller.is_driving() && backends.can_refresh(controller.cluster());
    if lookups.is_empty() && !identifies && secrets.is_none() {
        return Some(request);
    }
    let (backends, mailbox) = (backends.clone(), cx.mailbox.clone());
    cx.dispatcher.images(lookups, move |found| {
        if let Request::Plan(change, _) | Request::Apply { change, .. } = &mut request {
            tags.note_moved(&found, &mut change.edit);
        }
        #[expect(clippy::disallowed_methods, reason = "the task ends within its own timeout")]
        task::spawn(async move {
            if identifies {
                backends.refresh().await;
            }
            match secrets {
                Some(secrets) => drop(spawn_blocking(move || {
                    if let Request::Plan(change, _) | Request::Apply { change, .. } = &mut request {
                        secrets.note_changed(&mut change.edit);
                    }
                    drop(mailbox.send(Message::Refreshed(request)));
                })),
                None => drop(mailbox.send(Message::Refreshed(request))),
            }
        });
    });
    None
}

/// Plans `change` on a blocking thread, because a large plan must not delay passes.
pub(crate) fn plan(cx: &Context, change: &Change, responder: Responder<Plan>) {
    let controller = &cx.controller;
    let providers = controller.providers();
    let checked = providers.backends().check(controller.cluster());
    let mut job = match checked.and_then(|()| controller.prepare_plan(change, cx.now())) {
        Ok(job) => job,
        Err(refusal) => return drop(responder.send(Err(refusal))),
    };
    let access = cx.dispatcher.access();
    let now = cx.now();
    let recent = controller.planner().recent().clone();
    let features = cx.features.all();
    let verify = plan_verifier(cx);
    let with_warnings = providers.providers_with_warnings(controller.cluster());
    let (sender, looked_up) = oneshot::channel();
    cx.dispatcher.images_and_warnings(job.image_requests(), with_warnings, |found, warnings| {
        drop(sender.send((found, warnings)));
    });
    let preview = async move {
        let (found, warnings) = looked_up.await.map_err(interrupted)?;
        job.add_warnings(warnings);
        job.set_images(found)?;
        job.set_surveyed(
            driver_controller::snapshot::survey_files(job.survey(), &access.providers()).await,
        );

        let (sender, verdicts) = oneshot::channel();
        verify(job.images.to_verify(), Box::new(|verdicts| drop(sender.send(verdicts))));
        job.images.supply.verified(verdicts.await.map_err(interrupted)?)?;

        let planned = spawn_blocking(move || job.view().map(|view| (job, view)));
        let (job, view) = planned.await.map_err(interrupted)??;
        let (base, target) = job.shapes_to_check();
        let providers = access.providers();
        for feature in features.iter() {
            feature.check_plan(base, target, &providers, now).await?;
        }
        recent.keep(&view);
        Ok(view)
    };
    #[expect(clippy::disallowed_methods, reason = "each of the task's waits has its own timeout")]
    task::spawn(async move { drop(responder.send(preview.await)) });
}

/// The answer to a plan whose task was dropped, which happens when the driver stops.
fn interrupted(error: impl std::fmt::Display) -> Refusal {
    tracing::debug!(%error, "a plan was not finished");
    Refusal::driver_stopped()
}

/// Confirms a plan, and replies once that is durable. Returns the edit if it was confirmed.
pub(crate) fn apply(
    cx: &mut Context,
    (change, consent, source): (Change, Consent, Requester),
    checks: Checks,
    answer: Responder<Accepted>,
) -> Option<Edit> {
    let now = cx.now();
    let used = cx.journal.is_used(&consent.hash);
    let release = Preparations::release_of(cx, &checks);
    match cx.controller.confirm(&change, consent, &source, used, checks, now) {
        Err(refusal) => {
            Preparations::end(cx, release, Some(&refusal.message));
            drop(answer.send(Err(refusal)));
        }
        Ok(Confirming::Needs(missing)) => {
            let then = DeferredApply::Apply { change, consent, source, answer };
            check_prerequisite(cx, *missing, then, release);
        }
        Ok(Confirming::Preparing(preparing)) => {
            let then = DeferredApply::Apply { change, consent, source, answer };
            Preparations::begin(cx, *preparing, then);
        }
        Ok(Confirming::Done(confirmed)) => {
            let plan = cx.work.preparations.take_plan(release).or(confirmed.instead);
            let ticket = cx.submit(confirmed.commit);
            let view = Accepted { generation: confirmed.generation, plan };
            cx.journal.defer(ticket, view, answer);
            cx.facts.set_trigger("shape");
            cx.follow_release();
            cx.dispatcher.stop_without_grace(killed_by(&change, cx.controller.shape()));
            if matches!(change.edit, Edit::File { .. } | Edit::Restart { .. } | Edit::Start { .. })
            {
                cx.secrets.accept_variables(cx.controller.shape());
            }
            let discards = change.edit == Edit::Down && change.delete_volumes == DeleteVolumes::All;
            let commit = cx.controller.retry_chores(discards, now);
            if !commit.is_empty() {
                cx.submit(commit);
            }
            for feature in cx.features.all().iter() {
                feature.confirmed(cx, &change, now);
            }
            return Some(change.edit);
        }
    }
    None
}

/// The groups whose stops `change` cuts short.
fn killed_by(change: &Change, shape: &ClusterShape) -> BTreeSet<GroupId> {
    if change.ends_dev != Some(DevEnd::Kill) {
        return BTreeSet::new();
    }
    if let Edit::Stop { subjects } = &change.edit {
        return subjects.iter().filter_map(|name| name.parse().ok()).collect_tree();
    }
    shape.origin().kept_logs.keys().cloned().collect_tree()
}

/// Checks images and secrets outside the event loop, which a hanging engine or file system must
/// not block. The result comes back as [`Message::Checked`].
pub(crate) fn check_prerequisite(
    cx: &Context,
    missing: MissingPrerequisite,
    then: DeferredApply,
    release: Option<u64>,
) {
    let (secrets, mailbox) = (cx.controller.providers().secrets().clone(), cx.mailbox.clone());
    // If the driver has stopped by then, nothing is confirmed.
    let send = move |result| {
        let checked = Checked { then, result, release };
        drop(mailbox.send(Message::Checked(Box::new(checked))));
    };
    match missing {
        MissingPrerequisite::Images(mut images) => {
            let verify = plan_verifier(cx);
            cx.dispatcher.images(images.lookups(), move |found| {
                if let Err(refusal) = images.found(found) {
                    return send(Err(refusal));
                }
                verify(
                    images.to_verify(),
                    Box::new(move |verdicts| {
                        let result = images.supply.verified(verdicts);
                        send(result.map(|()| Checks { images, ..Checks::default() }));
                    }),
                );
            });
        }
        MissingPrerequisite::LockAndSecrets { images, secrets: needs, backs_up } => {
            let backup = backs_up.then(|| (cx.paths.clone(), cx.now()));
            cx.dispatcher.images(images.locks(), move |locked| {
                let reads_files = backs_up || !needs.is_empty();
                let finish = move || {
                    let result = images.locked(&locked).and_then(|()| needs.check(&secrets));
                    if let Err(refusal) = result.and_then(|()| backup.map_or(Ok(()), back_up)) {
                        return send(Err(refusal));
                    }
                    send(Ok(Checks { images, is_complete: true, ..Checks::default() }));
                };
                // The simulator needs a fixed order of tasks, which another thread would change.
                if reads_files { drop(spawn_blocking(finish)) } else { finish() }
            });
        }
        MissingPrerequisite::Files { survey, checked } => {
            let providers = cx.dispatcher.access().providers();
            #[expect(clippy::disallowed_methods, reason = "each provider has its own timeout")]
            task::spawn(async move {
                let written =
                    Some(driver_controller::snapshot::survey_files(survey, &providers).await);
                send(Ok(Checks { written, ..checked }));
            });
        }
    }
}

/// Backs up the journal, unless another request has just done so.
fn back_up((paths, now): (StatePaths, Timestamp)) -> Result<(), Refusal> {
    let file = paths.backups().join(format!("before-retention-{}.db", now.as_millis() / 1_000));
    if file.exists() {
        return Ok(());
    }
    let made = make_dir(&paths.backups()).map_err(BackupError::from);
    made.and_then(|()| backup::make(paths.dir(), &file, now)).map_err(|error| {
        let text = format!("cannot back up the journal before lowering [retention]: {error}");
        refuse(RefusalKind::Journal, text)
    })?;
    tracing::info!("backed up the journal to {}", file.display());
    Ok(())
}
