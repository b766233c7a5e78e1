//! The description of a command that a person typed in a checkout, and that runs on the server.

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsString,
    io,
    path::{Path, PathBuf},
};

use checkpoint::local::paths::StatePaths;
use driver_config::{
    delivered::{self, Delivered, SecretValues},
    run_variables::StoredVariables,
};
use driver_protocol::history::Undeployed;
use reconciler_core::desired::{ClusterShape, SecretRef};
use serde::{Deserialize, Serialize};

/// Everything that such a command knows from the checkout. It holds secrets, so it has no `Debug`.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct RemoteCommand {
    pub words: Vec<OsString>,
    /// The person, as the journal records them.
    pub who: String,
    pub typed: Typed,
    /// Whether the person's stdin and stderr are terminals.
    pub terminals: (bool, bool),
    #[serde(default)]
    pub zone: Zone,
    /// The folder below which the files of the command line have the paths of the person's machine.
    pub files_root: String,
    /// The checkout's file, for a verb that uses it in place of the server's.
    pub file: Option<Delivered>,
    pub secrets: SecretValues,
    /// The secrets of nodes, logins and notifications. A new value of one belongs to the release.
    pub node_secrets: BTreeSet<SecretRef>,
    /// The set of secrets that the release names, if it changes any.
    pub staged: SecretValues,
    /// The run's variables with the checkout's changes.
    pub variables: Option<StoredVariables>,
    pub sets: NewSets,
    /// The id of this build, if the command may switch the driver to it once its plan is confirmed.
    pub build: Option<String>,
    /// True if that would replace the driver's binary.
    pub upgrades: bool,
    /// The name that the server has among the hosts, or else its address.
    pub server_name: String,
    /// The shape of that file with the ids of its code, for a verb that plans or applies it.
    #[serde(default, deserialize_with = "executor_util::json::via_bytes")]
    pub release: Option<ClusterShape>,
    /// True if the server can log in to a host that its running driver could not reach.
    pub has_new_access: bool,
    /// Lines to show with the plan.
    pub notes: Vec<String>,
    pub undeployed: Vec<Undeployed>,
    /// True if the run has other servers whose drivers stand by.
    pub has_standbys: bool,
    /// True if the file names another server than the one that has the run. Only `up` changes that.
    pub moves_driver: bool,
}

/// The sets of secrets and variables that a release names. It has no `Debug`.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct NewSets {
    /// The id of the variables that they were made from.
    pub(crate) based_on: Option<String>,
    /// The content by id.
    pub(crate) contents: BTreeMap<String, String>,
}

impl NewSets {
    /// Returns the id of the set.
    pub(crate) fn add(&mut self, content: &[u8], salt: &[u8]) -> String {
        let id = delivered::set_id(content, salt);
        self.contents.insert(id.clone(), String::from_utf8_lossy(content).into_owned());
        id
    }

    pub(crate) fn keep_in(&self, project: &Path) -> io::Result<()> {
        self.contents
            .iter()
            .try_for_each(|(id, content)| delivered::keep_set(project, id, content.as_bytes()))
    }
}

/// The arguments with which the person selected the run.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Typed {
    pub file: PathBuf,
    pub state_dir: Option<PathBuf>,
    pub overlays: Vec<PathBuf>,
    pub env_files: Vec<PathBuf>,
}

impl RemoteCommand {
    /// The secrets that the server takes at once: those of the driver, and those that `kept` lacks.
    pub fn immediate_secrets(&self, kept: &SecretValues) -> SecretValues {
        let mut secrets = self.secrets.clone();
        secrets.retain(|secret| !self.node_secrets.contains(secret) || !kept.has(secret));
        secrets
    }
}

/// The file which says that the run of `paths` is on another machine, or on its way there.
pub fn moved_path(paths: &StatePaths) -> PathBuf {
    paths.dir().join(driver_relocation::place::MARK)
}

/// The machine that the run of `paths` has gone to, if any.
pub fn moved_to(paths: &StatePaths) -> Option<String> {
    Some(crate::journal::Standing::of(paths).ok()?.moved_to?.to_string())
}

/// A time zone, in a form that another machine can use.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Zone {
    pub name: Option<String>,
    /// Seconds east of UTC, for a machine that does not know the name.
    pub offset: i32,
}
