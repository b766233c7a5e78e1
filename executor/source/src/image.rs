//! Saves a built image, and writes it without the layers that an engine has already.
//!
//! An engine opens the file of a layer only if it lacks that layer on top of the same ones. The
//! files of a common beginning can therefore be left out. Where that fails, all are sent.

use std::{
    collections::BTreeSet,
    fs::File,
    io::{self, Write},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use reconciler_model::tree::CollectTree as _;
use serde::{Deserialize, de::DeserializeOwned};
use tar::{Archive, Builder};
use tempfile::NamedTempFile;

use crate::{
    pack::{Counted, compressing},
    store::Store,
};

/// The output of `docker save`, which is deleted when this is dropped.
pub struct Saved {
    file: NamedTempFile,
    /// The id of each layer and its file in the archive, from the bottom up.
    layers: Vec<(String, PathBuf)>,
    _writing: File,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Manifest {
    config: PathBuf,
    layers: Vec<PathBuf>,
}

#[derive(Deserialize)]
struct Config {
    rootfs: Layers,
}

#[derive(Deserialize)]
struct Layers {
    #[serde(default)]
    diff_ids: Vec<String>,
}

/// True if this machine's engine has `image`. It blocks.
pub fn is_in_engine(image: &str) -> bool {
    let mut inspect = Command::new("docker");
    inspect.args(["image", "inspect", image]).stdin(Stdio::null());
    inspect.output().is_ok_and(|output| output.status.success())
}

impl Saved {
    /// Saves `image` from the engine that the `docker` command uses.
    pub fn new(store: &Store, image: &str) -> io::Result<Self> {
        let (writing, file) = (store.begin_writing()?, store.temporary()?);
        let mut save = Command::new("docker");
        save.args(["save", image]).stdin(Stdio::null()).stdout(file.reopen()?);
        let failed = |why: &dyn std::fmt::Display| {
            let next = "run `levelhead up` on the driver's machine to build it";
            io::Error::other(format!("`docker save` of the built image failed: {why}; {next}"))
        };
        let output = save.output().map_err(|error| failed(&error))?;
        if !output.status.success() {
            return Err(failed(&String::from_utf8_lossy(&output.stderr).trim()));
        }
        Self::of(file, writing)
    }

    pub(crate) fn of(file: NamedTempFile, writing: File) -> io::Result<Self> {
        let [manifest]: [Manifest; 1] = member(&file, Path::new("manifest.json"))?;
        let config: Config = member(&file, &manifest.config)?;
        let layers = config.rootfs.diff_ids.into_iter().zip(manifest.layers).collect();
        Ok(Self { file, layers, _writing: writing })
    }

    /// The number of bottom layers that one of the `present` images has too.
    pub fn shared_with(&self, present: &[Vec<String>]) -> usize {
        let shared = |other: &Vec<String>| {
            self.layers.iter().zip(other).take_while(|((ours, _), theirs)| ours == *theirs).count()
        };
        present.iter().map(shared).max().unwrap_or(0)
    }

    /// Writes the archive compressed, without the `shared` bottom layers. `report` gets the bytes
    /// done and their total.
    pub fn write(
        &self,
        shared: usize,
        to: impl Write,
        report: impl Fn(u64, u64),
    ) -> io::Result<()> {
        let files = || self.layers.iter().map(|(_, file)| file.as_path());
        let needed: BTreeSet<_> = files().skip(shared).collect_tree();
        let omitted: BTreeSet<_> = files().filter(|file| !needed.contains(file)).collect_tree();
        let mut total = 0;
        for entry in Archive::new(self.file.reopen()?).entries_with_seek()? {
            let entry = entry?;
            total += if omitted.contains(&*entry.path()?) { 0 } else { entry.size() };
        }
        let report = |done: u64| report(done.min(total), total);
        let mut out = Builder::new(Counted { to: compressing(to), done: 0, report });
        for entry in Archive::new(self.file.reopen()?).entries_with_seek()? {
            let entry = entry?;
            let (mut header, path) = (entry.header().clone(), entry.path()?.into_owned());
            match entry.link_name()?.map(std::borrow::Cow::into_owned) {
                _ if omitted.contains(path.as_path()) => {}
                Some(target) => out.append_link(&mut header, path, target)?,
                None => out.append_data(&mut header, path, entry)?,
            }
        }
        out.into_inner()?.to.finish()?.flush()
    }
}

/// Parses the JSON file at `path` in the archive.
fn member<T: DeserializeOwned>(file: &NamedTempFile, path: &Path) -> io::Result<T> {
    for entry in Archive::new(file.reopen()?).entries_with_seek()? {
        let entry = entry?;
        if entry.path()? == path {
            return Ok(serde_json::from_reader(io::BufReader::new(entry))?);
        }
    }
    Err(io::Error::other(format!("the saved image has no {}", path.display())))
}
