//! `levelhead systemd restart`, `upgrade` and `rollback`.
//!
//! An upgrade and a rollback both switch from one binary to another. The next step is saved before
//! it is taken and can be repeated, so a later command finishes an interrupted switch.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use checkpoint::local::make_dir;
use driver_config::absolute_path;
use driver_event_loop::providers::StartError;
use executor_os::executable;
use serde_json::Value;
use tui_session::output::{
    exit::{Exit, Failure, Outcome},
    print,
};

use super::{
    files,
    manager::suggest,
    service::{self, CURRENT, PREVIOUS, Service, Step, Switch},
    status,
};

/// The binaries that a switch goes from and to.
const OLD: &str = "old";
const NEW: &str = "new";

pub(super) async fn restart(service: Service<'_>, limit: Duration) -> Outcome {
    service.require_settled()?;
    service.require_control().await?;
    service.manager.reload().await?;
    service.stop().await?;
    service.start(limit).await?;
    print::note("restarted the driver");
    status::run(service.context).await
}

pub(super) async fn upgrade(
    mut service: Service<'_>,
    binary: Option<PathBuf>,
    limit: Duration,
) -> Outcome {
    let source =
        binary.map_or_else(|| executable::running().into(), |binary| absolute_path(&binary));
    service.require_control().await?;
    if let Some(pending) = &service.record.pending {
        if pending.is_rollback {
            service.require_settled()?;
        }
        let is_same = files::are_equal(&source, &service.path(NEW));
        print::note("finishing the interrupted upgrade");
        match finish(&mut service, limit).await {
            // Another binary may be the fix for the one that failed.
            Err(failure) if !is_same && service.record.pending.is_none() => {
                print::note(failure.message);
            }
            Ok(_) if !is_same => {}
            outcome => return outcome,
        }
    }
    if files::are_equal(&source, &service.path(CURRENT)) {
        print::note("the unit already has this binary; nothing was changed");
        return status::run(service.context).await;
    }
    service::copy_binary(&source, &service.path(NEW))?;
    if service::version(&service.path(NEW)).await.is_none() {
        files::remove(&service.path(NEW))?;
        return Err(service::not_levelhead(&source));
    }
    begin(&mut service, false, None)?;
    finish(&mut service, limit).await
}

pub(super) async fn rollback(
    mut service: Service<'_>,
    restores_journal: bool,
    limit: Duration,
) -> Outcome {
    service.require_control().await?;
    if service.record.pending.as_ref().is_some_and(|pending| pending.is_rollback) {
        print::note("finishing the interrupted rollback");
        return finish(&mut service, limit).await;
    }
    service.require_settled()?;
    let backup = service.record.backup.clone().filter(|_| restores_journal);
    if !service.path(PREVIOUS).exists() {
        let text = "there is no upgrade to roll back; nothing was changed";
        return Err(Failure::new(Exit::Refused, text).hint(suggest("status")));
    }
    if let Some(backup) = &backup {
        service.journal(PREVIOUS, &["verify".as_ref(), backup.as_ref()]).await?;
    } else if restores_journal {
        let text = "the last upgrade made no backup of the journal; nothing was changed";
        return Err(Failure::new(Exit::Refused, text).hint(suggest("rollback")));
    } else if let Err(failure) = service.journal(PREVIOUS, &["verify".as_ref()]).await {
        let text = "the previous binary cannot use the current journal; nothing was changed";
        let lost = "restoring the journal forgets every change since the upgrade".to_owned();
        let refusal = Failure::new(Exit::Refused, text);
        return Err(Failure { details: vec![failure.message, lost], ..refusal }
            .hint(suggest("rollback --restore-journal")));
    }
    files::link(&service.path(PREVIOUS), &service.path(NEW))?;
    begin(&mut service, true, backup)?;
    finish(&mut service, limit).await
}

fn begin(
    service: &mut Service<'_>,
    is_rollback: bool,
    start_from: Option<PathBuf>,
) -> Result<(), Failure> {
    files::link(&service.path(CURRENT), &service.path(OLD))?;
    service.record.pending =
        Some(Switch { is_rollback, step: Step::BackUp, backup: None, failure: None, start_from });
    service.save()
}

/// Takes the remaining steps of the pending switch.
pub(super) async fn finish(service: &mut Service<'_>, limit: Duration) -> Outcome {
    while let Some(mut switch) = service.record.pending.clone() {
        let again = suggest(switch.verb());
        service.stop().await?;
        let (result, next, on_failure) = match switch.step {
            Step::BackUp => {
                let made = back_up(service, switch.verb()).await;
                (made.map(|file| switch.backup = file), Step::Rewind, Step::RestoreBinary)
            }
            Step::Rewind => {
                if switch.is_rollback {
                    export_documents(service);
                }
                let restored = restore(service, NEW, switch.start_from.as_deref()).await;
                (restored, Step::Start, Step::RestoreJournal)
            }
            Step::Start => {
                files::link(&service.path(NEW), &service.path(CURRENT))?;
                print::note("starting the driver");
                match service.start(limit).await {
                    Ok(_pid) => return commit(service, switch).await,
                    Err(failure) => (Err(failure), Step::Start, Step::RestoreJournal),
                }
            }
            Step::RestoreJournal => {
                export_documents(service);
                let restored = restore(service, OLD, switch.backup.as_deref()).await;
                restored.map_err(|failure| failure.hint(again))?;
                (Ok(()), Step::RestoreBinary, Step::RestoreBinary)
            }
            Step::RestoreBinary => return revert(service, &switch, limit).await,
        };
        switch.step = if result.is_ok() { next } else { on_failure };
        switch.failure = switch.failure.or(result.err().map(|failure| failure.message));
        service.record.pending = Some(switch);
        service.save()?;
    }
    Ok(Exit::Done)
}

