//! Follows the framing of HTTP/1, to tell when a connection is between two requests.
//!
//! It only observes: no byte is changed or delayed. At the first thing that it does not understand,
//! the connection is plain TCP for the rest of its life.

use std::{collections::VecDeque, mem::MaybeUninit};

use httparse::{Header, ParserConfig, Status};

/// The longest head, chunk size or block of trailers that is followed.
const HEAD_MAX: usize = 64 * 1024;
/// The most headers of a message that is followed.
const HEADERS_MAX: usize = 512;
/// The most pipelined requests that are followed.
const PIPELINE_MAX: usize = 1_024;

/// True if `bytes` start a request that changes nothing on the server.
pub(super) fn is_safe_request(bytes: &[u8]) -> bool {
    [&b"GET "[..], b"HEAD ", b"OPTIONS "].iter().any(|method| bytes.starts_with(method))
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Mode {
    /// No byte has been sent.
    #[default]
    Unused,
    Http,
    /// The connection closes after the current response.
    Closing,
    /// Another protocol.
    Opaque,
}

/// The part of a message that comes next.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Part {
    #[default]
    /// The start line and the headers.
    Head,
    Body(u64),
    ChunkSize,
    /// The data of a chunk, and the line break after it.
    Chunk(u64),
    Trailers,
}

/// The state of the message in one direction.
#[derive(Debug, Default)]
struct Message {
    part: Part,
    /// The start of a part whose end has not arrived.
    pending: Vec<u8>,
    /// The status of a response; 0 in a request.
    status: u16,
}

/// The state of one connection.
#[derive(Debug, Default)]
pub(super) struct Exchange {
    mode: Mode,
    request: Message,
    response: Message,
    /// For each request without a complete response, whether its method is `HEAD`.
    unanswered: VecDeque<bool>,
}

impl Exchange {
    pub(super) fn is_unused(&self) -> bool {
        self.mode == Mode::Unused
    }

    /// True if the next byte would start a new request, and all earlier ones are answered.
    pub(super) fn is_idle(&self) -> bool {
        let is_between =
            |message: &Message| message.part == Part::Head && message.pending.is_empty();
        matches!(self.mode, Mode::Unused | Mode::Http)
            && self.unanswered.is_empty()
            && is_between(&self.request)
            && is_between(&self.response)
    }

    pub(super) fn is_http(&self) -> bool {
        matches!(self.mode, Mode::Http | Mode::Closing)
    }

    /// True if no request has been sent in full since the last response.
    pub(super) fn is_between_requests(&self) -> bool {
        matches!(self.mode, Mode::Unused | Mode::Http) && self.unanswered.is_empty()
    }

    /// True if an HTTP request may still get more of its response.
    pub(super) fn awaits_response(&self) -> bool {
        let has_start_line =
            self.request.part == Part::Head && self.request.pending.contains(&b'\n');
        self.mode != Mode::Opaque && (has_start_line || !self.unanswered.is_empty())
    }

    /// True if a request waits for its response, or for the rest of a body whose length is known.
    pub(super) fn has_finite_request(&self) -> bool {
        let is_finite = matches!(self.response.part, Part::Head | Part::Body(_));
        self.mode == Mode::Http && !self.unanswered.is_empty() && is_finite
    }

    pub(super) fn client_sent(&mut self, bytes: &[u8]) {
        if matches!(self.mode, Mode::Unused | Mode::Http) {
            let followed = self.request.follow(bytes, false, &mut self.unanswered);
            self.mode = followed.err().unwrap_or(Mode::Http);
        }
    }

    pub(super) fn node_sent(&mut self, bytes: &[u8]) {
        if matches!(self.mode, Mode::Unused | Mode::Http) {
            let followed = if self.unanswered.is_empty() {
                Err(Mode::Opaque)
            } else {
                self.response.follow(bytes, true, &mut self.unanswered)
            };
            self.mode = followed.err().unwrap_or(Mode::Http);
        }
    }
}

/// Follows the requests of a connection alone, to find one that can be read in two ways.
#[derive(Debug, Default)]
pub struct Framing(Exchange);

impl Framing {
    /// Advances over the client's `bytes`. False from the first request that is not plain HTTP/1.
    pub fn follow(&mut self, bytes: &[u8]) -> bool {
        self.0.client_sent(bytes);
        self.0.unanswered.clear();
        self.0.mode != Mode::Opaque
    }

    /// The start of the request line, if the next byte belongs to one.
    pub fn request_line(&self) -> Option<&[u8]> {
        let Message { part, pending, .. } = &self.0.request;
        let is_followed = matches!(self.0.mode, Mode::Unused | Mode::Http);
        (is_followed && *part == Part::Head && !pending.contains(&b'\n')).then_some(pending)
    }

    /// True if a part of a head has arrived.
    pub fn is_in_head(&self) -> bool {
        self.0.request.part == Part::Head && !self.0.request.pending.is_empty()
    }

