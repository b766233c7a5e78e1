//! The writable layer of a container, and whether it may hold data.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    time::Instant,
};

use executor_docker_engine::{Engine, container::labels, error::EngineError};
use executor_plugin::{ContainerFiles, KeptPath};
use executor_volume::archive::item::{Item, Kind};
use serde::Deserialize;
use serde_json::Value;

use crate::volume::wait;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    Modified,
    Added,
    Deleted,
}

/// Any user of the container may read a secret, as in Docker Swarm.
pub const SECRET_MODE: u32 = 0o444;

/// The changed paths of a container, with the folders above them.
pub(super) type Changes = BTreeMap<PathBuf, Change>;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ListedChange {
    path: PathBuf,
    kind: u8,
}

pub(super) struct Layer {
    pub(super) container: String,
    /// The places that the volumes of the container's successors keep.
    volumes: Vec<KeptPath>,
    pub(super) mounts: Vec<PathBuf>,
    /// The secrets and configs that were copied in. `None` for a container of release 0.1.3 or older.
    supplied: Option<Vec<PathBuf>>,
    inspection: Value,
}

impl Layer {
    /// `None` if the container is gone, or cannot have written anything.
    pub(super) async fn of(
        engine: &Engine,
        container: &str,
        volumes: &[KeptPath],
        limit: Instant,
    ) -> Result<Option<Self>, EngineError> {
        let inspection = match engine.get(format!("/containers/{container}/json"), limit).await {
            Err(error) if error.is_absence() => return Ok(None),
            found => found?,
        };
        let mounts = inspection["Mounts"].as_array().into_iter().flatten();
        let mounts = mounts.filter_map(|mount| mount["Destination"].as_str()).map(PathBuf::from);
        let supplied = inspection["Config"]["Labels"][labels::FILES].as_str();
        let layer = Self {
            container: container.to_owned(),
            volumes: volumes.to_vec(),
            mounts: mounts.collect(),
            supplied: supplied.map(|files| files.lines().map(PathBuf::from).collect()),
            inspection,
        };
        let is_read_only = layer.inspection["HostConfig"]["ReadonlyRootfs"] == true;
        let is_going =
            matches!(layer.inspection["State"]["Status"].as_str(), Some("dead" | "removing"));
        Ok((layer.started().is_some() && !is_read_only && !is_going).then_some(layer))
    }

    /// The time of the last start.
    pub(super) fn started(&self) -> Option<&str> {
        let started = self.inspection["State"]["StartedAt"].as_str();
        started.filter(|time| *time != executor_docker_engine::container::container_state::NEVER)
    }

    pub(super) fn runs(&self) -> bool {
        self.inspection["State"]["Running"] == true
    }

    /// False for a path whose content comes from a mount, or from the driver.
    pub(super) fn owns(&self, path: &Path) -> bool {
        let mut others = self.mounts.iter().chain(self.supplied.iter().flatten());
        !others.any(|other| path.starts_with(other))
    }

    /// An older container has no list of its secret files, so their owner and mode must tell.
    pub(super) fn may_be_secret(&self, item: &Item) -> bool {
        self.supplied.is_none()
            && matches!(item.kind, Kind::File(_))
            && (item.uid, item.gid, item.mode) == (0, 0, SECRET_MODE)
    }

    /// The folder of the volume that will hold `path`, or `path` itself if a volume keeps that file.
    pub(super) fn volume_above<'p>(&'p self, path: &'p Path) -> Option<&'p Path> {
        match self.volumes.iter().find(|kept| kept.contains(path))? {
            KeptPath::Folder(folder) => Some(Path::new(folder)),
            KeptPath::File(_) => Some(path),
        }
    }

    /// True for the link of a file that a volume keeps.
    pub(super) fn is_link_to_mount(&self, item: &Item) -> bool {
        let Kind::Symlink(target) = &item.kind else { return false };
        self.mounts.iter().any(|mount| target.parent() == Some(mount))
            && target.file_name() == item.path.file_name()
    }

    pub(super) fn is_data(&self, path: &Path) -> bool {
        self.owns(path)
            && (self.volume_above(path).is_some() || !ContainerFiles::is_disposable(path))
    }

    /// Lists the changes, or none if there is surely no data among them. It blocks.
    pub(super) fn changes(&self, engine: &Engine, limit: Instant) -> io::Result<Changes> {
        if !self.may_have_data(engine, limit)? {
            return Ok(Changes::new());
        }
        let listed = wait(engine.get(format!("/containers/{}/changes", self.container), limit))?;
        let listed: Option<Vec<ListedChange>> = serde_json::from_value(listed)?;
        let mut changes = Changes::new();
        for ListedChange { path, kind } in listed.into_iter().flatten() {
            let change = match kind {
                0 => Change::Modified,
                1 => Change::Added,
                _ => Change::Deleted,
            };
            changes.insert(path, change);
        }
        Ok(changes)
    }

    /// To list the changes, the engine walks the whole image. These checks read only the layer.
    fn may_have_data(&self, engine: &Engine, limit: Instant) -> io::Result<bool> {
        let driver = &self.inspection["GraphDriver"];
        if engine.host.is_here()
            && let Some(upper) = driver["Data"]["UpperDir"].as_str()
        {
            match self.has_data_in(Path::new(upper)) {
                Ok(found) => return Ok(found),
                Err(error) => tracing::debug!(%error, upper, "cannot read a container's layer"),
            }
        }
        if driver["Name"] != "overlay2" {
            return Ok(true);
        }
        let path = format!("/containers/{}/json?size=true", self.container);
        Ok(wait(engine.get(path, limit))?["SizeRw"] != 0)
    }

    fn has_data_in(&self, upper: &Path) -> io::Result<bool> {
        let mut open = vec![PathBuf::new()];
        while let Some(folder) = open.pop() {
            for entry in fs::read_dir(upper.join(&folder))? {
                let entry = entry?;
                let path = folder.join(entry.file_name());
                if entry.file_type()?.is_dir() {
                    open.push(path);
                } else if !is_whiteout(&entry) && self.is_data(&Path::new("/").join(path)) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }
}

/// `fuse-overlayfs` marks deleted files and new folders with such entries.
fn is_whiteout(entry: &fs::DirEntry) -> bool {
    entry.file_name().as_encoded_bytes().starts_with(b".wh.")
}
