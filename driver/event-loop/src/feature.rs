//! The interface through which a feature, such as the gateways or the traces, joins the event loop.

use std::{
    any::{Any, type_name},
    sync::Arc,
};

use checkpoint::store::{Commit, Committed, ResourceWrite, Ticket};
use driver_controller::{backend::Providers, snapshot::published::Snapshot};
use driver_mailbox::message::Request;
use driver_protocol::{Change, Refusal};
use executor_plugin::BoxFuture;
use reconciler_core::{desired::ClusterShape, durable::Durable, effect::Intent, time::Timestamp};

use crate::{EventLoop, context::Context};

/// The points at which the event loop calls a feature. Each is optional, and none may block.
///
/// A feature does its I/O as [`Work`](driver_work::Work), and needs this trait only to take part in a
/// step. For example, data tasks register a kind of work that writes archives, answer their client in
/// [`answer`](Self::answer), and stop the volume's nodes in [`advance`](Self::advance).
///
/// The loop calls the features in the order of their registration. Their state is in [`Features`],
/// where their work reaches it too.
pub trait Feature: Sync {
    /// Answers a request that the loop does not know, or returns it for the next feature.
    fn answer(&self, _event_loop: &mut EventLoop, request: Request) -> Option<Request> {
        Some(request)
    }

    /// May refuse a plan that leads from `base` to `target`. The future runs outside the loop.
    fn check_plan<'a>(
        &self,
        _base: &'a ClusterShape,
        _target: &'a ClusterShape,
        _providers: &'a Providers,
        _now: Timestamp,
    ) -> BoxFuture<'a, Result<(), Refusal>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// A client's change was confirmed at `now`, and its commit is submitted.
    fn confirmed(&self, _cx: &mut Context, _change: &Change, _now: Timestamp) {}

    /// A task has sent [`Message::News`](driver_mailbox::message::Message::News).
    fn take_news(&self, _cx: &mut Context) {}

    /// Runs once, after the first listings and before the first decision.
    fn take_over(&self, _event_loop: &mut EventLoop) {}

    /// Runs after the passes of each step, unless the driver is paused.
    fn advance(&self, _cx: &mut Context) {}

    /// Runs before each survey of the run's problems, unless the driver is paused.
    fn before_survey(&self, _cx: &mut Context) {}

    /// A survey has changed the problems while the journal cannot be written. Its commit comes next.
    fn report_while_paused(&self, _cx: &mut Context) {}

    /// Runs before work is started. Returns true if the last snapshot is out of date.
    fn refresh(&self, _cx: &mut Context) -> bool {
        false
    }

    /// Adds to the snapshot that is about to be published.
    fn publish(&self, _cx: &Context, _snapshot: &mut Snapshot) {}

    /// The commit that is being submitted replaces the shape `old`.
    fn shape_changed(&self, _cx: &mut Context, _old: &ClusterShape) {}

    /// Sees each commit before the journal does. The result is written in the same transaction.
    fn submitting(&self, _cx: &mut Context, _commit: &Commit) -> Option<ResourceWrite> {
        None
    }

    /// The commit of the last call of [`submitting`](Self::submitting) has got its ticket.
    fn submitted(&self, _cx: &mut Context, _ticket: Ticket) {}

    /// The journal has written or refused a commit.
    fn committed(&self, _cx: &mut Context, _committed: &Committed) {}

    /// Returns `intent`, or keeps it back and dispatches it later.
    fn admit(&self, _cx: &mut Context, intent: Durable<Intent>) -> Option<Durable<Intent>> {
        Some(intent)
    }

    /// True while a command that ends would leave something undone.
    fn delays_exit(&self, _cx: &Context) -> bool {
        false
    }

    /// While this is false, a stopping driver lets the work go on for some seconds.
    fn is_settled(&self, _cx: &Context) -> bool {
        true
    }
}

/// The registered features, and their state by its type.
#[derive(Default)]
pub struct Features {
    registered: Arc<Vec<&'static dyn Feature>>,
    states: Vec<Box<dyn Any + Send>>,
}

impl Features {
    pub fn register(&mut self, feature: &'static dyn Feature) {
        Arc::make_mut(&mut self.registered).push(feature);
    }

    /// Adds the state of a feature. Each type is added once.
    pub fn insert<T: Any + Send>(&mut self, state: T) {
        self.states.push(Box::new(state));
    }

    /// # Panics
    /// Panics if a feature or its work was registered without its state.
    pub fn get<T: Any>(&self) -> &T {
        let found = self.states.iter().find_map(|state| state.downcast_ref());
        found.unwrap_or_else(|| panic!("{} is not registered", type_name::<T>()))
    }

    /// # Panics
    /// Panics like [`get`](Self::get).
    pub fn get_mut<T: Any>(&mut self) -> &mut T {
        let found = self.states.iter_mut().find_map(|state| state.downcast_mut());
        found.unwrap_or_else(|| panic!("{} is not registered", type_name::<T>()))
    }

    /// Takes the state of a feature, once the loop has ended.
    pub fn remove<T: Any>(&mut self) -> Option<Box<T>> {
        let index = self.states.iter().position(|state| state.is::<T>())?;
        self.states.remove(index).downcast().ok()
    }

    /// A shared list, so that the caller can lend the context to each feature.
    pub fn all(&self) -> Arc<Vec<&'static dyn Feature>> {
        Arc::clone(&self.registered)
    }
}
