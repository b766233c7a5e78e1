//! `boot.volumes`, and the `{volume:NAME}` placeholders that refer to it.

use driver_syntax::{
    diagnostics::{
        diagnostic::{Diagnostic, Report},
        suggest::nearest,
    },
    keys,
    parse::reader::{At, Section, text},
};
use executor_util::placeholder;
use reconciler_core::{desired::VolumeMount, id::ResourceName};
use toml::{Spanned, de::DeValue};

use crate::{boot::source::below_source, parsed_group::ParsedGroup};

/// The maximum number of volumes per node. Each is checked before every start.
const MOUNTS_MAX: usize = 64;

/// An entry as it is written.
struct Written<'d> {
    name: &'d str,
    path: Option<&'d str>,
    read_only: bool,
    /// True if `path` is one file.
    is_file: bool,
}

/// Reads the mounts of a group. `declared` has the names of all volumes.
pub(super) fn read(
    group: &ParsedGroup<'_>,
    declared: &[&str],
    out: &mut Report,
) -> Vec<At<VolumeMount>> {
    let before = out.len();
    let mut mounts: Vec<At<VolumeMount>> = Vec::new();
    for item in items(&group.table(&["boot"]), out) {
        let Some(written) = written(item, out) else { continue };
        match mount(&written, group, declared) {
            Ok(value) => {
                let mount = At { value, span: item.span() };
                if let Some(clash) = mounts.iter().find_map(|earlier| clash(earlier, &mount)) {
                    out.push(clash);
                }
                mounts.push(mount);
            }
            Err((message, hint)) => out.push(Diagnostic::new(item.span(), message).hint(hint)),
        }
    }
    if out.len() == before {
        let boot = group.table(&["boot"]);
        let policy = group.table(&["policy"]);
        let of_boot = ["command", "entrypoint", "healthcheck", "env", "workdir", "verify"]
            .map(|it| boot.raw(it));
        for value in of_boot.into_iter().chain(["hooks", "probes"].map(|it| policy.raw(it))) {
            value.inspect(|value| check_placeholders(value, &mounts, declared, out));
        }
    }
    mounts
}

fn items<'d>(boot: &Section<'d>, out: &mut Report) -> Vec<&'d Spanned<DeValue<'d>>> {
    let Some(value) = boot.raw("volumes") else { return Vec::new() };
    let Some(items) = value.get_ref().as_array() else { return vec![value] };
    if items.len() > MOUNTS_MAX {
        let message = format!("too many volumes: {}", items.len());
        let hint = format!("a node can mount at most {MOUNTS_MAX}");
        out.push(Diagnostic::new(value.span(), message).hint(hint));
    }
    items.iter().take(MOUNTS_MAX).collect()
}

/// Reads a table, `NAME[:PATH][:ro]` or `NAME:PATH:file`.
fn written<'d>(item: &'d Spanned<DeValue<'d>>, out: &mut Report) -> Option<Written<'d>> {
    if item.get_ref().as_table().is_some() {
        let table = Section::open(item, &keys::VOLUME_MOUNT, out);
        table.require("name", "add the name of a [volume.NAME], such as `name = \"data\"`", out);
        let path = table.text("path", out).map(|path| path.value);
        let read_only = table.flag("read_only", out);
        return Some(Written {
            name: table.text("name", out)?.value,
            path,
            read_only,
            is_file: false,
        });
    }
    let whole = text(item, "a string such as \"data:/data\", or a table", out)?.value;
    let (rest, read_only) = match whole.rsplit_once(':') {
        Some((rest, mode @ ("ro" | "rw"))) => (rest, mode == "ro"),
        Some(_) | None => (whole, false),
    };
    let (name, path) = rest.split_once(':').map_or((rest, None), |(name, at)| (name, Some(at)));
    if !read_only && let Some(file) = path.and_then(|path| path.strip_suffix(":file")) {
        return Some(Written { name, path: Some(file), read_only, is_file: true });
    }
    if let Some((path, mode)) = path.and_then(|path| path.split_once(':')) {
        let hint = format!("write \"{name}:{path}\" or \"{name}:{path}:ro\"");
        out.push(Diagnostic::new(item.span(), format!("unknown mount option `{mode}`")).hint(hint));
        return None;
    }
    Some(Written { name, path, read_only, is_file: false })
}

