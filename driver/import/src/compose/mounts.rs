//! The keys `volumes`, `volumes_from`, `tmpfs`, `configs` and `secrets`, and the top-level `volumes`.

use std::{
    collections::{BTreeMap, BTreeSet},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use driver_config::parse::source;
use driver_project::{meaning::is_one_of, outcome::Rank, template::Template, yaml::Node};

use super::{
    container,
    merge::keep_last,
    networks,
    project::{Project, Service},
};
use crate::{
    document::{Table, Value},
    names,
    site::{Front, Site},
};

/// The longest chain of `volumes_from`.
const CHAIN_MAX: usize = 16;
/// The most mounts that a group can have.
const MOUNTS_MAX: usize = 256;
/// The options of a bind mount that the engine takes besides `ro`.
const BIND_OPTIONS: &str = "z shared slave private rshared rslave rprivate";
/// The option of a volume that holds one file.
pub(super) const ONE_FILE: &str = "file";
/// The permissions that a secret's file must not have.
const SECRET_MODE_DENIED: u32 = 0o027;

#[derive(Clone)]
pub(super) enum Source {
    /// A top-level volume, by its key.
    Volume(String),
    Bind(Template),
    Anonymous,
    /// With its size.
    Tmpfs(Option<String>),
}

#[derive(Clone)]
pub(super) struct Mount<'a> {
    /// The entry that declares it.
    pub(super) item: &'a Node,
    pub(super) source: Source,
    pub(super) path: Template,
    pub(super) read_only: bool,
    pub(super) options: Vec<String>,
}

/// The mounts in the `volumes` and `volumes_from` of each group.
type Known<'a> = BTreeMap<&'a str, Vec<Mount<'a>>>;

/// All that one group gets from outside its image.
#[derive(Default)]
pub(super) struct Mounts<'a> {
    pub(super) list: Vec<Mount<'a>>,
    /// The items of `boot.files`.
    pub(super) files: BTreeSet<PathBuf>,
    /// The entries of `boot.secret_files`.
    pub(super) secrets: BTreeMap<String, String>,
    configs: BTreeMap<String, Template>,
}

/// The mounts of each service.
pub(super) fn read<'a>(project: &'a Project<'a>) -> Vec<Mounts<'a>> {
    let mut known = Known::new();
    let mut all = Vec::new();
    for service in &project.services {
        let list = volumes_of(project, service, &mut known, 0);
        let mut mounts = Mounts { list, ..Mounts::default() };
        mounts.list.extend(service.node.items_of("tmpfs").iter().filter_map(tmpfs));
        for section in ["configs", "secrets"] {
            for item in service.node.items_of(section) {
                mounts.grant(project, section, item);
            }
        }
        keep_last(&mut mounts.list, |mount| mount.path.written());
        all.push(mounts);
    }
    all
}

impl<'a> Mounts<'a> {
    /// Adds an item of a service's `secrets` or `configs`.
    fn grant(&mut self, project: &Project<'_>, section: &str, item: &'a Node) {
        let is_secret = section == "secrets";
        let name = item.or_entry("source").fixed();
        let Some(declared) = project.declared(section, &name, item) else { return };
        let target = item.get("target").map_or(name, Node::fixed);
        let target = Path::new(if is_secret { "/run/secrets" } else { "/" }).join(target);
        let target = target.display().to_string();

        let file = declared.get("file");
        let path = file.map(|file| file.rebased(&file.template())).unwrap_or_default();
        let found = project.directory.join(path.value());
        let variable = declared.fixed_of("environment");
        let is_empty = project.variables.get(&variable).as_deref() == Some("")
            || source::read(&found)
                .is_ok_and(|file| file.text.trim_end_matches(['\r', '\n']).is_empty());
        // Compose mounts a secret's file, so its mode is often 644 for the container's user. Levelhead reads
        // no secret that others can, but on this machine a mount exposes nothing more. A server would get a copy.
        let is_mounted = !is_secret || (project.target.site.is_none() && is_open(&found));

        if is_secret && is_empty {
            item.note(
                "it is empty now, so the container gets an empty file; fill it and import again",
            );
            self.configs.insert(target, Template::default());
        } else if let Some(file) = file.filter(|_| is_mounted) {
            if is_secret {
                file.note("other users may access this secret, so it is mounted as in Compose, and logs do not hide its value; `chmod 600` makes it a real secret");
            }
            let source = bind(file.template(), file);
            self.list.extend(checked(source, &Template::literal(target), "ro", item));
        } else if let Some(file) = file {
            self.secrets.insert(target, secret_file(project, &path, file));
        } else if let Some(content) = declared.get("content").filter(|_| !is_secret) {
            self.configs.insert(target, content.template());
        } else if variable.is_empty() {
            declared.accept();
            item.skip(format!("it is not in a file; save it as FILE, and add `\"{target}\" = \"file:FILE\"` to `boot.secret_files`"));
        } else {
            // This counts the variable as used.
            declared.parse(&format!("${variable}"));
            self.secrets.insert(target, format!("env:{}", Template::literal(variable).written()));
        }
    }
}

