//! Parses the command line, dispatches the verb and returns its exit code.

use std::{
    ffi::OsString,
    io::Write as _,
    path::{Path, PathBuf},
    process::ExitCode,
};

use clap::{FromArgMatches as _, error::ErrorKind};
use driver_config::stand_in;
use driver_sections::ProviderRegistry;
use reconciler_core::{id::GroupId, redact::excerpt};
use tui_daemon::agent;
use tui_inspect::{export, port::Port};
use tui_project::{import, init, lookup};
use tui_server::{Checkout, CommandLine, Forwarded};
use tui_session::{
    args::global::OutputFormat,
    output::{
        escape,
        exit::{Exit, Failure, Outcome},
        print, style,
    },
    project_file, remote_command,
    target::Target,
};
use tui_text::command_hint::CommandHints;

use super::{
    args::{
        commands::{Cli, RunVerb, StandaloneVerb, Verb},
        file_option, forwarding, habits, help,
    },
    commands::{
        default,
        deploy::{node, validate},
        fetch,
        setup::{completions, config, file, man, version},
    },
    verbs::{change::ChangeVerb, manage::ManageVerb},
};
use crate::{interactive::dev, verbs::inspect::InspectVerb};

/// Serves a driver on an SSH host. The caller supplies it, so that this crate links no provider.
pub type ServeHost = fn() -> std::io::Result<()>;

/// Runs the command line with the providers of `catalogue`.
pub fn main(
    catalogue: &ProviderRegistry,
    serve_host: ServeHost,
    commit: &str,
    stamp: &'static str,
) -> ExitCode {
    tui_session::version::Build::set_own_commit(commit);
    executor_kit::host_binaries::Installation::set_own(stamp);
    let (mut cli, mut file, mut line) = match parse(std::env::args_os().collect()) {
        Ok(parsed) => parsed,
        Err(error) => return usage(&error),
    };
    if let Some(Verb::Standalone(StandaloneVerb::ServeDriver { command_dir: Some(dir) })) =
        &cli.verb
    {
        let entered = match tui_server::enter(dir) {
            Ok(entered) => entered,
            Err(failure) => return ended(Err(failure), false),
        };
        match parse(entered.words.clone()) {
            Ok((typed, ..)) => (cli, line) = (typed, None),
            Err(error) => return usage(&error),
        }
        file = entered.select_run(&mut cli.global);
    }
    style::set_color(cli.global.color);
    let as_json = cli.global.json || cli.verb.as_ref().is_some_and(logs_json);
    // On a terminal the user may be prompted, and has to see the plan even with `--json`.
    if as_json && cli.verb.is_some() && !remote_command::terminals().0 {
        print::set_quiet();
    }
    if let Some(outcome) = forward(&cli, catalogue, &file, line).transpose() {
        return ended(outcome, as_json);
    }
    let target = Target::new(&cli.global, catalogue, &file);
    let Some(verb) = cli.verb else {
        return ended(
            default::run(&cli.global, catalogue, &file).map(print::code),
            cli.global.json,
        );
    };
    if let Err(failure) = convert_project(&verb, &target) {
        return ended(Err(failure), as_json);
    }
    let advice = advice_for_group(&verb, &file);
    let outcome = run(verb, &target, serve_host).map_err(|failure| match advice {
        Some(hint) if failure.exit == Exit::Invalid => {
            let text = format!(
                "there is no file `{}`; this command takes a file, not a group",
                file.display()
            );
            Failure { message: text, excerpt: None, ..failure }.hint(hint)
        }
        Some(_) | None => failure,
    });
    ended(outcome, as_json)
}

