//! Options of the Docker provider.

pub(crate) mod host_address;
pub(crate) mod node_options;
pub(crate) mod options;
pub(crate) mod port_address;
pub(crate) mod port_rule;
pub(crate) mod validate;
pub(crate) mod volumes;
