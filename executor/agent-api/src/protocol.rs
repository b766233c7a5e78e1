//! The protocol between an agent and its driver: newline-delimited JSON over TLS.
//!
//! The agent sends a [`Greeting`] first. A frame that cannot be parsed ends the connection, and the
//! agent reconnects.

use std::io;

use reconciler_model::{
    desired::{ProbeCheck, ProbeOptions},
    effect::ExitStatus,
    id::{Fence, LogicalNodeId, SessionId, Uuid},
    observed::SessionStage,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite};

/// The protocol version. It increases only if an older peer would misread a newer one.
pub const VERSION: u32 = 1;
/// The server name in the driver's certificate. Agents pin the certificate, so the address does not
/// matter.
pub const DRIVER_NAME: &str = "levelhead-driver";
/// Maximum frame size, well above the largest output tail.
const FRAME_MAX: usize = 64 * 1_024;
/// Maximum size of the output tail in one frame, before redaction.
pub const TAIL_BYTES: usize = 4 * 1_024;

/// Environment variable with the driver's address, as `HOST:PORT`.
pub const DRIVER_VAR: &str = "LEVELHEAD_AGENT_DRIVER";
/// Environment variable with the driver's certificate, as hex-encoded DER.
pub const CERT_VAR: &str = "LEVELHEAD_AGENT_CERT";
/// Environment variable with the attempt's join token.
pub const TOKEN_VAR: &str = "LEVELHEAD_AGENT_TOKEN";
/// Environment variable with the fence under which the node was created.
pub const FENCE_VAR: &str = "LEVELHEAD_AGENT_FENCE";
/// Environment variable with the node's internal ports, as comma-separated `NAME=PORT` pairs.
pub const PORTS_VAR: &str = "LEVELHEAD_AGENT_PORTS";
/// Environment variable with the run's UUID.
pub const RUN_VAR: &str = "LEVELHEAD_RUN";
/// Environment variable with the slot.
pub const SLOT_VAR: &str = "LEVELHEAD_SLOT";
/// Environment variable with the attempt's UUID.
pub const ATTEMPT_VAR: &str = "LEVELHEAD_ATTEMPT";

/// An agent's identity and credentials. It contains the token, so it does not implement `Debug`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// The agent's protocol version.
    pub version: u32,
    /// The run.
    pub run: Uuid,
    /// The slot.
    pub slot: LogicalNodeId,
    /// The attempt.
    pub attempt: Uuid,
    /// The attempt's join token.
    pub token: String,
    /// A random value that each agent process generates at startup.
    pub instance: String,
    /// The session that the agent joined earlier, if it is reconnecting.
    pub session: Option<SessionId>,
}

/// A [`Hello`] with the features that the agent has beyond version 1 of the protocol.
///
/// A driver of release 0.1 ignores the added field, and an agent of that release leaves it out.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Greeting {
    /// The identity of the agent.
    #[serde(flatten)]
    pub hello: Hello,
    /// True if it understands [`ProbeRequest`].
    #[serde(default)]
    pub probe_options: bool,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

/// Like [`ToAgent::Ask`], for a probe with options or a port number. Sent only to an agent that
/// announced support.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeRequest {
    #[doc(hidden)]
    pub id: u64,
    #[doc(hidden)]
    pub check: ProbeCheck,
    #[doc(hidden)]
    pub options: ProbeOptions,
    #[doc(hidden)]
    pub timeout_ms: u64,
}

impl ProbeRequest {
    /// A request whose answer carries `id`.
    pub const fn new(id: u64, check: ProbeCheck, options: ProbeOptions, timeout_ms: u64) -> Self {
        Self { id, check, options, timeout_ms }
    }
}

/// Any frame from the driver.
#[derive(Deserialize)]
#[serde(untagged)]
pub enum FromDriver {
    Basic(ToAgent),
    Probe(ProbeRequest),
}

/// A frame from an agent that has joined.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FromAgent {
    /// Bootstrap progress.
    Stage {
        /// Sequence number, starting at 1. A resent report keeps its number.
        seq: u64,
        /// The stage reached.
        stage: SessionStage,
        /// An optional line to display.
        line: Option<String>,
    },
    /// The workload's latest output, sent when it changes.
    Tail {
        /// Sequence number, shared with the other reports.
        seq: u64,
        /// The tail of the output.
        text: String,
    },
    /// A heartbeat.
    Beat,
    /// The workload exited. Resent after each reconnect until the driver sends [`ToAgent::Taken`].
    Exit {
        /// Sequence number, shared with the other reports.
        seq: u64,
        /// The exit status.
        status: ExitStatus,
        /// The tail of the output.
        tail: String,
    },
    /// The result of a probe.
    Answer {
        /// The id of the request.
        id: u64,
        /// The result.
        answer: Answer,
    },
}

