//! Connects the provider tests of `doctor` to the controller and the journal.

use checkpoint::model::event::Subject;
use driver_controller::options::Options;
use driver_event_loop::{EventLoop, context::Context, feature::Feature};
use driver_mailbox::{doctor::Call, message::Request};
use driver_protocol::{Change, Edit};
use reconciler_core::{
    cost::Ledger, desired::ClusterShape, id::ProviderName, observed::ClusterState, time::Timestamp,
};

use crate::{DoctorDriver, ProviderTests};

pub fn register(event_loop: &mut EventLoop) {
    event_loop.cx.features.insert(ProviderTests::default());
    event_loop.cx.features.register(&DoctorFeature);
}

/// Runs the tests, and cleans up after those of earlier drivers. The simulator has no documents, and
/// does not call this.
pub fn register_work(event_loop: &mut EventLoop) {
    let cx = &mut event_loop.cx;
    *cx.tests_mut() = ProviderTests::recover(&cx.work.options);
    event_loop.work.register::<ProviderTests>();
}

struct DoctorFeature;

impl Feature for DoctorFeature {
    fn answer(&self, event_loop: &mut EventLoop, request: Request) -> Option<Request> {
        let Request::Doctor(call, responder) = request else { return Some(request) };
        if matches!(call, Call::Start(_)) {
            event_loop.catch_up();
        }
        drop(responder.send(crate::answer(&mut event_loop.cx, &call)));
        None
    }

    fn confirmed(&self, cx: &mut Context, change: &Change, _now: Timestamp) {
        if change.edit == Edit::Down {
            cx.tests_mut().cancel_all();
        }
    }
}

impl DoctorDriver for Context {
    fn tests(&self) -> &ProviderTests {
        self.features.get()
    }

    fn tests_mut(&mut self) -> &mut ProviderTests {
        self.features.get_mut()
    }

    fn options(&self) -> &Options {
        &self.work.options
    }

    fn shape(&self) -> &ClusterShape {
        self.controller.shape()
    }

    fn cluster(&self) -> &ClusterState {
        self.controller.cluster()
    }

    fn ledger(&self) -> &Ledger {
        self.controller.ledger()
    }

    fn report(&mut self, provider: &ProviderName, text: &str) {
        self.controller.keep_plans_valid();
        let subject = Subject::Provider(provider.clone());
        let commit = self.controller.record_alone(subject, "doctor", text, self.now());
        self.submit(commit);
        self.work.has_news = true;
    }
}