/// Converts a project that has no cluster file. Only a verb that plans or applies the file follows
/// its edits, and only one that applies it stores them.
fn convert_project(verb: &Verb, target: &Target<'_>) -> Result<(), Failure> {
    let Target { global, file, .. } = *target;
    let is_dev = matches!(verb, Verb::Run(RunVerb::Change(ChangeVerb::Dev(_))));
    if is_dev
        || !verb.reads_file()
        || global.driver.attach.is_some()
        || remote_command::current().is_some()
    {
        return Ok(());
    }

    let previews = match verb {
        Verb::Run(RunVerb::Change(ChangeVerb::Up { how, .. })) => how.dry_run,
        Verb::Standalone(verb) => matches!(verb, StandaloneVerb::Validate { .. }),
        Verb::Run(verb) => matches!(verb, RunVerb::Change(ChangeVerb::Plan { .. })),
        Verb::InDriverPod(_) | Verb::Agent { .. } => false,
    };
    if previews && stand_in::is_used(file) {
        lookup::announce(file);
        return lookup::preview(file);
    }

    let applies = matches!(
        verb,
        Verb::Run(RunVerb::Change(ChangeVerb::Apply { .. } | ChangeVerb::Up { .. }))
    );
    if (applies && stand_in::is_used(file)) || lookup::is_fresh(file, global.state_dir.as_deref()) {
        lookup::announce(file);
        lookup::convert(file)?;
    }
    Ok(())
}

/// The right commands, if `file` is probably a group, as in Compose's `up web`.
fn advice_for_group(verb: &Verb, file: &Path) -> Option<String> {
    let group: GroupId = file.to_str()?.parse().ok()?;
    let Verb::Run(RunVerb::Change(verb)) = verb else { return None };
    if file.is_file() || !project_file::shown(Path::new("cluster.toml")).is_file() {
        return None;
    }
    if matches!(verb, ChangeVerb::Down(_)) {
        return Some(format!(
            "`levelhead stop {group}` stops one group, and `levelhead rm {group}` removes it"
        ));
    }
    if matches!(verb, ChangeVerb::Plan { .. }) {
        return Some("levelhead plan".to_owned());
    }
    matches!(verb, ChangeVerb::Up { .. } | ChangeVerb::Apply { .. }).then(|| {
        format!(
            "`levelhead up` applies the file and leaves unchanged groups alone; \
             `levelhead start {group}` starts a stopped group"
        )
    })
}

/// Runs the command on the server of `[driver] host`. Returns `None` if it is to run here.
fn forward(
    cli: &Cli,
    catalogue: &ProviderRegistry,
    file: &Path,
    line: Option<CommandLine>,
) -> Result<Option<ExitCode>, Failure> {
    let has_run = matches!(
        cli.verb,
        None | Some(Verb::Run(_) | Verb::Standalone(StandaloneVerb::Journal(_)))
    );
    // Only this machine has the person's logins.
    if line.is_some()
        && matches!(
            cli.verb,
            Some(Verb::Run(RunVerb::Manage(ManageVerb::Doctor { provider: None, .. })))
        )
    {
        tui_session::background::launcher::withhold_descriptors();
        tui_project::host_setup::check(file, &cli.global, catalogue)?;
    }
    let found = |line| Checkout::find(&cli.global, catalogue, file, line);
    let Some(checkout) = line.filter(|_| has_run).and_then(found) else { return Ok(None) };
    tui_session::background::launcher::withhold_descriptors();
    executor_util::upload::report_to(tui_change::change::pulls::report_upload);
    let forwarded = checkout.forward();
    match forwarded.map_err(|failure| failure.with_run_flags(&cli.global.hints(file)))? {
        Forwarded::Ended(code) => return Ok(Some(code.into())),
        Forwarded::Live(context) => {
            let writes = matches!(
                cli.verb,
                Some(Verb::Run(RunVerb::Inspect(InspectVerb::Export { write: true, .. })))
            );
            return export::of_server(&context, writes).map(|exit| Some(print::code(exit)));
        }
        Forwarded::Local => {}
    }
    Ok(None)
}

/// Parses a command line. Help and usage errors come from the parser, so it gets `--color`
/// beforehand.
fn parse(mut words: Vec<OsString>) -> Result<(Cli, PathBuf, Option<CommandLine>), clap::Error> {
    let color = style::requested(&words);
    let mut command = help::command_for(&mut words).color(color);
    let mut words = file_option::normalize(&command, words);
    let mut matches = command.try_get_matches_from_mut(&words)?;
    let mut cli = Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut command))?;
    if let Some(file) = file_option::of_project(&cli, &matches) {
        words = file_option::with_file(&command, words, &matches, file);
        matches = command.try_get_matches_from_mut(&words)?;
        cli = Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut command))?;
    }
    cli.global.json |= cli.global.output_format == OutputFormat::Json;
    Ok((cli, file_option::chosen(&matches), forwarding::describe(words, &matches)))
}

