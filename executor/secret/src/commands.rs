//! Runs the commands of `cmd:` references, and keeps their results.
//!
//! A secret manager is slow and limits its rate, and a secret is read for every node and probe. A
//! command therefore runs again only when a caller on a blocking thread asks for that.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use executor_util::{mutex::locked, user_command::UserCommand};

/// Shorter than the time that the dispatcher gives the check of a node's secrets.
const TIMEOUT: Duration = Duration::from_secs(20);
/// How long the nodes that start share one run of a command.
const SHARED_FOR: Duration = Duration::from_secs(10);

/// When a command that has run before runs again.
#[derive(Clone, Copy)]
pub(super) enum Rerun {
    /// Only if it has never succeeded. Such a caller may be on the driver's only thread.
    WithoutValue,
    /// If its result is no longer shared. After a failure the earlier value stays in use, so that an
    /// outage of the secret manager does not keep a crashed node down.
    IfOld,
    /// If it has not run since this time. A failure is reported.
    IfBefore(Instant),
}

#[derive(Default)]
struct Command {
    /// Held while it runs. It has the end of the last run, and the reason if that failed.
    last: Mutex<Option<(Instant, Option<String>)>>,
    /// The output of the last run that succeeded.
    output: Mutex<Option<String>>,
}

/// The commands that have run, by their line.
#[derive(Default)]
pub(super) struct Commands(Mutex<BTreeMap<String, Arc<Command>>>);

impl Commands {
    /// The output of `line`, which `check` has accepted.
    pub(super) fn output(
        &self,
        (line, dir): (&str, &Path),
        rerun: Rerun,
        redact: impl FnOnce(&str) -> String,
        check: impl FnOnce(&str) -> Result<(), String>,
    ) -> Result<String, String> {
        let command = Arc::clone(locked(&self.0).entry(line.to_owned()).or_default());
        let known = || locked(&command.output).clone();
        if let (Rerun::WithoutValue, Some(output)) = (rerun, known()) {
            return Ok(output);
        }
        let mut last = locked(&command.last);
        let is_due = last.as_ref().is_none_or(|(at, _)| match rerun {
            Rerun::WithoutValue | Rerun::IfOld => at.elapsed() >= SHARED_FOR,
            Rerun::IfBefore(time) => *at < time,
        });
        if is_due {
            let result = run(line, dir, redact).and_then(|text| check(&text).map(|()| text));
            if let (Err(why), Rerun::IfOld, Some(_)) = (&result, rerun, known()) {
                tracing::warn!("using the previous value of a `cmd:` secret, because {why}");
            }
            *last = Some((Instant::now(), result.as_ref().err().cloned()));
            if let Ok(output) = result {
                *locked(&command.output) = Some(output);
            }
        }
        let failure = last.as_ref().and_then(|(_, failure)| failure.clone());
        let is_strict = matches!(rerun, Rerun::IfBefore(_));
        known().filter(|_| !is_strict || failure.is_none()).ok_or(failure.unwrap_or_default())
    }
}

fn run(line: &str, dir: &Path, redact: impl FnOnce(&str) -> String) -> Result<String, String> {
    let argv = &shell_words::split(line).map_err(|_open| "the command has an unclosed quote")?;
    let command =
        UserCommand { argv, dir, env: &[], input: &[], keeps_output: true, timeout: TIMEOUT };
    let output = command.run().map_err(|error| error.describe(redact))?;
    String::from_utf8(output).map_err(|_bytes| "it is not valid UTF-8".to_owned())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_command_is_shared_and_its_value_outlasts_an_outage() {
        let (dir, commands) = (tempfile::tempdir().unwrap(), Commands::default());
        let line = "sh -c 'echo >> runs; cat value'";
        let read = |rerun| commands.output((line, dir.path()), rerun, str::to_owned, |_| Ok(()));
        let now = || Rerun::IfBefore(Instant::now());
        fs::write(dir.path().join("value"), "one").unwrap();
        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| assert_eq!(read(Rerun::WithoutValue).unwrap(), "one"));
            }
        });
        assert_eq!(fs::read_to_string(dir.path().join("runs")).unwrap(), "\n");
        fs::write(dir.path().join("value"), "two").unwrap();
        assert_eq!(read(Rerun::WithoutValue).unwrap(), "one");
        assert_eq!(read(now()).unwrap(), "two");
        fs::remove_file(dir.path().join("value")).unwrap();
        assert!(read(now()).unwrap_err().contains("exit status: 1"));
        assert_eq!(read(Rerun::IfOld).unwrap(), "two");
    }
}
