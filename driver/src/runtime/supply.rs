//! Checks images when a driver starts, and before an update or a rollback stops a node.
//!
//! Plans are checked by the request handlers, and effects by the dispatcher.

use std::collections::BTreeMap;

use executor::supply::Subject;
use reconciler_core::{
    id::{GroupId, RevisionDigest},
    supply::{ImageVerdict, Supply, replacing_groups},
};

use super::context::Context;
use crate::mailbox::message::{Message, Occasion};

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
pub(crate) struct UpdateChecks(BTreeMap<(GroupId, RevisionDigest), Check>);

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
        let (shape, mut known) = (cx.controller.shape(), std::mem::take(&mut self.0));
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
            self.0.insert(update, check);
        }
        for check in self.0.values_mut() {
            if let Check::Refused(verdict) = check {
                cx.controller.hold_update(verdict, cx.now());
                *check = Check::Over;
            }
        }
        // An update that was just held must be checked again after its release.
        let cluster = cx.controller.cluster();
        self.0.retain(|(group, revision), _| cluster.freeze(group, *revision).is_none());
        let running = self.0.iter().filter(|(_, check)| matches!(check, Check::Running));
        cx.controller.withhold(running.map(|((group, _), _)| group.clone()).collect());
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
        let check = self.0.get_mut(&(first.group.clone(), first.revision));
        if let Some(check) = check.filter(|_| occasion == Occasion::Update) {
            let refused = verdicts.iter().find(|verdict| !verdict.is_allowed());
            *check = refused.map_or(Check::Over, |it| Check::Refused(Box::new(it.clone())));
            cx.facts.set_trigger("supply");
            cx.facts.request_pass();
        }
    }
}
