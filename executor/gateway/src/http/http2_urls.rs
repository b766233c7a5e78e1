//! Percent-encodes the refused characters of a URL in the stream of an HTTP/2 client, as `http1` does.
//!
//! hyper resets such a request before we see it, so the header block is changed on its way in. That is
//! safe only for a path which the client keeps out of the table of HPACK (RFC 7541), as curl and Node.js
//! do. Anything else passes unchanged.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::{Buf as _, Bytes};
use executor_proxy::parts::Stream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::http1::encoded;

const PREFACE_LENGTH: usize = 24;
const FRAME_HEAD: usize = 9;
const FRAME_MAX: usize = 16_384;
const HEADERS: u8 = 1;
const END_HEADERS: u8 = 0x04;
const PADDED: u8 = 0x08;
const PRIORITY: u8 = 0x20;

/// The printable part of HPACK's Huffman code. The code is canonical, so these lengths define it.
const HUFFMAN: [(u32, &[u8]); 11] = [
    (5, b"012aceiost"),
    (6, b" %-./3456789=A_bdfghlmnpru"),
    (7, b":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz"),
    (8, b"&*,;XZ"),
    (10, b"!\"()?"),
    (11, b"'+|"),
    (12, b"#>"),
    (13, b"\0$@[]~"),
    (14, b"^}"),
    (15, b"<`{"),
    (19, b"\\"),
];

pub(super) struct EncodedUrls {
    stream: Box<dyn Stream>,
    frames: Frames,
    /// Changed bytes that hyper has not read yet.
    unread: Bytes,
}

struct Frames {
    /// The bytes that pass before the next frame begins.
    skipped: usize,
    /// The start of a frame that may have to be changed.
    held: Vec<u8>,
}

/// The first symbol of the 32 bits in `window`, with the length of its code.
fn symbol(window: u32) -> Option<(u8, u32)> {
    // The first code of each length, at the upper end of a window.
    let mut first = 0_u32;
    for (length, symbols) in HUFFMAN {
        let position = (window - first) >> (32 - length);
        if let Some(symbol) = symbols.get(position as usize) {
            return Some((*symbol, length));
        }
        first += u32::try_from(symbols.len()).ok()? << (32 - length);
    }
    None
}

fn from_huffman(mut bytes: &[u8]) -> Option<Vec<u8>> {
    let mut text = Vec::with_capacity(bytes.len() * 2);
    // The next `count` bits are at the upper end of `bits`.
    let mut bits = 0_u64;
    let mut count = 0;
    loop {
        while count <= 56
            && let Ok(byte) = bytes.try_get_u8()
        {
            bits |= u64::from(byte) << (56 - count);
            count += 8;
        }
        if count < 8 && bits.leading_ones() == count {
            return Some(text);
        }
        let (symbol, length) = symbol((bits >> 32) as u32)?;
        count = count.checked_sub(length)?;
        bits <<= length;
        text.push(symbol);
    }
}

/// Takes an integer whose first byte has it in the bits of `mask`.
fn integer(bytes: &mut &[u8], mask: u8) -> Option<usize> {
    let mut value = usize::from(bytes.try_get_u8().ok()? & mask);
    if value < mask.into() {
        return Some(value);
    }
    for shift in [0, 7, 14] {
        let byte = bytes.try_get_u8().ok()?;
        value += usize::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}

/// Takes a string, and returns its bytes with whether they are in the Huffman code.
fn string<'a>(bytes: &mut &'a [u8]) -> Option<(&'a [u8], bool)> {
    let is_huffman = *bytes.first()? >= 0x80;
    let length = integer(bytes, 0x7f)?;
    Some((bytes.split_off(..length)?, is_huffman))
}

fn push_string(block: &mut Vec<u8>, text: &[u8]) {
    let low_bits = |value: usize| value.to_le_bytes()[0] & 0x7f;
    if let Some(mut rest) = text.len().checked_sub(0x7f) {
        block.push(0x7f);
        while rest >= 0x80 {
            block.push(low_bits(rest) | 0x80);
            rest >>= 7;
        }
        block.push(low_bits(rest));
    } else {
        block.push(low_bits(text.len()));
    }
    block.extend_from_slice(text);
}

/// A whole frame of headers with its path encoded, or `None` if it stays as it is.
fn with_encoded_path(frame: &[u8]) -> Option<Vec<u8>> {
    let mut rest = frame.get(FRAME_HEAD + if frame[4] & PRIORITY == 0 { 0 } else { 5 }..)?;
    loop {
        let first = *rest.first()?;
        let (mask, has_value) = match first {
            0x80.. => (0x7f, false),
            0x40.. => (0x3f, true),
            0x20.. => (0x1f, false),
            _ => (0x0f, true),
        };
        let name = integer(&mut rest, mask)?;
        if !has_value {
            continue;
        }
        if name == 0 {
            string(&mut rest)?;
        }
        let before = &frame[..frame.len() - rest.len()];
        let (value, is_huffman) = string(&mut rest)?;
        // These two entries of the static table have the name `:path`.
        if first < 0x20 && matches!(name, 4 | 5) {
            let path =
                if is_huffman { encoded(&[], &from_huffman(value)?) } else { encoded(&[], value) }?;
            let mut changed = before.to_vec();
            push_string(&mut changed, &path);
            changed.extend_from_slice(rest);
            let length = changed.len() - FRAME_HEAD;
            changed[..3].copy_from_slice(&u32::try_from(length).ok()?.to_be_bytes()[1..]);
            return (length <= FRAME_MAX).then_some(changed);
        }
    }
}

