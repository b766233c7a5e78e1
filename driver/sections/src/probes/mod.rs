//! The `policy.probes` table.

pub(crate) mod options;
pub(crate) mod table;
pub(crate) mod times;
