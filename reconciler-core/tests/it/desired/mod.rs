//! Desired state: shapes and revision digests.

mod revisions;
mod revisions_update;
mod shapes;
