//! The keys `mounts` and `secret_files`, which put things at paths in a container.

use std::collections::BTreeMap;

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::reader::{self, Section},
};
use reconciler_core::desired::{ContainerMount, MountSource, NodeSpec, SecretRef};

use super::values::{self, Format, Value, report};

const PATH: Format = Format {
    parse: values::path,
    expected: "an absolute path in the container, such as \"/data\"",
};
const SOURCE: Format =
    Format { parse: |text| Some(text.to_owned()), expected: "a path such as \"./html\"" };
const TMPFS_OPTION: Format = Format {
    parse: |text| (!text.contains([',', ' '])).then(|| text.to_owned()),
    expected: "one mount option per string, such as \"mode=1777\"",
};
const BIND_OPTION: Format = Format {
    parse: |text| BIND_OPTIONS.split(' ').find(|known| *known == text).map(Into::into),
    expected: "ro, rw, z, Z or a propagation mode such as rslave",
};
const BIND_OPTIONS: &str =
    "ro rw z Z shared rshared slave rslave private rprivate cached delegated consistent";

/// Reads `mounts`. `spec` has the group's volumes.
pub(super) fn read(
    boot: &Section<'_>,
    spec: &NodeSpec,
    out: &mut Report,
) -> BTreeMap<String, ContainerMount> {
    let volumes = spec.volume_mounts().into_iter();
    let taken: Vec<_> = volumes.filter_map(|mount| values::path(&mount.path?)).collect();
    let mut mounts = BTreeMap::new();
    for item in values::items(boot, "mounts", out) {
        let mount = match item.get_ref().as_str() {
            Some(text) => {
                short(text).map_err(|hint| report(item.span(), "invalid mount", &hint, out)).ok()
            }
            None => table(item, out),
        };
        let Some((path, mut mount)) = mount else { continue };
        mount.options.retain(|option| option != "rw");
        if mounts.insert(path.clone(), mount).is_some() || taken.contains(&path) {
            let message = format!("two mounts have the path {path}");
            report(item.span(), &message, "remove one of them", out);
        }
    }
    mounts
}

/// Reads `PATH` or `SOURCE:PATH[:OPTIONS]`. The error is a hint.
fn short(text: &str) -> Result<(String, ContainerMount), String> {
    let invalid = || "write \"./SOURCE:/PATH\", optionally followed by \":ro\"".to_owned();
    let (source, path, options) = match *text.split(':').collect::<Vec<_>>() {
        _ if text.contains(char::is_control) => return Err(invalid()),
        [path] => (None, path, None),
        [source, path] => (Some(source), path, None),
        [source, path, options] => (Some(source), path, Some(options)),
        _ => return Err(invalid()),
    };
    let path = values::path(path).ok_or_else(invalid)?;
    let options = options.into_iter().flat_map(|all| all.split(',')).map(BIND_OPTION.parse);
    let options: Option<Vec<_>> = options.collect();
    let options = options.ok_or_else(|| format!("as options, use {}", BIND_OPTION.expected))?;
    let source = match source {
        None => MountSource::SlotData,
        Some("") => return Err(invalid()),
        Some(source) if source.starts_with(['.', '/', '~']) => MountSource::Bind(source.into()),
        Some(name) => {
            return Err(format!(
                "write \"./{text}\" for a directory; for a volume, declare [volume.{name}] and move \
                 this entry to `boot.volumes`"
            ));
        }
    };
    Ok((path, ContainerMount::new(source, options)))
}

fn table(item: Value<'_>, out: &mut Report) -> Option<(String, ContainerMount)> {
    let table = Section::open(item, &keys::MOUNT, out);
    table.require("path", "add the path in the container, such as `path = \"/data\"`", out);
    let is_tmpfs = values::flag(&table, "tmpfs", out) == Some(true);
    let format = if is_tmpfs { TMPFS_OPTION } else { BIND_OPTION };
    let read_only = values::flag(&table, "read_only", out) == Some(true);
    let mut options: Vec<_> = read_only.then(|| "ro".to_owned()).into_iter().collect();
    options.extend(format.list(&table, "options", out));
    let (source, unused): (_, &[&str]) = if is_tmpfs {
        options.extend(table.size("size", out).map(|size| format!("size={}", size.value)));
        (MountSource::Tmpfs, &["source"])
    } else if table.raw("source").is_some() {
        (MountSource::Bind(SOURCE.one(&table, "source", out)?), &["size"])
    } else {
        (MountSource::SlotData, &["size", "options", "read_only"])
    };
    for (key, value) in unused.iter().filter_map(|key| Some((key, table.raw(key)?))) {
        let hint = format!("remove `{key}`; a bind mount has `source`, and a tmpfs `tmpfs = true`");
        report(value.span(), &format!("this kind of mount has no `{key}`"), &hint, out);
    }
    Some((PATH.one(&table, "path", out)?, ContainerMount::new(source, options)))
}

pub(super) fn secret_files(boot: &Section<'_>, out: &mut Report) -> BTreeMap<String, SecretRef> {
    let mut files = BTreeMap::new();
    for (name, value) in values::entries(boot, "secret_files", out) {
        // As in Compose, a plain name is a file in `/run/secrets`.
        let plain = values::name(name.value).map(|name| format!("/run/secrets/{name}"));
        let Some(path) = plain.or_else(|| values::path(name.value)) else {
            let hint = "use an absolute path in the container, such as \"/run/secrets/db\"";
            report(name.span, "invalid path for a secret file", hint, out);
            continue;
        };
        match reader::text(value, "a string", out).map(|text| text.value.parse::<SecretRef>()) {
            Some(Ok(_)) if files.contains_key(&path) => {
                let message = format!("two secrets have the path {path}");
                report(name.span, &message, "remove one of them", out);
            }
            Some(Ok(reference)) => drop(files.insert(path, reference)),
            Some(Err(error)) => {
                // The value may be the secret itself, so mask it.
                let hint = "use a reference, \"env:NAME\" or \"file:PATH\", instead of the value";
                let wrong = Diagnostic::new(value.span(), error.to_string());
                out.push(wrong.label("value hidden").hint(hint).secret());
            }
            None => {}
        }
    }
    files
}
