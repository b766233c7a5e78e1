//! The channels that bring logs to the console, run programs on its terminal, and carry its
//! confirmed plans.

use std::time::Duration;

use driver_protocol::Edit;
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::{Instant, sleep_until},
};
use tui_model::model::{
    confirm::Confirmed,
    external::{Finished, Program},
    facts::Interest,
    logs::source::{Delivery, Request},
};

/// The minimum interval between frames for new log lines.
const LOG_PERIOD: Duration = Duration::from_millis(50);

/// A program to run, and where to send its result.
#[doc(hidden)]
pub type Launch = (Program, oneshot::Sender<Finished>);

/// The console's ends of the channels.
#[doc(hidden)]
pub struct Tools {
    request: watch::Sender<Option<Request>>,
    interest: watch::Sender<Option<Interest>>,
    /// A shared, bounded buffer: its writer never waits, and the console takes all of it at once.
    delivery: watch::Sender<Delivery>,
    delivered: watch::Receiver<Delivery>,
    next_delivery: Instant,
    launches: mpsc::UnboundedSender<Launch>,
    confirmed: mpsc::UnboundedSender<Confirmed>,
    edits: mpsc::UnboundedSender<(u64, Edit)>,
    messages: mpsc::UnboundedReceiver<Finished>,
    /// The result of a program that runs without the terminal.
    pending: Option<oneshot::Receiver<Finished>>,
}

/// The other ends.
#[doc(hidden)]
pub struct ToolServer {
    pub request: watch::Receiver<Option<Request>>,
    pub interest: watch::Receiver<Option<Interest>>,
    pub delivery: watch::Sender<Delivery>,
    pub launches: mpsc::UnboundedReceiver<Launch>,
    pub confirmed: mpsc::UnboundedReceiver<Confirmed>,
    /// The edits to plan that a released request cannot carry, each with the id for its reply.
    pub edits: mpsc::UnboundedReceiver<(u64, Edit)>,
    /// Results that no program was started for.
    pub messages: mpsc::UnboundedSender<Finished>,
}

pub(super) enum Received {
    Logs(Delivery),
    Finished(Finished),
}

impl Tools {
    pub fn new() -> (Self, ToolServer) {
        let (request, requested) = watch::channel(None);
        let (interest, of_interest) = watch::channel(None);
        let (delivery, delivered) = watch::channel(Delivery::default());
        let (launches, queue) = mpsc::unbounded_channel();
        let (sender, messages) = mpsc::unbounded_channel();
        let (confirmed, confirmations) = mpsc::unbounded_channel();
        let (edits, to_plan) = mpsc::unbounded_channel();
        let server = ToolServer {
            edits: to_plan,
            confirmed: confirmations,
            request: requested,
            interest: of_interest,
            delivery: delivery.clone(),
            launches: queue,
            messages: sender,
        };
        let next_delivery = Instant::now();
        let pending = None;
        (
            Self {
                request,
                interest,
                delivery,
                delivered,
                next_delivery,
                launches,
                confirmed,
                edits,
                messages,
                pending,
            },
            server,
        )
    }

    /// Requests the plan of `edit`.
    pub(super) fn plan(&self, id: u64, edit: Edit) {
        // The server ends only after the console.
        drop(self.edits.send((id, edit)));
    }

    /// Sends a confirmed plan to be applied. Returns it if nothing serves these tools.
    pub(super) fn apply(&self, confirmed: Confirmed) -> Option<Confirmed> {
        self.confirmed.send(confirmed).err().map(|unsent| unsent.0)
    }

    /// Asks for these logs, or for none.
    pub(super) fn want(&self, request: Option<&Request>) {
        if self.request.borrow().as_ref() != request {
            self.request.send_replace(request.cloned());
        }
    }

    /// Asks for the facts about this part of the run.
    pub(super) fn watch(&self, interest: Option<Interest>) {
        if *self.interest.borrow() != interest {
            self.interest.send_replace(interest);
        }
    }

    /// Takes a queued message without waiting.
    pub(super) fn waiting(&mut self) -> Option<Finished> {
        self.messages.try_recv().ok()
    }

    /// Waits for a message or, if `logs` is set, for log lines. Cancel safe.
    pub(super) async fn next(&mut self, logs: bool) -> Received {
        let arrived = async {
            if self.next_delivery > Instant::now() {
                sleep_until(self.next_delivery).await;
            }
            self.delivered.changed().await
        };
        let finished = async {
            let result = self.pending.as_mut()?.await;
            self.pending = None;
            result.ok()
        };
        tokio::select! {
            Some(message) = self.messages.recv() => return Received::Finished(message),
            Some(result) = finished => return Received::Finished(result),
            Ok(()) = arrived, if logs => {}
            else => std::future::pending().await,
        }
        self.next_delivery = Instant::now() + LOG_PERIOD;
        let mut taken = Delivery::default();
        self.delivery.send_if_modified(|delivery| {
            taken.request = delivery.request;
            std::mem::swap(delivery, &mut taken);
            false
        });
        Received::Logs(taken)
    }

    /// Starts `program`. [`Self::next`] returns its result.
    pub(super) fn start(&mut self, program: Program) {
        let (sender, result) = oneshot::channel();
        // If nobody receives the request, there is no result.
        drop(self.launches.send((program, sender)));
        self.pending = Some(result);
    }

    /// Runs `program` to its end.
    pub(super) async fn run(&self, program: Program) -> Finished {
        let (sender, result) = oneshot::channel();
        // If nobody receives the request, the wait below fails too.
        drop(self.launches.send((program, sender)));
        let unavailable = |_| Finished::Message("this console cannot run programs".to_owned());
        result.await.unwrap_or_else(unavailable)
    }
}
