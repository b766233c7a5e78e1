//! The names of those files. Nothing is added here: a new kind of document never was a file.

use std::{fs, path::Path};

/// True if `name` stays within the directory that it is joined to.
pub(crate) fn is_relative(name: &str) -> bool {
    !name.split('/').any(|part| matches!(part, "" | "." | ".."))
}

/// True for the file of a private key.
pub(crate) fn is_key(name: &str) -> bool {
    let parts: Vec<&str> = name.split('/').collect();
    is_relative(name) && matches!(parts[..], ["agents.json"] | ["providers", _, "id_ed25519"])
}

/// True for the file of a document.
pub(crate) fn is_document(name: &str) -> bool {
    let kind = Path::new(name).extension().and_then(|it| it.to_str()).unwrap_or_default();
    if !is_relative(name) || kind == "next" {
        return false;
    }
    match name.split('/').collect::<Vec<_>>()[..] {
        ["tokens.json" | "grants.json" | "applied.json"]
        | ["providers", _, "images.json" | "digests.json" | "pulled.json"]
        | ["providers", _, "attached" | "avoided", _] => true,
        ["backends", _] => matches!(kind, "json" | "machine"),
        ["providers", _, "hosts" | "data", _] => kind == "json",
        ["providers", _, "ssh", _] => kind == "key",
        ["providers", _, "ssh", dir, _] => {
            matches!(dir.split_once('.'), Some((_, "nodes"))) || dir == "machines"
        }
        ["providers", _, "volume-state", _, file] => {
            matches!(file.split('.').next(), Some("created" | "incomplete"))
        }
        _ => false,
    }
}

/// The provider that a name belongs to, and the rest of the name.
pub(crate) fn provider_of(name: &str) -> Option<(&str, &str)> {
    name.strip_prefix("providers/")?.split_once('/')
}

/// The documents and keys that the state directory `dir` has as files.
pub(crate) fn present(dir: &Path) -> Vec<String> {
    let (mut found, mut folders) = (Vec::new(), vec![String::new()]);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(dir.join(&folder)).into_iter().flatten().flatten() {
            let name = format!("{folder}{}", entry.file_name().to_string_lossy());
            let Ok(kind) = entry.file_type() else { continue };
            if kind.is_dir() && may_contain(dir, &name) {
                folders.push(name + "/");
            } else if kind.is_file() && (is_document(&name) || is_key(&name)) {
                found.push(name);
            }
        }
    }
    found
}

fn may_contain(dir: &Path, folder: &str) -> bool {
    match folder.split('/').collect::<Vec<_>>()[..] {
        ["providers", _] => !holds_data(&dir.join(folder)),
        ["backends" | "providers"]
        | ["providers", _, "attached" | "avoided" | "hosts" | "data" | "ssh" | "volume-state"]
        | ["providers", _, "ssh" | "volume-state", _] => true,
        _ => false,
    }
}

/// True if a provider has the data of its nodes in its own directory. Its files describe that data,
/// and stay with it.
fn holds_data(provider: &Path) -> bool {
    let mut slots = fs::read_dir(provider.join("data")).into_iter().flatten().flatten();
    provider.join("volumes").is_dir() || slots.any(|entry| entry.path().is_dir())
}
