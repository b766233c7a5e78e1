//! A command that a person typed in a checkout, while it runs on the server of `[driver] host`.

use std::{
    borrow::Cow,
    collections::BTreeSet,
    ffi::OsString,
    io::{self, IsTerminal as _},
    path::{Path, PathBuf},
    sync::OnceLock,
};

use checkpoint::local::paths::StatePaths;
use driver_config::delivered::{Delivered, SecretValues};
use driver_protocol::history::Undeployed;
pub use driver_relocation::steps::recovery::LOST_STARTS_MAX;
use executor_plugin::secret::Secrets;
use reconciler_core::desired::{ClusterShape, SecretRef};
use serde::{Deserialize, Serialize};
use tui_text::command_hint::CommandHints;

static CURRENT: OnceLock<Visit> = OnceLock::new();

/// Everything that such a command knows from the checkout. It holds secrets, so it has no `Debug`.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct Visit {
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
    /// The secrets that only nodes use. A new value of one belongs to the release.
    pub node_secrets: BTreeSet<SecretRef>,
    /// The set of secrets that the release names, if it changes any.
    pub staged: SecretValues,
    /// The id of this build, if the command may switch the driver to it once its plan is confirmed.
    pub build: Option<String>,
    /// True if that would replace the driver's binary.
    pub upgrades: bool,
    /// The name that the server has among the hosts, or else its address.
    pub server_name: String,
    /// The shape of that file with the ids of its code, for a verb that plans or applies it.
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

/// The arguments with which the person selected the run.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Typed {
    pub file: PathBuf,
    pub state_dir: Option<PathBuf>,
    pub overlays: Vec<PathBuf>,
    pub env_files: Vec<PathBuf>,
}

impl Typed {
    pub fn hints(&self) -> CommandHints {
        CommandHints::new(&self.file, self.state_dir.as_deref())
            .with_inputs(&self.overlays, &self.env_files)
    }
}

impl Visit {
    /// The secrets that the server takes at once: those of the driver, and those that `kept` lacks.
    pub fn immediate_secrets(&self, kept: &SecretValues) -> SecretValues {
        let mut secrets = self.secrets.clone();
        secrets.retain(|secret| !self.node_secrets.contains(secret) || !kept.has(secret));
        secrets
    }

    /// Makes this process run the visit.
    pub fn begin(self) -> &'static Self {
        CURRENT.get_or_init(|| self)
    }
}

/// The visit that this process runs, if any.
pub fn current() -> Option<&'static Visit> {
    CURRENT.get()
}

/// Whether the person's stdin and stderr are terminals.
pub fn terminals() -> (bool, bool) {
    current()
        .map_or_else(|| (io::stdin().is_terminal(), io::stderr().is_terminal()), |it| it.terminals)
}

/// The lines to show with a plan of the file.
pub fn notes() -> &'static [String] {
    current().map_or(&[], |visit| &visit.notes)
}

/// `text` with the paths that the files of the command line have on the person's machine.
pub(crate) fn shown(text: &str) -> Cow<'_, str> {
    current().map_or_else(|| text.into(), |visit| text.replace(&visit.files_root, "").into())
}

/// The secrets that a server keeps in `base`, with those of the visit. `None` on any other machine.
pub(crate) fn secret_values(base: &Path) -> Option<SecretValues> {
    let mut kept = SecretValues::kept_in(base).unwrap_or_else(|_| Some(SecretValues::default()));
    if let Some(visit) = current() {
        let kept = kept.get_or_insert_default();
        kept.update(&visit.immediate_secrets(kept));
    }
    kept
}

/// A new reader of the secrets of the cluster file in `base`.
pub fn secrets(base: &Path) -> Secrets {
    secret_values(base).map_or_else(|| Secrets::new(base.to_owned()), |values| values.vault(base))
}

/// The file which says that the run of `paths` is on another machine, or on its way there.
pub fn moved_path(paths: &StatePaths) -> PathBuf {
    paths.dir().join("moved.json")
}

/// A time zone, in a form that another machine can use.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Zone {
    name: Option<String>,
    /// Seconds east of UTC, for a machine that does not know the name.
    offset: i32,
}

impl Zone {
    pub fn of_this_machine() -> Self {
        let now = jiff::ZonedDateTime::now();
        Self {
            name: now.time_zone().iana_name().map(str::to_owned),
            offset: now.offset().seconds(),
        }
    }
}

/// The time on the person's clock.
pub fn now() -> jiff::ZonedDateTime {
    let zone = current().and_then(|Visit { zone, .. }| {
        let named = zone.name.as_deref().and_then(|name| jiff::tz::TimeZone::get(name).ok());
        named.or_else(|| {
            jiff::tz::Offset::from_seconds(zone.offset).ok().map(jiff::tz::TimeZone::fixed)
        })
    });
    zone.map_or_else(jiff::ZonedDateTime::now, |zone| {
        jiff::ZonedDateTime::new(jiff::Timestamp::now(), zone)
    })
}
