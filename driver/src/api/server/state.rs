//! The state shared by all API handlers.

use std::sync::Arc;

use checkpoint::local::paths::StatePaths;

use super::{counters::ApiCounters, watch::broadcast::Feed};
use crate::{mailbox::handle::Handle, util::clock::Clock};

#[derive(Clone)]
pub(crate) struct Api {
    pub(crate) handle: Handle,
    pub(crate) paths: StatePaths,
    pub(crate) clock: Clock,
    pub(crate) feed: Feed,
    pub(crate) counters: Arc<ApiCounters>,
}
