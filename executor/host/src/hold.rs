//! Lets one journal at a time use a run on this host.
//!
//! Each provider of the run has a record, `LEAF.holder` beside its directory. Any record that
//! another journal holds keeps a client out, so renaming a provider or a host does not get past it.
//!
//! Every journal counts its fences from one, while those on the host never go down. A record
//! therefore has the host's fence from the moment at which its journal took over. That base is
//! added to the journal's fences, and subtracted from those of the leases that it is shown.

use std::{
    fs::{self, DirBuilder, File},
    io,
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
};

use executor_remote::wire::calls::Operator;
use executor_util::{atomic_file, lock_file};
use executor_volume::error::{cannot, if_found};
use reconciler_model::id::Fence;
use serde::{Deserialize, Serialize};

use super::directory::read_fence;

const EXTENSION: &str = "holder";

#[derive(PartialEq, Eq, Serialize, Deserialize)]
struct Record {
    operator: Operator,
    /// False once the journal has let go. The record stays for the sake of `base`.
    is_held: bool,
    base: u64,
}

/// One client's view of who holds the run.
pub(super) struct Hold {
    /// The provider's directory.
    root: PathBuf,
    client: Option<Operator>,
}

impl Hold {
    pub(super) const fn new(root: PathBuf, client: Option<Operator>) -> Self {
        Self { root, client }
    }

    /// The other journal that holds the run.
    pub(super) fn other(&self) -> io::Result<Option<Operator>> {
        if self.client.is_none() || self.own()?.is_some_and(|it| it.is_held && self.is_ours(&it)) {
            return Ok(None);
        }
        Ok(self.others()?.into_iter().next().map(|(_, record)| record.operator))
    }

    /// Holds the run for the client's journal, and returns the base of its fences.
    pub(super) fn take(&self) -> io::Result<u64> {
        let Some(client) = self.client.as_ref().filter(|it| it.journal.is_some()) else {
            return self.base();
        };
        if let Some(own) = self.own()?.filter(|it| it.is_held && it.operator == *client) {
            return Ok(own.base);
        }
        // Nodes that run as another user have to pass through.
        let made = DirBuilder::new().recursive(true).mode(0o711).create(self.run_dir());
        made.map_err(cannot("create", self.run_dir()))?;
        let _writing = self.lock()?;
        if let Some(other) = self.other()? {
            let why = format!("this run is held by another journal: {}", other.place);
            return Err(io::Error::other(why));
        }
        let record = Record { operator: client.clone(), is_held: true, base: self.base()? };
        write(&self.path(), &record).map(|()| record.base)
    }

    /// Ends the hold of the client's journal on this provider's directory.
    pub(super) fn release(&self) -> io::Result<()> {
        let _writing = self.lock()?;
        match self.own()?.filter(|it| it.is_held && self.is_ours(it)) {
            Some(own) => write(&self.path(), &Record { is_held: false, ..own }),
            None => Ok(()),
        }
    }

    /// Ends the holds of all other journals.
    pub(super) fn free(&self) -> io::Result<()> {
        let _writing = self.lock()?;
        for (path, record) in self.others()? {
            write(&path, &Record { is_held: false, ..record })?;
        }
        Ok(())
    }

    /// Deletes the record, with the provider's directory.
    pub(super) fn wipe(&self) -> io::Result<()> {
        if_found(fs::remove_file(self.path())).map(drop)
    }

    /// The base that the client's journal has, or would get by taking the run now.
    pub(super) fn base(&self) -> io::Result<u64> {
        match self.own()? {
            None => Ok(0),
            Some(own) if self.is_ours(&own) => Ok(own.base),
            Some(_) => read_fence(&self.root).map(Fence::get),
        }
    }

    /// Takes the run, and converts a fence of the client's journal to one of this host.
    pub(super) fn admit(&self, fence: Fence) -> io::Result<Fence> {
        self.take().map(|base| on_host(fence, base))
    }

    /// Converts the fence of a lease for the client. Those of earlier journals become zero.
    pub(super) fn shown(&self, fence: Fence) -> Fence {
        Fence::new(fence.get().saturating_sub(self.base().unwrap_or(0)))
    }

    fn is_ours(&self, record: &Record) -> bool {
        self.client.as_ref().is_some_and(|client| client.journal == record.operator.journal)
    }