/// Returns the mount, or an error message and a hint.
fn mount(
    written: &Written<'_>,
    group: &ParsedGroup<'_>,
    declared: &[&str],
) -> Result<VolumeMount, (String, String)> {
    let name = written.name;
    let in_container = group.group.spec.shape.image.is_some();
    let has_source = group.table(&["boot"]).raw("source").is_some();
    if name.starts_with(['.', '/', '~']) {
        let hint = if in_container {
            "move this entry to `boot.mounts`"
        } else {
            "remove this entry; a process can use the path directly"
        };
        return Err((format!("`{name}` is a path, not the name of a volume"), hint.to_owned()));
    }
    let parsed =
        name.parse::<ResourceName>().map_err(|error| (error.to_string(), error.rule.to_owned()))?;
    if !declared.contains(&name) {
        let hint = match nearest(name, declared.iter().copied()) {
            Some(near) => format!("did you mean `{near}`?"),
            None => format!("declare it with a table [volume.{name}], which may be empty"),
        };
        return Err((format!("volume `{name}` is not declared"), hint));
    }
    let path = match written.path {
        None => in_container.then(|| VolumeMount::default_path(&parsed)),
        // In a release, a path that is a file needs no mark.
        Some(file) if in_container && written.is_file => {
            return Ok(VolumeMount::for_file(parsed, container_path(file)?));
        }
        Some(path) if in_container => Some(container_path(path)?),
        Some(path) if has_source && below_source(path).is_some_and(|path| path != ".") => {
            below_source(path)
        }
        Some(path) => {
            let mode = if written.read_only { ":ro" } else { "" };
            return Err((
                format!("a process cannot mount a volume at `{path}`"),
                format!("write \"{name}{mode}\", and pass `{{volume:{name}}}` to the program"),
            ));
        }
    };
    let mut mount = VolumeMount::new(parsed, path);
    mount.read_only = written.read_only;
    Ok(mount)
}

/// `path` as the engine compares mount points.
fn container_path(path: &str) -> Result<String, (String, String)> {
    let parts: Vec<_> = path.split('/').filter(|part| !matches!(*part, "" | ".")).collect();
    let why = match parts.as_slice() {
        _ if !path.starts_with('/') || parts.contains(&"..") => "must be absolute, without `..`",
        [] => "cannot be the root directory",
        ["levelhead"] => "is reserved for `{data}`",
        _ => return Ok(format!("/{}", parts.join("/"))),
    };
    Err((format!("the mount path `{path}` {why}"), "use a path such as \"/data\"".to_owned()))
}

fn clash(earlier: &At<VolumeMount>, mount: &At<VolumeMount>) -> Option<Diagnostic> {
    let has_same_path = earlier.value.path == mount.value.path;
    let has_file = earlier.value.file.is_some() || mount.value.file.is_some();
    let (message, hint) = match mount.value.written_path() {
        Some(_) if has_file && earlier.value.name == mount.value.name => (
            format!("volume `{}` keeps one file", mount.value.name),
            "give each path its own volume",
        ),
        Some(path) if has_same_path || earlier.value.written_path() == Some(path) => {
            (format!("two volumes are mounted at `{path}`"), "give one of them another path")
        }
        None if earlier.value.name == mount.value.name => {
            (format!("volume `{}` is listed twice", mount.value.name), "remove one of them")
        }
        Some(_) | None => return None,
    };
    let clash = Diagnostic::new(mount.span.clone(), message).hint(hint);
    Some(clash.related(earlier.span.clone(), "first here"))
}

/// Reports each `{volume:NAME}` in `value` that names none of `mounts`.
fn check_placeholders(
    value: &Spanned<DeValue<'_>>,
    mounts: &[At<VolumeMount>],
    declared: &[&str],
    out: &mut Report,
) {
    let items = value.get_ref().as_array().into_iter().flat_map(|items| items.iter());
    for inner in items.chain(value.get_ref().as_table().into_iter().flat_map(|it| it.values())) {
        check_placeholders(inner, mounts, declared, out);
    }
    let found = placeholder::find(value.get_ref().as_str().unwrap_or_default());
    let mounted = || mounts.iter().map(|mount| mount.value.name.as_str());
    for name in found.filter(|found| !found.doubled).filter_map(|found| found.volume_name()) {
        let add = format!("add \"{name}\" to the group's `boot.volumes`");
        let hint = match nearest(name, mounted()) {
            _ if mounted().any(|known| known == name) => continue,
            _ if declared.contains(&name) => add,
            Some(near) => format!("did you mean `{{volume:{near}}}`?"),
            None => format!("declare [volume.{name}], and {add}"),
        };
        let message = format!("`{{volume:{name}}}` names a volume that the group does not mount");
        out.push(Diagnostic::new(value.span(), message).hint(hint));
    }
}
