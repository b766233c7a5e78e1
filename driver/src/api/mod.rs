//! The control API: HTTP/1.1 and JSON under `/v1`, with a client for it.
//!
//! The driver always serves it on an owner-only Unix socket. It can also serve it over TLS, where
//! clients authenticate with a token or a certificate.

pub(crate) mod agents;
mod client;
mod exec;
mod log_wire;
mod pulls;
pub(crate) mod security;
mod server;
pub(crate) mod wire;

pub use client::{
    error::CallError,
    http::Client,
    tls::{Credentials, RemoteError},
    watch::Seen,
};
pub(crate) use client::{logs::RemoteLogs, watch::Watch};
pub use exec::client::ExecSession;
pub use security::{
    grants::{Grant, Grantee},
    tls_listener::{Listen, ListenError, ListenFiles},
    tokens::{Token, TokenError, Tokens},
};
pub(crate) use server::{
    metrics::render as render_metrics,
    serve::{Serving, serve},
    standby::serve_standby,
};
