//! The frames of an upgraded connection: a kind, a length of four bytes (big-endian), and a payload.

use std::io;

use driver_protocol::Refusal;
use executor_plugin::{ExecInput, ExecOutput};
use reconciler_core::effect::ExitStatus;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

/// The value of the `Upgrade` header.
pub(super) const PROTOCOL: &str = "levelhead-exec";
/// The response header that names the chosen slot.
pub(super) const SLOT_HEADER: &str = "levelhead-slot";
/// The largest payload. More bytes are sent as several frames.
const PAYLOAD_MAX: usize = 1 << 20;

/// One message, in either direction.
pub(super) enum Frame {
    Input(ExecInput),
    Output(ExecOutput),
    Exited(ExitStatus),
    Failed(Refusal),
    /// Shows that the connection works. A frame of an unknown kind counts as this.
    Alive,
}

impl Frame {
    /// Reads a frame. It is not cancel safe.
    pub(super) async fn read(from: &mut (impl AsyncRead + Unpin)) -> io::Result<Self> {
        let (kind, length) = (from.read_u8().await?, from.read_u32().await?);
        let length = usize::try_from(length).ok().filter(|length| *length <= PAYLOAD_MAX);
        let mut payload = vec![0; length.ok_or(io::ErrorKind::InvalidData)?];
        from.read_exact(&mut payload).await?;
        Ok(match kind {
            0 => Self::Input(ExecInput::Stdin(payload)),
            1 => Self::Output(ExecOutput::Stdout(payload)),
            2 => Self::Output(ExecOutput::Stderr(payload)),
            3 => Self::Input(ExecInput::CloseStdin),
            4 => Self::Input(ExecInput::Resize(serde_json::from_slice(&payload)?)),
            5 => Self::Exited(serde_json::from_slice(&payload)?),
            6 => Self::Failed(serde_json::from_slice(&payload)?),
            _ => Self::Alive,
        })
    }

    pub(super) async fn write(self, to: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        let (kind, payload) = match self {
            Self::Input(ExecInput::Stdin(bytes)) => (0, bytes),
            Self::Output(ExecOutput::Stdout(bytes)) => (1, bytes),
            Self::Output(ExecOutput::Stderr(bytes)) => (2, bytes),
            Self::Input(ExecInput::CloseStdin) => (3, Vec::new()),
            Self::Input(ExecInput::Resize(size)) => (4, serde_json::to_vec(&size)?),
            Self::Exited(status) => (5, serde_json::to_vec(&status)?),
            Self::Failed(refusal) => (6, serde_json::to_vec(&refusal)?),
            Self::Alive => (7, Vec::new()),
        };
        for piece in payload.chunks(PAYLOAD_MAX).chain(payload.is_empty().then_some(&[][..])) {
            let length = u32::try_from(piece.len()).map_err(io::Error::other)?;
            to.write_all(&[&[kind][..], &length.to_be_bytes(), piece].concat()).await?;
        }
        to.flush().await
    }
}
