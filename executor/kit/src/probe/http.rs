//! The HTTP probe: a GET request that passes or fails by its status code.
//!
//! Only the response head is read, and 1xx responses are skipped. A redirect is followed only
//! within the same server, since any other is not the node.

use std::{
    io::{Error, ErrorKind, Result},
    pin::pin,
};

use hyper::{
    Request,
    client::conn::http1,
    header::{self, HeaderMap, HeaderName, HeaderValue},
    http::{response::Parts, uri::Authority},
};
use hyper_util::rt::TokioIo;
use reconciler_model::{desired::ProbeOptions, observed::ProbeAnswer};
use tokio::io::{AsyncRead, AsyncWrite};

use super::{
    redirect,
    target::{Target, answer_for_error, authority, failed, unbracketed},
    tls,
};

/// Most redirects that are followed.
const REDIRECTS_MAX: usize = 3;
/// Largest response head that is read.
const HEAD_MAX: usize = 64 * 1024;

/// One HTTP probe.
pub(super) struct Probe<'a> {
    pub(super) target: Target,
    /// The name for the `Host` header, if it is not the address that is connected to.
    pub(super) virtual_host: Option<&'a str>,
    pub(super) options: &'a ProbeOptions,
}

impl Probe<'_> {
    /// Requests `path`.
    ///
    /// # Cancel safety
    /// Dropping the future closes the connection.
    pub(super) async fn run(&self, path: &str) -> ProbeAnswer {
        let what = |path: &str| format!("GET {}://{}{path}", self.scheme(), self.target);
        let mut path = path.to_owned();
        let mut is_accepted = false;
        for _ in 0..=REDIRECTS_MAX {
            let head = match self.get(&path).await {
                Ok(head) => head,
                Err(error) => return answer_for_error(&what(&path), &error),
            };
            let status = head.status.as_u16();
            let location = if matches!(status, 301..=303 | 307 | 308) {
                head.headers.get(header::LOCATION).and_then(|to| to.to_str().ok())
            } else {
                None
            };
            let same =
                |scheme: Option<&str>, host: &str, port| self.is_same_server(scheme, host, port);
            let next = location.and_then(|to| redirect::resolve(&path, to, same));
            is_accepted = self.options.accepts(status);
            let follows = !is_accepted || self.seeks_server_errors();
            if follows && let Some(next) = next {
                path = next;
            } else if is_accepted {
                break;
            } else if location.is_some() {
                return failed(&format!(
                    "{}: redirect {status} points to another server; to accept it, set statuses \
                     = [\"200-399\"]",
                    what(&path)
                ));
            } else {
                return failed(&format!("{}: status {status}", what(&path)));
            }
        }
        if is_accepted {
            return ProbeAnswer::Passed;
        }
        failed(&format!("{}: redirected more than {REDIRECTS_MAX} times", what(&path)))
    }

    /// True if only a server's error fails it. A redirect to a login page must not hide one.
    fn seeks_server_errors(&self) -> bool {
        self.options.statuses == [(200, 499)]
    }

    /// True for the scheme that is used, and for the one that the request claims to come from.
    fn is_own_scheme(&self, scheme: &str) -> bool {
        let mut headers = self.options.headers.iter();
        scheme.eq_ignore_ascii_case(self.scheme())
            || headers.any(|(name, value)| {
                name.eq_ignore_ascii_case("x-forwarded-proto") && value == scheme
            })
    }

    const fn scheme(&self) -> &'static str {
        if self.options.https { "https" } else { "http" }
    }

    /// The `Host` header that the user set, if any.
    fn host_header(&self) -> Option<Authority> {
        let mut headers = self.options.headers.iter();
        headers.find(|(name, _)| name.eq_ignore_ascii_case("host"))?.1.parse().ok()
    }

    fn is_same_server(&self, scheme: Option<&str>, host: &str, port: Option<u16>) -> bool {
        let same_port =
            port.unwrap_or(if self.options.https { 443 } else { 80 }) == self.target.port;
        let is_host = |name: &str| name.eq_ignore_ascii_case(host);
        let by_header = self
            .host_header()
            .is_some_and(|sent| is_host(sent.host()) && (same_port || sent.port_u16() == port));
        let by_address = self.target.is_named(host) || self.virtual_host.is_some_and(is_host);
        scheme.is_none_or(|scheme| self.is_own_scheme(scheme))
            && (by_header || (by_address && same_port))
    }

    async fn get(&self, path: &str) -> Result<Parts> {
        let (stream, connected) = self.target.connect().await?;
        let host = self.virtual_host.unwrap_or(&connected);
        let mut request = Request::get(escaped(path)).body(String::new()).map_err(Error::other)?;
        *request.headers_mut() = self.headers(host)?;
        if !self.options.https {
            return exchange(stream, request).await;
        }
        let sent = self.host_header();
        let name = sent.as_ref().map_or(host, |sent| unbracketed(sent.host()));
        exchange(tls::connect(stream, name, &[]).await?, request).await
    }

    fn headers(&self, host: &str) -> Result<HeaderMap> {
        let host = authority(host, self.target.port);
        let defaults = [
            ("host", host.as_str()),
            ("user-agent", "levelhead-probe"),
            ("accept", "*/*"),
            ("connection", "close"),
        ];
        let own = self.options.headers.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let mut headers = HeaderMap::new();
        for (name, value) in defaults.into_iter().chain(own) {
            let invalid = || Error::other(format!("the header `{name}` cannot be sent"));
            let value = HeaderValue::from_bytes(value.as_bytes()).ok().ok_or_else(invalid)?;
            headers.insert(HeaderName::try_from(name).ok().ok_or_else(invalid)?, value);
        }
        Ok(headers)
    }
}

