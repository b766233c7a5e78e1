//! Messages that are one line of JSON each.
//!
//! A reader names the longest line that it accepts. Its errors never quote the line, which may hold
//! a secret.

use std::io::{self, BufRead, Write};

use serde::{Serialize, de::DeserializeOwned};
use tokio::io::{
    AsyncBufRead, AsyncBufReadExt as _, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _,
};

/// The reason that no message was read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("the connection ended before a whole message had arrived")]
    CutOff,
    #[error("a message is longer than {bytes_max} bytes")]
    TooLong { bytes_max: u64 },
    #[error("a message is malformed at column {column}")]
    Malformed { column: usize },
}

impl From<ReadError> for io::Error {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Io(source) => source,
            ReadError::CutOff => Self::new(io::ErrorKind::UnexpectedEof, error),
            ReadError::TooLong { .. } | ReadError::Malformed { .. } => {
                Self::new(io::ErrorKind::InvalidData, error)
            }
        }
    }
}

/// The line of `message`, with its line feed.
pub fn encode(message: &impl Serialize) -> io::Result<Vec<u8>> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    Ok(line)
}

/// Writes one message, and does not flush.
pub fn write(to: &mut dyn Write, message: &impl Serialize) -> io::Result<()> {
    to.write_all(&encode(message)?)
}

/// Reads one message. `bytes_max` includes the line feed.
pub fn read<T: DeserializeOwned>(from: &mut dyn BufRead, bytes_max: u64) -> Result<T, ReadError> {
    let mut line = Vec::new();
    io::Read::take(from, bytes_max).read_until(b'\n', &mut line)?;
    decode(&line, bytes_max)
}

/// Writes and flushes one message. This is not cancel safe.
pub async fn send(to: &mut (impl AsyncWrite + Unpin), message: &impl Serialize) -> io::Result<()> {
    to.write_all(&encode(message)?).await?;
    to.flush().await
}

/// Like [`read`], without blocking. This is not cancel safe.
pub async fn receive<T: DeserializeOwned>(
    from: impl AsyncBufRead + Unpin,
    bytes_max: u64,
) -> Result<T, ReadError> {
    let mut line = Vec::new();
    from.take(bytes_max).read_until(b'\n', &mut line).await?;
    decode(&line, bytes_max)
}

fn decode<T: DeserializeOwned>(line: &[u8], bytes_max: u64) -> Result<T, ReadError> {
    match line.split_last() {
        Some((b'\n', json)) => serde_json::from_slice(json)
            .map_err(|error| ReadError::Malformed { column: error.column() }),
        _ if line.len() as u64 == bytes_max => Err(ReadError::TooLong { bytes_max }),
        _ => Err(ReadError::CutOff),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_reader_takes_one_line_and_leaves_the_rest() {
        let mut bytes = Vec::new();
        write(&mut bytes, &"a\nb").unwrap();
        send(&mut bytes, &12).await.unwrap();
        bytes.extend(b"rest");

        let mut from = bytes.as_slice();
        assert_eq!(receive::<String>(&mut from, 100).await.unwrap(), "a\nb");
        assert_eq!(read::<u8>(&mut from, 3).unwrap(), 12);
        assert_eq!(from, b"rest");
    }

    #[test]
    fn a_cut_long_or_malformed_line_is_an_error_that_quotes_nothing() {
        let error = |line: &str| read::<u64>(&mut line.as_bytes(), 10).unwrap_err();
        assert!(matches!(error(""), ReadError::CutOff));
        assert!(matches!(error("12"), ReadError::CutOff));
        assert!(matches!(error("1234567890\n"), ReadError::TooLong { .. }));
        assert_eq!(error("\"secret\"\n").to_string(), "a message is malformed at column 8");
    }
}
