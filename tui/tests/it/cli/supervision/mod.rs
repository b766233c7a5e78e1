//! Real programs under the `process` provider: their process trees, stops, logs and exit statuses.

mod host;
mod lifetime;
mod logs;
mod servers;
mod trees;

pub(crate) use host::parent_of;
