//! Sends the code of a confirmed change to its machines, and runs `boot.setup` there.
//!
//! The release is journaled first. Its groups change only afterwards, so a failed setup changes no node.

use std::{mem, time::Duration};

use checkpoint::store::Commit;
use driver_controller::Preparing;
use driver_mailbox::message::{Checked, DeferredApply, Message};
use driver_planner::plan::{prerequisites::Checks, releases::check_prepared};
use driver_protocol::{Plan, Refusal, RefusalKind, refusal::refuse};
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::{Preparation, permit::Permit};
use executor_secret::written;
use reconciler_core::{id::PlanHash, release};
use tokio::time::Instant;

use crate::context::Context;

/// How soon a client that has disconnected is noticed.
const CHECK_PERIOD: Duration = Duration::from_millis(200);

/// The release that this driver is preparing, if any.
#[derive(Default)]
pub struct Preparations(Option<Current>);

struct Current {
    release: u64,
    hash: Option<PlanHash>,
    /// The confirmed plan, if the client was shown another one.
    instead: Option<Box<Plan>>,
    machines: Vec<Preparation>,
    /// `None` once it has been sent back to the event loop.
    change: Option<Checked>,
    /// True if its machines are prepared, and it waits for a migration.
    awaits_turn: bool,
}

/// True if the migration of the last release has begun during the preparation of this one.
fn is_migrating(cx: &Context) -> bool {
    let live = cx.controller.shape();
    let mut origin = live.origin().clone();
    origin.releases.preparing = None;
    release::busy(cx.controller.cluster(), &live.with_origin(origin)).is_some()
}

impl Preparations {
    /// Journals a release and prepares its machines. `then` comes back as [`Message::Checked`].
    pub(crate) fn begin(cx: &mut Context, preparing: Preparing, then: DeferredApply) {
        let Preparing { release, commit, machines, checks, instead } = preparing;

        // The output of a setup is shown while it runs, before any shape has its command.
        for machine in &machines {
            cx.secrets.hide(written::in_spec(&machine.spec));
        }

        Self::follow(cx, false);
        cx.submit(commit);
        let hash = checks.prepared;
        let change = Some(Checked { then, result: Ok(checks), release: Some(release) });
        cx.work.preparations.0 =
            Some(Current { release, hash, instead, machines, change, awaits_turn: false });
        cx.work.has_news = true;
    }

    /// Ends a preparation that `down` has cancelled, and cancels a release whose client or driver is gone.
    pub(crate) fn poll(cx: &mut Context) {
        let change = cx.work.preparations.0.as_ref().and_then(|current| current.change.as_ref());
        let is_unwanted = change.is_some_and(|change| {
            matches!(&change.then, DeferredApply::Apply { answer, .. } if answer.is_closed())
        });
        Self::follow(cx, is_unwanted);
        if cx.work.preparations.0.is_none() {
            Self::abandon(cx, None);
        }
        if cx.work.preparations.0.as_ref().is_some_and(|current| current.awaits_turn)
            && !is_migrating(cx)
            && let Some(change) =
                cx.work.preparations.0.as_mut().and_then(|current| current.change.take())
        {
            drop(cx.mailbox.send(Message::Checked(Box::new(change))));
        }
    }

    /// Keeps a prepared change back while it would end a migration. Returns any other.
    pub(crate) fn await_turn(cx: &mut Context, change: Checked) -> Option<Checked> {
        if let Some(release) = change.release
            && change.result.is_ok()
            && is_migrating(cx)
            && let Some(current) = cx.work.preparations.numbered(release)
        {
            current.change = Some(change);
            current.awaits_turn = true;
            return None;
        }
        Some(change)
    }

    fn follow(cx: &mut Context, is_unwanted: bool) {
        let preparing = cx.controller.preparing();
        let over = cx
            .work
            .preparations
            .0
            .take_if(|current| is_unwanted || Some(current.release) != preparing);
        if let Some(change) = over.and_then(|current| current.change) {
            drop(cx.mailbox.send(Message::Checked(Box::new(change))));
        }
    }

