//! The address that a probe connects to, and the meaning of a connection error.
//!
//! A node that refuses, resets or sends garbage fails its probe. An error on our side, such as a
//! missing route, says nothing about the node.

use std::{
    io::{Error, ErrorKind, Result},
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
};

use reconciler_model::{observed::ProbeAnswer, redact::Redacted};
use tokio::net::TcpStream;

/// Where a probe connects.
pub struct Target {
    host: String,
    /// Tried if `host` does not accept the connection: a server that binds `localhost` may get
    /// either loopback address.
    fallback: Option<IpAddr>,
    pub(super) port: u16,
}

impl Target {
    /// Exactly `host`.
    pub(super) fn exact(host: &str, port: u16) -> Self {
        Self { host: host.to_owned(), fallback: None, port }
    }

    /// `host`, and the other loopback address if `host` is one.
    pub fn either_loopback(host: &str, port: u16) -> Self {
        let (host, fallback) = match host {
            "127.0.0.1" | "localhost" => ("127.0.0.1", Some(Ipv6Addr::LOCALHOST.into())),
            "::1" => (host, Some(Ipv4Addr::LOCALHOST.into())),
            _ => (host, None),
        };
        Self { fallback, ..Self::exact(host, port) }
    }

    /// Connects, and returns the host that accepted.
    pub async fn connect(&self) -> Result<(TcpStream, String)> {
        let error = match TcpStream::connect((self.host.as_str(), self.port)).await {
            Ok(stream) => return Ok((stream, self.host.clone())),
            Err(error) => error,
        };
        let Some(other) = self.fallback else { return Err(error) };
        // The first error is the one to report: the machine may have no IPv6 at all.
        let stream = TcpStream::connect((other, self.port)).await.map_err(|_second| error)?;
        Ok((stream, other.to_string()))
    }

    /// True if `host`, in URL form, names this target.
    pub(super) fn is_named(&self, host: &str) -> bool {
        let host = unbracketed(host);
        host.eq_ignore_ascii_case(&self.host) || (is_loopback(host) && is_loopback(&self.host))
    }
}

impl std::fmt::Display for Target {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&authority(&self.host, self.port))
    }
}

pub fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

/// A host without the brackets of an IPv6 address in a URL.
pub(super) fn unbracketed(host: &str) -> &str {
    host.trim_start_matches('[').trim_end_matches(']')
}

/// Formats `HOST:PORT` for a URL.
pub fn authority(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// The result of a probe that ended in `error`: a failure if the node caused it, and unknown
/// otherwise.
pub(super) fn answer_for_error(what: &str, error: &Error) -> ProbeAnswer {
    let text = format!("{what}: {error}");
    let by_node = matches!(
        error.kind(),
        ErrorKind::ConnectionRefused
            | ErrorKind::ConnectionReset
            | ErrorKind::ConnectionAborted
            | ErrorKind::BrokenPipe
            | ErrorKind::UnexpectedEof
            | ErrorKind::InvalidData
    );
    if by_node { failed(&text) } else { unknown(&text) }
}

pub(super) fn failed(text: &str) -> ProbeAnswer {
    ProbeAnswer::Failed(Redacted::new(text))
}

pub(super) fn unknown(text: &str) -> ProbeAnswer {
    ProbeAnswer::Unknown(Redacted::new(text))
}
