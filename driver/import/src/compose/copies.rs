//! Reads from a Dockerfile whether its image has the files that a bind mount would put there.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use driver_config::{instructions, parse::source};
use driver_sections::Build;
use executor_source::{docker_ignore::DockerIgnore, scan::normalized};

/// The endings of the files that a development stage copies only to install dependencies.
const MANIFESTS: [&str; 12] =
    ["cfg", "conf", "ini", "json", "lock", "mod", "sh", "sum", "toml", "txt", "xml", "yaml"];

/// One source of a `COPY` or `ADD`.
#[derive(Clone)]
struct Copied {
    /// From the project's directory. `None` for the result of an earlier stage.
    source: Option<PathBuf>,
    /// `None` if it depends on a variable, or on the base image's working directory.
    target: Option<PathBuf>,
}

#[derive(Clone, Default)]
struct Stage {
    workdir: Option<PathBuf>,
    copies: Vec<Copied>,
}

impl Stage {
    /// The stage that `build` makes.
    fn read(dockerfile: &str, build: &Build) -> Self {
        let mut earlier: BTreeMap<String, Self> = BTreeMap::new();
        let mut stage = Self::default();
        let mut name = None;
        let wanted = build.target.as_deref().map(str::to_lowercase);
        for line in instructions(dockerfile).lines() {
            let words = line.split(|c: char| c.is_whitespace() || "[]\",".contains(c));
            let (flags, words): (Vec<_>, Vec<_>) =
                words.filter(|word| !word.is_empty()).partition(|word| word.starts_with("--"));
            let [verb, first @ .., last] = words.as_slice() else { continue };
            match verb.to_ascii_uppercase().as_str() {
                "FROM" if wanted.is_some() && name == wanted => break,
                "FROM" => {
                    earlier.extend(name.map(|name| (name, stage)));
                    let base = first.first().unwrap_or(last).to_lowercase();
                    stage = earlier.get(&base).cloned().unwrap_or_default();
                    name = (!first.is_empty()).then(|| last.to_lowercase());
                }
                "WORKDIR" => stage.workdir = stage.locate(last),
                "COPY" | "ADD" => {
                    let is_local = !flags.iter().any(|flag| flag.starts_with("--from="));
                    for source in first {
                        let source = source.trim_start_matches('/').trim_end_matches('*');
                        let source = normalized(&Path::new(&build.context).join(source));
                        let target = stage.locate(last);
                        stage.copies.push(Copied { source: is_local.then_some(source), target });
                    }
                }
                _ => {}
            }
        }
        stage
    }

    fn locate(&self, path: &str) -> Option<PathBuf> {
        let start = if path.starts_with('/') { Path::new("/") } else { self.workdir.as_ref()? };
        (!path.contains('$')).then(|| normalized(&start.join(path)))
    }
}

/// True if the image of `build` has `source` at `target`, or the program that is made from it.
/// `source` starts at `directory`.
pub(super) fn image_has(directory: &Path, build: &Build, source: &Path, target: &Path) -> bool {
    let context = normalized(Path::new(&build.context));
    let root = directory.join(&context);
    let dockerfile = root.join(build.dockerfile.as_deref().unwrap_or("Dockerfile"));
    let ignore_file =
        DockerIgnore::of_dockerfile(&dockerfile).unwrap_or_else(|| root.join(DockerIgnore::FILE));
    // The build reports an ignore file or a Dockerfile that cannot be read.
    let rules = DockerIgnore::read(&ignore_file).unwrap_or_default();
    if source.strip_prefix(&context).is_ok_and(|within| rules.excludes(within)) {
        return false;
    }
    let Ok(dockerfile) = source::read(&dockerfile) else { return source == context };
    Stage::read(&dockerfile.text, build).copies.iter().any(|copied| {
        let lands_within = copied.target.as_ref().is_none_or(|path| path.starts_with(target));
        let Some(from) = &copied.source else { return lands_within && context.starts_with(source) };
        match (source.strip_prefix(from), &copied.target) {
            (Ok(rest), Some(to)) => to.join(rest) == target,
            // With `COPY . .`, `./src:/app/src` is code, but `./site.conf:/etc/a.conf` is not there.
            (Ok(rest), None) => target.ends_with(rest) && !target.starts_with("/etc"),
            (Err(_), _) => {
                lands_within && from.starts_with(source) && is_code(&directory.join(from))
            }
        }
    })
}

fn is_code(path: &Path) -> bool {
    path.is_dir()
        || path.extension().is_some_and(|end| !MANIFESTS.iter().any(|known| end == *known))
}