fn is_open(secret: &Path) -> bool {
    secret.metadata().is_ok_and(|file| file.mode() & SECRET_MODE_DENIED != 0)
}

/// The reference to the secret in `path`, which `file` names.
pub(super) fn secret_file(project: &Project<'_>, path: &Template, file: &Node) -> String {
    let found = project.directory.join(path.value());
    let relative = executor_source::scan::normalized(path.value().as_ref());
    if project.target.site.is_some() && project.target.tracked.contains(&relative) {
        file.note_as(Rank::Action, "git tracks this secret; before the first deploy, put a new one in an ignored file of mode 600");
    } else if is_open(&found) {
        let quoted = shell_words::quote(&found.to_string_lossy()).into_owned();
        file.note_as(Rank::Action, format!("other users may access this secret, so Levelhead refuses it; run `chmod 600 {quoted}`"));
    }
    format!("file:{}", path.written())
}

/// The named volumes, and how many containers write to each.
pub(super) struct Volumes {
    pub(super) names: BTreeMap<String, String>,
    writers: BTreeMap<String, usize>,
}

impl Volumes {
    pub(super) fn new(project: &Project<'_>) -> Self {
        let keys = project.root.entries_of("volumes").iter().map(|entry| &entry.key);
        Self { names: names::assign(keys, &[]), writers: BTreeMap::new() }
    }

    /// Writes the keys of `boot` for `mounts`.
    pub(super) fn mount(&mut self, service: &Service<'_>, mounts: Mounts<'_>, table: &mut Table) {
        let mut volumes = Vec::new();
        let mut others = Vec::new();
        let mut written = BTreeMap::new();
        for mount in &mounts.list {
            if let Source::Volume(key) = &mount.source {
                *written.entry(key.clone()).or_insert(false) |= !mount.read_only;
                volumes.push(mount.value(&self.name(key)));
                continue;
            }
            if matches!(mount.source, Source::Anonymous) {
                service.node.require("volumes").note(format!("the volume at {} has no name, so it starts empty; copy any data that it has first", mount.path.value()));
            }
            others.push(mount.value(""));
        }
        for (key, writes) in written {
            let containers = 1 + usize::from(service.is_replicated);
            *self.writers.entry(key).or_default() += if writes { containers } else { 0 };
        }

        let is_inner = |path: &Path| path.ancestors().skip(1).any(|up| mounts.files.contains(up));
        let outermost = mounts.files.iter().filter(|path| !is_inner(path));
        let files = Value::list(outermost.map(|path| Template::literal(path.to_string_lossy())));
        table.set("boot.secret_files", Value::table(mounts.secrets));
        table.set("boot.configs", Value::table(mounts.configs));
        table.set("boot.volumes", Value::list(volumes));
        table.set("boot.files", files);
        table.set("boot.mounts", Value::list(others));
    }

