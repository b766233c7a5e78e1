//! Reads Compose files into one tree, following `include` and `extends`.

use std::{
    path::{Path, PathBuf},
    rc::Rc,
};

use driver_config::{Inputs, parse::source};
use driver_project::{
    outcome::{ImportError, Result},
    yaml::{self, Content, Merge, Node, Origin, Variables},
};

use super::merge::{expand_short_forms, merge, remove_reset};

/// The longest chain of `include` or `extends`.
const CHAIN_MAX: usize = 16;
/// The most entries in a top-level section, which is the limit on groups.
const ENTRIES_MAX: usize = 1_000;
const SECTIONS: [&str; 5] = ["services", "volumes", "networks", "secrets", "configs"];

/// The files that `COMPOSE_FILE` names. The import reports an error in `.env` later.
pub(crate) fn listed_files(directory: &Path) -> Option<Vec<String>> {
    let Ok(variables) = Variables::read(directory, &Inputs::from_environment()) else {
        return None;
    };
    let list = variables.get("COMPOSE_FILE").filter(|list| !list.is_empty())?;
    let separator = variables.get("COMPOSE_PATH_SEPARATOR").filter(|text| !text.is_empty());
    let files = list.split(separator.as_deref().unwrap_or(":")).filter(|file| !file.is_empty());
    Some(files.map(|file| file.trim_start_matches("./").to_owned()).collect())
}

/// Returns the merged tree, in which each file is over those before it.
pub(crate) fn load(files: &[PathBuf], directory: &Path, variables: Rc<Variables>) -> Result<Node> {
    let (first, more) = files.split_first().ok_or(ImportError::general("no file to import"))?;
    // The paths of all files start at the folder of the first.
    let within = first.parent().and_then(|parent| parent.strip_prefix(directory).ok());
    let base = within.map(Path::to_owned).unwrap_or_default();
    let origin = Origin { base, variables, ..Origin::default() };

    let read = |path: &PathBuf| {
        let origin = Origin { path: path.clone(), ..origin.clone() };
        expand(directory, parse(&source::read(path)?.text, origin)?, 0)
    };
    let mut root = read(first)?;
    for path in more {
        merge(&mut root, read(path)?, &[]);
    }
    remove_reset(&mut root);
    check(&root)?;
    Ok(root)
}

/// Fails if a section is too large, or if there was an error before.
fn check(root: &Node) -> Result<()> {
    for section in SECTIONS.iter().filter_map(|key| root.peek(key)) {
        if section.children().len() > ENTRIES_MAX {
            section.fail(format!("there are more than {ENTRIES_MAX} {}", section.key));
        }
    }
    root.origin.check()
}

/// Adds to a file everything that it extends and includes.
fn expand(directory: &Path, mut root: Node, depth: usize) -> Result<Node> {
    let services = root.children_of("services").iter();
    let services =
        services.map(|service| extended(directory, service, &root, 0)).collect::<Result<_>>()?;
    if let Some(section) = root.peek_mut("services").filter(|section| section.is_map()) {
        section.content = Content::Map(services);
    }

    let mut included = Vec::new();
    for item in root.items_of("include") {
        let paths = item.or_entry("path");
        let paths = if paths.is_list() { paths.items() } else { std::slice::from_ref(paths) };
        let Some(first) = paths.first() else { continue };
        if depth >= CHAIN_MAX {
            first.fail(format!("`include` has a cycle, or more than {CHAIN_MAX} levels"));
        }
        let origin = included_origin(directory, item, first)?;
        for path in paths {
            let file = read(directory, path, origin.clone())?;
            included.push(expand(directory, file, depth + 1)?);
        }
    }
    Ok(included.into_iter().rev().fold(root, under))
}

