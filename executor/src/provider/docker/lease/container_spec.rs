//! What the containers of one attempt are made from.

use std::collections::BTreeMap;

use reconciler_core::{effect::NodeRequest, id::Fence};

use super::ports::PortPair;
use crate::provider::docker::{context::DockerContext, data::NodeData};

/// Everything that the containers of one attempt are made from.
pub(crate) struct Blueprint<'a> {
    pub(crate) ground: &'a DockerContext,
    pub(crate) request: &'a NodeRequest,
    pub(crate) fence: Fence,
    pub(crate) ports: &'a BTreeMap<String, PortPair>,
    /// The slot's volumes; `None` beside a node made by release 0.1.
    pub(crate) data: Option<&'a NodeData>,
    /// The id of the image.
    pub(crate) image: &'a str,
}
