//! `levelhead journal restore` and `quarantine`: replace the journal with a backup or an empty one.

use std::path::Path;

use checkpoint::sqlite::maintenance::{
    backup::BackupError,
    manifest::Manifest,
    restore::{Preview, ReplaceError, Replacement, Source},
};
use driver_sections::ProviderRegistry;
use reconciler_core::id::Fence;
use tui_session::{
    absolute_path::absolute,
    args::hash::HashPrefix,
    output::{
        exit::{Exit, Failure, Outcome, chain},
        print, style,
    },
};
use tui_text::command_hint::quoted;

use super::{
    documents::{restore_keys, token_names},
    etcd::{
        access::EtcdRun,
        rewrite::{Change, Rewrite},
    },
    location::{JournalLocation, lock_failure, now},
};

pub(crate) fn restore(
    journal: &JournalLocation,
    catalogue: &ProviderRegistry,
    etcd: Option<&EtcdRun>,
    file: &Path,
    confirm: Option<HashPrefix>,
) -> Outcome {
    let words = format!("restore {}", quoted(file));
    let tokens = token_names(journal);
    let exit = replace(journal, etcd, Source::Backup(absolute(file)?), &words, confirm)?;
    if confirm.is_some() {
        restore_keys(journal, catalogue, file)?;
        let revived: Vec<_> = token_names(journal).difference(&tokens).cloned().collect();
        if !revived.is_empty() {
            print::note(format!(
                "warning: these tokens of the backup work again, even if they were revoked since: {}",
                revived.join(", ")
            ));
        }
    }
    Ok(exit)
}

pub(crate) fn quarantine(
    journal: &JournalLocation,
    etcd: Option<&EtcdRun>,
    confirm: Option<HashPrefix>,
) -> Outcome {
    replace(journal, etcd, Source::Nothing, "quarantine", confirm)
}

fn replace(
    journal: &JournalLocation,
    etcd: Option<&EtcdRun>,
    source: Source,
    words: &str,
    confirm: Option<HashPrefix>,
) -> Outcome {
    let seen = journal.fence_seen()?;
    let begin = |run| Rewrite::begin(run, journal, Change::Replaces, confirm.is_some());
    let rewrite = etcd.map(begin).transpose()?;
    let dir = rewrite.as_ref().map_or(journal.paths.dir(), Rewrite::dir);
    let mut replacement = Replacement { dir, source, run: journal.run, seen, now: now() };
    let again = journal.command(words);
    let failed = |error| failure(error, journal, &again);
    if tui_session::remote_command::current().is_some()
        && let Preview { present: None, fence, .. } = replacement.preview().map_err(failed)?
    {
        replacement.seen =
            Fence::new(fence.get().saturating_add(tui_session::remote_command::LOST_STARTS_MAX));
    }
    let Some(prefix) = confirm else {
        let preview = replacement.preview().map_err(failed)?;
        if journal.global.json {
            print::json(&preview)?;
        } else {
            show(&preview, journal);
            print::line(format!("next: {again} --confirm {}", preview.hash.short()));
        }
        return Ok(Exit::Done);
    };
    let hash = prefix.expand_with(|| replacement.preview().map(|it| it.hash)).map_err(failed)?;
    let quiet = journal.global.json || rewrite.is_some();
    let mut report_step = |step: &str| {
        if !quiet {
            print::note(step);
        }
    };
    let mut replaced = replacement.confirm(hash, &mut report_step).map_err(failed)?;
    if let Some(rewrite) = &rewrite {
        rewrite.publish()?;
        replaced.aside = replaced.aside.map(|_| journal.paths.quarantine());
    }
    if journal.global.json {
        print::json(&replaced)?;
        return Ok(Exit::Done);
    }
    if let Some(aside) = &replaced.aside {
        print::line(format!("the old journal was moved to {}", aside.display()));
    }
    print::line(format!("the journal now has term {}", replaced.preview.fence));
    journal.suggest_driver();
    Ok(Exit::Done)
}

fn show(preview: &Preview, journal: &JournalLocation) {
    let present = match (preview.present, &preview.present_is) {
        (None, _) => "none".to_owned(),
        (Some(integrity), None) => format!("{}; its contents cannot be read", integrity.as_str()),
        (Some(integrity), Some(is)) => format!("{}; {}", integrity.as_str(), described(is)),
    };
    print::line(format!("journal   {present}"));
    match &preview.backup {
        Some(backup) => {
            let made = style::time(backup.made_at);
            print::line(format!("becomes   {}, backed up at {made}", described(backup)));
        }
        None => print::line("becomes   empty; existing nodes keep running as orphans"),
    }
    if preview.present_is.is_some() {
        print::line("keeps     the current tokens, image locks and other documents");
    }
    if preview.present.is_some() {
        print::line(format!("moved to  {}", journal.paths.quarantine().display()));
    }
    print::line(format!("term      {}, higher than any used so far", preview.fence));
}

fn described(is: &Manifest) -> String {
    let records = is.rows.get("record").copied().unwrap_or_default();
    format!("change {}, term {}, {records} records", is.generation, is.fence)
}

fn failure(error: ReplaceError, journal: &JournalLocation, again: &str) -> Failure {
    match error {
        ReplaceError::Journal(error) => lock_failure(error, journal),
        ReplaceError::Backup(error @ BackupError::OtherRun { found, .. })
            if !journal.paths.journal().exists() =>
        {
            Failure::from(error).hint(format!(
                "to continue that run on this machine, put `uuid = \"{found}\"` at the top of {}",
                journal.file().display()
            ))
        }
        ReplaceError::Backup(error) => error.into(),
        ReplaceError::File(error) => error.into(),
        ReplaceError::Stale { .. } => {
            let message = format!("{}; nothing was changed", chain(&error));
            Failure::new(Exit::Stale, message).hint(again.to_string())
        }
        ReplaceError::UnknownRun(_) => Failure::new(Exit::Journal, chain(&error))
            .hint("pass the cluster file with --file FILE"),
    }
}