    /// The `[volume]` tables of the volumes in use.
    pub(super) fn tables(&self, project: &Project<'_>, front: &Front) -> Vec<Table> {
        let mut tables = Vec::new();
        for (key, writers) in &self.writers {
            let builder = front.built_volumes.get(key).and_then(|name| project.find(name));
            let mut table = Table::new("volume", &self.name(key));
            table.set("access", (*writers > 1).then_some("shared"));
            table.set("files_from", builder.map(|service| &service.group));
            if let Some(volume) = project.root.peek_at(&["volumes", key]) {
                if !networks::write_external(volume, &self.name(key), &mut table) {
                    table.set("name", networks::volume_name(project, volume));
                }
                volume.accept_default("driver", "local");
            }
            tables.push(table.with("host", project.target.site.and_then(Site::first_host)));
        }
        tables
    }

    fn name(&self, key: &str) -> String {
        self.names.get(key).cloned().unwrap_or_else(|| names::valid(key))
    }
}

fn volumes_of<'a>(
    project: &'a Project<'a>,
    service: &'a Service<'a>,
    known: &mut Known<'a>,
    depth: usize,
) -> Vec<Mount<'a>> {
    if let Some(all) = known.get(service.group.as_str()) {
        return all.clone();
    }
    let mut all = Vec::new();
    for item in service.node.items_of("volumes_from") {
        let text = item.fixed();
        let name = text.split(':').next().unwrap_or_default();
        if name == "container" {
            item.skip("mount that container's volumes by name, declared with `external = true`");
        } else if depth >= CHAIN_MAX {
            item.fail(format!("`volumes_from` has a cycle, or more than {CHAIN_MAX} levels"));
        } else if let Some(other) = project.service(name, item) {
            let shared = volumes_of(project, other, known, depth + 1).into_iter();
            let shared =
                shared.filter(|it| matches!(it.source, Source::Volume(_) | Source::Bind(_)));
            let is_read_only = text.ends_with(":ro");
            all.extend(shared.map(|it| Mount { read_only: it.read_only || is_read_only, ..it }));
            keep_last(&mut all, |mount| mount.path.written());
        }
    }

    for item in service.node.items_of("volumes") {
        all.extend(if item.is_map() { long(item) } else { short(item) });
    }
    if all.len() > MOUNTS_MAX {
        service.node.fail(format!("the service has more than {MOUNTS_MAX} mounts"));
        all.clear();
    }
    known.insert(&service.group, all.clone());
    all
}

impl Mount<'_> {
    /// An item of `boot.mounts`, or of `boot.volumes` for the named volume `volume`.
    fn value(&self, volume: &str) -> Value {
        let path = self.path.written();
        let mut size = None;
        let (key, source) = match &self.source {
            Source::Volume(_) => ("name", volume.into()),
            Source::Bind(source) => ("source", source.clone().into()),
            Source::Anonymous => ("source", Value::Absent),
            Source::Tmpfs(limit) => {
                size = limit.as_ref();
                ("tmpfs", true.into())
            }
        };

        let has_colon = self.path.value().contains(':')
            || matches!(&self.source, Source::Bind(source) if source.value().contains(':'));
        if let (Value::Text(source), false) = (&source, has_colon) {
            let options = self.read_only.then(|| "ro".to_owned()).into_iter();
            let options: Vec<_> = options.chain(self.options.clone()).collect();
            return format!("{source}:{path}:{}", options.join(",")).trim_end_matches(':').into();
        }
        Value::with(key, source)
            .and("path", path)
            .and("read_only", self.read_only.then_some(true))
            .and("size", size)
            .and("options", Value::list(&self.options))
    }
}

fn short(item: &Node) -> Option<Mount<'_>> {
    let parts = item.fill_some(&item.setting()?, |it| it.value().contains(':')).split(':');
    if parts.len() > 3 {
        item.fail("invalid volume; write `[SOURCE:]PATH[:OPTIONS]`");
    }

    let value = parts[0].value();
    let source = if parts.len() == 1 {
        Source::Anonymous
    } else if value.is_empty() || value.starts_with(['.', '~']) || value.contains('/') {
        bind(parts[0].clone(), item)
    } else {
        Source::Volume(item.fill(&parts[0]))
    };
    let options = parts.get(2).map(|options| item.fill(options)).unwrap_or_default();
    checked(source, parts.get(1).unwrap_or(&parts[0]), &options, item)
}