/// Prints the failure, if any, and returns the exit code.
fn ended(outcome: Result<ExitCode, Failure>, as_json: bool) -> ExitCode {
    print::ending();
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
    matches!(verb, Verb::Run(RunVerb::Manage(verb)) if verb.logs_json())
}

fn usage(error: &clap::Error) -> ExitCode {
    if matches!(error.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayVersion) {
        print::record_write(error.print().and_then(|()| std::io::stdout().flush()));
        return ended(Ok(print::code(Exit::Done)), false);
    }
    // The error quotes the arguments, which may contain anything, so parse escaped copies again.
    let words = std::env::args_os()
        .map(|word| escape::line(&excerpt(&word.to_string_lossy())).into_owned().into());
    let words: Vec<OsString> = words.collect();
    let again = parse(words.clone()).err();
    let error = again.as_ref().unwrap_or(error);
    // Values from environment variables are still quoted unescaped.
    let plain = error.render().to_string();
    if let Some(advice) = habits::advice(error, &words) {
        print::notes(&format!("{}\nnext: {advice}", plain.lines().next().unwrap_or_default()));
    } else if plain.lines().all(|line| escape::line(line) == line) {
        // A failed write to stderr cannot be reported.
        drop(error.print());
    } else {
        print::notes(plain.trim_end());
    }
    print::code(Exit::Usage)
}

fn run(verb: Verb, target: &Target<'_>, serve_host: ServeHost) -> Result<ExitCode, Failure> {
    // The agent passes its descriptors on to its workload.
    if !matches!(verb, Verb::Agent { .. }) {
        tui_session::background::launcher::withhold_descriptors();
    }
    match verb {
        // The agent exits with its workload's status.
        Verb::Agent { below: Some(agent), command } => Err(agent::below(agent, &command)),
        Verb::Agent { below: None, command } => agent::run(&command),
        Verb::InDriverPod(args) => Ok(tui_exec::driver_pod::run(&args, target.catalogue).into()),
        Verb::Standalone(verb) => standalone(verb, target, serve_host).map(print::code),
        Verb::Run(_) if tui_daemon::pid1::is_init() => tui_daemon::pid1::run()
            .map_err(|error| Failure::internal("cannot run as process 1", &error)),
        Verb::Run(verb) => on_run(verb, target),
    }
}

fn standalone(verb: StandaloneVerb, target: &Target<'_>, serve_host: ServeHost) -> Outcome {
    let Target { global, catalogue, .. } = *target;
    match verb {
        StandaloneVerb::Init(args) => init::run(&args, global, catalogue),
        StandaloneVerb::Import(args) => import::run(&args, global.json, catalogue),
        StandaloneVerb::Validate { file } => {
            let hints = CommandHints::new(&project_file::shown(&file.file), None)
                .with_inputs(&global.inputs.overlay, &global.inputs.env_file);
            validate::run(&file.file, global, catalogue)
                .map_err(|failure| failure.with_run_flags(&hints))
        }
        StandaloneVerb::File(verb) => file::run(&verb, global, catalogue),
        StandaloneVerb::Journal(verb) => {
            tui_journal::run(verb, target.local("journal")?.global, catalogue)
        }
        StandaloneVerb::Config(verb) => config::run(&verb, global.json),
        StandaloneVerb::Completions { shell } => {
            completions::run(shell);
            Ok(Exit::Done)
        }
        StandaloneVerb::Man { dir } => man::run(dir.as_deref()),
        StandaloneVerb::Relay(args) => tui_daemon::relay::run(args),
        StandaloneVerb::ServeFiles(args) => tui_daemon::serve_files::run(&args),
        StandaloneVerb::OnNode(verb) => tui_exec::on_node::run(&verb),
        StandaloneVerb::Version => version::run(global.json),
        StandaloneVerb::ServeHost => serve_host()
            .map(|()| Exit::Done)
            .map_err(|error| Failure::internal("cannot serve the driver", &error)),
        StandaloneVerb::ServeDriver { .. } => tui_server::serve(global, catalogue),
        StandaloneVerb::Node { port } => node::run(port),
    }
}