impl Frames {
    const fn new() -> Self {
        Self { skipped: PREFACE_LENGTH, held: Vec::new() }
    }

    /// The bytes to pass on in place of `new`, or `None` in the usual case that those stay as they are.
    fn filter(&mut self, new: &[u8]) -> Option<Vec<u8>> {
        let mut joined = std::mem::take(&mut self.held);
        let was_holding = !joined.is_empty();
        if was_holding {
            joined.extend_from_slice(new);
        }
        let input = if was_holding { &joined } else { new };
        let mut output = Vec::new();
        let mut copied = 0;
        let mut at = self.skipped;
        while let Some(head) = input.get(at..at + FRAME_HEAD) {
            let length = (&head[..3]).get_uint(3).try_into().unwrap_or(FRAME_MAX);
            let end = at + FRAME_HEAD + length;
            if head[3] == HEADERS
                && head[4] & (END_HEADERS | PADDED) == END_HEADERS
                && length <= FRAME_MAX
            {
                let Some(frame) = input.get(at..end) else { break };
                if let Some(changed) = with_encoded_path(frame) {
                    output.extend_from_slice(&input[copied..at]);
                    output.extend(changed);
                    copied = end;
                }
            }
            at = end;
        }
        self.skipped = at.saturating_sub(input.len());
        let (passed, held) = input.split_at(at.min(input.len()));
        if !was_holding && copied == 0 && held.is_empty() {
            return None;
        }
        self.held = held.to_vec();
        output.extend_from_slice(&passed[copied..]);
        Some(output)
    }
}

impl EncodedUrls {
    pub(super) const fn new(stream: Box<dyn Stream>) -> Self {
        Self { stream, frames: Frames::new(), unread: Bytes::new() }
    }
}

impl AsyncRead for EncodedUrls {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        while self.unread.is_empty() {
            let before = buf.filled().len();
            ready!(Pin::new(&mut self.stream).poll_read(cx, buf))?;
            let new = &buf.filled()[before..];
            let changed = if new.is_empty() { None } else { self.frames.filter(new) };
            let Some(changed) = changed else { return Poll::Ready(Ok(())) };
            self.unread = changed.into();
            buf.set_filled(before);
        }
        let length = self.unread.len().min(buf.remaining());
        buf.put_slice(&self.unread[..length]);
        self.unread.advance(length);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for EncodedUrls {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use proptest::{collection, prelude::*};

    use super::*;

    fn frame(kind: u8, payload: &[u8]) -> Vec<u8> {
        let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
        [&length[1..], &[kind, END_HEADERS, 0, 0, 0, 1], payload].concat()
    }

    /// A `GET` whose path has the representation that starts with `first`.
    fn request(first: u8, path: &str) -> Vec<u8> {
        let mut block = vec![0x82, 0x41, 1, b'"', first];
        push_string(&mut block, path.as_bytes());
        block.push(0x87);
        frame(HEADERS, &block)
    }

    fn filtered(frames: &[u8], size: usize) -> Vec<u8> {
        let mut filter = Frames::new();
        let stream = [&[0; PREFACE_LENGTH], frames].concat();
        let chunks =
            stream.chunks(size).map(|chunk| filter.filter(chunk).unwrap_or(chunk.to_vec()));
        chunks.collect::<Vec<_>>().concat().split_off(PREFACE_LENGTH)
    }

    #[test]
    fn huffman_code_is_that_of_the_standard() {
        let coded = [0xf1, 0xe3, 0xc2, 0xe5, 0xf2, 0x3a, 0x6b, 0xa0, 0xab, 0x90, 0xf4, 0xff];
        assert_eq!(from_huffman(&coded).unwrap(), b"www.example.com");
        assert_eq!(from_huffman(&[0xff; 4]), None);
    }

    proptest! {
        #[test]
        fn only_a_path_outside_the_table_changes_however_the_stream_is_cut(
            path in "/\\?[a\"]{0,300}",
            size in 1..2_000_usize,
        ) {
            let data = frame(0, &request(0x04, &path));
            let stream = |own: &str| [request(0x04, own), data.clone(), request(0x44, &path), request(0x15, own)].concat();
            prop_assert_eq!(filtered(&stream(&path), size), stream(&path.replace('"', "%22")));
        }

        #[test]
        fn any_block_leaves_a_whole_frame(block in collection::vec(prop_oneof![Just(4), 0..9_u8, any::<u8>()], 0..40)) {
            let seen = filtered(&frame(HEADERS, &block), 7);
            prop_assert_eq!(&seen, &frame(HEADERS, &seen[FRAME_HEAD..]));
        }
    }
}
