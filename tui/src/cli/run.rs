//! Parses the command line, dispatches the verb and returns its exit code.

use std::{
    ffi::OsString,
    io::{IsTerminal as _, Write as _},
    path::Path,
    process::ExitCode,
};

use clap::{FromArgMatches as _, error::ErrorKind};
use driver::config::ProviderRegistry;
use reconciler_core::redact::excerpt;

use super::{
    args::{
        commands::{Cli, RunVerb, StandaloneVerb, Verb},
        flags::ChangeFlags,
        global::Global,
        help,
        recovery::RecoveryCommand,
        values::{ConsoleFlags, LogFormat, UpdateAction},
    },
    commands::{
        daemon::{agent, supervise},
        default,
        deploy::{
            apply, down, init, node, plan, scale, start_stop, start_stop::Action, up, update,
            validate, wait,
        },
        inspect::{console, doctor, events, explain, export, port, status, status_all, watch},
        logs::command,
        repair::{journal, ownership, provider, recovery, release},
        setup::{completions, config, file, import, man, names, token, version},
        volume,
    },
    output::{
        escape,
        exit::{Exit, Failure, Outcome},
        print, style,
    },
    session::{
        config_file::{ConfigFile, Purpose},
        context::Context,
    },
};
use crate::command_hint::CommandHints;

/// Runs the command line with the providers of `catalogue`.
pub fn main(catalogue: &ProviderRegistry) -> ExitCode {
    let cli = match parse(std::env::args_os().collect()) {
        Ok(cli) => cli,
        Err(error) => return usage(&error),
    };
    style::set_color(cli.global.color);
    let Some(verb) = cli.verb else {
        return ended(default::run(&cli.global, catalogue).map(print::code), cli.global.json);
    };
    let as_json = cli.global.json || logs_json(&verb);
    // On a terminal the user may be prompted, and has to see the plan even with `--json`.
    if as_json && !std::io::stdin().is_terminal() {
        print::set_quiet();
    }
    ended(run(verb, &cli.global, catalogue), as_json)
}

/// Parses a command line. Help and usage errors come from the parser, so it gets `--color`
/// beforehand.
fn parse(words: Vec<OsString>) -> Result<Cli, clap::Error> {
    let mut command = help::command().color(style::requested(&words));
    let matches = command.try_get_matches_from_mut(words)?;
    Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut command))
}

/// Prints the failure, if any, and returns the exit code.
fn ended(outcome: Result<ExitCode, Failure>, as_json: bool) -> ExitCode {
    match outcome {
        Ok(_) if print::was_lost() => {
            let failure = Failure::new(Exit::Internal, "cannot write to stdout");
            print::failure(&failure, as_json);
            print::code(failure.exit)
        }
        Ok(code) => code,
        Err(failure) => {
            let failure = failure.with_default_hint();
            print::failure(&failure, as_json);
            print::code(failure.exit)
        }
    }
}

/// True for a verb whose stderr is read by a program.
const fn logs_json(verb: &Verb) -> bool {
    matches!(verb, Verb::Run(RunVerb::Driver { log_format: LogFormat::Json, .. }))
}

fn usage(error: &clap::Error) -> ExitCode {
    if matches!(error.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayVersion) {
        print::record_write(error.print().and_then(|()| std::io::stdout().flush()));
        return ended(Ok(print::code(Exit::Done)), false);
    }
    // The error quotes the arguments, which may contain anything, so parse escaped copies again.
    let words = std::env::args_os()
        .map(|word| escape::line(&excerpt(&word.to_string_lossy())).into_owned().into());
    let again = parse(words.collect()).err();
    let error = again.as_ref().unwrap_or(error);
    // Values from environment variables are still quoted unescaped.
    let plain = error.render().to_string();
    if plain.lines().all(|line| escape::line(line) == line) {
        // A failed write to stderr cannot be reported.
        drop(error.print());
    } else {
        print::notes(plain.trim_end());
    }
    print::code(Exit::Usage)
}

