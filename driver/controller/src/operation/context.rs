//! The parts of the controller that operations use.

use reconciler_core::{desired::ClusterShape, observed::ClusterState};

use crate::recorder::Recorder;

/// Lets an operation read the live shape, apply facts and record events.
pub(crate) struct OperationContext<'a> {
    pub(crate) cluster: &'a mut ClusterState,
    pub(crate) shape: &'a ClusterShape,
    pub(crate) recorder: &'a mut Recorder,
}
