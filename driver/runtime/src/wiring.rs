//! Registers the features with the event loop. The simulator starts its drivers through it too.
//!
//! Within a step, features are called and their work is run in the order in which they are listed here.

use crate::{event_loop::EventLoop, work::preparations::Preparations};

/// Registers all that a driver has on any store and providers.
pub(crate) fn register(event_loop: &mut EventLoop) {
    crate::work::jobs::register(event_loop);
    crate::work::data_tasks::register(event_loop);
    crate::work::hosts::register(event_loop);
    crate::work::volume_moves::register(event_loop);
    event_loop.work.register::<Preparations>();
    crate::work::standing_orders::register(event_loop);
    crate::work::gateways::register(event_loop);
    crate::work::revocations::register(event_loop);
    crate::work::doctor::register(event_loop);
    crate::notifications::register(event_loop);
}

/// Registers the work that needs real disks, hosts or documents. The simulator has none of those.
pub(crate) fn register_local_work(event_loop: &mut EventLoop) {
    crate::work::conditions::register(event_loop);
    crate::work::code::register(event_loop);
    crate::work::doctor::register_work(event_loop);
    crate::work::journal_copies::register(event_loop);
    crate::work::expulsions::register(event_loop);
    crate::work::supports::register(event_loop);
}