fn run(verb: Verb, global: &Global, catalogue: &ProviderRegistry) -> Result<ExitCode, Failure> {
    match verb {
        // The agent exits with its workload's status.
        Verb::Agent { below: Some(agent), command } => Err(agent::below(agent, &command)),
        Verb::Agent { below: None, command } => agent::run(&command),
        Verb::Standalone(verb) => standalone(verb, global, catalogue).map(print::code),
        Verb::Run(_) if super::commands::daemon::pid1::is_init() => {
            super::commands::daemon::pid1::run()
                .map_err(|error| Failure::internal("cannot run as process 1", &error))
        }
        Verb::Run(verb) => on_run(verb, global, catalogue).map(print::code),
    }
}

fn standalone(verb: StandaloneVerb, global: &Global, catalogue: &ProviderRegistry) -> Outcome {
    match verb {
        StandaloneVerb::Init { file, run, uuid } => init::run(&file.file, &run, uuid, global),
        StandaloneVerb::Import(args) => import::run(&args, global.json, catalogue),
        StandaloneVerb::Validate { file } => {
            let hints = CommandHints::new(&file.file, None)
                .with_inputs(&global.inputs.overlay, &global.inputs.env_file);
            validate::run(&file.file, global, catalogue)
                .map_err(|failure| failure.with_run_flags(&hints))
        }
        StandaloneVerb::File(verb) => file::run(&verb, global, catalogue),
        StandaloneVerb::Journal(verb) => {
            require_local("journal", global)?;
            journal::run(verb, global)
        }
        StandaloneVerb::Config(verb) => config::run(&verb, global.json),
        StandaloneVerb::Completions { shell } => {
            completions::run(shell);
            Ok(Exit::Done)
        }
        StandaloneVerb::Man { dir } => man::run(dir.as_deref()),
        StandaloneVerb::Version => version::run(global.json),
        StandaloneVerb::Node { port } => node::run(port),
    }
}

fn on_run(verb: RunVerb, global: &Global, catalogue: &ProviderRegistry) -> Outcome {
    require_local_verb(&verb, global)?;
    let runtime =
        runtime(&verb).map_err(|error| Failure::internal("cannot start the runtime", &error))?;
    let (file, reset) = (file_of(&verb).to_owned(), verb.reset_flags());
    let outcome = runtime.block_on(run_async(verb, global, catalogue));
    let hints = || ConfigFile::hints_after_failure(global, catalogue, &file, reset);
    let outcome = outcome.map_err(|failure| failure.with_run_flags(&hints()));
    // A blocking read of a terminal or pipe may never return, so do not wait for it.
    runtime.shutdown_background();
    outcome
}

/// One thread is enough for a driver: its tasks are short, and blocking work has its own threads.
/// The console needs a second one to draw.
fn runtime(verb: &RunVerb) -> std::io::Result<tokio::runtime::Runtime> {
    let mut builder = if matches!(verb, RunVerb::Console { .. }) {
        tokio::runtime::Builder::new_multi_thread()
    } else {
        tokio::runtime::Builder::new_current_thread()
    };
    builder.worker_threads(2).enable_all().build()
}

/// The cluster file that a verb was given.
fn file_of(verb: &RunVerb) -> &Path {
    match verb {
        RunVerb::Plan { file, .. }
        | RunVerb::Apply { file, .. }
        | RunVerb::Up { file, .. }
        | RunVerb::Down(down::Down { file, .. })
        | RunVerb::Status { file, .. }
        | RunVerb::Watch { file }
        | RunVerb::Wait { file, .. }
        | RunVerb::Events { file, .. }
        | RunVerb::Export { file, .. }
        | RunVerb::Driver { file, .. }
        | RunVerb::Console { file, .. } => &file.file,
        RunVerb::Token(verb) => verb.file(),
        RunVerb::Provider(verb) => verb.file(),
        RunVerb::Volume(verb) => verb.file(),
        RunVerb::Ownership(verb) => verb.file(),
        RunVerb::Explain { file, .. }
        | RunVerb::Logs { file, .. }
        | RunVerb::Port(port::Port { file, .. })
        | RunVerb::Names { file, .. }
        | RunVerb::Release { file, .. }
        | RunVerb::Doctor { file, .. } => &file.file,
        RunVerb::Recovery { file, verb } => &verb.as_ref().map_or(file, RecoveryCommand::file).file,
        RunVerb::Scale { change, .. }
        | RunVerb::Stop { change, .. }
        | RunVerb::Start { change, .. }
        | RunVerb::Restart { change, .. }
        | RunVerb::Run { change, .. }
        | RunVerb::Rm { change, .. } => &change.file.file,
        RunVerb::Update { args, .. } | RunVerb::Resume(args) | RunVerb::Rollback(args) => {
            &args.change.file.file
        }
    }
}

