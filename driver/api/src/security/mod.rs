//! Authentication, authorization and TLS.

pub(crate) mod auth;
pub(crate) mod certificates;
pub(crate) mod grants;
pub(crate) mod quoted_paths;
pub(crate) mod server_tls;
pub(crate) mod tls_listener;
pub(crate) mod tokens;