/// Percent-encodes the characters that a probe's path may contain and a URI may not.
fn escaped(path: &str) -> String {
    let escapes = [('<', "%3C"), ('>', "%3E"), ('`', "%60"), ('"', "%22")];
    escapes.into_iter().fold(path.to_owned(), |path, (raw, escape)| path.replace(raw, escape))
}

/// Sends `request` and returns the head of the final response.
async fn exchange<S>(stream: S, request: Request<String>) -> Result<Parts>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let handshake = http1::Builder::new()
        .title_case_headers(true)
        .ignore_invalid_headers_in_responses(true)
        .allow_obsolete_multiline_headers_in_responses(true)
        .max_buf_size(HEAD_MAX)
        .handshake(TokioIo::new(stream));
    let (mut sender, connection) = handshake.await.map_err(|error| described(&error))?;
    let mut response = pin!(sender.send_request(request));
    let response = tokio::select! {
        biased;
        response = &mut response => response,
        // A connection that ends hands its response or its error to the request.
        _ended = connection => response.await,
    };
    response.map(|response| response.into_parts().0).map_err(|error| described(&error))
}

fn described(error: &hyper::Error) -> Error {
    let cause = std::error::Error::source(error).and_then(|cause| cause.downcast_ref::<Error>());
    if let Some(cause) = cause {
        return Error::new(cause.kind(), cause.to_string());
    }
    let text = if error.is_parse() {
        format!("the server sent no HTTP response ({error})")
    } else {
        "the connection closed before the response was complete".to_owned()
    };
    Error::new(ErrorKind::InvalidData, text)
}

/// The variables that the headers refer to.
pub fn secret_names(options: &ProbeOptions) -> impl Iterator<Item = &str> {
    options.headers.values().flat_map(|value| ProbeOptions::secrets_in(value))
}

/// A copy of `options` with the secrets filled in. It must be neither logged nor stored.
///
/// # Errors
/// Names the variable that `lookup` does not have.
pub fn with_secrets(
    options: &ProbeOptions,
    lookup: impl Fn(&str) -> Option<String>,
) -> std::result::Result<ProbeOptions, String> {
    let mut filled = options.clone();
    for (template, value) in options.headers.values().zip(filled.headers.values_mut()) {
        for name in ProbeOptions::secrets_in(template) {
            let missing = || format!("a probe header uses `{name}`, which the node was not given");
            *value =
                value.replace(&format!("{{secret:{name}}}"), &lookup(name).ok_or_else(missing)?);
        }
    }
    Ok(filled)
}
