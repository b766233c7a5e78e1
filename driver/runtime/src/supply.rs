//! Checks images when a driver starts, and before an update, a rollback or a restart stops a node.
//!
//! Plans are checked by the request handlers, and effects by the dispatcher.

use std::{collections::BTreeMap, time::Duration};

use driver_api::mailbox::message::{Message, Occasion};
use driver_controller::worklist::Withheld;
use executor_dispatch::supply::Subject;
use reconciler_core::{
    id::{GroupId, RevisionDigest},
    supply::{ImageVerdict, Supply, replacing_groups, restarting_groups},
};

use super::context::Context;

/// The delay before an image that holds up a restart is checked again.
const RECHECK: Duration = Duration::from_secs(10);

type Then = Box<dyn FnOnce(Vec<ImageVerdict>) + Send>;

/// The progress of the check for one update.
enum Check {
    Running,
    Refused(Box<ImageVerdict>),
    Over,
}

/// The checks of the updates that are replacing nodes. One that is paused or held is checked again
/// when it continues.
#[derive(Default)]
pub(crate) struct UpdateChecks {
    updates: BTreeMap<(GroupId, RevisionDigest), Check>,
    /// For each group that is being restarted, whether its images have passed.
    restarts: BTreeMap<GroupId, bool>,
}

/// Checks the images of all groups, so that `status` shows those that no longer pass.
pub(crate) fn check_at_start(cx: &Context) {
    let shape = cx.controller.shape();
    if cx.controller.is_driving() && shape.supply().is_on() {
        let groups = shape.groups().filter(|group| group.count > 0);
        let subjects = groups.flat_map(|group| Subject::of_group(shape, group));
        verify(cx, Occasion::Start, subjects.collect());
    }
}

/// Verifies the images of a plan, and calls `then` with their verdicts.
///
/// A refused plan is never confirmed, so its verdicts on the run's own images are journaled here.
/// Those under another policy say nothing about the run.
pub(crate) fn plan_verifier(
    cx: &Context,
) -> impl FnOnce((Supply, Vec<Subject>), Then) + Send + use<> {
    let (verifier, mailbox) = (cx.verifier.clone(), cx.mailbox.clone());
    let shape = cx.controller.shape();
    let live = (cx.controller.is_driving() && shape.supply().is_on()).then(|| {
        let revisions = shape.groups().map(|group| (group.group.clone(), group.revision));
        (shape.supply().clone(), revisions.collect::<BTreeMap<_, _>>())
    });
    move |request: (Supply, Vec<Subject>), then: Then| {
        let live = live.filter(|(policy, _)| *policy == request.0);
        verifier.spawn(request, move |verdicts| {
            if let Some((_, revisions)) = live
                && !verdicts.iter().all(ImageVerdict::is_allowed)
            {
                let mut used = verdicts.clone();
                used.retain(|it| revisions.get(&it.group) == Some(&it.revision));
                drop(mailbox.send(Message::Verified(Occasion::RefusedPlan, used)));
            }
            then(verdicts);
        });
    }
}

fn verify(cx: &Context, occasion: Occasion, subjects: Vec<Subject>) {
    let (policy, mailbox) = (cx.controller.shape().supply().clone(), cx.mailbox.clone());
    cx.verifier.spawn((policy, subjects), move |verdicts| {
        drop(mailbox.send(Message::Verified(occasion, verdicts)));
    });
}

impl UpdateChecks {
    /// Starts the checks that are due, and withholds their groups. Call it right before deciding.
    pub(crate) fn before_decisions(&mut self, cx: &mut Context) {
        if !cx.controller.is_driving() {
            return;
        }
        let (shape, mut known) = (cx.controller.shape(), std::mem::take(&mut self.updates));
        for group in replacing_groups(cx.controller.cluster(), shape) {
            let update = (group.group.clone(), group.revision);
            let check = known.remove(&update).unwrap_or_else(|| {
                let subjects = Subject::of_group(shape, group);
                if subjects.is_empty() {
                    return Check::Over;
                }
                verify(cx, Occasion::Update, subjects);
                Check::Running
            });
            self.updates.insert(update, check);
        }
        for check in self.updates.values_mut() {
            if let Check::Refused(verdict) = check {
                cx.controller.hold_update(verdict, cx.now());
                *check = Check::Over;
            }
        }
        // An update that was just held must be checked again after its release.
        let cluster = cx.controller.cluster();
        self.updates.retain(|(group, revision), _| cluster.freeze(group, *revision).is_none());
        let running = self.updates.iter().filter(|(_, check)| matches!(check, Check::Running));
        let updating = running.map(|((group, _), _)| group.clone()).collect();
        self.check_restarts(cx);
        let waiting = self.restarts.iter().filter(|(_, has_passed)| !**has_passed);
        let restarting = waiting.map(|(group, _)| group.clone()).collect();
        cx.controller.withhold(Withheld { updating, restarting });
    }

    fn check_restarts(&mut self, cx: &Context) {
        let (shape, known) = (cx.controller.shape(), std::mem::take(&mut self.restarts));
        for group in restarting_groups(cx.controller.cluster(), shape) {
            let has_passed = known.get(&group.group).copied().unwrap_or_else(|| {
                let subjects = Subject::of_group(shape, group);
                let has_none = subjects.is_empty();
                verify(cx, Occasion::Restart, subjects);
                has_none
            });
            self.restarts.insert(group.group.clone(), has_passed);
        }
    }

    /// Lets the restart of `group` continue, or checks its images again later.
    fn end_restart_check(&mut self, cx: &mut Context, group: &GroupId, is_allowed: bool) {
        let shape = cx.controller.shape();
        let Some((has_passed, wanted)) = self.restarts.get_mut(group).zip(shape.group(group))
        else {
            return;
        };
        *has_passed = is_allowed;
        if is_allowed {
            cx.facts.set_trigger("supply");
            return cx.facts.request_pass();
        }
        let (policy, subjects) = (shape.supply().clone(), Subject::of_group(shape, wanted));
        let (verifier, mailbox) = (cx.verifier.clone(), cx.mailbox.clone());
        #[expect(clippy::disallowed_methods, reason = "the task ends within its own timeout")]
        tokio::spawn(async move {
            tokio::time::sleep(RECHECK).await;
            let verdicts = verifier.verify_all(&policy, &subjects).await;
            drop(mailbox.send(Message::Verified(Occasion::Restart, verdicts)));
        });
    }

    /// Journals `verdicts`, and ends the check that waited for them.
    pub(crate) fn handle_verdicts(
        &mut self,
        cx: &mut Context,
        occasion: Occasion,
        verdicts: &[ImageVerdict],
    ) {
        let Some(first) = verdicts.first() else { return };
        let commit = cx.controller.record_verdicts(occasion.as_str(), verdicts, cx.now());
        cx.submit(commit);
        if occasion == Occasion::Restart {
            let is_allowed = verdicts.iter().all(ImageVerdict::is_allowed);
            return self.end_restart_check(cx, &first.group, is_allowed);
        }
        let check = self.updates.get_mut(&(first.group.clone(), first.revision));
        if let Some(check) = check.filter(|_| occasion == Occasion::Update) {
            let refused = verdicts.iter().find(|verdict| !verdict.is_allowed());
            *check = refused.map_or(Check::Over, |it| Check::Refused(Box::new(it.clone())));
            cx.facts.set_trigger("supply");
            cx.facts.request_pass();
        }
    }
}
