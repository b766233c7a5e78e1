//! Runs the console's programs: a shell or an editor on its terminal, or the reading of a report.

use std::{io, path::Path, process::ExitStatus, sync::Arc};

use driver_config::Source;
use driver_protocol::Edit;
use executor_util::task::SpawnBoxed as _;
use rustix::process::{Pid, Signal, kill_process};
use tokio::{
    process::{Child, Command},
    sync::mpsc,
    task::JoinSet,
};
use tui_console::runtime::tools::Launch;
use tui_inspect::trace;
use tui_kit::style::ansi::Styled;
use tui_model::model::external::{Finished, Program};
use tui_session::{
    config_file::{ConfigFile, Purpose},
    context::Context,
    output::{exit::Failure, print},
    project_file,
};
use tui_volume::volume;

use super::{
    edits, file_copy::FileCopy, line_diff, link::Link, local_access::LocalAccess, reports,
};

/// The command that the user has started.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Owner {
    Console,
    /// It applies the file by itself, with its own policy and only for its groups.
    Dev,
}

/// Runs the console's programs one at a time. Dropping the future ends the current one.
pub(crate) async fn serve(
    context: &Arc<Context>,
    link: &Link,
    owner: Owner,
    mut launches: mpsc::UnboundedReceiver<Launch>,
    messages: mpsc::UnboundedSender<Finished>,
) {
    let mut backups = JoinSet::new();
    while let Some((program, result)) = launches.recv().await {
        let finished = match program {
            Program::Shell(name) => Finished::Message(shell(context, link, &name).await),
            Program::Attach(name) => Finished::Message(attach(context, &name).await),
            Program::FindEdits => match edits::find(context).await {
                Ok(found) => Finished::Found(found),
                Err(failure) => Finished::Message(failure.message),
            },
            Program::Ship if owner == Owner::Dev => {
                Finished::Message("`dev` applies the file each time that you save it".to_owned())
            }
            Program::Ship => edits::ship(context)
                .await
                .unwrap_or_else(|failure| Finished::Message(failure.message)),
            Program::Trace(which) => match trace::read(context, which.as_deref()).await {
                Ok(trace) => Finished::Trace(Box::new(trace)),
                Err(failure) => Finished::Message(failure.message),
            },
            Program::Report(report) => Box::pin(reports::read(context, link, report))
                .await
                .unwrap_or_else(|failure| Finished::Message(failure.message)),
            Program::BackUp(volume) => {
                let begin = async {
                    let driver = link.require_driver()?;
                    Ok((volume::begin_backup(context, &driver, &volume).await?, driver))
                };
                match Box::pin(begin).await {
                    Ok((backup, driver)) => {
                        let messages = messages.clone();
                        backups.spawn_boxed(async move {
                            // The console may have exited.
                            drop(messages.send(backup_result(backup.finish(&driver).await)));
                        });
                        Finished::Message(format!("the backup of {volume} has started"))
                    }
                    Err(failure) => backup_result(Err(failure)),
                }
            }
            Program::Editor { fresh } => {
                edit(context, owner, fresh).await.unwrap_or_else(Finished::Message)
            }
        };
        // The console may have exited.
        drop(result.send(finished));
    }
}

/// A failure gets a popup, so that it is not missed.
fn backup_result(result: Result<String, Failure>) -> Finished {
    match result {
        Ok(text) => Finished::Message(text),
        Err(Failure { message, hint, .. }) => Finished::Report {
            title: "Backup".to_owned(),
            lines: [format!("error: {message}")].into_iter().chain(hint).collect(),
        },
    }
}

async fn shell(context: &Context, link: &Link, name: &str) -> String {
    print::note(format!("Shell in {name}. Exit it to return to the console."));
    match async { tui_exec::shell(&link.require_driver()?, name).await }.await {
        Ok(0) => format!("left the shell in {name}"),
        Ok(code) => format!("the shell in {name} exited with {code}"),
        Err(Failure { message, hint: None, .. }) => message,
        Err(Failure { message, hint: Some(hint), .. }) => {
            format!("{message}; {}", context.hints.text(&hint))
        }
    }
}

async fn attach(context: &Context, name: &str) -> String {
    let mut command = Command::new(executor_os::executable::running());
    command
        .arg0("levelhead")
        .arg("attach")
        .args(context.global.to_options(&context.file))
        .args(["--", name]);
    match async { Foreground(command.spawn()?).0.wait().await }.await {
        Ok(status) if status.success() => format!("detached from {name}"),
        Ok(status) => {
            edits::wait_for_enter().await;
            format!("`attach {name}` failed ({status})")
        }
        Err(error) => format!("cannot run `attach {name}`: {error}"),
    }
}

