//! Waits for many descriptors at once, with epoll or with `poll`.

use std::{
    cell::RefCell,
    collections::BTreeMap,
    io,
    os::fd::{AsRawFd as _, BorrowedFd, RawFd},
    time::Duration,
};

/// A set of descriptors, each with an id. A descriptor must be removed before it is closed.
pub trait Poller {
    /// Reports `id` for as long as `fd` is readable.
    fn add(&self, fd: BorrowedFd<'_>, id: u64) -> io::Result<()>;

    fn remove(&self, fd: BorrowedFd<'_>);

    /// From now on reports `id` each time that `fd` gets room for writing or is closed, unless this
    /// [misses events](Self::misses_events). It no longer has to be removed.
    fn report_room(&self, fd: BorrowedFd<'_>, id: u64) -> io::Result<()>;

    /// True if the caller has to check now and then for room, and for the end of a named pipe.
    fn misses_events(&self) -> bool;

    /// Waits for events, and appends their ids. There are none after a timeout or a signal.
    fn wait(&self, ready: &mut Vec<u64>, timeout: Option<Duration>) -> io::Result<()>;
}

pub fn poller() -> io::Result<Box<dyn Poller>> {
    #[cfg(target_os = "linux")]
    if !crate::backend::is_posix() {
        return Ok(Box::new(super::epoll::Epoll::new()?));
    }
    Ok(Box::new(Poll::default()))
}

#[derive(Default)]
struct Poll(RefCell<BTreeMap<RawFd, u64>>);

impl Poller for Poll {
    fn add(&self, fd: BorrowedFd<'_>, id: u64) -> io::Result<()> {
        self.0.borrow_mut().insert(fd.as_raw_fd(), id);
        Ok(())
    }

    fn remove(&self, fd: BorrowedFd<'_>) {
        self.0.borrow_mut().remove(&fd.as_raw_fd());
    }

    fn report_room(&self, fd: BorrowedFd<'_>, _id: u64) -> io::Result<()> {
        self.remove(fd);
        Ok(())
    }

    /// `poll` has no edge trigger, and on macOS it ignores the last writer that leaves a named pipe.
    fn misses_events(&self) -> bool {
        true
    }

    fn wait(&self, ready: &mut Vec<u64>, timeout: Option<Duration>) -> io::Result<()> {
        let ids = self.0.borrow();
        let entry = |fd: &RawFd| libc::pollfd { fd: *fd, events: libc::POLLIN, revents: 0 };
        let mut fds: Vec<_> = ids.keys().map(entry).collect();
        let count = libc::nfds_t::try_from(fds.len()).map_err(io::Error::other)?;
        let millis = timeout.map_or(-1, |time| i32::try_from(time.as_millis()).unwrap_or(i32::MAX));
        // SAFETY: the pointer and the count describe `fds`.
        if unsafe { libc::poll(fds.as_mut_ptr(), count, millis) } < 0 {
            let error = io::Error::last_os_error();
            return if error.kind() == io::ErrorKind::Interrupted { Ok(()) } else { Err(error) };
        }
        ready.extend(fds.iter().filter(|fd| fd.revents != 0).filter_map(|fd| ids.get(&fd.fd)));
        Ok(())
    }
}
