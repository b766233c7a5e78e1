//! `levelhead journal accept-restore`: lets drivers use etcd again after it was restored or emptied.

use checkpoint::{
    etcd::{EtcdError, Kept, Restore},
    read_journal,
};
use serde_json::json;
use tui_session::{
    args::hash::HashPrefix,
    output::{
        exit::{Exit, Failure, Outcome},
        print, style,
    },
};

use super::access::EtcdRun;
use crate::location::JournalLocation;

pub(crate) fn run(
    journal: &JournalLocation,
    run: &EtcdRun,
    confirm: Option<HashPrefix>,
) -> Outcome {
    let again = journal.command("accept-restore");
    let pending = || run.cluster.pending_restore().map_err(|error| failure(error, journal));
    let Some(restore) = pending()? else {
        let message = "etcd was neither restored nor emptied, so there is nothing to accept";
        return Err(Failure::new(Exit::Refused, message));
    };
    let is_local = restore.kept == Kept::LocalCopy;
    if let Some(prefix) = confirm {
        let leadership = run.lead()?;
        if !pending()?.is_some_and(|now| now == restore && prefix.matches(now.hash)) {
            let message = "the hash does not match the current preview; nothing was changed";
            return Err(Failure::new(Exit::Stale, message).hint(again));
        }
        // The files of release 0.1.1 change without a commit, so they may be newer even if the
        // copy is not. A machine that never led may lack files that etcd still has.
        let has_led = journal.paths.lock().exists();
        if (restore.is_copy_complete && has_led) || (is_local && !run.cluster.holds_journal()?) {
            run.files().upload(&leadership)?;
        }
        leadership.accept_restore()?;
    }
    let kept = if is_local { "this machine's copy" } else { "the journal in etcd" };
    if journal.global.json {
        let (kept, accepted) = (if is_local { "copy" } else { "etcd" }, confirm.is_some());
        let Restore { why, hash, .. } = restore;
        print::json(&json!({"why": why, "kept": kept, "hash": hash, "accepted": accepted}))?;
    } else if confirm.is_some() {
        print::line(format!("the run continues from {kept}"));
        print::note("next: start the drivers; the leader inspects every provider before it acts");
    } else {
        print::line(format!("etcd      was restored or emptied: {}", restore.why));
        print::line(format!("copy      {}", copy(journal)));
        print::line(format!("keeps     {kept}; any later change is lost"));
        print::note("run this on the machine that led last, whose copy has every change");
        print::line(format!("next: {again} --confirm {}", restore.hash.short()));
    }
    Ok(Exit::Done)
}

/// Describes the local copy, so that those of the machines can be compared.
fn copy(journal: &JournalLocation) -> String {
    let read = || {
        let reader = read_journal(journal.paths.dir()).ok()?;
        let (shape, pass) = (reader.shape().ok()??, reader.passes(1).ok()?.pop()?);
        let (generation, at) = (shape.shape.generation, style::time(pass.at));
        Some(format!("change {generation}, last pass {} at {at}", pass.pass))
    };
    read().unwrap_or_else(|| "none".to_owned())
}

/// Unlike other commands, this one cannot suggest itself.
pub(super) fn failure(error: EtcdError, journal: &JournalLocation) -> Failure {
    let is_other = matches!(error, EtcdError::OtherCluster);
    let failure = Failure::from(error);
    if !is_other {
        return failure;
    }
    failure.hint(format!(
        "check `store.endpoints`; if the journal there is the right one, run `{}`",
        journal.command("resync")
    ))
}