async fn commit(service: &mut Service<'_>, switch: Switch) -> Outcome {
    if switch.is_rollback {
        files::remove(&service.path(PREVIOUS))?;
        service.record.backup = None;
    } else {
        files::link(&service.path(OLD), &service.path(PREVIOUS))?;
        service.record.backup.clone_from(&switch.backup);
    }
    close(service)?;
    print::note(format!("the {} is done, and the driver is ready", switch.verb()));
    status::run(service.context).await
}

async fn revert(service: &mut Service<'_>, switch: &Switch, limit: Duration) -> Outcome {
    files::link(&service.path(OLD), &service.path(CURRENT))?;
    // The old driver may have failed too. That must not block the upgrade that fixes it.
    let started = service.start(limit).await;
    close(service)?;
    let (verb, why) = (switch.verb(), switch.failure.as_deref().unwrap_or_default());
    let (exit, state) = match started {
        Ok(_pid) => (Exit::Partial, "the former driver is running again".to_owned()),
        Err(failure) => {
            (Exit::Unavailable, format!("the former driver failed too: {}", failure.message))
        }
    };
    let failure = Failure::new(exit, format!("the {verb} failed and was undone; {state}"));
    Err(Failure { details: vec![why.to_owned()], ..failure }
        .hint(service.manager.log_command(service.context)))
}

fn close(service: &mut Service<'_>) -> Result<(), Failure> {
    service.record.pending = None;
    service.save()?;
    [OLD, NEW].into_iter().try_for_each(|name| files::remove(&service.path(name)))
}

/// Backs the journal up, if there is one.
async fn back_up(service: &Service<'_>, verb: &str) -> Result<Option<PathBuf>, Failure> {
    let paths = &service.context.paths;
    if !paths.journal().exists() {
        return Ok(None);
    }
    make_dir(&paths.backups()).map_err(StartError::Journal)?;
    let file = paths.backups().join(format!("before-{verb}-{}.db", stamp()));
    let words = ["backup".as_ref(), file.as_os_str()];
    // A command of the new version may have migrated the journal already.
    if let Err(failure) = service.journal(OLD, &words).await {
        service.journal(NEW, &words).await.map_err(|_also| failure)?;
    }
    print::note(format!("backed up the journal to {}", file.display()));
    Ok(Some(file))
}

/// Puts the journal's documents where every release finds them. A driver imports them again.
fn export_documents(service: &Service<'_>) {
    // The journal may be one that only its backup can replace.
    if let Err(error) = driver_documents::to_files(service.context.paths.dir()) {
        print::note(format!("warning: cannot keep the tokens and image locks: {error}"));
    }
}

/// Has `binary` restore `backup`, so that the journal gets the schema of that binary.
async fn restore(
    service: &Service<'_>,
    binary: &str,
    backup: Option<&Path>,
) -> Result<(), Failure> {
    let Some(backup) = backup else { return Ok(()) };
    let words = ["restore".as_ref(), backup.as_os_str()];
    let mut preview = service.journal(binary, &words).await;
    if preview.is_err() && !service.context.is_driven()? {
        // An older binary does not replace a journal whose schema it does not know.
        service.journal(binary, &["verify".as_ref(), backup.as_os_str()]).await?;
        set_journal_aside(service)?;
        preview = service.journal(binary, &words).await;
    }
    let preview: Value = serde_json::from_str(&preview?).unwrap_or_default();
    let hash = preview.get("hash").and_then(Value::as_str).unwrap_or_default();
    let confirmed = [words.as_slice(), &["--confirm".as_ref(), hash.as_ref()]].concat();
    service.journal(binary, &confirmed).await?;
    print::note(format!("restored the journal from {}", backup.display()));
    Ok(())
}

fn set_journal_aside(service: &Service<'_>) -> Result<(), Failure> {
    let paths = &service.context.paths;
    let dir = paths.quarantine().join(format!("newer-{}", stamp()));
    make_dir(&dir).map_err(StartError::Journal)?;
    // The database goes last, so that a new one never meets an old write-ahead log.
    for name in ["journal.db-shm", "journal.db-wal", "journal.db"] {
        let file = paths.dir().join(name);
        if file.exists() {
            fs::rename(&file, dir.join(name)).map_err(files::unwritable(&dir))?;
        }
    }
    print::note(format!("moved the newer journal to {}", dir.display()));
    Ok(())
}

fn stamp() -> String {
    jiff::Timestamp::now().strftime("%Y%m%dT%H%M%S%.3fZ").to_string()
}
