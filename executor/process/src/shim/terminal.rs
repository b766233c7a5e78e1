//! The terminal of a workload with `boot.tty`. Its output goes to the log and to all who are attached.
//! The shim answers the queries in it, unless the terminal of a viewer does.

use std::{
    collections::VecDeque,
    fs::File,
    io,
    os::{
        fd::{AsFd, BorrowedFd, OwnedFd},
        unix::{fs::fchown, net::UnixStream},
    },
    path::{Path, PathBuf},
};

use executor_logs::terminal::{Queries, RECENT_MAX, keep_last};
use executor_output::{Stamper, append};
use rustix::{
    io::Errno,
    process::{Pid, test_kill_process_group},
    termios::{InputModes, OptionalActions, tcgetattr, tcsetattr},
};

use super::{attachment::Viewer, leader::Leader, protocol::Start};
use crate::{bootstrap::streams::open_terminal, lease::files::STREAMS};

/// The master of a terminal.
pub(crate) struct Terminal {
    master: OwnedFd,
    leader: Option<Leader>,
    foreground: Option<Foreground>,
    log: PathBuf,
    max_bytes: u64,
    times: Stamper,
    line_ends: LineEnds,
    queries: Queries,
    recent: VecDeque<u8>,
    viewers: Vec<Viewer>,
}

/// Keeps the terminal open for a process group, which may have redirected all of its streams and
/// would still get SIGHUP.
struct Foreground {
    group: Pid,
    has_main: bool,
    _peer: File,
}

impl Terminal {
    /// Returns the terminal, and the end for the workload.
    pub(super) fn open(start: &Start) -> io::Result<(Self, File)> {
        let (master, peer) = open_terminal(Queries::SIZE)?;
        let peer = peer.file;
        rustix::io::ioctl_fionbio(&master, true)?;
        // Otherwise a stray Ctrl-S would block the workload, also after its sender has detached.
        let mut modes = tcgetattr(&peer)?;
        modes.input_modes.remove(InputModes::IXON);
        modes.input_modes.insert(InputModes::IUTF8);
        tcsetattr(&peer, OptionalActions::Now, &modes)?;
        if let Some(user) = &start.launch.user {
            // Otherwise the user could not open `/dev/stdout`.
            fchown(&peer, Some(user.uid), None)?;
        }
        let [stdout, _] = STREAMS;
        let terminal = Self {
            master,
            leader: None,
            foreground: None,
            log: Path::new(&start.lease).join(stdout),
            max_bytes: start.log_max_bytes,
            times: Stamper::default(),
            line_ends: LineEnds::default(),
            queries: Queries::default(),
            recent: VecDeque::new(),
            viewers: Vec::new(),
        };
        Ok((terminal, peer))
    }

    /// Notes the workload that was started on `peer`.
    pub(super) fn occupy(&mut self, main: Pid, leader: Option<Leader>, peer: File) {
        self.leader = leader;
        self.foreground = Some(Foreground { group: main, has_main: true, _peer: peer });
    }

    pub(super) fn is_led_by(&self, pid: Pid) -> bool {
        self.leader.as_ref().is_some_and(|leader| leader.pid == pid)
    }

    /// Copies the last output of a main process that has exited, and disconnects its viewers.
    pub(super) fn conclude(&mut self, buffer: &mut [u8]) {
        // A terminal holds less than two buffers.
        self.copy(buffer);
        self.copy(buffer);
        self.viewers.clear();
        if let Some(foreground) = &mut self.foreground {
            foreground.has_main = false;
        }
    }

    /// Lets the terminal end with its last user, once the workload's process group is gone.
    pub(super) fn release_if_vacant(&mut self) {
        self.foreground.take_if(|foreground| {
            !foreground.has_main && test_kill_process_group(foreground.group) == Err(Errno::SRCH)
        });
    }

    /// True if output waits for a viewer.
    pub(super) fn has_backlog(&self) -> bool {
        self.viewers.iter().any(Viewer::has_backlog)
    }

    pub(super) fn add_viewer(&mut self, socket: UnixStream, is_piped: bool) {
        if let Ok(mut viewer) = Viewer::greet(socket, self.master.as_fd(), &self.recent, is_piped)
            && viewer.show(self.queries.unfinished())
        {
            self.viewers.push(viewer);
        }
    }

    /// Copies up to one buffer of output. Returns false once no process has the terminal open.
    pub(super) fn copy(&mut self, buffer: &mut [u8]) -> bool {
        let mut len = 0;
        // A read returns at most 4 KiB.
        let is_open = loop {
            match rustix::io::read(&self.master, buffer.split_at_mut(len).1) {
                Ok(0) => break len > 0,
                Ok(more) => len += more,
                Err(error) => break error == Errno::AGAIN,
            }
        };
        let (output, _) = buffer.split_at(len);
        self.viewers.retain_mut(|viewer| viewer.show(output));
        let answers = self.queries.answer(output);
        if !answers.is_empty() && self.viewers.iter().all(|viewer| viewer.is_piped) {
            // This fails if the input is full, and then the workload is not waiting for an answer.
            rustix::io::write(&self.master, &answers).unwrap_or_default();
        }
        let text = self.line_ends.restore(output);
        if !text.is_empty() {
            keep_last(&mut self.recent, &text, RECENT_MAX);
            // Output is dropped if the disk is full or the lease is gone: the node must not block.
            drop(append(&self.log, &text, self.max_bytes, &mut self.times));
        }
        is_open
    }
}

impl AsFd for Terminal {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.master.as_fd()
    }
}

/// Removes the carriage return that a terminal puts before each newline, so that the log has what
/// the program wrote.
#[derive(Default)]
struct LineEnds {
    holds_return: bool,
}

impl LineEnds {
    fn restore(&mut self, output: &[u8]) -> Vec<u8> {
        let mut text = Vec::with_capacity(output.len() + 1);
        for &byte in output {
            if self.holds_return && byte != b'\n' {
                text.push(b'\r');
            }
            self.holds_return = byte == b'\r';
            if !self.holds_return {
                text.push(byte);
            }
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_ends_are_restored_wherever_the_output_is_cut() {
        let output = b"a\r\n1%\r2%\r\r\n";
        for cut in 0..output.len() {
            let mut ends = LineEnds::default();
            let text = [ends.restore(&output[..cut]), ends.restore(&output[cut..])].concat();
            assert_eq!(text, b"a\n1%\r2%\r\n");
        }
    }
}
