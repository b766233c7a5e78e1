//! `levelhead` without a verb: describes the run in this directory and suggests the next command.

use std::path::Path;

use driver_client::Offline;
use driver_config::stand_in;
use driver_protocol::{RunState, RunView};
use driver_sections::ProviderRegistry;
use tui_inspect::status;
use tui_session::{
    args::global::Global,
    config_file::{ConfigFile, Purpose},
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
    project_file,
};

/// Suggests the next command. A missing or invalid file is reported, but is not a failure.
pub(crate) fn run(global: &Global, catalogue: &ProviderRegistry, file: &Path) -> Outcome {
    print::line("levelhead runs processes and containers declared in one TOML file.");
    let (situation, next) = describe(global, catalogue, file)?;
    print::line(situation);
    print::line(format!("next: {next}; `levelhead --help` lists the commands"));
    Ok(Exit::Done)
}

/// Returns the current situation and the suggestion.
fn describe(
    global: &Global,
    catalogue: &ProviderRegistry,
    file: &Path,
) -> Result<(String, String), Failure> {
    let shown = project_file::shown(file);
    let shown = shown.display();
    if !file.exists() && !stand_in::is_used(file) && global.driver.attach.is_none() {
        let (situation, next) = match project_file::source(file) {
            Some(_) => (format!("this project has {shown}"), "`levelhead dev` runs it"),
            None => (format!("there is no {shown} here"), "`levelhead init` writes a starter file"),
        };
        return Ok((situation, next.to_owned()));
    }
    if global.driver.attach.is_none()
        && let Err(error) =
            ConfigFile::locate(global, file, Purpose::Manage).resolve(file, catalogue)
    {
        let next = "`levelhead validate` shows each error".to_owned();
        return Ok((format!("{shown} is not valid: {error}"), next));
    }
    let context = Context::open(global, catalogue, file)?;
    if !context.is_driven()? && Offline::open(&context.paths)?.is_blank() {
        let run = &context.loaded.shape.run;
        let (plan, up) = (context.command("plan"), context.command("up"));
        let next = format!("`{plan}` previews the changes, `{up}` applies them");
        return Ok((
            format!("{shown} declares the run `{run}`, which has not been started yet"),
            next,
        ));
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| Failure::internal("cannot start the runtime", &error))?;
    let view = runtime.block_on(status::view(&context))?;
    let next = next(&context, &view);
    let RunView { run, ready, want, .. } = view.as_ref();
    Ok((format!("the run `{run}` has {ready} of {want} nodes ready"), next))
}

fn next(context: &Context, view: &RunView) -> String {
    let command = |words| context.command(words);
    match view.state {
        RunState::Converged => format!("`{}` opens the dashboard", command("console")),
        RunState::Converging => format!("`{}` waits for the remaining nodes", command("wait")),
        RunState::Held => {
            let fix = view.outstanding.iter().find_map(|one| one.way_out.clone());
            let fix = fix.unwrap_or_else(|| command("status"));
            format!("it is on hold; run `{fix}`")
        }
        RunState::Unattended if view.nodes.is_empty() && !view.has_work() => {
            format!("`{}` previews the changes", command("plan"))
        }
        RunState::Unattended => {
            format!("the nodes are not supervised; run `{}`", context.supervise_command())
        }
    }
}
