//! Internal: the control API with its client, and the event loop's mailbox.
//!
//! The driver always serves it on an owner-only Unix socket. It can also serve it over TLS, where
//! clients authenticate with a token or a certificate.
//!
//! May depend on: `checkpoint`, `driver-config`, `driver-controller`, `driver-doctor`,
//! `driver-documents`, `driver-gateway`, `driver-operations`, `driver-planner`, `driver-protocol`,
//! `driver-syntax`, `executor-agent`, `executor-dispatch`, `executor-kit`, `executor-logs`,
//! `executor-os`, `executor-plugin`, `executor-proxy`, `executor-secret`, `executor-util`,
//! `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod agents;
mod client;
mod doctor;
mod exec;
mod log_wire;
pub mod mailbox;
mod patience;
pub mod query;
mod security;
mod server;
pub mod usage;
pub mod wire;

pub use client::{
    error::{CallError, RequestError},
    http::Client,
    logs::RemoteLogs,
    tls::{Credentials, RemoteError},
    watch::{Seen, Update, Watch},
};
pub use exec::client::ExecSession;
pub use mailbox::{handle::Handle, message::StopReason};
pub use security::{
    grants::{Grant, Grantee},
    tls_listener::{Listen, ListenError, ListenFiles},
    tokens::{Token, TokenError, Tokens},
};
pub use server::{
    serve::{Serving, serve},
    standby::serve_standby,
};
pub use usage::sampler::UsageSampler;
