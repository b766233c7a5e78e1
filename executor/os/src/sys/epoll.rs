//! The [`Poller`] of Linux, whose cost does not grow with the number of idle descriptors.

use std::{
    io,
    mem::MaybeUninit,
    os::fd::{BorrowedFd, OwnedFd},
    time::Duration,
};

use rustix::{
    event::{
        Timespec,
        epoll::{self, CreateFlags, EventData, EventFlags},
    },
    io::Errno,
};

use super::Poller;

/// The most events that one wait returns.
const EVENTS_MAX: usize = 256;

pub(super) struct Epoll(OwnedFd);

impl Epoll {
    pub(super) fn new() -> io::Result<Self> {
        Ok(Self(epoll::create(CreateFlags::CLOEXEC)?))
    }
}

impl Poller for Epoll {
    fn add(&self, fd: BorrowedFd<'_>, id: u64) -> io::Result<()> {
        Ok(epoll::add(&self.0, fd, EventData::new_u64(id), EventFlags::IN)?)
    }

    fn remove(&self, fd: BorrowedFd<'_>) {
        epoll::delete(&self.0, fd).unwrap_or_default();
    }

    fn report_room(&self, fd: BorrowedFd<'_>, id: u64) -> io::Result<()> {
        Ok(epoll::modify(&self.0, fd, EventData::new_u64(id), EventFlags::OUT | EventFlags::ET)?)
    }

    fn misses_events(&self) -> bool {
        false
    }

    fn wait(&self, ready: &mut Vec<u64>, timeout: Option<Duration>) -> io::Result<()> {
        let timeout = timeout.map(Timespec::try_from).transpose().map_err(io::Error::other)?;
        let mut space = [MaybeUninit::uninit(); EVENTS_MAX];
        match epoll::wait(&self.0, &mut space, timeout.as_ref()) {
            Ok((events, _unused)) => ready.extend(events.iter().map(|event| event.data.u64())),
            Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }
}
