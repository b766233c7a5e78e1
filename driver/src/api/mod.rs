//! The control API: HTTP/1.1 and JSON under `/v1` on a Unix socket that its owner alone may use, and,
//! where it is asked for, over TLS for those who show a token or a certificate.

pub(crate) mod agents;
mod client;
pub(crate) mod security;
mod server;
mod wire;

pub(crate) use client::watch::Watch;
pub use client::{
    error::CallError,
    http::Client,
    tls::{Credentials, RemoteError},
    watch::Seen,
};
pub use security::{
    tls_listener::{Listen, ListenError, ListenFiles},
    tokens::{Token, TokenError, Tokens},
};
pub(crate) use server::serve::{Serving, serve};
