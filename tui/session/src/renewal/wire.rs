//! The messages between `up` and a driver. A connection carries one request and its reply, each as a
//! line of JSON.

use std::{
    collections::BTreeSet,
    io,
    path::{Path, PathBuf},
};

use driver_config::{Startup, delivered::SecretValues};
use driver_protocol::Refusal;
use executor_os::sockets::SocketPath;
use executor_util::json_lines;
use reconciler_core::{desired::SecretRef, id::Fence};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::{io::BufReader, net::UnixStream};

use super::variables::Variables;

pub(super) use executor_util::json_lines::send;

pub(super) const SOCKET: &str = "renew.sock";
/// Well above the size of a config file and an environment together.
const LINE_BYTES_MAX: u64 = 16 << 20;

/// The things that a driver would inherit if the command started it.
#[derive(Serialize, Deserialize)]
pub(super) struct Inheritance {
    /// The absolute path of the config file.
    pub(super) file: PathBuf,
    pub(super) startup: Startup,
    pub(super) variables: Variables,
    /// The secrets that the command has brought to the server of `[driver] host`.
    #[serde(default)]
    pub(super) secrets: SecretValues,
    #[serde(default)]
    pub(super) node_secrets: BTreeSet<SecretRef>,
    /// True if it has also brought new keys for hosts.
    #[serde(default)]
    pub(super) has_new_access: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Request {
    /// Reports the differences.
    Compare(Inheritance),
    /// Also restarts if there are any, and then waits for a plan that was made under this fence.
    Renew(Inheritance, Fence),
    /// Stops waiting for a plan.
    Resume,
}

/// The ways in which a driver is out of date.
#[derive(Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Differences {
    /// The names of the variables.
    pub(super) variables: Vec<String>,
    pub(super) has_moved: bool,
    pub(super) has_new_settings: bool,
}

impl Differences {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// True if the driver would plan with other providers than the file's, or with other GPUs.
    pub fn affects_plans(&self) -> bool {
        let has_other_gpus =
            self.variables.iter().any(|name| name == executor_plugin::gpus::VISIBLE_DEVICES);
        self.has_moved || self.has_new_settings || has_other_gpus
    }

    /// A list for the user, such as `PATH, the file's location`.
    pub(super) fn text(&self) -> String {
        let others =
            [(self.has_moved, "the file's location"), (self.has_new_settings, "its settings")];
        let others = others.into_iter().filter_map(|(differs, text)| differs.then_some(text));
        self.variables.iter().map(String::as_str).chain(others).collect::<Vec<_>>().join(", ")
    }
}

/// The driver closes the connection after this, or when it restarts.
pub(super) type Reply = Result<Differences, Refusal>;

/// The address of the socket in `dir`.
pub(super) fn address(dir: &Path) -> io::Result<SocketPath> {
    SocketPath::new(dir, SOCKET)
}

pub(super) async fn receive<T: DeserializeOwned>(stream: &mut UnixStream) -> io::Result<T> {
    Ok(json_lines::receive(BufReader::new(stream), LINE_BYTES_MAX).await?)
}
