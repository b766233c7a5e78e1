//! `levelhead journal forget`, and the keys and tokens of a backup.

use std::{collections::BTreeSet, path::Path};

use checkpoint::{etcd::EncryptionKey, model::document::ORIGIN};
use driver_documents::keys::{self, Lost};
use driver_sections::ProviderRegistry;
use reconciler_core::tree::CollectTree as _;
use serde_json::{Value, json};
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
};
use tui_text::command_hint::quoted;

use super::{etcd::access::EtcdRun, location::JournalLocation};

pub(crate) fn forget(journal: &JournalLocation, etcd: Option<&EtcdRun>, name: &str) -> Outcome {
    let _shared = etcd.map(|run| run.context.edit_shared()).transpose()?;
    let documents = driver_documents::of(&journal.paths);
    // A damaged document cannot be read, and is what this command is also for.
    if name == ORIGIN || !documents.is_journal() || matches!(documents.get(name), Ok(None)) {
        let message = format!("the journal has no document `{name}` to forget");
        return Err(Failure::new(Exit::Invalid, message).hint(journal.command("inspect documents")));
    }
    documents.remove(name).map_err(|error| {
        Failure::new(Exit::of_document(&error), format!("cannot remove `{name}`: {error}"))
    })?;
    if journal.global.json {
        print::json(&json!({"forgotten": name}))?;
    } else {
        print::line(format!("removed {name} from the journal"));
    }
    Ok(Exit::Done)
}

/// The names of the API tokens, as far as they can be read.
pub(crate) fn token_names(journal: &JournalLocation) -> BTreeSet<String> {
    let tokens = driver_documents::of(&journal.paths).get_json::<Vec<Value>>("tokens.json");
    let tokens = tokens.ok().flatten().unwrap_or_default();
    tokens.iter().filter_map(|token| Some(token["name"].as_str()?.to_owned())).collect_tree()
}

/// The `store.encryption_key` of the cluster file, if there is a valid file.
pub(crate) fn encryption_key(
    journal: &JournalLocation,
    catalogue: &ProviderRegistry,
) -> Option<EncryptionKey> {
    let context = Context::open(&journal.global, catalogue, journal.file()).ok()?;
    context.config.resolved.as_ref()?.store.key()
}

/// Writes the private keys that a restored `backup` has, and warns about the others.
pub(crate) fn restore_keys(
    journal: &JournalLocation,
    catalogue: &ProviderRegistry,
    backup: &Path,
) -> Result<(), Failure> {
    let dir = journal.paths.dir();
    let lost = keys::restore(dir, || encryption_key(journal, catalogue)).map_err(|error| {
        let message = format!("the journal was restored, but not its private keys: {error}");
        Failure::new(Exit::Journal, message)
    })?;
    for Lost { name, cause } in lost {
        let again = journal.command(&format!("restore {}", quoted(backup)));
        print::note(match cause {
            Some(cause) => format!("warning: {cause}; fix that, and run `{again}` again"),
            None => format!(
                "warning: the backup has no copy of the private key {name}; copy that file to {}, \
                 or the driver makes a new key",
                dir.join(&name).display()
            ),
        });
    }
    Ok(())
}
