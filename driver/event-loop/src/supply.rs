//! Checks images when a driver starts, and when a pass asks for that.
//!
//! Plans are checked by the request handlers, and effects by the dispatcher.

use std::collections::BTreeMap;

use driver_mailbox::message::{Message, Occasion};
use executor_dispatch::supply::Subject;
use reconciler_core::{
    run::ImageCheck,
    supply::{ImageVerdict, Supply},
    tree::CollectTree as _,
};

use super::context::Context;

type Then = Box<dyn FnOnce(Vec<ImageVerdict>) + Send>;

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
        (shape.supply().clone(), revisions.collect_tree::<BTreeMap<_, _>>())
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

/// Starts a check that a pass asked for.
pub(crate) fn start_check(cx: &Context, check: &ImageCheck, images: Vec<Subject>) {
    let is_restart = matches!(check, ImageCheck::Restart(_));
    verify(cx, if is_restart { Occasion::Restart } else { Occasion::Update }, images);
}

/// Journals `verdicts`, and ends the check that waited for them.
pub(crate) fn handle_verdicts(cx: &mut Context, occasion: Occasion, verdicts: &[ImageVerdict]) {
    let Some(ImageVerdict { group, revision, .. }) = verdicts.first() else { return };
    let commit = cx.controller.record_verdicts(occasion.as_str(), verdicts, cx.now());
    cx.submit(commit);
    let check = match occasion {
        Occasion::Update => ImageCheck::Update(group.clone(), *revision),
        Occasion::Restart => ImageCheck::Restart(group.clone()),
        Occasion::Start | Occasion::Effect | Occasion::RefusedPlan => return,
    };
    cx.controller.end_image_check(&check, verdicts, cx.now());
    cx.facts.set_trigger("supply");
    cx.facts.request_pass();
}
