//! Proves that a copy has its volume as it was at one moment.
//!
//! The volume is read a second time after the copy. If both readings agree, no file has changed between
//! its own two readings. All files therefore had the copied content at the moment between the two passes.

use std::{
    collections::VecDeque,
    io::{self, BufReader, Read},
    path::PathBuf,
    sync::atomic::AtomicBool,
};

use ring::digest::Digest;

use super::{
    digest::{BUFFER, Digesting},
    item::{Item, Kind},
};

/// The part of each item that is compared.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Depth {
    /// Its name, size and times.
    Metadata,
    /// Also its bytes. Times miss a write through a memory map, and a second one within a clock tick.
    Content,
}

pub(crate) struct Comparison<'a> {
    depth: Depth,
    cancelled: &'a AtomicBool,
    /// The digests of the copied items that the second reading has not reached.
    copied: VecDeque<Digest>,
    has_change_times: bool,
    /// The first item that differs. The path is empty for the volume itself.
    pub(crate) changed: Option<PathBuf>,
}

impl<'a> Comparison<'a> {
    pub(crate) const fn new(depth: Depth, cancelled: &'a AtomicBool) -> Self {
        Self { depth, cancelled, copied: VecDeque::new(), has_change_times: false, changed: None }
    }

    /// Notes an item of the first reading, while `copy` reads its content.
    pub(crate) fn record(
        &mut self,
        item: &Item,
        data: &mut dyn Read,
        copy: impl FnOnce(&mut dyn Read) -> io::Result<()>,
    ) -> io::Result<()> {
        self.has_change_times |= item.change_time.is_some();
        let digest = self.digest(item, data, copy)?;
        self.copied.push_back(digest);
        Ok(())
    }

    /// False if the writers are stopped, and the backend can list files only by sending all their bytes.
    /// A second reading would then double the time for which they are down.
    pub(crate) fn needs_second_reading(&self) -> bool {
        self.depth == Depth::Content || self.has_change_times
    }

    /// Fails unless an item of the second reading is the next one that was copied.
    pub(crate) fn compare(&mut self, item: &Item, data: &mut dyn Read) -> io::Result<()> {
        let depth = self.depth;
        let digest = self.digest(item, data, |data| match (depth, &item.kind) {
            (Depth::Content, Kind::File(size)) => {
                let capacity = usize::try_from(*size).map_or(BUFFER, |size| size.clamp(1, BUFFER));
                io::copy(&mut BufReader::with_capacity(capacity, data), &mut io::sink()).map(drop)
            }
            _ => Ok(()),
        })?;

        if self.copied.pop_front().is_some_and(|copied| copied.as_ref() == digest.as_ref()) {
            return Ok(());
        }
        Err(self.differs(item.path.clone()))
    }

    /// Fails if the second reading has ended before the last item that was copied.
    pub(crate) fn finish(&mut self) -> io::Result<()> {
        if self.copied.is_empty() { Ok(()) } else { Err(self.differs(PathBuf::new())) }
    }

    fn differs(&mut self, path: PathBuf) -> io::Error {
        self.changed = Some(path);
        io::Error::other("the volume has changed")
    }

    fn digest(
        &self,
        item: &Item,
        data: &mut dyn Read,
        read: impl FnOnce(&mut dyn Read) -> io::Result<()>,
    ) -> io::Result<Digest> {
        let mut digesting = Digesting::new(&mut *data, self.cancelled);
        let mut hasher = match self.depth {
            Depth::Content => {
                read(&mut digesting)?;
                digesting.hasher
            }
            Depth::Metadata => {
                let hasher = digesting.hasher;
                read(data)?;
                hasher
            }
        };

        hasher.update(format!("{:?}", item.metadata()).as_bytes());
        Ok(hasher.finish())
    }
}