/// Refuses a verb that only works locally if `--attach` was given.
fn require_local_verb(verb: &RunVerb, global: &Global) -> Result<(), Failure> {
    local_only_name(verb).map_or(Ok(()), |name| require_local(name, global))
}

/// Refuses the verb `name` if `--attach` was given.
fn require_local(name: &str, global: &Global) -> Result<(), Failure> {
    let Some(address) = &global.driver.attach else { return Ok(()) };
    let text = format!("`{name}` only works on the driver's machine, not through {address}");
    Err(Failure::new(Exit::Usage, text).hint("run it there, without --attach"))
}

/// The verb's name, if it needs direct access to the state directory.
const fn local_only_name(verb: &RunVerb) -> Option<&'static str> {
    match verb {
        RunVerb::Driver { .. } => Some("driver"),
        RunVerb::Doctor { .. } => Some("doctor"),
        RunVerb::Logs { .. } => Some("logs"),
        RunVerb::Token(_) => Some("token"),
        RunVerb::Provider(_) => Some("provider"),
        RunVerb::Volume(volume::VolumeVerb::Delete(_) | volume::VolumeVerb::Prune(_)) => None,
        RunVerb::Volume(_) => Some("volume"),
        RunVerb::Ownership(_) => Some("ownership"),
        RunVerb::Recovery { verb: None | Some(RecoveryCommand::Show { .. }), .. } => {
            Some("recovery")
        }
        RunVerb::Status { fixture: true, .. } => Some("status --fixture"),
        RunVerb::Plan { offline: true, .. } => Some("plan --offline"),
        RunVerb::Status { all: true, .. } => Some("status --all"),
        RunVerb::Plan { .. }
        | RunVerb::Apply { .. }
        | RunVerb::Up { .. }
        | RunVerb::Down(_)
        | RunVerb::Scale { .. }
        | RunVerb::Stop { .. }
        | RunVerb::Start { .. }
        | RunVerb::Restart { .. }
        | RunVerb::Run { .. }
        | RunVerb::Rm { .. }
        | RunVerb::Update { .. }
        | RunVerb::Resume(_)
        | RunVerb::Rollback(_)
        | RunVerb::Status { .. }
        | RunVerb::Watch { .. }
        | RunVerb::Wait { .. }
        | RunVerb::Events { .. }
        | RunVerb::Explain { .. }
        | RunVerb::Port(_)
        | RunVerb::Release { .. }
        | RunVerb::Recovery { .. }
        | RunVerb::Export { .. }
        | RunVerb::Names { .. }
        | RunVerb::Console { .. } => None,
    }
}

/// The console opens even if the file is invalid, unless it has to be the driver.
fn console_context(
    global: &Global,
    catalogue: &ProviderRegistry,
    file: &Path,
) -> Result<Context, Failure> {
    if global.driver.attach.is_some() {
        return Context::open_lenient(global, catalogue, file);
    }
    Context::open(global, catalogue, file).or_else(|failure| {
        let is_driven = |context: &Context| context.is_driven().unwrap_or(false);
        let has_run = ConfigFile::locate(global, file, Purpose::Manage).applied().is_some();
        let lenient = has_run.then(|| Context::open_lenient(global, catalogue, file).ok());
        lenient.flatten().filter(is_driven).ok_or(failure)
    })
}

/// Opens the console on a run or a recording.
async fn open_console(
    global: &Global,
    catalogue: &ProviderRegistry,
    file: &Path,
    how: &ConsoleFlags,
) -> Outcome {
    match &how.replay {
        Some(record) => console::replay(global, file, how, record).await,
        None => console::run(&console_context(global, catalogue, file)?, how).await,
    }
}

