//! Options of the conformance suite.

use std::time::Duration;

use reconciler_model::{
    desired::DesiredNodeShape,
    id::{Fence, GroupId, ProviderName, Uuid},
};

/// The names, commands and timeouts that the conformance suite uses.
#[derive(Clone, Debug)]
pub struct SuiteOptions {
    /// The name of the provider in specs.
    pub provider: ProviderName,
    /// A run used only by the suite. Every lease listed for it counts as a test lease.
    pub run: Uuid,
    /// The group of the test nodes.
    pub group: GroupId,
    /// The shape of the test nodes, including an image if the provider needs one.
    pub shape: DesiredNodeShape,
    /// A workload that runs until it is stopped.
    pub stays: Vec<String>,
    /// A workload that exits with a non-zero status.
    pub fails: Vec<String>,
    /// A command that succeeds the first time on a node and fails after that.
    pub once: Vec<String>,
    /// The timeout for one call, and for an expected state to appear.
    pub bound: Duration,
    /// The grace period between SIGTERM and SIGKILL.
    pub grace: Duration,
    /// The fence to use. The provider must not have seen a higher one.
    pub fence: Fence,
}

impl SuiteOptions {
    /// The default options. `run` must be a fresh UUID, because providers remember keys derived
    /// from it.
    pub fn new(provider: ProviderName, group: GroupId, run: Uuid) -> Self {
        let owned = |argv: &[&str]| argv.iter().map(|&text| text.to_owned()).collect();
        Self {
            provider,
            run,
            group,
            shape: DesiredNodeShape::default(),
            stays: owned(&["sleep", "3600"]),
            fails: owned(&["false"]),
            once: owned(&["mkdir", "conformance-once-{attempt}"]),
            bound: Duration::from_mins(1),
            grace: Duration::from_secs(2),
            fence: Fence::new(2),
        }
    }
}
