//! Ties a provider whose nodes run on the driver's own machine to that machine.
//!
//! The provider's documents describe that machine alone. When the tie moves, they are parked under
//! the machine's id until it comes back.

use std::{fs, io, path::Path};

use executor_util::{
    atomic_file::write_private,
    documents::{Change, Documents},
};
use executor_volume::error::if_found;
use ring::rand::{SecureRandom as _, SystemRandom};
use serde::{Deserialize, Serialize};

const ID_FILE: &str = "machine-id";

/// A state directory, which stands for its machine.
#[derive(Serialize, Deserialize)]
pub struct Machine {
    id: String,
    /// Text for messages; not compared.
    pub place: String,
}

impl Machine {
    /// The machine that `provider` is tied to.
    pub fn of(documents: &Documents, provider: &str) -> Option<Self> {
        documents.get_json(&tie(provider)).ok()?
    }

    /// True if it is the one with the state directory `dir`.
    pub fn is_here(&self, dir: &Path) -> bool {
        own_id(dir).is_some_and(|id| id == self.id)
    }
}

/// Ties `provider` to the machine with the state directory `dir`, which `place` names.
pub fn claim(documents: &Documents, dir: &Path, provider: &str, place: String) -> io::Result<()> {
    let id = match if_found(fs::read_to_string(dir.join(ID_FILE)))? {
        Some(id) => id,
        None => new_id(dir)?,
    };
    let mut changes = Vec::new();
    let other = Machine::of(documents, provider).filter(|it| it.id != id);
    if let (Some(other), true) = (other, documents.is_journal()) {
        let live = format!("providers/{provider}");
        changes.extend(rename(documents, &live, &parked(&other.id, provider))?);
        changes.extend(rename(documents, &parked(&id, provider), &live)?);
    }
    changes.push((tie(provider), Some(serde_json::to_vec(&Machine { id, place })?)));
    documents.write(changes)
}

fn rename(documents: &Documents, from: &str, to: &str) -> io::Result<Vec<Change>> {
    let moved = documents.folder(from).list()?.into_iter().flat_map(|it| {
        [(format!("{from}/{}", it.name), None), (format!("{to}/{}", it.name), Some(it.content))]
    });
    Ok(moved.collect())
}

/// The name of the document that ties `provider`.
pub(crate) fn tie(provider: &str) -> String {
    format!("backends/{provider}.machine")
}

/// The folder of the documents that `provider` has about the machine `id`, while it is tied to
/// another.
pub(crate) fn parked(id: &str, provider: &str) -> String {
    format!("machines/{id}/{provider}")
}

pub(crate) fn own_id(dir: &Path) -> Option<String> {
    fs::read_to_string(dir.join(ID_FILE)).ok()
}

fn new_id(dir: &Path) -> io::Result<String> {
    let id = random_id()?;
    write_private(&dir.join(ID_FILE), id.as_bytes()).map(|()| id)
}

pub(crate) fn random_id() -> io::Result<String> {
    let mut bytes = [0; 16];
    let filled = SystemRandom::new().fill(&mut bytes);
    filled.map_err(|_none| io::Error::other("cannot generate random bytes"))?;
    Ok(hex::encode(bytes))
}