    /// Returns the result with which a prepared change goes on, which is a refusal if `release` was cancelled.
    pub(crate) fn resume(
        cx: &Context,
        release: u64,
        result: Result<Checks, Refusal>,
    ) -> Result<Checks, Refusal> {
        match &cx.work.preparations.0 {
            Some(current) if cx.controller.preparing() == Some(release) => {
                Ok(Checks { prepared: current.hash, ..result? })
            }
            Some(_) | None => {
                let text =
                    format!("release {release} was cancelled, because the run was taken down");
                Err(refuse(RefusalKind::Forbidden, text).with_hint("levelhead history"))
            }
        }
    }

    /// Ends `release`, unless it has taken effect. Without a `failure`, it was cancelled.
    pub(crate) fn end(cx: &mut Context, release: Option<u64>, failure: Option<&str>) {
        if cx.work.preparations.0.take_if(|current| Some(current.release) == release).is_some() {
            Self::abandon(cx, failure);
        }
    }

    fn abandon(cx: &mut Context, failure: Option<&str>) {
        if cx.controller.preparing().is_none() {
            return;
        }
        let mut commit = Commit { at: cx.now(), ..Commit::default() };
        cx.controller.abandon_release(failure, &mut commit);
        cx.work.has_news = true;
        cx.submit(commit);
    }

    /// The number of the release that `checks` belong to, if they follow its preparation.
    pub(crate) fn release_of(cx: &Context, checks: &Checks) -> Option<u64> {
        checks.prepared.and(cx.controller.preparing())
    }

    pub(crate) fn take_plan(&mut self, release: Option<u64>) -> Option<Box<Plan>> {
        self.0.take_if(|current| Some(current.release) == release)?.instead
    }

    pub(crate) fn next_check(&self) -> Option<Instant> {
        self.0.as_ref().map(|_| Instant::now() + CHECK_PERIOD)
    }

    pub(crate) fn refuse_all(&mut self, refusal: &Refusal) {
        if let Some(change) = self.0.take().and_then(|current| current.change)
            && let DeferredApply::Apply { answer, .. } = change.then
        {
            drop(answer.send(Err(refusal.clone())));
        }
    }

    fn waiting(&self) -> Option<u64> {
        self.0
            .as_ref()
            .filter(|current| current.change.is_some() && !current.awaits_turn)
            .map(|current| current.release)
    }

    fn numbered(&mut self, release: u64) -> Option<&mut Current> {
        self.0.as_mut().filter(|current| current.release == release)
    }
}

impl Work<Context> for Preparations {
    type Key = u64;
    type Item = ();
    type Output = ();
    type Error = Refusal;

    const NAME: &'static str = "prepare machines";
    const BASIS: Basis = Basis::Records;
    const TIME_MAX: Option<Duration> = None;

    fn due(cx: &Context) -> Vec<Due<u64, ()>> {
        cx.work.preparations.waiting().map(|number| Due::now(number, ())).into_iter().collect()
    }

    fn start(cx: &mut Context, number: &u64, (): &(), permit: Permit) -> Option<Task<(), Refusal>> {
        let current = cx.work.preparations.numbered(*number)?;
        let failures = cx.dispatcher.prepare(permit, mem::take(&mut current.machines));
        Some(Box::pin(async move { check_prepared(failures.await) }))
    }

    fn fold(
        cx: &mut Context,
        number: &u64,
        (): &(),
        result: Result<(), Failure<Refusal>>,
    ) -> Duration {
        let Some(mut change) =
            cx.work.preparations.numbered(*number).and_then(|current| current.change.take())
        else {
            return Duration::ZERO;
        };

        match result {
            Ok(()) => {}
            Err(Failure::Failed(refusal)) => change.result = Err(refusal),
            Err(failure) => {
                let text = format!("cannot prepare the machines: {failure}");
                change.result = Err(refuse(RefusalKind::Forbidden, text));
            }
        }
        drop(cx.mailbox.send(Message::Checked(Box::new(change))));
        Duration::ZERO
    }

    fn is_obsolete(cx: &Context, number: &u64, (): &()) -> bool {
        cx.work.preparations.waiting() != Some(*number)
    }
}
