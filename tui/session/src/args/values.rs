//! Flag groups and value parsers.

use std::{net::SocketAddr, path::PathBuf, time::Duration};

use clap::{Args, ValueEnum};
use reconciler_core::id::{Generation, GroupId, IdError};

use crate::settings::SettingsFile;

/// Flags that select a driver by address instead of by state directory.
#[derive(Clone, Debug, Default, Args)]
#[command(next_help_heading = "Remote driver")]
pub struct Attach {
    /// Send the command to this driver: a socket path or `https://HOST:PORT`. Of several, separated
    /// by commas, the leader is used. For a node's terminal, see `levelhead attach`.
    #[arg(long, global = true, value_name = "SOCKET|URL", num_args = 1, env = "LEVELHEAD_ATTACH")]
    pub attach: Option<Vec<String>>,
    /// CA certificate (PEM) to verify the driver with. Required for https.
    #[arg(long, global = true, value_name = "FILE", env = "LEVELHEAD_CA")]
    pub(crate) ca: Option<PathBuf>,
    /// File with the access token. Without it, `LEVELHEAD_TOKEN` is used.
    #[arg(long, global = true, value_name = "FILE", env = "LEVELHEAD_TOKEN_FILE")]
    pub(crate) token_file: Option<PathBuf>,
    /// Client certificate (PEM) to authenticate with instead of a token.
    #[arg(long, global = true, value_name = "FILE", requires = "client_key")]
    pub(crate) client_cert: Option<PathBuf>,
    /// Private key (PEM) for --client-cert.
    #[arg(long, global = true, value_name = "FILE", requires = "client_cert")]
    pub(crate) client_key: Option<PathBuf>,
}

impl Attach {
    /// The flags and values needed to reach the same driver again. Empty without `--attach`.
    pub(crate) fn flags(&self) -> Vec<(&'static str, String)> {
        let Some(attach) = &self.attach else { return Vec::new() };
        let files = [
            ("--ca", &self.ca),
            ("--token-file", &self.token_file),
            ("--client-cert", &self.client_cert),
            ("--client-key", &self.client_key),
        ];
        let named = files
            .into_iter()
            .filter_map(|(flag, file)| Some((flag, file.as_ref()?.display().to_string())));
        attach.iter().map(|address| ("--attach", address.clone())).chain(named).collect()
    }
}

/// Flags that make a driver serve its API over TLS.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Network API")]
pub struct ListenFlags {
    /// Also serve the API over TLS on this address. Clients need a token or a certificate.
    #[arg(long, value_name = "ADDR:PORT", requires = "tls_cert", requires = "tls_key")]
    pub listen: Option<SocketAddr>,
    /// Server certificate chain (PEM).
    #[arg(long, value_name = "FILE", requires = "listen")]
    pub tls_cert: Option<PathBuf>,
    /// Private key (PEM) for --tls-cert. Its mode must be 600 or 640.
    #[arg(long, value_name = "FILE", requires = "listen")]
    pub tls_key: Option<PathBuf>,
    /// Accept client certificates signed by these CAs (PEM).
    #[arg(long, value_name = "FILE", requires = "listen")]
    pub client_ca: Option<PathBuf>,
}

/// The flags of `levelhead console`.
#[derive(Clone, Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a separate flag")]
pub struct ConsoleFlags {
    /// Minimum time between reconcile passes. Ignored if a driver is already running.
    #[arg(long, value_name = "TIME", default_value = "0ms", value_parser = duration)]
    pub pace: Duration,
    /// Draw with ASCII characters only.
    #[arg(long)]
    pub ascii: bool,
    /// Draw with Unicode characters, regardless of the locale.
    #[arg(long, conflicts_with = "ascii")]
    pub unicode: bool,
    /// Disable synchronized output, for terminals that do not support it.
    #[arg(long)]
    pub no_sync: bool,
    /// Print one line per change, for screen readers. Also enabled by setting `ACCESSIBLE`.
    #[arg(long)]
    pub accessible: bool,
    #[command(flatten)]
    pub settings: SettingsFile,
    /// Do not allow changes from the console.
    #[arg(long)]
    pub read_only: bool,
    /// Allow changes with --attach, which is otherwise read-only.
    #[arg(long, conflicts_with = "read_only")]
    pub write: bool,
    /// Colour palette: `mono` has no colour, `blind` uses blue and yellow for green and red.
    #[arg(long, value_name = "PALETTE", default_value = "ansi", env = "LEVELHEAD_PALETTE")]
    pub palette: Palette,
    /// Record the session to this new file.
    #[arg(long, value_name = "FILE")]
    pub record: Option<PathBuf>,
    /// Play back a session recorded with --record.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["record", "write", "accessible"])]
    pub replay: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Palette {
    Mono,
    Ansi,
    Blind,
}

/// The kinds of name that `levelhead names` prints.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum NameKind {
    Groups,
    Nodes,
    /// Groups and nodes.
    Subjects,
    /// Held groups and nodes.
    Holds,
    /// The numbers of open operations.
    Operations,
}

/// The value of `wait --for`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WaitCondition {
    /// The run matches its desired state.
    Converged,
    /// The run has converged at this generation.
    Generation(Generation),
    /// Every node of these groups that is not stopped is ready.
    Ready(Vec<GroupId>),
    /// A driver is running and has inspected every provider.
    Driver,
}

pub fn wait_condition(text: &str) -> Result<WaitCondition, String> {
    match text.split_once('=') {
        None if text == "converged" => Ok(WaitCondition::Converged),
        None if text == "driver" => Ok(WaitCondition::Driver),
        Some(("generation", n)) => {
            let n: u64 =
                n.parse().map_err(|_bad| format!("`{n}` is not the number of a change"))?;
            Ok(WaitCondition::Generation(Generation::new(n)))
        }
        Some(("ready", group)) => {
            let group = group.parse().map_err(|error: IdError| error.to_string())?;
            Ok(WaitCondition::Ready(vec![group]))
        }
        _ => {
            Err("expected converged or driver; to wait for a group, name it without --for"
                .to_owned())
        }
    }
}

/// The flags of `update`, of which exactly one is set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Args)]
#[group(required = true, multiple = false)]
pub struct UpdateAction {
    /// Stop replacing nodes until the update is resumed.
    #[arg(long)]
    pub pause: bool,
    /// Continue a paused update.
    #[arg(long)]
    pub(crate) resume: bool,
    /// Go back to the previous revision, as `levelhead rollback GROUP` does.
    #[arg(long, hide = true)]
    pub rollback: bool,
}

impl UpdateAction {
    pub const RESUME: Self = Self { pause: false, resume: true, rollback: false };
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    Text,
    Json,
}

/// Parses a duration such as `500ms` or `1m 30s`.
pub fn duration(text: &str) -> Result<Duration, String> {
    driver_config::parse_duration(text)
        .ok_or_else(|| "expected a number and a unit, such as 500ms, 30s or 1m30s".to_owned())
}

/// Parses `GROUP=N`.
pub fn count(text: &str) -> Result<(GroupId, u32), String> {
    let (group, count) = text.split_once('=').ok_or("write it as GROUP=N, such as web=5")?;
    let group = group.parse().map_err(|error: IdError| error.to_string())?;
    let count = count.parse().map_err(|_bad| format!("`{count}` is not a count"))?;
    Ok((group, count))
}
