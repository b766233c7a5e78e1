//! Reads Compose files into one tree, following `include` and `extends`.

use std::{
    path::{Path, PathBuf},
    rc::Rc,
    slice,
};

use driver_config::parse::source::{self, Source};
use driver_project::{
    outcome::{ImportError, Result},
    yaml,
    yaml::{Budget, Content, Node, Origin},
};

use super::merge::{Place, expand_short_forms, merge, remove_reset};
use crate::variables::Variables;

/// The longest chain of `include` or `extends`.
const CHAIN_MAX: usize = 16;
/// The most entries in a top-level section, which is the limit on groups.
const ENTRIES_MAX: usize = 1_000;
const SECTIONS: [&str; 5] = ["services", "volumes", "networks", "secrets", "configs"];

/// Returns the merged tree, in which each file is over those before it.
pub(super) fn load(sources: &[Source], directory: &Path, variables: &Variables) -> Result<Node> {
    let (first, more) =
        sources.split_first().ok_or_else(|| ImportError::general("no file to import"))?;
    let mut loader = Loader { directory, variables, budget: Budget::default(), parsed: Vec::new() };
    // The paths of all files start at the folder of the first.
    let within = first.path.parent().and_then(|parent| parent.strip_prefix(directory).ok());
    let scope =
        Scope { base: within.map(Path::to_owned).unwrap_or_default(), env_files: Vec::new() };
    let mut root = loader.file(first, &scope, 0)?;
    for source in more {
        merge(&mut root, loader.file(source, &scope, 0)?, Place::Root);
    }
    remove_reset(&mut root);
    check_counts(&root)?;
    Ok(root)
}

fn check_counts(root: &Node) -> Result<()> {
    let mut sections = SECTIONS.iter().filter_map(|key| root.peek(key));
    match sections.find(|section| section.children().len() > ENTRIES_MAX) {
        Some(section) => {
            Err(section.error(format!("there are more than {ENTRIES_MAX} {}", section.key)))
        }
        None => Ok(()),
    }
}

/// Where the paths and the variables of a file come from.
struct Scope {
    base: PathBuf,
    env_files: Vec<String>,
}

struct Loader<'a> {
    directory: &'a Path,
    variables: &'a Variables,
    budget: Budget,
    /// The files that `extends` has named.
    parsed: Vec<(PathBuf, Rc<Node>)>,
}

