//! Sends the code of a confirmed change to its machines, and runs `boot.setup` there.
//!
//! This precedes the change's commit, so that a failed setup changes no node. Only a confirmation
//! gets here, and so only a caller who may write.

use std::{collections::BTreeMap, mem, time::Duration};

use driver_api::mailbox::message::{Checked, DeferredApply, Message};
use driver_controller::plan::releases::check_prepared;
use driver_protocol::{Refusal, RefusalKind, refusal::refuse};
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::permit::Permit;

use crate::context::Context;

/// The changes that wait for their machines, by number.
#[derive(Default)]
pub(crate) struct Preparations {
    waiting: BTreeMap<u64, Checked>,
    last: u64,
}

impl Preparations {
    /// Prepares the machines of `change`, which then comes back as [`Message::Checked`].
    pub(crate) fn push(&mut self, change: Checked) {
        self.last += 1;
        self.waiting.insert(self.last, change);
    }

    /// Cancels the changes whose clients have disconnected, since those would not be applied.
    pub(crate) fn cancel_abandoned(&mut self) {
        self.waiting.retain(|_, change| match &change.then {
            DeferredApply::Apply { answer, .. } => !answer.is_closed(),
            DeferredApply::File(_) => true,
        });
    }

    pub(crate) fn refuse_all(&mut self, refusal: &Refusal) {
        for change in mem::take(&mut self.waiting).into_values() {
            if let DeferredApply::Apply { answer, .. } = change.then {
                drop(answer.send(Err(refusal.clone())));
            }
        }
    }
}

impl Work<Context> for Preparations {
    type Key = u64;
    type Item = ();
    type Output = ();
    type Error = Refusal;

    const NAME: &'static str = "prepare machines";
    const BASIS: Basis = Basis::Shape;
    const TIME_MAX: Option<Duration> = None;

    fn due(cx: &Context) -> Vec<Due<u64, ()>> {
        cx.work.preparations.waiting.keys().map(|number| Due::now(*number, ())).collect()
    }

    fn start(cx: &mut Context, number: &u64, (): &(), permit: Permit) -> Option<Task<(), Refusal>> {
        let change = cx.work.preparations.waiting.get_mut(number)?;
        let failures = cx.dispatcher.prepare(permit, mem::take(&mut change.unprepared));
        Some(Box::pin(async move { check_prepared(failures.await) }))
    }

    fn fold(
        cx: &mut Context,
        number: &u64,
        (): &(),
        result: Result<(), Failure<Refusal>>,
    ) -> Duration {
        let Some(mut change) = cx.work.preparations.waiting.remove(number) else {
            return Duration::ZERO;
        };
        change.has_run_setup = true;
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
        !cx.work.preparations.waiting.contains_key(number)
    }
}
