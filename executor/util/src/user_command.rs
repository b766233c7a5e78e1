//! Runs a command of the config file on the driver's machine, without a shell and within limits.
//!
//! Its streams are files in memory. A pipe would stay open in a daemon that the command leaves
//! behind, such as `gpg-agent`.

use std::{
    fs::File,
    io::{self, Seek as _, Write as _},
    os::unix::{fs::FileExt as _, process::CommandExt as _},
    path::Path,
    process::{Child, Command, ExitStatus, Stdio},
    thread,
    time::{Duration, Instant},
};

use executor_os::files::scratch;
use rustix::process::{Pid, Signal, kill_process_group};

/// The most that a command may write to a stream that is kept.
const BYTES_MAX: u64 = 1 << 20;
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A command that inherits the environment of this process.
pub struct UserCommand<'a> {
    pub argv: &'a [String],
    /// Its working directory, from which a relative program starts too.
    pub dir: &'a Path,
    pub env: &'a [(&'a str, &'a str)],
    pub input: &'a [u8],
    /// False to discard its standard output.
    pub keeps_output: bool,
    pub timeout: Duration,
}

/// Why a command gave no result. No variant holds its standard output.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    #[error("the command is empty")]
    Empty,
    #[error("cannot run `{0}`: {1}")]
    NotStarted(String, io::Error),
    #[error("the command did not finish within {} s", .0.as_secs())]
    TimedOut(Duration),
    #[error("the command wrote more than 1 MiB")]
    TooMuchOutput,
    /// With its standard error, unless it wrote any output, which that might repeat.
    #[error("the command failed with {0}")]
    Failed(ExitStatus, String),
    #[error("{0}")]
    Io(#[from] io::Error),
}

impl CommandError {
    /// The message, with the last line of the command's errors after `redact` has seen all of them.
    pub fn describe(&self, redact: impl FnOnce(&str) -> String) -> String {
        let Self::Failed(_, errors) = self else { return self.to_string() };
        let errors = redact(errors);
        let Some(line) = errors.lines().map(str::trim).rfind(|line| !line.is_empty()) else {
            return self.to_string();
        };
        let line = reconciler_model::redact::Redacted::new(line);
        format!("{self}; it said {:?}", reconciler_model::redact::excerpt(line.as_str()))
    }
}

impl UserCommand<'_> {
    /// Blocks until the command has succeeded, and returns its standard output.
    pub fn run(&self) -> Result<Vec<u8>, CommandError> {
        let (program, arguments) = self.argv.split_first().ok_or(CommandError::Empty)?;
        let mut input = scratch()?;
        let output = scratch()?;
        let errors = scratch()?;
        input.write_all(self.input)?;
        input.rewind()?;
        let dir = std::path::absolute(self.dir.join("."))?;
        let path = if program.contains('/') { dir.join(program) } else { program.into() };
        let mut command = Command::new(path);
        command.args(arguments).current_dir(dir).envs(self.env.iter().copied()).process_group(0);
        command.stdin(input).stderr(errors.try_clone()?);
        command.stdout(if self.keeps_output { output.try_clone()?.into() } else { Stdio::null() });
        let mut child =
            command.spawn().map_err(|error| CommandError::NotStarted(program.clone(), error))?;
        let status = self.wait(&mut child, [&output, &errors]).inspect_err(|_| {
            let _already_gone = kill_process_group(Pid::from_child(&child), Signal::KILL);
            drop(child.kill());
            drop(child.wait());
        })?;
        let output = content(&output)?;
        if status.success() {
            return Ok(output);
        }
        let errors = if output.is_empty() { content(&errors)? } else { Vec::new() };
        Err(CommandError::Failed(status, String::from_utf8_lossy(&errors).into_owned()))
    }

    fn wait(&self, child: &mut Child, streams: [&File; 2]) -> Result<ExitStatus, CommandError> {
        let begun = Instant::now();
        loop {
            if let Some(status) = child.try_wait()? {
                return Ok(status);
            }
            streams.into_iter().try_for_each(|stream| length(stream).map(drop))?;
            if begun.elapsed() >= self.timeout {
                return Err(CommandError::TimedOut(self.timeout));
            }
            #[expect(clippy::disallowed_methods, reason = "callers run this on a blocking thread")]
            thread::sleep(POLL_INTERVAL);
        }
    }
}

fn length(stream: &File) -> Result<usize, CommandError> {
    let length = Some(stream.metadata()?.len()).filter(|length| *length <= BYTES_MAX);
    length.and_then(|length| length.try_into().ok()).ok_or(CommandError::TooMuchOutput)
}

fn content(stream: &File) -> Result<Vec<u8>, CommandError> {
    let mut bytes = vec![0; length(stream)?];
    stream.read_exact_at(&mut bytes, 0)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(script: &str, seconds: u64) -> Result<String, String> {
        let command = UserCommand {
            argv: &["sh", "-c", script].map(str::to_owned),
            dir: Path::new("/"),
            env: &[("WORD", "two")],
            input: b"one ",
            keeps_output: true,
            timeout: Duration::from_secs(seconds),
        };
        let output = command.run().map_err(|error| error.describe(str::to_owned))?;
        Ok(String::from_utf8(output).unwrap())
    }

    #[test]
    fn a_command_gets_its_input_variables_and_directory() {
        assert_eq!(run("cat; echo $WORD; pwd", 60).unwrap(), "one two\n/\n");
    }

    #[test]
    fn a_failure_is_described_without_the_output() {
        let failed = "the command failed with exit status: 3";
        let said = format!("{failed}; it said \"locked\"");
        assert_eq!(run("echo first >&2; echo locked >&2; exit 3", 60), Err(said));
        assert_eq!(run("echo value; echo value >&2; exit 3", 60).unwrap_err(), failed);
        assert_eq!(run("yes", 60).unwrap_err(), "the command wrote more than 1 MiB");
        assert_eq!(run("sleep 600", 0).unwrap_err(), "the command did not finish within 0 s");
    }
}