    fn own(&self) -> io::Result<Option<Record>> {
        read(&self.path())
    }

    /// The records that other journals hold.
    fn others(&self) -> io::Result<Vec<(PathBuf, Record)>> {
        let mut all = Vec::new();
        for entry in if_found(fs::read_dir(self.run_dir()))?.into_iter().flatten() {
            let path = entry?.path();
            if path.extension().is_some_and(|it| it == EXTENSION)
                && let Some(record) = read(&path)?.filter(|it| it.is_held && !self.is_ours(it))
            {
                all.push((path, record));
            }
        }
        Ok(all)
    }

    /// Locks all records of the run. `None` if the run has no directory.
    fn lock(&self) -> io::Result<Option<File>> {
        let dir = if_found(lock_file::open_dir(self.run_dir()))?;
        dir.iter().try_for_each(File::lock).map(|()| dir)
    }

    fn run_dir(&self) -> &Path {
        self.root.parent().unwrap_or(&self.root)
    }

    fn path(&self) -> PathBuf {
        self.root.with_extension(EXTENSION)
    }
}

/// A journal's fence as the host counts it.
pub(super) const fn on_host(fence: Fence, base: u64) -> Fence {
    Fence::new(fence.get().saturating_add(base))
}

fn read(path: &Path) -> io::Result<Option<Record>> {
    let bytes = if_found(fs::read(path)).map_err(cannot("read", path))?;
    bytes.map(|bytes| serde_json::from_slice(&bytes)).transpose().map_err(|error| {
        io::Error::other(format!("{} is damaged ({error}); delete it", path.display()))
    })
}

fn write(path: &Path, record: &Record) -> io::Result<()> {
    atomic_file::replace(path, serde_json::to_vec(record)?.as_slice(), atomic_file::PRIVATE)
        .map_err(cannot("write", path))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(run: &Path, leaf: &str, journal: Option<&str>, place: &str) -> Hold {
        let operator = Operator { journal: journal.map(str::to_owned), place: place.to_owned() };
        Hold::new(run.join(leaf), Some(operator))
    }

    fn holder(hold: &Hold) -> Option<String> {
        hold.other().unwrap().map(|other| other.place)
    }

    #[test]
    fn one_journal_holds_the_run_until_each_of_its_providers_lets_go() {
        let home = tempfile::tempdir().unwrap();
        let run = home.path().join("run");
        let [first, sibling] = ["a", "b"].map(|leaf| client(&run, leaf, Some("1"), "ada"));
        let (second, new) = (client(&run, "c", Some("2"), "bob"), client(&run, "a", None, "eve"));
        new.take().unwrap();
        first.release().unwrap();
        assert!(!run.exists());

        first.take().unwrap();
        sibling.take().unwrap();
        second.release().unwrap();
        assert!(second.take().is_err());
        assert_eq!((holder(&first), holder(&new)), (None, Some("ada".to_owned())));

        first.release().unwrap();
        client(&run, "b", Some("1"), "server").take().unwrap();
        assert_eq!(holder(&second).as_deref(), Some("server"));
        sibling.release().unwrap();
        second.take().unwrap();
        assert_eq!(holder(&first).as_deref(), Some("bob"));
    }

    #[test]
    fn the_fences_of_a_later_journal_continue_above_those_of_the_host() {
        let home = tempfile::tempdir().unwrap();
        let [first, second] = ["1", "2"].map(|id| client(home.path(), "a", Some(id), id));
        let record =
            |fence: Fence| fs::write(home.path().join("a/fence"), fence.to_string()).unwrap();
        fs::create_dir(home.path().join("a")).unwrap();
        // An earlier release left this, and no holder.
        record(Fence::new(6));
        assert_eq!(first.admit(Fence::new(7)).unwrap().get(), 7);
        record(Fence::new(7));

        second.free().unwrap();
        assert_eq!(second.shown(Fence::new(7)).get(), 0);
        let raised = second.admit(Fence::new(1)).unwrap();
        record(raised);
        assert_eq!((raised.get(), second.shown(raised).get()), (8, 1));
        assert_eq!(second.admit(Fence::new(2)).unwrap().get(), 9);
        assert!(first.admit(Fence::new(7)).is_err());
    }
}