    /// True if the client is known to have sent its last request in full.
    pub fn is_between_requests(&self) -> bool {
        self.0.is_idle()
    }
}

impl Message {
    /// Advances over `bytes`. An error gives the mode in which following ends.
    fn follow(
        &mut self,
        mut bytes: &[u8],
        is_response: bool,
        unanswered: &mut VecDeque<bool>,
    ) -> Result<(), Mode> {
        while !bytes.is_empty() {
            let taken = if let Part::Body(left) | Part::Chunk(left) = &mut self.part {
                let taken = usize::try_from(*left).map_or(bytes.len(), |n| n.min(bytes.len()));
                *left -= taken as u64;
                taken
            } else {
                let Some(taken) = self.read(bytes, is_response, unanswered)? else { return Ok(()) };
                taken
            };
            bytes = &bytes[taken..];
            if self.part == Part::Chunk(0) {
                self.part = Part::ChunkSize;
            } else if self.part == Part::Body(0) {
                self.part = Part::Head;
                if self.status >= 200 {
                    unanswered.pop_front();
                }
            }
        }
        Ok(())
    }

    /// Reads a part that is made of lines. Returns how many of `bytes` complete it, or `None` if it
    /// goes on after them.
    fn read(
        &mut self,
        bytes: &[u8],
        is_response: bool,
        unanswered: &mut VecDeque<bool>,
    ) -> Result<Option<usize>, Mode> {
        let mut pending = std::mem::take(&mut self.pending);
        let earlier = pending.len();
        let bytes = &bytes[..bytes.len().min(HEAD_MAX - earlier)];
        if earlier > 0 {
            pending.extend_from_slice(bytes);
        }
        // Only a line break can end the part, so a slow sender does not cause a parse per byte.
        let text = if earlier > 0 { &pending } else { bytes };
        let parsed = match self.part {
            _ if earlier > 0 && !bytes.contains(&b'\n') => None,
            Part::Head if is_response => self.response_head(text, unanswered)?,
            Part::Head => request_head(text, unanswered)?,
            Part::ChunkSize => complete(httparse::parse_chunk_size(text))?.map(|(len, size)| {
                (len, if size == 0 { Part::Trailers } else { Part::Chunk(size.saturating_add(2)) })
            }),
            Part::Trailers | Part::Body(_) | Part::Chunk(_) => {
                let mut trailers = [httparse::EMPTY_HEADER; HEADERS_MAX];
                let parsed = complete(httparse::parse_headers(text, &mut trailers))?;
                parsed.map(|(len, _)| (len, Part::Body(0)))
            }
        };
        if let Some((len, next)) = parsed {
            self.part = next;
            return Ok(Some(len - earlier));
        }
        self.pending = if earlier > 0 { pending } else { bytes.to_vec() };
        if self.pending.len() < HEAD_MAX { Ok(None) } else { Err(Mode::Opaque) }
    }

    fn response_head(&mut self, text: &[u8], unanswered: &VecDeque<bool>) -> Parsed {
        let mut headers = [MaybeUninit::uninit(); HEADERS_MAX];
        let mut head = httparse::Response::new(&mut []);
        let parsed = ParserConfig::default()
            .allow_spaces_after_header_name_in_responses(true)
            .parse_response_with_uninit_headers(&mut head, text, &mut headers);
        let Some(len) = complete(parsed)? else { return Ok(None) };
        self.status = head.code.filter(|code| *code >= 100 && *code != 101).ok_or(Mode::Opaque)?;
        let body = body_of(head.version, head.headers)?;
        if matches!(self.status, 100..200 | 204 | 304) || unanswered.front() == Some(&true) {
            return Ok(Some((len, Part::Body(0))));
        }
        // A response without a length ends with the connection.
        Ok(Some((len, body.ok_or(Mode::Closing)?)))
    }
}

/// The length of a complete part, and the part that follows it.
type Parsed = Result<Option<(usize, Part)>, Mode>;

fn request_head(text: &[u8], unanswered: &mut VecDeque<bool>) -> Parsed {
    let mut headers = [MaybeUninit::uninit(); HEADERS_MAX];
    let mut head = httparse::Request::new(&mut []);
    let Some(len) = complete(head.parse_with_uninit_headers(text, &mut headers))? else {
        return Ok(None);
    };
    if head.method == Some("CONNECT") || unanswered.len() >= PIPELINE_MAX {
        return Err(Mode::Opaque);
    }
    unanswered.push_back(head.method == Some("HEAD"));
    Ok(Some((len, body_of(head.version, head.headers)?.unwrap_or(Part::Body(0)))))
}

