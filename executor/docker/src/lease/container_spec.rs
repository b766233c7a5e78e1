//! The inputs for creating the containers of one attempt.

use std::collections::BTreeMap;

use reconciler_core::{effect::NodeRequest, id::Fence};

use super::ports::PortPair;
use crate::{context::DockerContext, data::NodeData};

/// The settings that a node's container and its helper containers share.
pub(crate) struct ContainerSpec<'a> {
    pub(crate) provider: &'a DockerContext,
    pub(crate) request: &'a NodeRequest,
    pub(crate) fence: Fence,
    pub(crate) ports: &'a BTreeMap<String, PortPair>,
    /// The slot's volumes. `None` for the helpers of a node that release 0.1 created.
    pub(crate) data: Option<&'a NodeData>,
    /// The id of the image.
    pub(crate) image: &'a str,
}
