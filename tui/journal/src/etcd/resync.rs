//! `levelhead journal resync`: replaces this machine's copy with a new one from etcd.

use checkpoint::etcd::EtcdError;
use serde_json::json;
use tui_session::output::{
    exit::{Exit, Failure, Outcome},
    print,
};

use super::{access::EtcdRun, scratch::Scratch};
use crate::location::JournalLocation;

pub(crate) fn run(journal: &JournalLocation, run: &EtcdRun) -> Outcome {
    // A copy that is ahead of etcd has changes that exist nowhere else.
    if let Err(error @ EtcdError::Restored(_)) = run.cluster.catch_up() {
        return Err(error.into());
    }
    // The old copy stays unless etcd can replace it.
    if !run.cluster.download_to(Scratch::new(&journal.paths)?.dir())? {
        return Err(nothing_stored(run, journal));
    }
    let aside = run.cluster.set_copy_aside()?;
    run.cluster.catch_up()?;
    if journal.global.json {
        print::json(&json!({"aside": aside}))?;
        return Ok(Exit::Done);
    }
    if let Some(aside) = aside {
        print::line(format!("the old copy was moved to {}", aside.display()));
    }
    print::line(format!("this machine has a new copy of {}", run.name()));
    Ok(Exit::Done)
}

pub(crate) fn nothing_stored(run: &EtcdRun, journal: &JournalLocation) -> Failure {
    let [accept, restore] = ["accept-restore", "restore BACKUP"].map(|it| journal.command(it));
    Failure::new(Exit::Journal, format!("there is no journal in {}", run.name())).hint(format!(
        "check `store.endpoints`; if etcd has lost it, run `{accept}` or `{restore}`"
    ))
}
