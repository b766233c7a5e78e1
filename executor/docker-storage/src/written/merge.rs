//! Adds the files of several containers to one volume. Of two with the same name, the first stays.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    io::{self, Read},
    path::{Path, PathBuf},
};

use executor_plugin::{KeptPath, WrittenFiles};
use executor_volume::{
    archive::item::{Item, Kind, Sink, Source},
    losses::Losses,
};
use reconciler_model::tree::CollectTree as _;
use sha2::{Digest as _, Sha256};

use super::selection::size;
use crate::volume::Transfer;

#[derive(PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) kind: Kind,
    digest: [u8; 32],
}

impl Entry {
    pub(super) fn version(&self, path: &Path) -> String {
        format!("{} {:?} {}", hex::encode(self.digest), self.kind, path.display())
    }
}

/// Identifies files by their paths and content.
pub(super) type Versions = BTreeSet<String>;

/// The entries of a volume or a folder.
pub(super) type Content = BTreeMap<PathBuf, Entry>;

pub(super) fn content_of(source: Source<'_>) -> io::Result<Content> {
    let mut content = Content::new();
    source(&mut |item, data| {
        content.insert(item.path.clone(), Hashed::new(data).finish(item)?);
        Ok(())
    })?;
    Ok(content)
}

pub(super) fn versions_of(content: &Content) -> Versions {
    content.iter().map(|(path, entry)| entry.version(path)).collect_tree()
}

#[derive(Default)]
pub(super) struct Outcome {
    /// The number of files that the volume now has, whether or not it had them before.
    pub(super) copied: u64,
    pub(super) not_copied: WrittenFiles,
}

pub(super) struct Target<'a> {
    transfer: Transfer<'a>,
    content: Content,
    /// The files that it started with. They count as copied, even if nodes have changed them since.
    initial: Versions,
}

impl<'a> Target<'a> {
    /// A volume that has only files of the image, which may be replaced.
    pub(super) const fn unused(transfer: Transfer<'a>) -> Self {
        Self { transfer, content: Content::new(), initial: Versions::new() }
    }

    /// A volume whose present files all stay.
    pub(super) fn in_use(transfer: Transfer<'a>, initial: Versions) -> io::Result<Self> {
        let content = content_of(&|sink| transfer.download(sink, &mut Losses::default()))?;
        Ok(Self { transfer, content, initial })
    }

    pub(super) fn versions(&self) -> Versions {
        versions_of(&self.content)
    }

    /// Adds the items of `source` at `kept` whose names are free.
    pub(super) fn add(&mut self, kept: &KeptPath, source: Source<'_>) -> io::Result<Outcome> {
        let merge = RefCell::new(Merge {
            kept,
            taken: &self.content,
            initial: &self.initial,
            added: Content::new(),
            outcome: Outcome::default(),
        });
        self.transfer
            .upload(&|sink| source(&mut |item, data| merge.borrow_mut().offer(item, data, sink)))?;
        let Merge { mut added, outcome, .. } = merge.into_inner();
        self.content.append(&mut added);
        Ok(outcome)
    }
}

struct Merge<'a> {
    kept: &'a KeptPath,
    taken: &'a Content,
    initial: &'a Versions,
    added: Content,
    outcome: Outcome,
}

impl Merge<'_> {
    fn offer(&mut self, item: &Item, data: &mut dyn Read, sink: Sink<'_>) -> io::Result<()> {
        if !self.kept.contains(&item.path) {
            return Ok(());
        }
        let root = match self.kept {
            KeptPath::Folder(folder) => Path::new(folder),
            KeptPath::File(file) => Path::new(file).parent().unwrap_or(Path::new("/")),
        };

        let mut data = Hashed::new(data);
        let is_copied = match item.below(root) {
            Ok(relative) if self.is_free(&relative) => {
                sink(&relative, &mut data)?;
                self.added.insert(relative.path.clone(), data.finish(&relative)?);
                true
            }
            Ok(relative) => {
                let entry = data.finish(&relative)?;
                self.taken.get(&relative.path) == Some(&entry)
                    || self.initial.contains(&entry.version(&relative.path))
            }
            Err(_link_to_outside) => false,
        };
        if item.kind == Kind::Directory {
            return Ok(());
        }
        if is_copied {
            self.outcome.copied += 1;
        } else {
            let name = WrittenFiles::database_of(&item.path).to_string_lossy();
            self.outcome.not_copied.insert(name.into_owned(), size(item));
        }
        Ok(())
    }

    fn is_free(&self, item: &Item) -> bool {
        let lacks_target = matches!(&item.kind, Kind::HardLink(to) if !self.added.contains_key(to));
        let replaces_root = item.path.as_os_str().is_empty() && item.kind != Kind::Directory;
        let mut folders = item.path.ancestors().filter_map(|folder| self.taken.get(folder));
        !lacks_target
            && !replaces_root
            && !self.taken.contains_key(&item.path)
            // A side file must never meet the database of another container.
            && !self.taken.contains_key(WrittenFiles::database_of(&item.path))
            && folders.all(|folder| folder.kind == Kind::Directory)
    }
}

/// Hashes the content that is read through it.
struct Hashed<'a> {
    data: &'a mut dyn Read,
    hasher: Sha256,
}

impl<'a> Hashed<'a> {
    fn new(data: &'a mut dyn Read) -> Self {
        Self { data, hasher: Sha256::new() }
    }

    fn finish(mut self, item: &Item) -> io::Result<Entry> {
        io::copy(&mut self, &mut io::sink())?;
        Ok(Entry { kind: item.kind.clone(), digest: self.hasher.finalize().into() })
    }
}

impl Read for Hashed<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.data.read(buffer)?;
        self.hasher.update(&buffer[..count]);
        Ok(count)
    }
}