/// Lets the user edit a copy of the file, and loads the result. An error is a message for them.
async fn edit(context: &Context, owner: Owner, fresh: bool) -> Result<Finished, String> {
    let mut named = ["VISUAL", "EDITOR"].into_iter().filter_map(|name| std::env::var(name).ok());
    let editor = named.find(|it| !it.trim().is_empty()).unwrap_or("vi".to_owned());

    // `dev` loads the save, so this needs neither a copy nor a plan.
    if owner == Owner::Dev {
        let status = run_editor(&editor, &project_file::shown(&context.file)).await;
        return match status {
            Ok(status) if status.success() => Ok(Finished::Message("left the editor".to_owned())),
            Ok(status) => Err(format!("{editor} failed ({status})")),
            Err(error) => Err(format!("cannot run {editor}: {error}")),
        };
    }

    let copy = LocalAccess::of(context).file_copy().map_err(|refusal| {
        [refusal.message].into_iter().chain(refusal.hint).collect::<Vec<_>>().join("; ")
    })?;
    let file = context.file.display();
    let aside = copy.prepare(fresh).map_err(|error| format!("cannot copy {file}: {error}"))?;
    let aside = aside.map(|path| format!("your earlier edit is kept in {}", path.display()));
    let status = run_editor(&editor, copy.path()).await;
    let status = status.map_err(|error| format!("cannot run {editor}: {error}"))?;
    let (before, after) =
        copy.texts().map_err(|error| format!("cannot read {}: {error}", copy.path().display()))?;
    if before == after {
        copy.remove_if(&before);
        let message = match status.code() {
            Some(126 | 127) => format!("cannot run {editor}; set VISUAL or EDITOR to your editor"),
            _ => format!("{file} is unchanged"),
        };
        return Err([message].into_iter().chain(aside).collect::<Vec<_>>().join("; "));
    }
    if !status.success() {
        return Err(format!("the editor failed ({status}); {}", copy.kept()));
    }
    let notes = aside.map(|note| format!("@{note}")).into_iter();
    let diff = notes.chain(line_diff::unified(&before, &after)).collect();
    Ok(match load(context, &copy, &after) {
        Ok(edit) => Finished::Edited { edit: edit.map(Box::new), diff },
        Err(failure) => invalid(failure, &copy),
    })
}

/// Loads `text` as the driver would load the file: with the inputs of the last `up`.
fn load(context: &Context, copy: &FileCopy, text: &str) -> Result<Option<Edit>, Failure> {
    let mut config = ConfigFile::locate(&context.global, &context.file, Purpose::Manage);
    config.source = Some(Source::new(&context.file, text));
    let digest = config.load(&context.file, &context.catalogue)?.loaded.digest.clone();
    let noted = copy.note_planned(&digest, text);
    noted.map_err(|error| Failure::internal("cannot write to the state directory", &error))?;
    let shape = config.shape_to_apply().map(|shape| driver_config::keeping_release(&shape));
    Ok(shape.map(|shape| Edit::File { shape: Box::new(shape), digest }))
}

fn invalid(failure: Failure, copy: &FileCopy) -> Finished {
    let Failure { message, excerpt, hint, .. } = failure;
    let text = excerpt.unwrap_or_else(|| format!("error: {message}\n{}", hint.unwrap_or_default()));
    let lines = text.lines().map(|line| Styled::parse(line).text().to_owned());
    Finished::Invalid(lines.chain([String::new(), copy.kept()]).collect())
}

/// Runs `editor`, which is a shell command as in other tools, with `path` as its last argument.
async fn run_editor(editor: &str, path: &Path) -> io::Result<ExitStatus> {
    let mut command = Command::new("sh");
    command.arg("-c").arg(format!("exec {editor} \"$1\"")).arg("sh").arg(path);
    Foreground(command.spawn()?).0.wait().await
}

/// A program that gets SIGTERM if the console exits first, so that it can save its work.
struct Foreground(Child);

impl Drop for Foreground {
    fn drop(&mut self) {
        let pid = self.0.id().and_then(|pid| Pid::from_raw(pid.try_into().ok()?));
        if let Some(Err(error)) = pid.map(|pid| kill_process(pid, Signal::TERM)) {
            tracing::warn!(%error, "cannot stop the console's program");
        }
    }
}
