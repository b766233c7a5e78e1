//! Reads the usage of nodes through a handle, without a message to the event loop.

use std::{sync::Arc, time::Duration};

use driver_controller::clock::system_clock;
use driver_protocol::UsageView;

use super::handle::Handle;

impl Handle {
    /// The usage of every node, with CPU rates over at most `longest`.
    pub(crate) async fn usage(&self, longest: Duration) -> UsageView {
        let (reach, snapshot) = (self.reach(), Arc::clone(&self.published().borrow()));
        let providers = |name: &_| reach.access.provider(name);
        reach.usage.view(&snapshot, &providers, longest, || system_clock()()).await
    }
}
