//! `levelhead journal compact`: deletes old history and frees its disk space.

use std::{path::PathBuf, time::Duration};

use checkpoint::sqlite::maintenance::compact::{CompactError, Compaction, Preview};
use reconciler_core::time::Millis;
use tui_session::{
    absolute_path::absolute,
    args::hash::HashPrefix,
    output::{
        exit::{Exit, Failure, Outcome, chain},
        journal_error::integrity_failure,
        print,
    },
};
use tui_text::command_hint::quoted;

use super::{
    etcd::{
        access::EtcdRun,
        rewrite::{Change, Rewrite},
    },
    location::{JournalLocation, lock_failure, now},
};

/// The history to delete, and the backup that protects it.
pub(crate) struct Scope {
    pub(crate) older_than: Duration,
    pub(crate) keep: u64,
    pub(crate) backup: Option<PathBuf>,
}

/// Previews the compaction, or performs it if `confirm` is given.
pub(crate) fn run(
    journal: &JournalLocation,
    etcd: Option<&EtcdRun>,
    what: &Scope,
    confirm: Option<HashPrefix>,
) -> Outcome {
    if let Some(missing) = what.backup.as_deref().filter(|backup| !backup.exists()) {
        let file = quoted(missing);
        let message = format!("{file} does not exist; --backup takes an existing backup");
        let failure = Failure::new(Exit::Journal, format!("{message}; nothing was changed"));
        return Err(failure.hint(journal.command(&format!("backup {file}"))));
    }
    let named = what.backup.as_deref().map(|backup| format!(" --backup {}", quoted(backup)));
    let again = journal.command(&format!(
        "compact --older-than {}s --keep {}{}",
        what.older_than.as_secs(),
        what.keep,
        named.unwrap_or_default()
    ));
    let begin = |run| Rewrite::begin(run, journal, Change::Edits, confirm.is_some());
    let rewrite = etcd.map(begin).transpose()?;
    let mut compaction = Compaction {
        dir: rewrite.as_ref().map_or(journal.paths.dir(), Rewrite::dir),
        older_than: Millis::new(u64::try_from(what.older_than.as_millis()).unwrap_or(u64::MAX)),
        keep: what.keep,
        backup: what.backup.as_deref().map(absolute).transpose()?,
        now: now(),
    };
    let failed = |error| failure(error, journal, &again);
    let Some(prefix) = confirm else {
        let preview = compaction.preview().map_err(failed)?;
        if journal.global.json {
            print::json(&preview)?;
        } else {
            show(&preview);
            print::line(format!("next: {again} --confirm {}", preview.hash.short()));
        }
        return Ok(Exit::Done);
    };
    let hash = prefix.expand_with(|| compaction.preview().map(|it| it.hash)).map_err(failed)?;
    if compaction.backup.is_none() {
        compaction.backup = rewrite.as_ref().map(Rewrite::back_up).transpose()?;
    }
    let done = compaction.confirm(hash).map_err(failed)?;
    rewrite.as_ref().map(Rewrite::publish).transpose()?;
    if journal.global.json {
        print::json(&done)?;
    } else {
        show(&done.preview);
        print::line(format!("the backup is {}", done.backup.display()));
        print::line(format!(
            "the journal is {} and now takes {} bytes",
            done.integrity.as_str(),
            done.bytes
        ));
    }
    Ok(Exit::Done)
}

fn show(preview: &Preview) {
    let drops: Vec<String> = preview.drops.iter().map(|(kind, n)| format!("{n} {kind}")).collect();
    print::line(format!("rows to delete: {}", drops.join(", ")));
    print::line(format!("journal size: {} bytes", preview.bytes));
}

pub(super) fn failure(error: CompactError, journal: &JournalLocation, again: &str) -> Failure {
    match error {
        CompactError::Journal(error) => lock_failure(error, journal),
        CompactError::Backup(error) => error.into(),
        CompactError::Unsound(report) => integrity_failure(&report),
        CompactError::OtherContent(_) => {
            let message = format!("{}; nothing was changed", chain(&error));
            Failure::new(Exit::Refused, message).hint("make a new backup, or leave out --backup")
        }
        CompactError::Stale { .. } => {
            let message = format!("{}; nothing was changed", chain(&error));
            Failure::new(Exit::Stale, message).hint(again.to_string())
        }
    }
}
