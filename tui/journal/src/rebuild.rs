//! `levelhead journal repair`: rebuilds the damaged rows that inspection can recover.

use checkpoint::sqlite::maintenance::{
    compact::CompactError,
    finding::Integrity,
    repair::{Item, Preview, Repair},
};
use tui_session::{
    args::hash::HashPrefix,
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
};

use super::{
    compact,
    etcd::{
        access::EtcdRun,
        rewrite::{Change, Rewrite},
    },
    location::{JournalLocation, now},
};

/// Previews the repair, or makes it if `confirm` is given.
pub(crate) fn run(
    journal: &JournalLocation,
    etcd: Option<&EtcdRun>,
    confirm: Option<HashPrefix>,
) -> Outcome {
    let (again, restore) = (journal.command("repair"), journal.command("restore BACKUP"));
    let begin = |run| Rewrite::begin(run, journal, Change::Edits, confirm.is_some());
    let rewrite = etcd.map(begin).transpose()?;
    let mut repair = Repair::new(rewrite.as_ref().map_or(journal.paths.dir(), Rewrite::dir), now());
    let failed = |error| {
        let is_beyond_repair = matches!(error, CompactError::Unsound(_));
        let failure = compact::failure(error, journal, &again);
        if is_beyond_repair { failure.hint(restore.clone()) } else { failure }
    };
    let preview = repair.preview().map_err(failed)?;
    if preview.repairs.is_empty() && !preview.refused.is_empty() {
        let message = "inspection can recover none of the damage; nothing was changed";
        let details = preview.refused.iter().map(|item| line("left", item)).collect();
        return Err(
            Failure { details, ..Failure::new(Exit::Refused, message) }.hint(restore.clone())
        );
    }
    let Some(prefix) = confirm.filter(|_| !preview.repairs.is_empty()) else {
        if journal.global.json {
            print::json(&preview)?;
        } else if preview.repairs.is_empty() {
            print::line("the journal is healthy; there is nothing to repair");
        } else {
            show(&preview, &restore);
            print::line(format!("next: {again} --confirm {}", preview.hash.short()));
        }
        return Ok(Exit::Done);
    };
    let hash = prefix.expand_with(|| Ok(preview.hash)).map_err(failed)?;
    if hash == preview.hash {
        repair.backup = rewrite.as_ref().map(Rewrite::back_up).transpose()?;
    }
    let done = repair.confirm(hash).map_err(failed)?;
    rewrite.as_ref().map(Rewrite::publish).transpose()?;
    if journal.global.json {
        print::json(&done)?;
    } else {
        show(&done.preview, &restore);
        print::line(format!("the backup is {}", done.backup.display()));
        print::line(format!("the journal is {}", done.integrity.as_str()));
        journal.suggest_driver();
    }
    Ok(if done.integrity == Integrity::Healthy { Exit::Done } else { Exit::NotConverged })
}

fn show(preview: &Preview, restore: &str) {
    preview.repairs.iter().for_each(|item| print::line(line("repair", item)));
    preview.refused.iter().for_each(|item| print::line(line("left", item)));
    if !preview.refused.is_empty() {
        print::line(format!("only a backup has the rows that are left: {restore}"));
    }
}

fn line(word: &str, Item { finding, outcome, .. }: &Item) -> String {
    format!("{word:<7} {} {}: {outcome}", finding.place, finding.key)
}
