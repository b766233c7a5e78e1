//! Follows the framing of HTTP/1, to tell when a connection is between two requests.
//!
//! It only observes: no byte is changed or delayed. At the first thing that it does not understand,
//! the connection is plain TCP for the rest of its life.

use std::collections::VecDeque;

/// The longest line that is followed.
const LINE_MAX: usize = 16 * 1024;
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
    StartLine,
    Headers,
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
    /// The start of a line whose end has not arrived.
    line: Vec<u8>,
    /// The part after the headers, if they say.
    body: Option<Part>,
    /// The status of a response; 0 in a request.
    status: u64,
    closes: bool,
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
        let is_between = |it: &Message| it.part == Part::StartLine && it.line.is_empty();
        matches!(self.mode, Mode::Unused | Mode::Http)
            && self.unanswered.is_empty()
            && is_between(&self.request)
            && is_between(&self.response)
    }

    /// True if an HTTP request may still get more of its response.
    pub(super) fn awaits_response(&self) -> bool {
        self.mode != Mode::Opaque && !self.unanswered.is_empty()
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

impl Message {
    /// Advances over `bytes`. An error gives the mode in which following ends.
    fn follow(
        &mut self,
        mut bytes: &[u8],
        is_response: bool,
        unanswered: &mut VecDeque<bool>,
    ) -> Result<(), Mode> {
        while !bytes.is_empty() {
            let before = self.part;
            if let Part::Body(left) | Part::Chunk(left) = &mut self.part {
                let taken = usize::try_from(*left).map_or(bytes.len(), |n| n.min(bytes.len()));
                (*left, bytes) = (*left - taken as u64, &bytes[taken..]);
            } else {
                let end = bytes.iter().position(|byte| *byte == b'\n');
                if self.line.len() + end.unwrap_or(bytes.len()) > LINE_MAX {
                    return Err(Mode::Opaque);
                }
                let Some(end) = end else {
                    self.line.extend_from_slice(bytes);
                    return Ok(());
                };
                let (mut line, mut joined) = (&bytes[..end], std::mem::take(&mut self.line));
                if !joined.is_empty() {
                    joined.extend_from_slice(line);
                    line = &joined;
                }
                self.part = self.after_line(line.trim_ascii_end(), is_response, unanswered)?;
                bytes = &bytes[end + 1..];
            }
            if matches!(self.part, Part::Body(0) | Part::Chunk(0)) {
                let is_body = self.part == Part::Body(0);
                self.part = if is_body { Part::StartLine } else { Part::ChunkSize };
            }
            if self.part == Part::StartLine && before != Part::StartLine && self.status >= 200 {
                unanswered.pop_front();
            }
        }
        Ok(())
    }

    fn after_line(
        &mut self,
        line: &[u8],
        is_response: bool,
        unanswered: &mut VecDeque<bool>,
    ) -> Result<Part, Mode> {
        match self.part {
            Part::StartLine => self.start(line, is_response, unanswered).ok_or(Mode::Opaque),
            Part::Headers if !line.is_empty() => self.header(line).ok_or(Mode::Opaque),
            Part::Headers if self.status == 101 => Err(Mode::Opaque),
            Part::Headers if self.closes => Err(Mode::Closing),
            Part::Headers if !is_response => Ok(self.body.unwrap_or(Part::StartLine)),
            Part::Headers if matches!(self.status, 100..200 | 204 | 304) => Ok(Part::StartLine),
            Part::Headers if unanswered.front() == Some(&true) => Ok(Part::StartLine),
            // A response without a length ends with the connection.
            Part::Headers => self.body.ok_or(Mode::Closing),
            Part::ChunkSize => {
                let digits = line.split(|byte| *byte == b';').next().unwrap_or_default();
                let size = number(digits, 16).ok_or(Mode::Opaque)?;
                Ok(if size == 0 { Part::Trailers } else { Part::Chunk(size.saturating_add(2)) })
            }
            Part::Trailers if line.is_empty() => Ok(Part::StartLine),
            Part::Trailers | Part::Body(_) | Part::Chunk(_) => Ok(self.part),
        }
    }

    fn start(
        &mut self,
        line: &[u8],
        is_response: bool,
        unanswered: &mut VecDeque<bool>,
    ) -> Option<Part> {
        let mut words = line.split(|byte| *byte == b' ');
        let (first, second) = (words.next()?, words.next()?);
        let version = if is_response {
            self.status = number(second, 10).filter(|status| *status >= 100)?;
            first
        } else {
            if first == b"CONNECT" || unanswered.len() >= PIPELINE_MAX {
                return None;
            }
            unanswered.push_back(first == b"HEAD");
            words.next()?
        };
        (self.body, self.closes) = (None, version == b"HTTP/1.0");
        (self.closes || version == b"HTTP/1.1").then_some(Part::Headers)
    }

    fn header(&mut self, line: &[u8]) -> Option<Part> {
        let (name, value) = line.split_at(line.iter().position(|byte| *byte == b':')?);
        let value = value[1..].trim_ascii();
        let tokens = || value.split(|byte| *byte == b',').map(<[u8]>::trim_ascii);
        let has = |word: &[u8]| tokens().any(|token| token.eq_ignore_ascii_case(word));
        let body = if name.eq_ignore_ascii_case(b"content-length") {
            Part::Body(number(value, 10)?)
        } else if name.eq_ignore_ascii_case(b"transfer-encoding") {
            tokens().next_back()?.eq_ignore_ascii_case(b"chunked").then_some(Part::ChunkSize)?
        } else {
            if name.eq_ignore_ascii_case(b"connection") {
                self.closes = has(b"close") || (self.closes && !has(b"keep-alive"));
            }
            return Some(Part::Headers);
        };
        // Client and server may disagree about a message with two lengths.
        self.body.replace(body).is_none().then_some(Part::Headers)
    }
}

fn number(digits: &[u8], radix: u32) -> Option<u64> {
    u64::from_str_radix(std::str::from_utf8(digits.trim_ascii()).ok()?, radix).ok()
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
            (&["<220 ready\r\n", GET, OK], false),
        ];
        for (parts, want) in rows {
            for size in [1, 7, 4_096] {
                assert_eq!(is_idle_after(parts, size), *want, "{parts:?} in chunks of {size}");
            }
        }
    }
}