impl Loader<'_> {
    /// Reads a file with everything that it extends and includes.
    fn file(&mut self, source: &Source, scope: &Scope, depth: usize) -> Result<Node> {
        let mut root = self.parse(source, scope)?;
        let services = root.peek("services").map(Node::children).unwrap_or_default();
        let services = services.iter().map(|service| self.extended(service, &root, 0));
        let services = services.collect::<Result<Vec<_>>>()?;
        if let Some(section) = root.peek_mut("services").filter(|section| section.is_map()) {
            section.content = Content::Map(services);
        }
        let mut included = Vec::new();
        for item in root.items_of("include")? {
            let paths = if item.is_text() { item } else { item.require("path")? };
            let paths = if paths.is_text() { slice::from_ref(paths) } else { paths.items()? };
            let mut scope = None;
            for path in paths {
                if depth >= CHAIN_MAX {
                    return Err(path
                        .error(format!("`include` has a cycle, or more than {CHAIN_MAX} levels")));
                }
                let (source, base) = self.read(path)?;
                let own = scope.take().map_or_else(|| self.included_scope(item, base), Ok)?;
                included.push(self.file(&source, &own, depth + 1)?);
                scope = Some(own);
            }
        }
        Ok(included.into_iter().rev().fold(root, under))
    }

    /// The scope of the entry `item` of `include`, whose first file is in `directory`.
    fn included_scope(&self, item: &Node, directory: PathBuf) -> Result<Scope> {
        let base =
            item.get("project_directory").map_or(Ok(directory), |path| self.relative(path))?;
        let named = item
            .get("env_file")
            .map(|files| if files.is_text() { Ok(slice::from_ref(files)) } else { files.items() });
        let own: Vec<PathBuf> = match named.transpose()? {
            Some(files) => files.iter().map(|file| self.relative(file)).collect::<Result<_>>()?,
            None => Vec::from_iter(
                Some(base.join(".env")).filter(|file| self.directory.join(file).is_file()),
            ),
        };
        let own: Vec<_> = own
            .iter()
            .map(|file| file.to_string_lossy().trim_start_matches("./").to_owned())
            .collect();
        let own = own.into_iter().filter(|file| file != ".env");
        own.clone().try_for_each(|file| self.variables.include(self.directory, &file))?;
        // An outer project takes precedence, and among the files of one project a later one does.
        Ok(Scope {
            base,
            env_files: item.origin.env_files.iter().cloned().chain(own.rev()).collect(),
        })
    }

    fn parse(&mut self, source: &Source, scope: &Scope) -> Result<Node> {
        let (base, env_files) = (scope.base.clone(), scope.env_files.clone());
        let origin = Rc::new(Origin { path: source.path.clone(), base, env_files });
        let mut root: Option<Node> = None;
        for mut document in yaml::parse(&source.text, &origin, &mut self.budget)? {
            if !document.is_map() {
                return Err(
                    document.error("a Compose file must be a mapping with the key `services`")
                );
            }
            // The first format had its services at the top level.
            let is_service =
                |entry: &Node| ["image", "build"].iter().any(|key| entry.peek(key).is_some());
            if document.peek("services").is_none()
                && document.children().iter().any(|it| is_service(it) && !it.key.starts_with("x-"))
            {
                document.content =
                    Content::Map(vec![document.sibling("services", document.content.clone())]);
            }
            check_counts(&document)?;
            if let Some(Node { content: Content::Map(services), .. }) =
                document.peek_mut("services")
            {
                services.iter_mut().try_for_each(expand_short_forms)?;
            }
            match &mut root {
                Some(root) => merge(root, document, Place::Root),
                None => root = Some(document),
            }
        }
        root.ok_or_else(|| ImportError::general(format!("{} is empty", source.path.display())))
    }

    /// Reads the file that `path` names. Also returns the base of its relative paths.
    fn read(&mut self, path: &Node) -> Result<(Source, PathBuf)> {
        let relative = self.relative(path)?;
        let source = source::read(&self.directory.join(&relative))
            .map_err(|error| path.error(ImportError::from(error)))?;
        // Comments take time to parse too.
        self.budget.spend(&path.sibling("", Content::Text(source.text.clone())), path)?;
        Ok((source, relative.parent().map(Path::to_owned).unwrap_or_default()))
    }

    fn relative(&self, path: &Node) -> Result<PathBuf> {
        Ok(path.origin.base.join(self.variables.fixed(path)?).components().collect())
    }

    /// Returns `service`, which is in the file `root`, merged over the one that it extends.
    fn extended(&mut self, service: &Node, root: &Node, depth: usize) -> Result<Node> {
        let mut own = self.budget.copy(service, service)?;
        let Some(extends) = service.peek("extends").filter(|extends| !extends.is_null()) else {
            return Ok(own);
        };
        if depth >= CHAIN_MAX {
            return Err(
                extends.error(format!("`extends` has a cycle, or more than {CHAIN_MAX} levels"))
            );
        }
        let name = self.variables.fixed(extends.require("service")?)?;
        let other = extends.get("file").map(|path| self.extended_file(path)).transpose()?;
        let root = other.as_deref().unwrap_or(root);
        let parent = root.peek("services").and_then(|services| services.peek(&name));
        let parent = parent.ok_or_else(|| {
            extends.error(format!("{} has no service `{name}`", root.origin.path.display()))
        })?;
        let mut merged = self.extended(parent, root, depth + 1)?;
        // Keep this level's `extends` with its marks, so that its notes and unknown keys are listed.
        if let Some(marked) = own.peek_mut("extends") {
            *marked = extends.clone();
            marked.merge = yaml::Merge::Replace;
        }
        (merged.key, merged.line, merged.origin) =
            (own.key.clone(), own.line, Rc::clone(&own.origin));
        merge(&mut merged, own, Place::Service);
        Ok(merged)
    }

    fn extended_file(&mut self, path: &Node) -> Result<Rc<Node>> {
        let relative = self.relative(path)?;
        if let Some((_, root)) = self.parsed.iter().find(|(known, _)| *known == relative) {
            return Ok(Rc::clone(root));
        }
        let (source, base) = self.read(path)?;
        let scope = Scope { base, env_files: path.origin.env_files.clone() };
        let root = Rc::new(self.parse(&source, &scope)?);
        self.parsed.push((relative, Rc::clone(&root)));
        Ok(root)
    }
}

/// Merges `root` over a file that it includes, which does not name the project.
fn under(root: Node, mut included: Node) -> Node {
    if let Content::Map(entries) = &mut included.content {
        entries.retain(|entry| entry.key != "name");
    }
    (included.origin, included.line) = (Rc::clone(&root.origin), root.line);
    merge(&mut included, root, Place::Root);
    included
}
