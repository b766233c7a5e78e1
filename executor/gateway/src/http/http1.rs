//! The stream of an HTTP/1 client, with three corrections to what hyper would do.
//!
//! - hyper picks one reading of a request with two lengths, but a proxy in front of this one may have
//!   picked the other. Such a request is marked.
//! - hyper refuses a few characters that scripts leave unencoded in a URL, as in `?where={"id":1}`.
//!   They are percent-encoded before it sees them.
//! - Closing a socket with unread bytes resets it, and a client that is still uploading then loses our
//!   answer. Those bytes are discarded for a few seconds first.

use std::{
    io::{self, Write as _},
    pin::Pin,
    sync::{Arc, atomic::Ordering::Relaxed},
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::{Buf as _, Bytes};
use executor_proxy::parts::{Framing, Stream};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    time::{Sleep, sleep},
};

use super::connection::Client;

const LINGER_MAX: Duration = Duration::from_secs(5);

pub(super) struct Followed {
    stream: Box<dyn Stream>,
    client: Arc<Client>,
    framing: Framing,
    /// Encoded bytes that hyper has not read yet.
    unread: Bytes,
    linger: Option<Pin<Box<Sleep>>>,
}

/// `bytes` with the refused characters of their first line encoded, or `None` if it has none. `earlier`
/// is the part of that request line which came before.
pub(super) fn encoded(earlier: &[u8], bytes: &[u8]) -> Option<Vec<u8>> {
    let (line, rest) =
        bytes.split_at(bytes.iter().position(|byte| *byte == b'\n').unwrap_or(bytes.len()));
    if !line.iter().any(|byte| matches!(byte, b'"' | b'<' | b'>' | b'`' | 0x80..)) {
        return None;
    }
    let is_utf8 = str::from_utf8(line).is_ok();
    let mut is_in_query = earlier.contains(&b'?');
    let mut result = Vec::with_capacity(bytes.len() + 32);
    for byte in line {
        is_in_query |= *byte == b'?';
        let is_refused = match byte {
            b'<' | b'>' => true,
            b'"' => is_in_query,
            b'`' => !is_in_query,
            0x80.. => !is_utf8,
            _ => false,
        };
        if is_refused {
            write!(result, "%{byte:02X}").unwrap_or_default();
        } else {
            result.push(*byte);
        }
    }
    result.extend_from_slice(rest);
    Some(result)
}

impl Followed {
    pub(super) fn new(stream: Box<dyn Stream>, client: Arc<Client>) -> Self {
        Self { stream, client, framing: Framing::default(), unread: Bytes::new(), linger: None }
    }

    fn follow(&mut self, bytes: &[u8]) {
        if !self.framing.follow(bytes) {
            self.client.is_ambiguous.store(true, Relaxed);
        }
        if self.framing.is_in_head() {
            self.client.activity.await_head();
        }
    }
}

impl AsyncRead for Followed {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.unread.is_empty() {
            let before = buf.filled().len();
            ready!(Pin::new(&mut self.stream).poll_read(cx, buf))?;
            if self.client.has_switched.load(Relaxed) {
                return Poll::Ready(Ok(()));
            }
            let new = &buf.filled()[before..];
            let Some(bytes) = self.framing.request_line().and_then(|start| encoded(start, new))
            else {
                self.follow(new);
                return Poll::Ready(Ok(()));
            };
            self.follow(&bytes);
            self.unread = bytes.into();
            buf.set_filled(before);
        }
        let length = self.unread.len().min(buf.remaining());
        buf.put_slice(&self.unread[..length]);
        self.unread.advance(length);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Followed {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.linger.is_none() {
            ready!(Pin::new(&mut this.stream).poll_shutdown(cx))?;
            if this.framing.is_between_requests() || this.client.has_switched.load(Relaxed) {
                return Poll::Ready(Ok(()));
            }
        }
        let linger = this.linger.get_or_insert_with(|| Box::pin(sleep(LINGER_MAX)));
        let mut space = [0; 8 * 1024];
        while linger.as_mut().poll(cx).is_pending() {
            let mut discarded = ReadBuf::new(&mut space);
            let result = ready!(Pin::new(&mut this.stream).poll_read(cx, &mut discarded));
            if result.is_err() || discarded.filled().is_empty() {
                break;
            }
        }
        Poll::Ready(Ok(()))
    }
}

#[cfg(test)]
mod tests {
    use hyper::Uri;
    use proptest::{collection, prelude::*};

    use super::encoded;

    fn decoded(bytes: &[u8]) -> Vec<u8> {
        let mut parts = bytes.split(|byte| *byte == b'%');
        let mut result = parts.next().unwrap().to_vec();
        for part in parts {
            result.push(u8::from_str_radix(str::from_utf8(&part[..2]).unwrap(), 16).unwrap());
            result.extend(&part[2..]);
        }
        result
    }

    proptest! {
        #[test]
        fn every_url_is_accepted_with_its_meaning_and_a_valid_one_is_unchanged(
            mut url in collection::vec(prop_oneof![0x21..0x7f_u8, Just(b'?'), Just(b'"'), 0x80_u8..], 0..12),
            cut in 0..14_usize,
        ) {
            url.retain(|byte| !b"%#".contains(byte));
            url.insert(0, b'/');
            if Uri::try_from(&url[..]).is_ok() {
                prop_assert_eq!(&encoded(&[], &url).unwrap_or(url.clone()), &url);
            }
            let (first, second) = url.split_at(cut.min(url.len()));
            let mut seen = encoded(&[], first).unwrap_or(first.to_vec());
            seen.extend(encoded(&seen, second).unwrap_or(second.to_vec()));
            prop_assert!(Uri::try_from(&seen[..]).is_ok(), "{seen:?}");
            prop_assert_eq!(decoded(&seen), url);
        }
    }
}