/// The result of a probe that an agent ran.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Answer {
    /// The probe passed.
    Passed,
    /// The probe failed, for this reason.
    Failed(String),
    /// The probe could not be run, for this reason.
    Unknown(String),
}

/// A frame from the driver.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ToAgent {
    /// The agent is accepted.
    Welcome(Welcome),
    /// The agent is rejected.
    Refused {
        /// The reason.
        why: String,
        /// True if a later retry may succeed.
        again: bool,
    },
    /// A heartbeat.
    Beat,
    /// The workload's exit is in the journal, so the agent may exit.
    Taken,
    /// A request to run a probe.
    Ask {
        /// The id that the answer must carry.
        id: u64,
        /// The check to run.
        check: ProbeCheck,
        /// The timeout, in milliseconds.
        timeout_ms: u64,
    },
}

/// The driver's response to an accepted agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Welcome {
    /// The workload's session.
    pub session: SessionId,
    /// The driver's fence.
    pub fence: Fence,
    /// The heartbeat interval in both directions, in milliseconds.
    pub heartbeat_ms: u64,
    /// The grace period between the stop signal and SIGKILL, in milliseconds.
    pub grace_ms: u64,
}

/// Reads frames from a stream.
#[derive(Debug)]
pub struct Frames<R> {
    from: R,
    read: Vec<u8>,
}

impl<R: AsyncRead + Unpin> Frames<R> {
    /// Creates a reader for `from`.
    pub fn new(from: R) -> Self {
        Self { from, read: Vec::new() }
    }

    /// Reads the next frame.
    ///
    /// # Errors
    ///
    /// Fails at the end of the stream, and if a frame is too long or malformed.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future loses no data.
    pub async fn next<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        loop {
            if let Some(end) = self.read.iter().position(|byte| *byte == b'\n') {
                let rest = self.read.split_off(end.saturating_add(1));
                let frame = std::mem::replace(&mut self.read, rest);
                return Ok(serde_json::from_slice(&frame)?);
            }
            if self.read.len() > FRAME_MAX {
                let text = format!("frame is larger than {FRAME_MAX} bytes");
                return Err(io::Error::new(io::ErrorKind::InvalidData, text));
            }
            if self.from.read_buf(&mut self.read).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }
}

/// Writes one frame.
///
/// # Errors
///
/// Fails if the connection is broken.
///
/// # Cancel safety
///
/// Not cancel safe: after a partial write the connection must be closed.
pub async fn send<T: Serialize + Sync>(
    to: &mut (impl AsyncWrite + Unpin),
    frame: &T,
) -> io::Result<()> {
    executor_util::json_lines::send(to, frame).await
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt as _;

    use super::*;

    /// Frames survive being split across reads, and a malformed one is an error.
    #[tokio::test]
    async fn frames_round_trip() {
        let (mut to, from) = tokio::io::duplex(7);
        let sent = [ToAgent::Beat, ToAgent::Refused { why: "no\nline".into(), again: true }];
        let to_send = sent.clone();
        let sender = tokio::spawn(async move {
            for frame in &to_send {
                send(&mut to, frame).await.unwrap();
            }
            to.write_all(b"nonsense\n").await.unwrap();
        });
        let mut frames = Frames::new(from);
        for frame in sent {
            assert_eq!(frames.next::<ToAgent>().await.unwrap(), frame);
        }
        let error = frames.next::<ToAgent>().await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::InvalidData);
        sender.await.unwrap();
        assert!(frames.next::<ToAgent>().await.is_err(), "the other side is gone");
    }

    /// A peer cannot make the reader buffer without limit.
    #[tokio::test]
    async fn an_unterminated_frame_is_rejected() {
        let (mut to, from) = tokio::io::duplex(1_024);
        let sender = tokio::spawn(async move { while to.write_all(&[b' '; 512]).await.is_ok() {} });
        let error = Frames::new(from).next::<ToAgent>().await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::InvalidData);
        sender.await.unwrap();
    }
}
