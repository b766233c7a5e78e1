//! The state shared by all API handlers.

use std::sync::Arc;

use checkpoint::local::paths::StatePaths;
use driver_controller::clock::Clock;

use super::{counters::ApiCounters, watch::broadcast::Feed};
use crate::mailbox::handle::Handle;

#[derive(Clone)]
pub(crate) struct Api {
    pub(crate) handle: Handle,
    pub(crate) paths: StatePaths,
    pub(crate) clock: Clock,
    pub(crate) feed: Feed,
    pub(crate) counters: Arc<ApiCounters>,
}
