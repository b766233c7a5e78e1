//! Answering the faces: plans at once, changes when they are durable, releases after a fresh look.

use std::collections::BTreeSet;

use reconciler_core::id::{AttemptId, LogicalNodeId, PlanHash};

use super::{
    event_loop::EventLoop,
    pending_replies::{PendingPlan, PendingRelease},
};
use crate::{
    controller::{
        plan::{
            planner::{Confirmed, Confirming},
            prerequisites::{Checks, MissingPrerequisite},
        },
        state::{Controller, Mode},
    },
    mailbox::message::{Checked, DeferredApply, Message, Request, Responder},
    view::{AcceptedView, Edit, PlanView, ReleaseView, consent::Consent, requester::Requester},
};

impl EventLoop {
    /// Answers one ask, now or when it can be.
    pub(crate) fn answer(&mut self, ask: Request) {
        let plans = matches!(ask, Request::Plan(..) | Request::Apply { .. });
        // A driver that waits has only just listed its providers.
        let Controller { mode, backends, cluster, .. } = &self.state;
        if plans && *mode == Mode::Driving && backends.can_refresh(cluster) {
            let (backends, wake) = (backends.clone(), self.wake.clone());
            return Self::spawn_bounded(async move {
                backends.refresh().await;
                drop(wake.send(Message::Refreshed(ask)));
            });
        }
        self.answer_refreshed(ask);
    }

    /// Continues with an ask once it is known where the providers point.
    pub(crate) fn answer_refreshed(&mut self, ask: Request) {
        let looks = match &ask {
            Request::Plan(edit, _) | Request::Apply { edit, .. } => self.state.recovery_looks(edit),
            Request::Release { .. } | Request::Output(..) | Request::Ping(_) => {
                return self.answer_now(ask);
            }
        };
        for (slot, attempt) in &looks {
            self.look(slot, *attempt);
        }
        let mut pending =
            PendingPlan { waiting: looks.into_iter().collect(), listings: BTreeSet::new(), ask };
        match self.state.mode {
            // A plan that was made without a driver has seen what the listings left open, and so must its hash (P3).
            Mode::ObserveOnly => {
                self.fold_waiting();
                pending.waiting.extend(self.looking.keys().cloned());
            }
            Mode::Driving if matches!(pending.ask, Request::Plan(..)) => {
                pending.listings = self.list_for_orphans();
            }
            Mode::Driving => {}
        }
        if pending.has_seen() {
            return self.answer_now(pending.ask);
        }
        self.answers.plans.push(pending);
    }

    fn answer_now(&mut self, ask: Request) {
        match ask {
            Request::Plan(edit, answer) => self.plan(&edit, answer),
            Request::Output(slot, answer) => drop(answer.send(self.output(&slot))),
            // A journal that hangs is a loop that does not turn; each turn asks again.
            Request::Ping(answer) if self.barrier.is_some() => {
                self.early.push(Request::Ping(answer))
            }
            Request::Ping(answer) => drop(answer.send(Ok(()))),
            Request::Apply { edit, consent, source, answer } => {
                self.apply(edit, consent, source, answer, Checks::default());
            }
            Request::Release { subject, confirm, answer } => {
                self.release(&subject, confirm, answer)
            }
        }
    }

    /// Plans beside the loop: a large plan takes its time, and a pass must not.
    fn plan(&mut self, edit: &Edit, answer: Responder<PlanView>) {
        self.fold_waiting();
        let checked = self.state.backends.check(&self.state.cluster);
        match checked.and_then(|()| self.state.planner(edit, self.now())) {
            Err(refusal) => drop(answer.send(Err(refusal))),
            Ok(mut planner) => {
                // The answer goes to who asked; nobody here waits for it.
                let shown = self.state.shown.clone();
                let warners = self.state.providers_with_warnings();
                let looks = planner.images.looks();
                self.dispatcher.images_and_warnings(looks, warners, move |found, warnings| {
                    drop(tokio::task::spawn_blocking(move || {
                        planner.warnings = warnings;
                        let view = planner.images.found(found).and_then(|()| planner.view());
                        if let Ok(view) = &view {
                            shown.keep(view);
                        }
                        drop(answer.send(view));
                    }));
                });
            }
        }
    }

    fn apply(
        &mut self,
        edit: Edit,
        consent: Consent,
        source: Requester,
        answer: Responder<AcceptedView>,
        checks: Checks,
    ) {
        self.fold_waiting();
        let now = self.now();
        let used = self.store.is_used(&consent.hash);
        match self.state.confirm(&edit, consent, &source, (used, checks), now) {
            Err(refusal) => drop(answer.send(Err(refusal))),
            Ok(Confirming::Needs(needs)) => {
                self.ask_for(needs, DeferredApply::Apply { edit, consent, source, answer });
            }
            Ok(Confirming::Done(confirmed)) => {
                let Confirmed { generation, commit, instead } = *confirmed;
                let ticket = self.submit(commit);
                self.answers.defer(ticket, AcceptedView { generation, plan: instead }, answer);
                if let Some(follow) = &mut self.follow {
                    follow.note_confirmed(&edit);
                }
                self.trigger = "shape";
                self.publish();
            }
        }
    }

