//! Connects the work on jobs to the event loop.

use std::sync::Arc;

use driver_event_loop::{EventLoop, feature::Feature};
use driver_mailbox::message::Request;
use reconciler_core::job::IdleWatch;

use super::{
    chores::{self, Chores},
    deadlines::Deadlines,
    idle_gpus::{self, GpuReader, IdleGpus},
    transfer::{self, Transport},
    uploads::{ReportUploads, Uploads},
};

/// The state of the work on jobs.
pub struct Jobs {
    pub transport: Transport,
    pub gpu_reader: GpuReader,
    pub(super) idle_gpus: IdleWatch,
    pub(super) uploads: Uploads,
}

pub fn register(event_loop: &mut EventLoop) {
    event_loop.cx.features.insert(Jobs {
        transport: Arc::new(|permit, transfer| Box::pin(transfer::run(permit, transfer))),
        gpu_reader: Arc::new(idle_gpus::read),
        idle_gpus: IdleWatch::default(),
        uploads: Uploads::new(),
    });
    event_loop.cx.features.register(&JobFeature);

    event_loop.work.register::<Deadlines>();
    event_loop.work.register::<Chores>();
    event_loop.work.register::<ReportUploads>();
    event_loop.work.register::<IdleGpus>();
}

struct JobFeature;

impl Feature for JobFeature {
    fn answer(&self, event_loop: &mut EventLoop, request: Request) -> Option<Request> {
        let Request::KeepMachine(slot, answer) = request else { return Some(request) };
        chores::note_command(&mut event_loop.cx, &slot);
        drop(answer.send(Ok(())));
        None
    }
}
