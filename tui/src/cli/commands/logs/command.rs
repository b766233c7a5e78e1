//! `levelhead logs`: prints a node's output from local files, or else from its provider, or else
//! from its agent.

use std::{path::PathBuf, time::Duration};

use driver::Offline;
use executor::{plugin::ProviderEnv, secret::Secrets};
use reconciler_core::id::{GroupId, LogicalNodeId};

use super::{
    agent,
    files::{Files, identity},
    print::nothing_written,
    provider,
    provider::LogOptions,
};
use crate::cli::{
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
    session::{
        context::Context,
        signals::{StopSignals, exit_of},
    },
};

/// Poll interval for `--follow`.
const PERIOD: Duration = Duration::from_millis(200);

/// Prints the output of `slot`, without the secrets of its group.
pub(crate) async fn run(
    context: &Context,
    slot: &str,
    follow: bool,
    previous: bool,
    lines: usize,
) -> Outcome {
    let slot: LogicalNodeId = slot.parse().map_err(|error: reconciler_core::id::IdError| {
        let group = slot.parse::<GroupId>().map(|group| format!("levelhead logs {group}-0"));
        let hint = group.unwrap_or_else(|_| "levelhead status".to_owned());
        Failure::new(Exit::Invalid, error.to_string()).hint(hint)
    })?;
    let secrets = known_secrets(context, &slot)?;
    crate::cli::commands::repair::provider::warn(context).await;
    let mut stops = StopSignals::listen()?;
    let mut files = Files::new(context, &secrets);
    let found = Paths::find(context, &slot);
    if previous {
        if !files.print(&found.previous, lines, true)? {
            let text = format!("{slot} has no output of a previous attempt");
            let hint = if found.current.is_empty() {
                "levelhead status".to_owned()
            } else {
                format!("levelhead logs {slot}")
            };
            return Err(Failure::new(Exit::Invalid, text).hint(hint));
        }
        return Ok(Exit::Done);
    }
    let printed = async {
        if found.current.is_empty() {
            let options = LogOptions { follow, lines };
            let printed = provider::run(context, &slot, options, &secrets).await?
                || agent::run(context, &slot, options).await?
                || files.print(found.last_attempt(), lines, true)?;
            if !printed && !follow {
                let failure = Failure::new(Exit::Invalid, format!("{slot} has no output"));
                return Err(failure.hint("levelhead status"));
            }
        } else if !files.print(&found.current, lines, !follow)? && !follow {
            nothing_written(&slot);
        }
        if follow {
            // Attempts that had ended before are skipped.
            files.print(&found.previous, 0, true)?;
            follow_files(context, &slot, &mut files).await?;
        } else if !found.previous.is_empty() && !context.global.json {
            let command = context.command(&format!("logs {slot} --previous"));
            print::note(format!("output of previous attempts: {command}"));
        }
        Ok(Exit::Done)
    };
    tokio::select! {
        reason = stops.requested() => Ok(exit_of(reason)),
        outcome = printed => outcome,
    }
}

/// Prints new output until stdout is closed. The last lines of a replaced attempt are read from the
/// archive.
async fn follow_files(
    context: &Context,
    slot: &LogicalNodeId,
    files: &mut Files<'_>,
) -> Result<(), Failure> {
    let mut before = Vec::new();
    while !print::is_stdout_closed() {
        tokio::time::sleep(PERIOD).await;
        let Paths { previous, current } = Paths::find(context, slot);
        files.print(&previous, usize::MAX, true)?;
        files.print(&current, usize::MAX, false)?;
        let now = [previous, current].concat();
        // One listing can miss a file that is being rotated.
        files.retain(&[before.as_slice(), &now].concat());
        before = now;
    }
    Ok(())
}

/// The secrets to redact from the output of `slot`. Fails if one of them cannot be resolved here.
fn known_secrets(context: &Context, slot: &LogicalNodeId) -> Result<Secrets, Failure> {
    let secrets = Secrets::new(context.base_dir());
    Offline::open(&context.paths)?.expect_secrets(&secrets);
    match secrets.withheld(&slot.group) {
        None => Ok(secrets),
        Some(why) => {
            let text = format!(
                "the output of {slot} may contain a secret that cannot be read here, so it cannot be redacted"
            );
            let failure = Failure { details: vec![why], ..Failure::new(Exit::Refused, text) };
            Err(failure.hint("run this command where the secret is available"))
        }
    }
}

/// The output files of a slot on this machine.
struct Paths {
    previous: Vec<PathBuf>,
    current: Vec<PathBuf>,
}

impl Paths {
    fn find(context: &Context, slot: &LogicalNodeId) -> Self {
        let (mut previous, mut current) = (Vec::new(), Vec::new());
        for (name, decl) in &context.loaded.providers {
            let Some(factory) = context.catalogue.get(&decl.kind) else { continue };
            let (state_dir, base_dir) = (context.paths.provider(name), context.base_dir());
            let env = ProviderEnv { state_dir, base_dir, secrets: Secrets::default() };
            current.extend(factory.log_paths(&env, slot));
            previous.extend(factory.previous_log_paths(&env, slot));
        }
        current.retain(|path| !previous.contains(path));
        // While an attempt is being archived, its files are in both places.
        previous.retain(|old| current.iter().all(|path| identity(path) != identity(old)));
        Self { previous, current }
    }

    /// The files of the newest previous attempt.
    fn last_attempt(&self) -> &[PathBuf] {
        self.previous.chunk_by(|a, b| a.parent() == b.parent()).last().unwrap_or_default()
    }
}
