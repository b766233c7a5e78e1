//! Runs the command line on the server, with the streams and the files of this machine.

use std::{
    env,
    ffi::{OsStr, OsString},
    io::{self, BufRead as _, BufReader, IsTerminal as _},
    os::unix::{
        ffi::OsStrExt as _,
        process::{CommandExt as _, ExitStatusExt as _},
    },
    path::{Path, PathBuf},
    process::{Child, ChildStdout, ExitStatus, Stdio},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    thread,
    time::Duration,
};

use driver_config::absolute_path;
use executor_plugin::atomic_file::PRIVATE;
use signal_hook::{
    consts::{SIGINT, SIGTERM},
    flag,
};
use tracing::debug;
use tui_session::{
    output::{exit::Exit, print},
    visit::Visit,
};

use super::{
    Checkout, Direction, Kind,
    server::{Server, VERB},
};
use crate::{
    error::{InputError, Outcome, cannot},
    journal::host_name,
    mark::skip_to_mark,
    messages::{OutputFile, Request},
};

const POLL_PERIOD: Duration = Duration::from_millis(5);
/// The variables that choose the form of the output.
const PASSED: [&str; 3] = ["CLICOLOR_FORCE", "COLORTERM", "NO_COLOR"];
/// Further ones for the console. Other commands may start a driver, which must not inherit them.
const FOR_CONSOLE: [&str; 5] = ["ACCESSIBLE", "LANG", "LC_ALL", "LC_CTYPE", "LEVELHEAD_PALETTE"];

/// The path in the server's directory `files` for the absolute `path` of the person's machine.
pub(crate) fn on_server(files: &Path, path: &Path) -> PathBuf {
    files.join(path.strip_prefix("/").unwrap_or(path))
}

/// The person and this machine, as `USER@MACHINE`.
pub(super) fn person() -> String {
    let who = env::var("USER").or_else(|_unset| env::var("LOGNAME"));
    let who = who.unwrap_or_else(|_unset| format!("uid-{}", rustix::process::getuid().as_raw()));
    format!("{}@{}", who.replace(' ', "-"), host_name())
}

impl Checkout {
    /// Sends the files that the command reads, and describes the command.
    pub(super) fn visit(&self, server: &mut Server) -> Outcome<Visit> {
        if let Err(failure) = server.send_host_binaries(self) {
            // Other commands must work on a full disk.
            if matches!(self.line.kind, Kind::Deploy { .. }) {
                return Err(failure);
            }
            print::note(format!("warning: {}", failure.message));
        }
        let mut words = self.line.words.clone();
        for (typed, direction) in &self.line.files {
            let path = absolute_path(typed);
            check(typed, &path, *direction)?;
            replace(&mut words, typed.as_os_str(), &on_server(&server.greeting.files, &path));
            match direction {
                Direction::In => server
                    .call(&Request::PutArgument(path.clone()), |call| call.send_file(&path))?,
                Direction::Out => server.tell(&Request::ExpectArgument(path))?,
            }
        }
        Ok(Visit {
            words,
            who: format!("op:{}", person()),
            typed: self.global.typed(&self.file),
            terminals: tui_session::visit::terminals(),
            zone: tui_session::visit::Zone::of_this_machine(),
            server_name: crate::hosts::name_of(&self.providers, &server.target),
            files_root: server.greeting.files.to_string_lossy().into_owned(),
            has_standbys: server.greeting.drivers.len() > 1,
            ..Visit::default()
        })
    }

    /// Runs the prepared command, fetches the files that it has written, and returns its exit code.
    pub(super) fn execute(&self, server: &mut Server) -> Outcome<u8> {
        let mut names = PASSED.to_vec();
        if matches!(self.line.kind, Kind::Console) {
            names.extend(FOR_CONSOLE);
        }
        let variables: Vec<_> = names
            .iter()
            .filter_map(|name| Some(format!("{name}={}", env::var(name).ok()?)))
            .collect();
        let visit = server.greeting.visit.to_string_lossy().into_owned();
        let mut argv = vec!["env"];
        argv.extend(variables.iter().map(String::as_str));
        argv.extend([server.program.as_str(), VERB, "--visit", &visit]);
        // A command in the background of a shell must not touch its terminal.
        let is_in_front = rustix::termios::tcgetpgrp(io::stdin())
            .is_ok_and(|group| group == rustix::process::getpgrp());
        let has_terminal = is_in_front && io::stdout().is_terminal() && io::stderr().is_terminal();
        let failed = cannot(format!("run the command on {}", server.target));
        let mut ssh = self.block_on(server.link.attach(&argv, has_terminal))?.map_err(&failed)?;
        let reads = has_terminal || self.line.reads_input;
        ssh.stdin(if reads { Stdio::inherit() } else { Stdio::null() });
        ssh.stdout(if has_terminal { Stdio::inherit() } else { Stdio::piped() });
        if !(reads && io::stdin().is_terminal()) {
            // Then only this process gets a Ctrl-C, and the command's last lines still arrive.
            ssh.process_group(0);
        }
        let code = wait(ssh.spawn().map_err(&failed)?, server).map_err(failed)?;
        for (typed, direction) in &self.line.files {
            if *direction == Direction::Out {
                fetch(server, &absolute_path(typed))?;
            }
        }
        Ok(code)
    }

