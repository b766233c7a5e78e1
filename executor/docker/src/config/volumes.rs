//! The options `volumes` and `binds`.

use executor_kit::options::{OptionReader, is_plain};
use serde_json::Value;

/// A Docker volume to mount.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Volume {
    pub(crate) name: String,
    /// The mount path in the container.
    pub(crate) path: String,
    /// True if the volume keeps its declared name and outlives every node.
    pub(crate) keep: bool,
    pub(crate) read_only: bool,
}

/// A host file or directory to mount.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Bind {
    pub(crate) source: String,
    pub(crate) path: String,
    pub(crate) read_only: bool,
}

const VOLUME_HINT: &str = "for example, { name = \"data\", path = \"/data\" }; add keep = true to keep it after its node is gone";

/// Reads the option `volumes`.
pub(crate) fn read_volumes(reader: &mut OptionReader<'_>) -> Vec<Volume> {
    let mut volumes: Vec<Volume> = Vec::new();
    for table in reader.tables("volumes", VOLUME_HINT) {
        let text = |key: &str| table.get(key).and_then(Value::as_str).filter(|text| is_plain(text));
        let flag = |key: &str| table.get(key).map_or(Some(false), Value::as_bool);
        let known = |key: &String| ["name", "path", "keep", "read_only"].contains(&key.as_str());
        let (Some(name), Some(path)) = (text("name"), text("path")) else {
            reader.report("volumes", "a volume needs a name and a path", VOLUME_HINT);
            continue;
        };
        let (Some(keep), Some(read_only), true) =
            (flag("keep"), flag("read_only"), table.keys().all(known))
        else {
            reader.report(
                "volumes",
                format!("volume `{name}` has an unknown key or an invalid value"),
                VOLUME_HINT,
            );
            continue;
        };
        let legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
        if !name.chars().all(legal) || !path.starts_with('/') {
            let message = format!("volume `{name}` has an invalid name or a relative path");
            reader.report("volumes", message, VOLUME_HINT);
        } else if volumes.iter().any(|other| other.path == path) {
            let message = format!("two volumes are mounted at {path}");
            reader.report("volumes", message, "give each a path of its own");
        } else {
            let (name, path) = (name.to_owned(), path.to_owned());
            volumes.push(Volume { name, path, keep, read_only });
        }
    }
    volumes
}

/// Reads the option `binds`.
pub(crate) fn read_binds(reader: &mut OptionReader<'_>) -> Vec<Bind> {
    let hint =
        "write HOST_PATH:CONTAINER_PATH[:ro|rw] with absolute paths, such as \"/srv/web:/web:ro\"";
    let mut binds = Vec::new();
    for text in reader.texts("binds", hint) {
        let mut parts = text.split(':');
        let (source, path, mode, rest) = (parts.next(), parts.next(), parts.next(), parts.next());
        let read_only = match mode {
            None | Some("rw") => Some(false),
            Some("ro") => Some(true),
            Some(_) => None,
        };
        match (source, path, read_only, rest) {
            (Some(source), Some(path), Some(read_only), None)
                if source.starts_with('/') && path.starts_with('/') =>
            {
                let (source, path) = (source.to_owned(), path.to_owned());
                binds.push(Bind { source, path, read_only });
            }
            _ => reader.report("binds", format!("`{text}` is not a valid bind mount"), hint),
        }
    }
    binds
}
