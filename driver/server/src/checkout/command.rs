//! Runs the command line on the server, with the streams and the files of this machine.

use std::{
    env,
    ffi::{OsStr, OsString},
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
    process::{ExitStatus, Stdio},
};

use driver_config::absolute_path;
use executor_util::atomic_file::PRIVATE;
use tracing::debug;

use super::{
    Checkout, Direction, Kind,
    server::{Server, VERB},
};
use crate::{
    error::{InputError, Outcome, cannot},
    front_end::Streams,
    journal::host_name,
    messages::{OutputFile, Request},
    remote_command::RemoteCommand,
};

/// The variables that choose the form of the output.
const PASSED: [&str; 3] = ["CLICOLOR_FORCE", "COLORTERM", "NO_COLOR"];
/// Further ones for the console. Other commands may start a driver, which must not inherit them.
const FOR_CONSOLE: [&str; 5] = ["ACCESSIBLE", "LANG", "LC_ALL", "LC_CTYPE", "LEVELHEAD_PALETTE"];
/// Runs the words after it, and turns a signal that ends them into an exit code. A terminal sends Ctrl-C
/// straight to the server, and `ssh` would report that end like a lost connection.
const REPORT_SIGNAL: [&str; 4] = ["sh", "-c", r#"trap : INT QUIT; "$@"; exit $?"#, "sh"];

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
    pub(super) fn remote_command(&self, server: &mut Server) -> Outcome<RemoteCommand> {
        if let Err(failure) = server.send_host_binaries(self) {
            // Other commands must work on a full disk.
            if matches!(self.line.kind, Kind::Deploy { .. }) {
                return Err(failure);
            }
            self.front_end.note(&format!("warning: {}", failure.message));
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
        Ok(RemoteCommand {
            words,
            who: format!("op:{}", person()),
            server_name: crate::hosts::name_of(&self.providers, &server.target),
            files_root: server.greeting.files.to_string_lossy().into_owned(),
            has_standbys: server.greeting.drivers.len() > 1,
            ..self.front_end.new_remote_command()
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
        let dir = server.greeting.command_dir.to_string_lossy().into_owned();
        let has_terminal = self.front_end.has_terminal();
        let mut argv = if has_terminal { REPORT_SIGNAL.to_vec() } else { Vec::new() };
        argv.push("env");
        argv.extend(variables.iter().map(String::as_str));
        argv.extend([server.program.as_str(), VERB, "--visit", &dir]);
        let failed = cannot(format!("run the command on {}", server.target));
        let ssh = self.block_on(server.link.attach(&argv, has_terminal))?.map_err(&failed)?;
        let streams = match (has_terminal, self.line.reads_input) {
            (true, _) if matches!(self.line.kind, Kind::Console) => Streams::Screen,
            (true, _) => Streams::Terminal,
            (false, true) => Streams::InputAndOutput,
            (false, false) => Streams::Output,
        };
        let attached = self.front_end.attach(ssh, streams, &mut |signal| pass_on(server, signal));
        let code = attached.map_err(failed)?;
        for (typed, direction) in &self.line.files {
            if *direction == Direction::Out {
                fetch(server, &absolute_path(typed))?;
                server.tell(&Request::Exported)?;
            }
        }
        Ok(code)
    }

    /// Runs the command line on the server that the file names, whether or not the run is there. Returns
    /// that server and the command's stdout.
    pub fn ask_server(&self) -> Outcome<Option<(String, Vec<u8>)>> {
        let Some(host) = &self.host else { return Ok(None) };
        if !self.has_server(&self.providers, host)? {
            return Ok(None);
        }
        let answer = self.ask(host);
        self.remove_idle_pods()?;
        answer
    }

    fn ask(&self, host: &str) -> Outcome<Option<(String, Vec<u8>)>> {
        let mut server = self.connect(&self.providers, host)?;
        let command =
            RemoteCommand { words: self.line.words.clone(), ..self.front_end.new_remote_command() };
        server.tell(&Request::Prepare(Box::new(command)))?;
        let dir = server.greeting.command_dir.to_string_lossy().into_owned();
        let argv = [server.program.as_str(), VERB, "--visit", &dir];
        let failed = cannot(format!("run a command on {}", server.target));
        let mut ssh = self.block_on(server.link.attach(&argv, false))?.map_err(&failed)?;
        let mut stdout =
            ssh.stdin(Stdio::null()).stderr(Stdio::inherit()).output().map_err(failed)?.stdout;
        let mark = crate::mark::MARK;
        let start = stdout.windows(mark.len()).position(|bytes| bytes == mark);
        Ok(Some((
            server.target.to_string(),
            stdout.split_off(start.map_or(0, |at| at + mark.len())),
        )))
    }

    /// Runs a prepared command of our own, whose result is only its exit code and its messages.
    pub(super) fn execute_silently(&self, server: &Server) -> Outcome<ExitStatus> {
        let dir = server.greeting.command_dir.to_string_lossy().into_owned();
        let argv = [server.program.as_str(), VERB, "--visit", &dir];
        let failed = cannot(format!("run a command on {}", server.target));
        let mut ssh = self.block_on(server.link.attach(&argv, false))?.map_err(&failed)?;
        ssh.stdin(Stdio::null()).stdout(Stdio::null()).status().map_err(failed)
    }
}

/// Fetches a file of the command line, if the command has written it.
fn fetch(server: &mut Server, path: &Path) -> Outcome {
    server.call(&Request::GetArgument(path.to_owned()), |call| match call.receive()? {
        OutputFile::Follows => call.receive_file(path, PRIVATE),
        OutputFile::NotWritten => Ok(()),
    })
}

/// If the connection is lost, `ssh` ends too.
fn pass_on(server: &mut Server, signal: i32) {
    if let Err(failure) = server.tell(&Request::Signal(signal)) {
        debug!(error = failure.message, signal, "cannot pass a signal on");
    }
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