async fn run_async(verb: RunVerb, global: &Global, catalogue: &ProviderRegistry) -> Outcome {
    let file = file_of(&verb).to_owned();
    let context = || Context::open(global, catalogue, &file);
    let applying = |reset| Context::open_for(global, catalogue, &file, Purpose::Apply(reset));
    // Verbs that only read also work when the file is invalid.
    let lenient = || Context::open_lenient(global, catalogue, &file);
    let act = async |action, how: ChangeFlags| start_stop::run(&context()?, action, &how).await;
    match verb {
        RunVerb::Plan { offline, detailed_exitcode, reset, .. } => {
            plan::run(&applying(reset)?, offline, detailed_exitcode).await
        }
        RunVerb::Apply { confirm, plan, flags, reset, .. } => {
            apply::run(&applying(reset)?, apply::Confirm { hash: confirm, plan }, &flags).await
        }
        RunVerb::Up { how, flags, reset, .. } => up::run(&applying(reset)?, &how, &flags).await,
        RunVerb::Down(args) => down::run(&context()?, &args).await,
        RunVerb::Scale { counts, data, change } => {
            scale::run(&context()?, counts, data, &change).await
        }
        RunVerb::Stop { subjects, change } => act(Action::Stop(subjects), change).await,
        RunVerb::Start { subjects, change } => act(Action::Start(subjects), change).await,
        RunVerb::Restart { what, change } => act(Action::Restart(what.subjects()), change).await,
        RunVerb::Run { groups, change } => act(Action::Run(groups), change).await,
        RunVerb::Rm { groups, data, change } => act(Action::Remove(groups, data), change).await,
        RunVerb::Status { all: true, .. } => status_all::run(global).await,
        RunVerb::Ownership(verb) => ownership::run(&lenient()?, &verb),
        RunVerb::Status { fixture, problems, watch, .. } => {
            status::run(&lenient()?, fixture, problems, watch).await
        }
        RunVerb::Update { what, args } => update::run(&context()?, what, args).await,
        RunVerb::Resume(args) => update::run(&context()?, UpdateAction::RESUME, args).await,
        RunVerb::Rollback(args) => update::run(&context()?, UpdateAction::ROLLBACK, args).await,
        RunVerb::Watch { .. } => watch::run(&lenient()?).await,
        RunVerb::Wait { what, timeout, .. } => wait::run(&lenient()?, &what, timeout).await,
        RunVerb::Provider(verb) => provider::run(&context()?, &verb).await,
        RunVerb::Volume(verb) => volume::run(&context()?, verb).await,
        RunVerb::Port(args) => port::run(&lenient()?, &args).await,
        RunVerb::Token(verb) => token::run(&lenient()?, &verb),
        RunVerb::Events { after, limit, follow, .. } => {
            events::run(&lenient()?, after, limit, follow).await
        }
        RunVerb::Explain { subject, short, .. } => explain::run(&lenient()?, &subject, short).await,
        RunVerb::Logs { slot, follow, previous, lines, .. } => {
            command::run(&lenient()?, &slot, follow, previous, lines).await
        }
        RunVerb::Release { subjects, confirm, yes, .. } => {
            release::run(&context()?, &subjects, confirm, yes).await
        }
        RunVerb::Recovery { verb, .. } => {
            let only_reads = matches!(verb, None | Some(RecoveryCommand::Show { .. }));
            recovery::run(&if only_reads { lenient()? } else { context()? }, verb).await
        }
        RunVerb::Export { write, .. } => export::run(&context()?, write).await,
        RunVerb::Driver { pace, log_format, listening, .. } => {
            Box::pin(supervise::run(&context()?, pace, log_format, &listening)).await
        }
        RunVerb::Console { how, .. } => open_console(global, catalogue, &file, &how).await,
        RunVerb::Names { what, .. } => names::run(&lenient()?, what).await,
        RunVerb::Doctor { provider, .. } => doctor::run(&context()?, provider.as_deref()).await,
    }
}