    /// Asks for images and secrets beside the loop: an engine or a medium that hangs must not hold it up.
    pub(crate) fn ask_for(&self, lacking: MissingPrerequisite, then: DeferredApply) {
        let (secrets, wake) = (self.state.secrets.clone(), self.wake.clone());
        // A driver that stopped meanwhile confirms nothing.
        let tell =
            move |result| drop(wake.send(Message::Checked(Box::new(Checked { then, result }))));
        match lacking {
            MissingPrerequisite::Look(mut images) => {
                self.dispatcher.images(images.looks(), move |found| {
                    tell(images.found(found).map(|()| Checks { images, is_at_hand: false }));
                })
            }
            MissingPrerequisite::Supply(images, needs) => {
                self.dispatcher.images(images.locks(), move |locked| {
                    drop(tokio::task::spawn_blocking(move || {
                        let result = images.locked(&locked).and_then(|()| needs.check(&secrets));
                        tell(result.map(|()| Checks { images, is_at_hand: true }));
                    }));
                });
            }
        }
    }

    /// Goes on with what waited for them; what it was planned from may have moved, and then it is stale.
    pub(crate) fn take_checked(&mut self, Checked { then, result }: Checked) {
        match (then, result) {
            (DeferredApply::Apply { answer, .. }, Err(refusal)) => drop(answer.send(Err(refusal))),
            // Who gave up during a long pull does not expect the change any more.
            (DeferredApply::Apply { answer, .. }, Ok(_)) if answer.is_closed() => {}
            (DeferredApply::Apply { edit, consent, source, answer }, Ok(checks)) => {
                self.apply(edit, consent, source, answer, checks);
            }
            (DeferredApply::File(edit), result) => self.take_file_checked(&edit, result),
        }
    }

    /// Folds what came in, so that a plan is made from all that is known; decides nothing.
    pub(crate) fn fold_waiting(&mut self) {
        if self.facts.is_empty() || self.barrier.is_some() {
            return;
        }
        let mode = std::mem::replace(&mut self.state.mode, Mode::ObserveOnly);
        self.pass_all();
        self.state.mode = mode;
        // What was folded here is still to be decided: the next pass follows at once.
        let left = !self.state.queued.is_empty() || !self.state.work.is_empty();
        self.news.next_step = mode == Mode::Driving && left;
    }

    /// Passes until everything that waits is folded; a pass takes a bounded part of it.
    pub(crate) fn pass_all(&mut self) {
        self.one_pass();
        while !self.facts.is_empty() && self.barrier.is_none() {
            self.one_pass();
        }
    }

    fn release(&mut self, text: &str, confirm: Option<PlanHash>, answer: Responder<ReleaseView>) {
        let subject = match self.state.release_subject(text) {
            Ok(subject) => subject,
            Err(refusal) => return drop(answer.send(Err(refusal))),
        };
        let looks = self.state.release_looks(&subject);
        for (slot, attempt) in &looks {
            self.look(slot, *attempt);
        }
        let waiting = looks.into_iter().collect();
        self.answers.releases.push(PendingRelease { subject, confirm, waiting, answer });
        self.finish_releases();
    }

    /// Notes that an attempt was looked at.
    pub(crate) fn looked_for_release(&mut self, looked: &(LogicalNodeId, AttemptId)) {
        for release in &mut self.answers.releases {
            release.waiting.remove(looked);
        }
        for plan in &mut self.answers.plans {
            plan.waiting.remove(looked);
        }
        self.state.operations.looked(looked);
    }

    /// Answers the plans whose looks are all in, and takes back what was handed over for that.
    pub(crate) fn finish_plans(&mut self) {
        self.take_over();
        if self.barrier.is_some() || self.answers.plans.iter().all(|r| !r.has_seen()) {
            return;
        }
        let pending = std::mem::take(&mut self.answers.plans);
        let (ready, waiting) = pending.into_iter().partition(PendingPlan::has_seen);
        self.answers.plans = waiting;
        let ready: Vec<PendingPlan> = ready;
        for plan in ready {
            self.answer_now(plan.ask);
        }
    }

    /// Answers the releases whose looks are all in.
    pub(crate) fn finish_releases(&mut self) {
        if self.barrier.is_some() || self.answers.releases.iter().all(|r| !r.waiting.is_empty()) {
            return;
        }
        self.fold_waiting();
        let pending = std::mem::take(&mut self.answers.releases);
        let (ready, waiting) = pending.into_iter().partition(|r| r.waiting.is_empty());
        self.answers.releases = waiting;
        let ready: Vec<PendingRelease> = ready;
        for release in ready {
            let now = self.now();
            match self.state.release(&release.subject, release.confirm, now) {
                Err(refusal) => drop(release.answer.send(Err(refusal))),
                Ok((view, None)) => drop(release.answer.send(Ok(view))),
                Ok((view, Some(commit))) => {
                    let ticket = self.submit(commit);
                    self.answers.defer(ticket, view, release.answer);
                    self.trigger = "release";
                    self.news.next_step = true;
                }
            }
        }
    }
}
