//! Connects the provider tests of `doctor` to the event loop.

use driver_event_loop::{EventLoop, context::Context, feature::Feature};
use driver_mailbox::{doctor::Call, message::Request};
use driver_protocol::{Change, Edit};
use reconciler_core::time::Timestamp;

use crate::work::{self, ProviderTests};

pub fn register(event_loop: &mut EventLoop) {
    event_loop.cx.features.insert(ProviderTests::default());
    event_loop.cx.features.register(&DoctorFeature);
}

/// Runs the tests, and cleans up after those of earlier drivers. The simulator has no documents, and
/// does not call this.
pub fn register_work(event_loop: &mut EventLoop) {
    let cx = &mut event_loop.cx;
    *cx.features.get_mut() = ProviderTests::recover(&cx.work.options);
    event_loop.work.register::<ProviderTests>();
}

struct DoctorFeature;

impl Feature for DoctorFeature {
    fn answer(&self, event_loop: &mut EventLoop, request: Request) -> Option<Request> {
        let Request::Doctor(call, responder) = request else { return Some(request) };
        if matches!(call, Call::Start(_)) {
            event_loop.catch_up();
        }
        drop(responder.send(work::answer(&mut event_loop.cx, &call)));
        None
    }

    fn confirmed(&self, cx: &mut Context, change: &Change, _now: Timestamp) {
        if change.edit == Edit::Down {
            cx.features.get_mut::<ProviderTests>().cancel_all();
        }
    }
}