/// The first part of the body, if the headers announce one.
fn body_of(minor_version: Option<u8>, headers: &[Header<'_>]) -> Result<Option<Part>, Mode> {
    let (mut body, mut closes) = (None, minor_version == Some(0));
    for Header { name, value } in headers {
        let tokens = || value.split(|byte| *byte == b',').map(<[u8]>::trim_ascii);
        let has = |word: &[u8]| tokens().any(|token| token.eq_ignore_ascii_case(word));
        let announced = if name.eq_ignore_ascii_case("content-length") {
            str::from_utf8(value).ok().and_then(|length| length.parse().ok()).map(Part::Body)
        } else if name.eq_ignore_ascii_case("transfer-encoding") {
            let last = tokens().next_back().unwrap_or_default();
            last.eq_ignore_ascii_case(b"chunked").then_some(Part::ChunkSize)
        } else {
            if name.eq_ignore_ascii_case("connection") {
                closes = has(b"close") || (closes && !has(b"keep-alive"));
            }
            continue;
        };
        // Client and server may disagree about a message with two lengths.
        if body.replace(announced.ok_or(Mode::Opaque)?).is_some() {
            return Err(Mode::Opaque);
        }
    }
    if closes { Err(Mode::Closing) } else { Ok(body) }
}

fn complete<T, E>(parsed: Result<Status<T>, E>) -> Result<Option<T>, Mode> {
    match parsed {
        Ok(Status::Complete(value)) => Ok(Some(value)),
        Ok(Status::Partial) => Ok(None),
        Err(_) => Err(Mode::Opaque),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GET: &str = ">GET / HTTP/1.1\r\nHost: a\r\n\r\n";
    const OK: &str = "<HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi";
    const CHUNKED: &str = "<HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, chunked\r\n\r\n";
    const POST: &str = ">POST / HTTP/1.1\r\ncontent-length: 18\r\nExpect: 100-continue\r\n\r\n";

    /// Feeds the client's (`>`) and the node's (`<`) bytes in chunks of `size`.
    fn is_idle_after(parts: &[&str], size: usize) -> bool {
        let mut exchange = Exchange::default();
        for part in parts {
            for chunk in part.as_bytes()[1..].chunks(size) {
                if part.starts_with('>') {
                    exchange.client_sent(chunk);
                } else {
                    exchange.node_sent(chunk);
                }
            }
        }
        exchange.is_idle()
    }

    #[test]
    fn a_connection_is_idle_only_between_complete_http_exchanges() {
        let rows: &[(&[&str], bool)] = &[
            (&[], true),
            (&[GET], false),
            (&[GET, OK], true),
            (&[GET, OK, ">GE"], false),
            (&[GET, &OK[..OK.len() - 1]], false),
            (&[GET, GET, OK], false),
            (&[GET, GET, OK, OK], true),
            (&[GET, CHUNKED, "<5;x=y\r\n0\r\n\r\n\r\n"], false),
            (&[GET, CHUNKED, "<a\r\n0123456789\r\n0\r\nA: b\r\n\r\n"], true),
            (&[POST, "<HTTP/1.1 100 Continue\r\n\r\n", ">GET / HTTP/1.1\r\n\r\n"], false),
            (&[POST, "<HTTP/1.1 100 Continue\r\n\r\n", ">GET / HTTP/1.1\r\n\r\n", OK], true),
            (&[POST, OK], false),
            (&[">HEAD / HTTP/1.1\r\n\r\n", "<HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n"], true),
            (&[GET, "<HTTP/1.1 304 Not Modified\r\n\r\n"], true),
            (&[GET, "<HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"], true),
            (&[GET, "<HTTP/1.1 200 OK\r\n\r\nuntil the end"], false),
            (&[GET, "<HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n"], false),
            (&[">GET / HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\n", OK], true),
            (&[">GET / HTTP/1.1\r\nConnection: close\r\n\r\n", OK], false),
            (&[GET, "<HTTP/1.1 101 Switching Protocols\r\n\r\n", GET, OK], false),
            (&[">CONNECT a:1 HTTP/1.1\r\n\r\n", OK], false),
            (&[">PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", OK], false),
            (&[">*1\r\n$4\r\nPING\r\n", "<+PONG\r\n"], false),
            (&[">POST / HTTP/1.1\r\nContent-Length: 0\r\nContent-Length: 0\r\n\r\n", OK], false),
            (&[">GET / HTTP/1.1\nHost: a\n\n", OK], true),
            (&[">GET /caf\u{e9}?a={1}|\"b\" HTTP/1.1\r\n\r\n", OK], true),
            (&[&format!(">GET / HTTP/1.1\r\nA: {}\r\n\r\n", "a".repeat(9_000)), OK], true),
            (&[&format!(">GET / HTTP/1.1\r\nA: {}\r\n\r\n", "a".repeat(HEAD_MAX)), OK], false),
            (&["<220 ready\r\n", GET, OK], false),
        ];
        for (parts, want) in rows {
            for size in [1, 7, 4_096] {
                assert_eq!(is_idle_after(parts, size), *want, "{parts:?} in chunks of {size}");
            }
        }
    }
}
