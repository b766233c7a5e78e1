//! Internal: the control API, through which other processes reach a driver.
//!
//! The driver always serves it on an owner-only Unix socket. It can also serve it over TLS, where
//! clients authenticate with a token or a certificate. `client` is the other end of `server`, and `query`
//! has the answers to reads.
//!
//! May depend on: `checkpoint`, `driver-config`, `driver-controller`, `driver-doctor`,
//! `driver-documents`, `driver-gateway`, `driver-mailbox`, `driver-operations`, `driver-planner`, `driver-protocol`,
//! `driver-syntax`, `executor-agent`, `executor-kit`, `executor-logs`, `executor-os`,
//! `executor-plugin`, `executor-proxy`, `executor-secret`, `executor-util`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod agents;
mod client;
mod doctor;
mod exec;
mod log_wire;
mod patience;
pub mod query;
mod security;
mod server;
pub mod wire;

pub use client::{
    error::{CallError, RequestError},
    http::Client,
    logs::RemoteLogs,
    tls::{Credentials, RemoteError},
    watch::{Seen, Update, Watch},
};
pub use exec::client::ExecSession;
pub use security::{
    grants::{Grant, Grantee},
    tls_listener::{Listen, ListenError, ListenFiles},
    tokens::{Token, TokenError, Tokens},
};
pub use server::{
    serve::{Serving, serve},
    standby::serve_standby,
};