fn on_run(verb: RunVerb, target: &Target<'_>) -> Result<ExitCode, Failure> {
    let runtime =
        runtime(&verb).map_err(|error| Failure::internal("cannot start the runtime", &error))?;
    let has_own_output = matches!(&verb, RunVerb::Inspect(InspectVerb::Console { .. }))
        || matches!(&verb, RunVerb::Manage(verb) if verb.logs_json());
    if !has_own_output {
        executor_util::upload::report_to(tui_change::change::pulls::report_upload);
    }
    let may_leave_run = match &verb {
        RunVerb::Change(_) => true,
        RunVerb::Inspect(verb) => matches!(verb, InspectVerb::Console { .. }),
        RunVerb::Manage(verb) => !verb.logs_json() && !verb.shows_cost(),
        RunVerb::Exec(_) | RunVerb::Attach(_) | RunVerb::Cp(_) | RunVerb::Fetch(_) => false,
    };
    let outcome = match verb {
        RunVerb::Change(ChangeVerb::Run { groups, change, one_off }) if one_off.is_given() => {
            runtime
                .block_on(async {
                    one_off.run(&target.for_console()?, &groups, &change.flags).await
                })
                .map(ExitCode::from)
        }
        // With `--exec`, it exits with its command's status.
        RunVerb::Change(ChangeVerb::Dev(args)) => {
            let console = if args.console { dev::prepare(target.global)? } else { None };
            runtime.block_on(Box::pin(tui_dev::run(target, &args, console))).map(ExitCode::from)
        }
        RunVerb::Change(verb) => runtime.block_on(verb.run(target)).map(print::code),
        RunVerb::Inspect(InspectVerb::Port(Port { name, number, forward: true, .. })) => {
            let options = target.global.to_options(target.file);
            tui_exec::forward::run(&name, number, &options, target.global.json).map(ExitCode::from)
        }
        RunVerb::Inspect(verb) => runtime.block_on(verb.run(target)).map(print::code),
        RunVerb::Cp(args) => {
            tui_exec::copy::run(&args, &target.global.to_options(target.file)).map(ExitCode::from)
        }
        RunVerb::Fetch(args) => {
            let options = target.global.to_options(target.file);
            target
                .lenient()
                .and_then(|context| fetch::run(&context, &args, &options))
                .map(ExitCode::from)
        }
        RunVerb::Attach(args) => runtime
            .block_on(async { tui_exec::attach::run(&target.lenient()?, &args).await })
            .map(ExitCode::from),
        // It exits with its command's status.
        RunVerb::Exec(args) => runtime
            .block_on(async { tui_exec::run(&target.lenient()?, &args).await })
            .map(ExitCode::from),
        RunVerb::Manage(verb) => runtime.block_on(verb.run(target)).map(print::code),
    };
    // A blocking read of a terminal or pipe may never return, so do not wait for it.
    runtime.shutdown_background();
    if may_leave_run {
        target.warn_if_unenforced();
    }
    outcome.map_err(|failure| target.with_hints(failure))
}

/// One thread is enough for a driver: its tasks are short, and blocking work has its own threads.
/// The console needs a second one to draw, and `dev` to print while it builds.
fn runtime(verb: &RunVerb) -> std::io::Result<tokio::runtime::Runtime> {
    let mut builder = if matches!(
        verb,
        RunVerb::Inspect(InspectVerb::Console { .. }) | RunVerb::Change(ChangeVerb::Dev(_))
    ) {
        tokio::runtime::Builder::new_multi_thread()
    } else {
        tokio::runtime::Builder::new_current_thread()
    };
    builder.worker_threads(2).enable_all().build()
}