fn long(item: &Node) -> Option<Mount<'_>> {
    let mut options =
        Vec::from_iter((item.flag_of("read_only") == Some(true)).then(|| "ro".to_owned()));
    let path = item.require("target").template();
    let source = match item.require("type").fixed().as_str() {
        "bind" => {
            if let Some(settings) = item.get("bind").map(Node::as_map) {
                options.extend(["selinux", "propagation"].map(|key| settings.fixed_of(key)));
                settings.accept_default("create_host_path", "true");
            }
            bind(item.require("source").template(), item)
        }
        "volume" => {
            item.get("source").map_or(Source::Anonymous, |name| Source::Volume(name.fixed()))
        }
        "tmpfs" => {
            if let Some(mode) = item.get_at(&["tmpfs", "mode"]) {
                // YAML reads a number as octal only if it starts with 0.
                let text = mode.fixed().replace("0o", "0");
                let number = u32::from_str_radix(&text, if text.starts_with('0') { 8 } else { 10 });
                mode.must_be(number.is_ok(), "a file mode such as 01777");
                options.push(format!("mode={:o}", number.ok()?));
            }
            Source::Tmpfs(item.get_at(&["tmpfs", "size"]).and_then(container::size))
        }
        _ => {
            item.skip("the types of mount are volume, bind and tmpfs");
            return None;
        }
    };
    item.entries_of("volume");
    checked(source, &path, &options.join(","), item)
}

/// An item of `tmpfs`: a path, optionally with a colon and mount options.
fn tmpfs(item: &Node) -> Option<Mount<'_>> {
    let mut parts = item.template().split(':').into_iter();
    let path = parts.next().unwrap_or_default();
    let mut size = None;
    let mut options = Vec::new();
    for option in parts.flat_map(|options| options.split(',')) {
        match option.split('=').as_slice() {
            [key, value] if key.value() == "size" && !value.value().ends_with('%') => {
                size = container::size_of(value, item);
            }
            _ => options.push(option.written()),
        }
    }
    checked(Source::Tmpfs(size), &path, &options.join(","), item)
}

/// A path on the host. Compose cannot start without one, so an empty variable gets a default.
fn bind(mut source: Template, node: &Node) -> Source {
    let is_whole = source.as_variable().is_some();
    let default = |name: &str| format!("./{}", name.to_lowercase().replace('_', "-"));
    if let Some(name) = source.default_to(default) {
        let instead = if is_whole { "" } else { " instead of the root directory" };
        node.note(format!("{name} is empty, so `{}` is now its default{instead}", default(&name)));
    }
    let source = node.rebased(&source);
    let is_marked = source.written().starts_with("${")
        || source.value().starts_with(['/', '~'])
        || [".", ".."].contains(&source.value().split('/').next().unwrap_or_default());
    Source::Bind(if is_marked { source } else { source.edit(|path| format!("./{path}")) })
}

/// Builds a mount from those of the comma-separated options that can be carried over.
fn checked<'a>(source: Source, path: &Template, given: &str, item: &'a Node) -> Option<Mount<'a>> {
    if !path.value().starts_with('/') && !path.is_mandatory() {
        item.skip("the path in the container is empty or not absolute");
        return None;
    }

    let read_only = given.split(',').any(|it| it == "ro") && !matches!(source, Source::Anonymous);
    let mut options = Vec::new();
    for option in given.split(',').filter(|option| !matches!(*option, "rw" | "")) {
        let is_of_bind = matches!(source, Source::Bind(_)) && is_one_of(option, BIND_OPTIONS);
        if option == "ro" && read_only {
            continue;
        }
        if is_of_bind || matches!(source, Source::Tmpfs(_)) || option == ONE_FILE {
            options.push(option.to_owned());
        } else {
            item.note(format!("the option `{option}` is not imported"));
        }
    }
    let path =
        path.edit(|path| if path.len() > 1 { path.trim_end_matches('/') } else { path }.to_owned());
    Some(Mount { item, source, path, read_only, options })
}
