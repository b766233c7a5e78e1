//! The id by which a host tells the journals of one run apart.
//!
//! It is a document, so backups, etcd and a move of the driver carry it. It starts as the journal's
//! origin, which every backup has. The first hold copies that to a document of its own, because a
//! journal gets another origin when it is restored over a new one, or returns from a release that
//! has no documents.

use std::{env, io};

use executor_util::documents::Documents;

use crate::wire::calls::Operator;

/// The random id that the first driver gives a journal.
const ORIGIN: &str = "origin";
const PINNED: &str = "holder-id";

/// The id of the journal that has the documents `root`. `None` before its first driver has started.
pub fn journal_id(root: &Documents) -> Option<String> {
    let id = [PINNED, ORIGIN].into_iter().find_map(|name| root.get(name).ok()?)?;
    Some(String::from_utf8_lossy(&id).into_owned())
}

/// The operator of the journal that has the documents of a provider.
pub(super) fn of(provider: &Documents) -> Operator {
    let root = Documents::of(provider.root());
    let user = env::var("USER").or_else(|_unset| env::var("LOGNAME"));
    let user = user.map(|name| name + "@").unwrap_or_default();
    let machine = executor_os::machine::host_name();
    let dir = std::path::absolute(root.root()).unwrap_or_else(|_| root.root().to_owned());
    Operator { journal: journal_id(&root), place: format!("{user}{machine}:{}", dir.display()) }
}

/// Keeps the id as it is now. Only a driver may call this.
pub(super) async fn pin(provider: &Documents) -> io::Result<()> {
    let root = Documents::of(provider.root());
    match (root.get(PINNED)?, root.get(ORIGIN)?) {
        (None, Some(origin)) => root.put_async(PINNED, &origin).await,
        (Some(_), _) | (None, None) => Ok(()),
    }
}
