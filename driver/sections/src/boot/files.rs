//! `boot.files`: the files that a node needs on another machine.

use std::{
    collections::BTreeMap,
    io,
    path::{Component, Path, PathBuf},
};

use driver_syntax::diagnostics::diagnostic::{Diagnostic, Report};
use executor_util::boot_files::{BYTES_MAX, digest};
use reconciler_core::desired::{NodeSpec, SecretRef};

use crate::{container::values, parsed_group::ParsedGroup};

/// The most entries. Each is stored with every node.
const ENTRIES_MAX: usize = 64;

/// A message and a hint.
type Problem = (String, &'static str);

/// Stores the digests of each group's files in its spec. `base` is the directory of the config file.
pub fn apply(base: &Path, groups: &mut [ParsedGroup<'_>], out: &mut Report) {
    for group in groups {
        let (mut files, mut total) = (BTreeMap::new(), 0);
        for (nth, item) in values::items(&group.table(&["boot"]), "files", out).iter().enumerate() {
            let read = entry(item.get_ref().as_str(), &group.group.spec).and_then(|path| {
                if nth >= ENTRIES_MAX {
                    let message = format!("`files` has more than {ENTRIES_MAX} entries");
                    return Err((message, "list their directories instead"));
                }
                if files.keys().any(|other: &String| overlaps(other, &path)) {
                    return Err((format!("`{path}` overlaps an earlier entry"), "remove one"));
                }
                let digest = measure(base, &path, &mut total)?;
                files.insert(path, digest);
                Ok(())
            });
            if let Err((message, hint)) = read {
                out.push(Diagnostic::new(item.span(), message).hint(hint));
            }
        }
        if !files.is_empty() {
            group.edit_spec(|spec| spec.with_files(files));
        }
    }
}

fn overlaps(one: &str, other: &str) -> bool {
    Path::new(one).starts_with(other) || Path::new(other).starts_with(one)
}

fn normalized(path: &str) -> PathBuf {
    Path::new(path).components().filter(|part| *part != Component::CurDir).collect()
}

/// Checks one entry, and returns its path in normal form.
fn entry(written: Option<&str>, spec: &NodeSpec) -> Result<String, Problem> {
    let example = "for example, files = [\"app.py\", \"static\"]";
    let Some(written) = written.filter(|text| !text.contains(char::is_control)) else {
        return Err(("an entry of `files` must be a path".to_owned(), example));
    };
    let path = normalized(written);
    if path.as_os_str().is_empty() {
        let message = "`files` cannot be the whole directory, which may hold secrets".to_owned();
        return Err((message, "use `source = \".\"`, which leaves out secrets and ignored files"));
    }
    if !path.components().all(|part| matches!(part, Component::Normal(_))) {
        let message = format!("`{written}` is not within the directory of this file");
        return Err((message, "move it there, or list a symbolic link to it"));
    }
    let secret_files = spec.container().secret_files;
    for reference in spec.boot.secret_env.values().chain(secret_files.values()) {
        if let SecretRef::File(secret) = reference
            && normalized(secret).starts_with(&path)
        {
            let message = format!("`{written}` would copy the secret {reference} to the hosts");
            return Err((message, "keep the secret elsewhere; nodes get it without `files`"));
        }
    }
    Ok(path.to_string_lossy().into_owned())
}

/// Returns the digest of `path`, and adds its size to `total`.
fn measure(base: &Path, path: &str, total: &mut u64) -> Result<String, Problem> {
    let too_large = |detail: &dyn std::fmt::Display| {
        let message = format!("with `{path}`, `files` is too large: {detail}");
        (message, "put large files in an image, or download them in a `pre_start` hook")
    };
    // The listing refuses a large entry without reading it.
    let measured = executor_source::scan::listed(base, [path]).and_then(|_| digest(base, path));
    let (digest, size) = measured.map_err(|error| {
        if error.kind() == io::ErrorKind::FileTooLarge {
            return too_large(&error);
        }
        (error.to_string(), "paths start in the directory of this file, and have no wildcards")
    })?;
    *total += size;
    if *total > BYTES_MAX {
        Err(too_large(&format_args!("the limit is {} GiB", BYTES_MAX >> 30)))
    } else {
        Ok(digest)
    }
}