    /// Runs a prepared command of our own, whose result is only its exit code and its messages.
    pub(super) fn execute_silently(&self, server: &Server) -> Outcome<u8> {
        let visit = server.greeting.visit.to_string_lossy().into_owned();
        let argv = [server.program.as_str(), VERB, "--visit", &visit];
        let failed = cannot(format!("run a command on {}", server.target));
        let mut ssh = self.block_on(server.link.attach(&argv, false))?.map_err(&failed)?;
        let status = ssh.stdin(Stdio::null()).stdout(Stdio::null()).status().map_err(failed)?;
        Ok(exit_code(status, None))
    }
}

/// Fetches a file of the command line, if the command has written it.
fn fetch(server: &mut Server, path: &Path) -> Outcome {
    server.call(&Request::GetArgument(path.to_owned()), |call| match call.receive()? {
        OutputFile::Follows => call.receive_file(path, PRIVATE),
        OutputFile::NotWritten => Ok(()),
    })
}

/// The exit code of the command. `caught` is the last signal that this process has passed on.
fn exit_code(ssh: ExitStatus, caught: Option<i32>) -> u8 {
    let code = match (ssh.code(), caught) {
        // 255 is also the code of an `ssh` that a signal has ended.
        (Some(255) | None, Some(signal)) => 128 + signal,
        (Some(code), _) => code,
        (None, None) => 128 + ssh.signal().unwrap_or_default(),
    };
    u8::try_from(code).unwrap_or(Exit::Internal as u8)
}

/// Refuses a file as the command itself would, before that does any work.
fn check(typed: &Path, path: &Path, direction: Direction) -> Result<(), InputError> {
    let typed = typed.to_owned();
    match direction {
        Direction::In if !path.exists() || path.is_dir() => Err(InputError::NoInputFile(typed)),
        Direction::Out if path.symlink_metadata().is_ok() => Err(InputError::OutputExists(typed)),
        Direction::Out if !path.parent().is_some_and(Path::is_dir) => {
            Err(InputError::NoOutputDirectory(typed))
        }
        Direction::In | Direction::Out => Ok(()),
    }
}

/// Replaces the last argument whose value is `typed`. An earlier one with that text is a name.
fn replace(words: &mut [OsString], typed: &OsStr, path: &Path) {
    for word in words.iter_mut().skip(1).rev() {
        let option = word.as_bytes().strip_suffix(typed.as_bytes());
        if let Some(option @ ([] | [b'-', .., b'='] | b"-o")) = option {
            *word = [OsStr::from_bytes(option), path.as_os_str()].into_iter().collect();
            return;
        }
    }
}

/// Waits for `ssh`, and passes signals on to the command. Returns its exit code.
fn wait(mut ssh: Child, server: &mut Server) -> io::Result<u8> {
    let caught = Arc::new(AtomicUsize::new(0));
    let has_ended = Arc::new(AtomicBool::new(false));
    for signal in [SIGINT, SIGTERM] {
        let number = usize::try_from(signal).map_err(io::Error::other)?;
        flag::register_conditional_default(signal, Arc::clone(&has_ended))?;
        flag::register_usize(signal, Arc::clone(&caught), number)?;
    }
    let copying = ssh.stdout.take().map(|output| thread::spawn(|| copy(output)));
    let mut last = None;
    let status = loop {
        let status = ssh.try_wait()?;
        if let Ok(signal @ (SIGINT | SIGTERM)) = i32::try_from(caught.swap(0, Ordering::Relaxed)) {
            last = Some(signal);
            // If the connection is lost, `ssh` ends too.
            if let Err(failure) = server.tell(&Request::Signal(signal)) {
                debug!(error = failure.message, signal, "cannot pass a signal on");
            }
        }
        if let Some(status) = status {
            break status;
        }
        thread::sleep(POLL_PERIOD);
    };
    has_ended.store(true, Ordering::Relaxed);
    if let Some(copying) = copying
        && let Ok(Err(error)) = copying.join()
    {
        debug!(%error, "cannot copy the command's output");
    }
    Ok(exit_code(status, last))
}

/// Prints the command's output, without that of the login shell. If nobody reads it any more, `ssh`
/// closes the command's stdout too.
fn copy(output: ChildStdout) -> io::Result<()> {
    let mut output = BufReader::new(output);
    skip_to_mark(&mut output)?;
    while let chunk @ [_, ..] = output.fill_buf()? {
        let length = chunk.len();
        print::raw(chunk);
        if print::is_stdout_closed() {
            break;
        }
        output.consume(length);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_argument_that_names_the_file_is_replaced() {
        for (typed, expected) in [
            ("volume backup data data --stop", "volume backup data /v/data --stop"),
            ("apply --plan=data -f metadata", "apply --plan=/v/data -f metadata"),
            ("metrics -odata", "metrics -o/v/data"),
        ] {
            let mut words: Vec<OsString> =
                ["data"].into_iter().chain(typed.split(' ')).map(Into::into).collect();
            replace(&mut words, "data".as_ref(), Path::new("/v/data"));
            assert_eq!(words[1..].join(" ".as_ref()), expected);
        }
    }
}
