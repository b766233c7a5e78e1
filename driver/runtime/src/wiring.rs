//! Registers the features with the event loop. The simulator starts its drivers through it too.
//!
//! Within a step, features are called and their work is run in the order in which they are listed here.

use driver_event_loop::{EventLoop, preparations::Preparations};

/// Registers all that a driver has on any store and providers.
pub(crate) fn register(event_loop: &mut EventLoop) {
    driver_jobs::feature::register(event_loop);
    driver_data::tasks::register(event_loop);
    driver_hosts::feature::register(event_loop);
    driver_data::volume_moves::register(event_loop);
    event_loop.work.register::<Preparations>();
    driver_hosts::standing_orders::register(event_loop);
    driver_gateway::feature::register(event_loop);
    driver_hosts::revocations::register(event_loop);
    driver_doctor::feature::register(event_loop);
    driver_notify::feature::register(event_loop);
}

/// Registers the work that needs real disks, hosts or documents. The simulator has none of those.
pub(crate) fn register_local_work(event_loop: &mut EventLoop) {
    driver_hosts::conditions::register(event_loop);
    driver_hosts::code::register(event_loop);
    driver_doctor::feature::register_work(event_loop);
    driver_hosts::journal_copies::register(event_loop);
    driver_hosts::expulsions::register(event_loop);
    driver_hosts::supports::register(event_loop);
    driver_hosts::cluster_repairs::register(event_loop);
}
