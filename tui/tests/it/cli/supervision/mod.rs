//! Real programs under the `process` provider: their process trees, stops, logs and exit statuses.

mod host;
mod lifetime;
mod limits;
mod logs;
mod merged_logs;
#[cfg(feature = "posix-on-request")]
mod portable;
mod ports;
mod servers;
mod system_calls;
mod trees;

pub(crate) use host::parent_of;
