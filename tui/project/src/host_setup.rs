//! `levelhead host setup`: installs what the servers lack. It runs here, with the person's own login.

use std::{io, path::Path, time::Duration};

use clap::Args;
use driver_sections::ProviderRegistry;
use serde_json::json;
use tui_change::change::prompt::ask_yes;
use tui_release::servers::{self, Findings, Server};
use tui_session::{
    args::{flags::FileFlag, global::Global},
    config_file::{ConfigFile, Purpose, state_paths},
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
};

const PATIENCE: Duration = Duration::from_mins(1);
/// The longest wait for the locks of apt and dpkg.
const LOCK_PATIENCE: Duration = Duration::from_mins(10);

#[derive(Debug, Args)]
pub struct HostSetup {
    #[command(flatten)]
    file: FileFlag,
    /// Run the commands without asking.
    #[arg(short, long)]
    yes: bool,
    /// Only show the commands.
    #[arg(long)]
    dry_run: bool,
}

fn servers_of(
    file: &Path,
    global: &Global,
    catalogue: &ProviderRegistry,
) -> Result<Vec<Server>, Failure> {
    let mut config = ConfigFile::locate(global, file, Purpose::Manage);
    let resolved = config.load(file, catalogue)?;
    let base = driver_config::absolute_path(file).with_file_name("");
    Ok(Server::all(resolved, &base, &state_paths(global, &resolved.loaded.shape)?))
}

/// Names the gaps of the servers, for `doctor`.
pub fn check(file: &Path, global: &Global, catalogue: &ProviderRegistry) -> Result<(), Failure> {
    // The rest of `doctor` reports a file that cannot be loaded.
    let Ok(all) = servers_of(file, global, catalogue) else { return Ok(()) };
    servers::check(all, &global.hints(file).command("host setup"))
}

pub async fn run(
    args: &HostSetup,
    file: &Path,
    global: &Global,
    catalogue: &ProviderRegistry,
) -> Outcome {
    let hints = global.hints(file);
    let mut all = servers::survey_all(servers_of(file, global, catalogue)?, PATIENCE)?;
    for (server, found) in &all {
        show(server, found);
        found.iter().flat_map(|found| &found.warnings).for_each(|warning| server.warn(warning));
    }
    let has_work =
        |found: &io::Result<Findings>| found.as_ref().is_ok_and(|found| !found.commands.is_empty());
    if !args.dry_run && all.iter().any(|(_, found)| has_work(found)) {
        let is_confirmed = args.yes
            || (tui_session::remote_command::terminals().0
                && ask_yes("Run these commands? Type `yes`: ").await?);
        if !is_confirmed {
            return Err(Failure::new(Exit::Refused, "not confirmed; nothing was changed")
                .hint(hints.command("host setup --yes")));
        }
        for (server, found) in all.iter_mut().filter(|(_, found)| has_work(found)) {
            if let Ok(before) = found {
                *found = prepare(server, before).await;
            }
        }
    }
    let mut details = Vec::new();
    let mut rows = Vec::new();
    for (Server { name, .. }, found) in all {
        match found {
            Ok(found) => {
                let gaps: Vec<_> = found.gaps.iter().map(ToString::to_string).collect();
                if !args.dry_run {
                    details.extend(gaps.iter().map(|gap| format!("{name}: {gap}")));
                }
                rows.push(json!({ "name": name, "gaps": gaps, "commands": found.commands, "warnings": found.warnings }));
            }
            Err(error) => details.push(format!("{name}: {error}")),
        }
    }
    if !details.is_empty() {
        let failure =
            Failure { details, ..Failure::new(Exit::Unavailable, "not every server is prepared") };
        return Err(failure.hint(format!(
            "fix that as root there, and repeat `{}`",
            hints.command("host setup")
        )));
    }
    if global.json {
        print::json(&json!({ "schema": 1, "hosts": rows }))?;
    } else if !args.dry_run {
        print::note("the servers are prepared");
        print::note(format!("next: {}", hints.command("up")));
    }
    Ok(Exit::Done)
}

fn show(Server { name, .. }: &Server, found: &io::Result<Findings>) {
    let Ok(found) = found else { return };
    if found.gaps.is_empty() {
        return print::note(format!("{name}: nothing is missing"));
    }
    for gap in &found.gaps {
        print::note(format!("{name}: {gap}"));
    }
    if found.commands.is_empty() {
        return print::note(format!("{name} is neither Debian nor Ubuntu, so use its own tools"));
    }
    print::note(format!("commands for root on {name}:"));
    for command in &found.commands {
        print::note(format!("  {command}"));
    }
}

/// Runs the commands, and surveys the server again. On a terminal, sudo can ask for a password.
async fn prepare(server: &Server, found: &Findings) -> io::Result<Findings> {
    let has_terminal = tui_session::remote_command::terminals().0;
    let seconds = LOCK_PATIENCE.as_secs().to_string();
    let commands: Vec<_> = found.commands.iter().map(String::as_str).collect();
    let sudo: &[&str] = match (found.is_root, has_terminal) {
        (true, _) => &[],
        (false, true) => &["sudo"],
        (false, false) => &["sudo", "-n"],
    };
    print::note(format!("preparing {}", server.name));
    let argv = [sudo, &["sh", "-c", servers::RUN, "sh", &seconds], &commands].concat();
    let mut ssh = server.link.attach(&argv, has_terminal).await?;
    if !has_terminal {
        ssh.stdin(std::process::Stdio::null());
    }
    let status = ssh.stdout(io::stderr()).status()?;
    if !status.success() {
        return Err(io::Error::other(format!("sudo or a command has failed ({status})")));
    }

    // A runtime that was just installed shows its version only now.
    let after = server.survey().await?;
    for warning in after.warnings.iter().filter(|warning| !found.warnings.contains(warning)) {
        server.warn(warning);
    }
    Ok(after)
}