/// The folder and the variables of the entry `item` of `include`, whose first file is `first`.
fn included_origin(directory: &Path, item: &Node, first: &Node) -> Result<Origin> {
    let mut origin = Origin::clone(&item.origin);
    origin.base = item.get("project_directory").map_or_else(|| folder_of(first), relative);

    let mut files: Vec<_> = item.one_or_more("env_file").iter().map(relative).collect();
    let usual = origin.base.join(".env");
    if item.get("env_file").is_none() && directory.join(&usual).is_file() {
        files.push(usual);
    }
    // An outer project takes precedence, and among the files of one project a later one does.
    for file in files {
        let file = file.to_string_lossy().trim_start_matches("./").to_owned();
        if file != ".env" {
            origin.variables.include(directory, &file)?;
            origin.env_files.insert(item.origin.env_files.len(), file);
        }
    }
    Ok(origin)
}

fn parse(text: &str, origin: Origin) -> Result<Node> {
    let origin = Rc::new(origin);
    let mut root: Option<Node> = None;
    for mut document in yaml::parse(text, &origin)? {
        if !document.is_map() {
            document.fail("a Compose file must be a mapping with the key `services`");
        }
        // The first format had its services at the top level.
        let is_service =
            |it: &Node| (it.has("image") || it.has("build")) && !it.key.starts_with("x-");
        if !document.has("services") && document.children().iter().any(is_service) {
            let services = document.sibling("services", document.content.clone());
            document.content = Content::Map(vec![services]);
        }
        document.children_of_mut("services").iter_mut().for_each(expand_short_forms);
        check(&document)?;

        match &mut root {
            Some(root) => merge(root, document, &[]),
            None => root = Some(document),
        }
    }
    root.ok_or_else(|| ImportError::general(format!("{} is empty", origin.path.display())))
}

/// Reads the file that `name` names.
fn read(directory: &Path, name: &Node, origin: Origin) -> Result<Node> {
    let path = directory.join(relative(name));
    origin.check()?;
    let text = source::read(&path).map_err(|error| name.error(ImportError::from(error)))?.text;
    let root = parse(&text, Origin { path, ..origin })?;
    // Comments take time to parse too.
    name.spend(text.len())?;
    name.copy_of(&root)
}

/// Returns `service`, which is in the file `root`, merged over the one that it extends.
fn extended(directory: &Path, service: &Node, root: &Node, depth: usize) -> Result<Node> {
    let mut own = service.copy_of(service)?;
    let Some(extends) = service.peek("extends").filter(|extends| !extends.is_null()) else {
        return Ok(own);
    };
    if depth >= CHAIN_MAX {
        extends.fail(format!("`extends` has a cycle, or more than {CHAIN_MAX} levels"));
    }
    let name = extends.require("service").fixed();
    root.origin.check()?;

    let origin = |path: &Node| Origin { base: folder_of(path), ..Origin::clone(&path.origin) };
    let other = extends.get("file").map(|path| read(directory, path, origin(path))).transpose()?;
    let root = other.as_ref().unwrap_or(root);
    let Some(parent) = root.peek_at(&["services", &name]) else {
        let file = root.origin.path.display();
        return Err(extends.error(format!("{file} has no service `{name}`")));
    };
    let mut merged = extended(directory, parent, root, depth + 1)?;

    // Keep this level's `extends` with its marks, so that its notes and unknown keys are listed.
    if let Some(marked) = own.peek_mut("extends") {
        *marked = extends.clone();
        marked.merge = Merge::Replace;
    }
    (merged.key, merged.line, merged.origin) = (own.key.clone(), own.line, own.origin.clone());
    merge(&mut merged, own, &["services", &name]);
    Ok(merged)
}

/// The path in a node, from the project's directory.
fn relative(path: &Node) -> PathBuf {
    path.origin.base.join(path.fixed()).components().collect()
}

fn folder_of(path: &Node) -> PathBuf {
    relative(path).parent().map(Path::to_owned).unwrap_or_default()
}

/// Merges `root` over a file that it includes, which does not name the project.
fn under(root: Node, mut included: Node) -> Node {
    included.retain(|entry| entry.key != "name");
    (included.origin, included.line) = (Rc::clone(&root.origin), root.line);
    merge(&mut included, root, &[]);
    included
}
