//! Turns the files into documents.

use std::{io, path::Path};

use checkpoint::{
    model::document::{DocumentWrite, ORIGIN},
    sqlite::documents::DocumentReader,
};
use executor_util::documents::{DocumentStore as _, Files};

use super::names;
use crate::{
    keys,
    machine::{self, Machine},
    time::{now, stamp},
};

/// The writes that bring `journal` up to date with the files in `dir` that `is_current` accepts.
///
/// A file that differs from its document is newer, because a change removes or updates the file first.
pub(crate) fn changes(
    dir: &Path,
    journal: Option<&DocumentReader>,
    is_current: impl Fn(&str) -> bool,
) -> io::Result<Vec<DocumentWrite>> {
    let (files, mut writes) = (Files::new(dir), Vec::new());
    let stored = |name: &str| journal.and_then(|it| it.get(name).ok()?);
    let mut add =
        |name, content, at| writes.push(DocumentWrite { name, content: Some(content), at });
    let tie_of = |provider: &str| {
        let name = machine::tie(provider);
        let file = files.get(&name).ok().flatten().filter(|_| is_current(&name));
        serde_json::from_slice::<Machine>(&file.or_else(|| stored(&name))?).ok()
    };
    for name in names::present(dir).into_iter().filter(|name| is_current(name)) {
        if names::is_key(&name) {
            if stored(&keys::document(&name)).is_none() {
                add(keys::document(&name), Vec::new(), now());
            }
            continue;
        }
        let target = match names::provider_of(&name) {
            Some((provider, rest)) if tie_of(provider).is_some_and(|it| !it.is_here(dir)) => {
                machine::own_id(dir).map(|id| format!("{}/{rest}", machine::parked(&id, provider)))
            }
            _ => Some(name.clone()),
        };
        if let (Some(target), Some(file)) = (target, files.document(name)?)
            && stored(&target).as_ref() != Some(&file.content)
        {
            add(target, file.content, stamp(file.modified));
        }
    }
    if stored(ORIGIN).is_none() {
        add(ORIGIN.to_owned(), machine::random_id()?.into_bytes(), now());
    }
    Ok(writes)
}
