//! Selects the files that are shared.
//!
//! Logs, caches, sockets, locks and volume snapshots stay on their machine. So do fence files,
//! because a successor always has a higher fence than they hold.

use std::{collections::BTreeSet, fs, path::Path};

use driver_controller::options::Options;
use reconciler_core::id::ProviderName;

/// The providers in effect. See [`super::applied`].
pub(super) const APPLIED: &str = "applied.json";

/// How a file is stored in etcd.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    Plain,
    /// Encrypted, because it holds a key.
    Sealed,
}

/// The shared files of a run, by their paths within its state directory.
pub(super) struct Names {
    /// The providers whose nodes are on the driver's machine. Their files stay there.
    local: BTreeSet<String>,
}

impl Names {
    pub(super) fn of(options: &Options) -> Self {
        let declared = options.all_providers();
        // An older copy of the config file may lack a provider that is tied to a machine.
        let files = fs::read_dir(options.paths.dir().join("backends")).into_iter().flatten();
        let tied = files.flatten().filter_map(|file| {
            let name: ProviderName =
                file.file_name().to_str()?.strip_suffix(".machine")?.parse().ok()?;
            (!declared.contains_key(&name)).then_some(name)
        });
        Self { local: tied.chain(options.machine_local()).map(|name| name.to_string()).collect() }
    }

    /// `None` if the file is not shared.
    pub(super) fn form(&self, name: &str) -> Option<Form> {
        let parts: Vec<&str> = name.split('/').collect();
        let kind = Path::new(name).extension().and_then(|it| it.to_str()).unwrap_or_default();
        if parts.iter().any(|part| matches!(*part, "" | "." | "..")) || kind == "next" {
            return None;
        }
        let is_shared = match parts.as_slice() {
            ["providers", provider, ..] if self.local.contains(*provider) => false,
            ["agents.json"] | ["providers", _, "id_ed25519"] => return Some(Form::Sealed),
            ["tokens.json" | "grants.json" | APPLIED]
            | ["providers", _, "images.json" | "digests.json" | "pulled.json"]
            | ["providers", _, "attached" | "avoided", _] => true,
            ["backends", _] => matches!(kind, "json" | "machine"),
            ["providers", _, "hosts" | "data", _] => kind == "json",
            ["providers", _, "ssh", _] => kind == "key",
            ["providers", _, "ssh", dir, _] => {
                matches!(dir.split_once('.'), Some((_, "nodes"))) || *dir == "machines"
            }
            ["providers", _, "volume-state", _, file] => {
                matches!(file.split('.').next(), Some("created" | "incomplete"))
            }
            _ => false,
        };
        is_shared.then_some(Form::Plain)
    }

    /// The shared files that the state directory `dir` has.
    pub(super) fn present(&self, dir: &Path) -> Vec<String> {
        let (mut found, mut folders) = (Vec::new(), vec![String::new()]);
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(dir.join(&folder)).into_iter().flatten().flatten() {
                let name = format!("{folder}{}", entry.file_name().to_string_lossy());
                let Ok(kind) = entry.file_type() else { continue };
                if kind.is_dir() && self.may_contain(&name) {
                    folders.push(name + "/");
                } else if kind.is_file() && self.form(&name).is_some() {
                    found.push(name);
                }
            }
        }
        found
    }

    fn may_contain(&self, folder: &str) -> bool {
        match folder.split('/').collect::<Vec<_>>().as_slice() {
            ["providers", provider] => !self.local.contains(*provider),
            ["backends" | "providers"]
            | [
                "providers",
                _,
                "attached" | "avoided" | "hosts" | "data" | "ssh" | "volume-state",
            ]
            | ["providers", _, "ssh" | "volume-state", _] => true,
            _ => false,
        }
    }
}

/// True for the files that `levelhead token` changes.
pub(super) fn is_access(name: &str) -> bool {
    matches!(name, "tokens.json" | "grants.json")
}
