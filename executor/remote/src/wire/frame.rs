//! The greeting and the frames on a channel.
//!
//! The host writes one greeting line. A frame is then two big-endian 32-bit lengths, a JSON header
//! and a binary payload.

use std::io;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::io::{AsyncBufRead, AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _};

/// Starts the greeting. A shell's start-up files may print anything before it.
const MARKER: &str = "levelhead-host ";
/// Must be equal on both sides. It does not follow Levelhead's version: a provider's `binary` may be
/// replaced before or after the driver, and a host that is refused counts as unreachable.
const PROTOCOL: &str = "1/0.1.0";
/// The line before the greeting. Versions up to 0.1.2 do not send it, and skip it.
const VERSION_LINE: &str = concat!("levelhead-version ", env!("CARGO_PKG_VERSION"));
/// The most output that is skipped before the greeting.
const NOISE_MAX: u64 = 1 << 20;
/// The largest frame. A listing of 10,000 nodes fits.
const FRAME_MAX: usize = 32 << 20;

/// The reason why a call has no result.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Refusal {
    /// The host lacks the node's snapshot or built image. Nothing was done.
    NeedsFiles,
    /// The call failed outside the provider, and may have had an effect.
    Failed(String),
}

impl<E: std::error::Error> From<E> for Refusal {
    fn from(error: E) -> Self {
        Self::Failed(error.to_string())
    }
}

/// A frame's header. The number identifies a call. It may hold secrets, so it has no `Debug`.
#[derive(Serialize, Deserialize)]
pub(super) enum Header {
    Call(u64, Value),
    /// A part of a call's stream, in either direction.
    Item(u64, Value),
    /// The receiver has consumed one item.
    Credit(u64),
    End(u64, Result<Value, Refusal>),
    /// The caller has stopped waiting.
    Cancel(u64),
    Ping,
}

pub fn greeting() -> String {
    format!("\n{VERSION_LINE}\n{MARKER}{PROTOCOL}\n")
}

/// Reads up to the end of the greeting. Returns true if the host runs this version of Levelhead.
pub(crate) async fn expect_greeting(from: &mut (impl AsyncBufRead + Unpin)) -> io::Result<bool> {
    // tidy: reads the handshake of the host protocol
    let (mut from, mut line) = (from.take(NOISE_MAX), Vec::new());
    let mut is_same_version = false;
    while from.read_until(b'\n', &mut line).await? > 0 {
        is_same_version |= line.trim_ascii() == VERSION_LINE.as_bytes();
        match line.strip_prefix(MARKER.as_bytes()).map(<[u8]>::trim_ascii) {
            Some(protocol) if protocol == PROTOCOL.as_bytes() => return Ok(is_same_version),
            Some(other) => {
                let other = String::from_utf8_lossy(other);
                return Err(io::Error::other(format!(
                    "its Levelhead has protocol version {other}, but this one has {PROTOCOL}; set \
                     the provider's `binary` to a build of this version"
                )));
            }
            None => line.clear(),
        }
    }
    Err(io::Error::other("Levelhead did not start there"))
}

pub(super) fn encode(header: &Header, payload: &[u8]) -> io::Result<Vec<u8>> {
    let header = serde_json::to_vec(header)?;
    let length = |part: &[u8]| u32::try_from(part.len()).map(u32::to_be_bytes);
    match (length(&header), length(payload)) {
        (Ok(first), Ok(second)) if header.len() + payload.len() <= FRAME_MAX => {
            Ok([&first[..], &second[..], &header[..], payload].concat())
        }
        _ => Err(io::Error::other("the message is too large")),
    }
}

/// A frame can take long on a slow link, so `on_progress` is called for each part of it.
pub(super) async fn read(
    from: &mut (impl AsyncRead + Unpin),
    on_progress: impl Fn(),
) -> io::Result<(Header, Vec<u8>)> {
    let (header, payload) = (from.read_u32().await? as usize, from.read_u32().await? as usize);
    if header.saturating_add(payload) > FRAME_MAX {
        return Err(malformed());
    }
    let (mut header, mut payload) = (vec![0; header], vec![0; payload]);
    from.read_exact(&mut header).await?;
    on_progress();
    for part in payload.chunks_mut(super::peer::CHUNK) {
        from.read_exact(part).await?;
        on_progress();
    }
    Ok((serde_json::from_slice(&header).map_err(|_may_quote_a_secret| malformed())?, payload))
}

pub(super) fn malformed() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "received a malformed message")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn noise_is_skipped_and_other_versions_and_huge_frames_are_refused() {
        let frame = encode(&Header::Credit(7), b"abc").unwrap();
        let sent = [b"Welcome \xff\nno newline", greeting().as_bytes(), &frame].concat();
        let mut from = sent.as_slice();
        expect_greeting(&mut from).await.unwrap();
        let (header, payload) = read(&mut from, || ()).await.unwrap();
        assert!(matches!(header, Header::Credit(7)) && payload == b"abc");

        let error = expect_greeting(&mut &b"levelhead-host 0/0.0.1\n"[..]).await.unwrap_err();
        assert!(error.to_string().contains("version 0/0.0.1"), "{error}");
        assert!(expect_greeting(&mut &b"sh: not found\n"[..]).await.is_err());
        let error = read(&mut &[0xff_u8; 8][..], || ()).await.err().unwrap();
        assert_eq!(error.kind(), io::ErrorKind::InvalidData);
    }

    #[tokio::test]
    async fn the_released_greeting_is_sent_and_accepted() {
        let released = "\nlevelhead-host 1/0.1.0\n";
        assert!(greeting().ends_with(released));
        assert!(expect_greeting(&mut greeting().as_bytes()).await.unwrap());
        assert!(!expect_greeting(&mut released.as_bytes()).await.unwrap());
    }

    #[tokio::test]
    async fn a_cut_or_malformed_frame_is_an_error_that_quotes_nothing() {
        let frame = encode(&Header::Call(1, "hello".into()), b"abc").unwrap();
        assert_eq!(frame, b"\0\0\0\x14\0\0\0\x03{\"Call\":[1,\"hello\"]}abc");
        for length in 0..frame.len() {
            let error = read(&mut &frame[..length], || ()).await.err().unwrap();
            assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
        }
        let error = read(&mut &b"\0\0\0\x08\0\0\0\0\"secret\""[..], || ()).await.err().unwrap();
        assert_eq!(error.to_string(), "received a malformed message");
        assert!(encode(&Header::Ping, &vec![0; FRAME_MAX]).is_err());
    }
}
