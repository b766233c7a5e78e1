//! The keys `volumes`, `volumes_from`, `tmpfs` and `configs`, and the top-level `volumes`.

use std::collections::BTreeMap;

use driver_project::{outcome::Result, template::Template, yaml::Node};
use driver_sections::Build;
use reconciler_core::tree::CollectTree as _;

use super::{
    container, environment,
    host_mounts::{Mover, OnHost},
    networks,
    project::{Project, Service, rebased},
};
use crate::{
    document::{Table, Value},
    names,
    variables::resolved,
};

/// The longest chain of `volumes_from`.
const CHAIN_MAX: usize = 16;
/// The most mounts that a group can have.
const MOUNTS_MAX: usize = 256;
/// The options of a bind mount that the engine takes besides `ro`.
const BIND_OPTIONS: [&str; 8] =
    ["z", "Z", "shared", "slave", "private", "rshared", "rslave", "rprivate"];

#[derive(Clone)]
pub(super) enum Source {
    /// A top-level volume, by its key.
    Volume(String),
    Bind(Template),
    Anonymous,
    Tmpfs {
        size: Option<Value>,
    },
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

/// The named volumes, and how many containers write to each.
pub(super) struct Volumes<'a> {
    project: &'a Project<'a>,
    names: BTreeMap<&'a str, String>,
    writers: BTreeMap<String, usize>,
    /// The mounts in each service's `volumes` and `volumes_from`, by group.
    known: BTreeMap<&'a str, Vec<Mount<'a>>>,
    /// For a site on hosts, what became of the mounts of each group.
    on_hosts: BTreeMap<&'a str, OnHost<'a>>,
}

impl<'a> Volumes<'a> {
    pub(super) fn new(project: &'a Project<'a>) -> Result<Self> {
        let keys: Vec<&str> =
            project.root.entries_of("volumes")?.iter().map(|entry| entry.key.as_str()).collect();
        Ok(Self {
            project,
            names: names::assign(&keys, &[]),
            writers: BTreeMap::new(),
            known: BTreeMap::new(),
            on_hosts: BTreeMap::new(),
        })
    }

    fn all_of(&mut self, service: &'a Service<'a>) -> Result<Vec<Mount<'a>>> {
        let mut all = self.mounts_of(service, 0)?;
        for item in service.node.items_of("tmpfs")? {
            all.push(tmpfs(&self.project.variables.template(item)?, item));
        }
        for item in service.node.items_of("configs")? {
            let (config, target) = environment::granted(self.project, item, "configs", "")?;
            if let Some(file) = config.get("file") {
                all.push(self.of_file(item, file, target)?);
            }
        }
        for item in service.node.items_of("secrets")? {
            let (secret, target) =
                environment::granted(self.project, item, "secrets", "/run/secrets")?;
            if let Some(file) = environment::mounted_secret(self.project, secret)? {
                all.push(self.of_file(item, file, target)?);
            }
        }
        Ok(last_per_path(all))
    }

    /// The mount of a config or a secret, whose key `file` has its path.
    fn of_file(&self, item: &'a Node, file: &Node, target: String) -> Result<Mount<'a>> {
        let source = bind(self.project.variables.template(file)?, file);
        let path = Template::literal(target);
        Ok(Mount { item, source, path, read_only: true, options: Vec::new() })
    }

    /// Replaces the mounts of local paths. `builds` has the build of each service.
    pub(super) fn move_to_hosts(&mut self, builds: &[Option<Build>]) -> Result<()> {
        let project = self.project;
        let all = project.services.iter().map(|service| self.all_of(service));
        let all = all.collect::<Result<Vec<_>>>()?;
        let mut taken: Vec<&str> = self.names.keys().copied().collect();
        taken.extend(self.names.values().map(String::as_str));
        let mover = Mover::new(project, &all, &taken);
        for ((service, build), mounts) in project.services.iter().zip(builds).zip(all) {
            self.on_hosts.insert(&service.group, mover.convert(mounts, build.as_ref()));
        }
        Ok(())
    }

    /// The mounts of `service` that became entries of `boot.secret_files`.
    pub(super) fn take_secrets(&mut self, service: &Service<'_>) -> BTreeMap<String, Value> {
        let moved = self.on_hosts.get_mut(service.group.as_str());
        moved.map(|moved| std::mem::take(&mut moved.secrets)).unwrap_or_default()
    }

    /// Writes `boot.volumes`, `boot.files` and `boot.mounts`.
    pub(super) fn mount(&mut self, service: &'a Service<'a>, table: &mut Table) -> Result<()> {
        let OnHost { mounts: all, files, .. } = match self.on_hosts.remove(service.group.as_str()) {
            Some(moved) => moved,
            None => OnHost { mounts: self.all_of(service)?, ..OnHost::default() },
        };
        let (mut volumes, mut mounts, mut written) = (Vec::new(), Vec::new(), BTreeMap::new());
        for mount in all {
            if let Source::Volume(key) = &mount.source {
                *written.entry(key.clone()).or_insert(false) |= !mount.read_only;
                volumes.push(mount.value(&self.name(key)));
            } else {
                if matches!(mount.source, Source::Anonymous) {
                    let path = mount.path.value();
                    let message = format!(
                        "the volume at {path} has no name, so it starts empty; copy any data that it has first"
                    );
                    service.node.get("volumes").unwrap_or(service.node).note(message);
                }
                mounts.push(mount.value(""));
            }
        }
        for (key, writes) in written {
            *self.writers.entry(key).or_default() +=
                usize::from(writes) * (1 + usize::from(service.is_replicated));
        }
        table.set_list("boot.volumes", volumes);
        let outermost =
            files.iter().filter(|path| !path.ancestors().skip(1).any(|up| files.contains(up)));
        let entries = outermost.map(|path| Template::literal(path.to_string_lossy()).written());
        table.set_list("boot.files", entries.map(Value::Text).collect());
        table.set_list("boot.mounts", mounts);
        Ok(())
    }

    /// The `[volume]` tables of the volumes in use.
    /// `built` names the service whose image fills a volume.
    pub(super) fn tables(&self, built: Option<&BTreeMap<String, String>>) -> Result<Vec<Table>> {
        let mut tables = Vec::new();
        for (key, writers) in &self.writers {
            let mut table = Table::new("volume", &self.name(key));
            table.set("access", (*writers > 1).then(|| Value::text("shared")));
            let builder = built.and_then(|built| self.project.find(built.get(key)?));
            table.set("files_from", builder.map(|service| Value::text(&service.group)));
            if let Some(volume) = self.declared(key) {
                networks::identity(self.project, volume, &self.name(key), true, &mut table)?;
                if let Some(driver) =
                    volume.get("driver").filter(|driver| driver.text() != Ok("local"))
                {
                    driver.skip("create the volume with `docker`, then declare it with `external = true` and its `name`");
                }
            }
            tables.push(table);
        }
        Ok(tables)
    }

    fn declared(&self, key: &str) -> Option<&'a Node> {
        self.project.root.peek("volumes")?.peek(key)
    }

    fn name(&self, key: &str) -> String {
        self.names.get(key).cloned().unwrap_or_else(|| names::valid(key))
    }

    fn mounts_of(&mut self, service: &'a Service<'a>, depth: usize) -> Result<Vec<Mount<'a>>> {
        if let Some(known) = self.known.get(service.group.as_str()) {
            return Ok(known.clone());
        }
        let (project, mut all) = (self.project, Vec::new());
        for item in service.node.items_of("volumes_from")? {
            let text = project.variables.fixed(item)?;
            let name = text.split(':').next().unwrap_or_default();
            if name == "container" {
                item.skip(
                    "mount that container's volumes by name, declared with `external = true`",
                );
                continue;
            }
            if depth >= CHAIN_MAX {
                return Err(item.error(format!(
                    "`volumes_from` has a cycle, or more than {CHAIN_MAX} levels"
                )));
            }
            item.note(
                "only named volumes and bind mounts are shared; give any other volume a name",
            );
            let shared = self.mounts_of(project.service(name, item)?, depth + 1)?.into_iter();
            let shared =
                shared.filter(|mount| matches!(mount.source, Source::Volume(_) | Source::Bind(_)));
            all.extend(shared.map(|mount| Mount {
                read_only: mount.read_only || text.ends_with(":ro"),
                ..mount
            }));
            all = last_per_path(all);
        }
        for item in service.node.items_of("volumes")? {
            all.extend(if item.is_map() { long(project, item)? } else { short(project, item)? });
        }
        if all.len() > MOUNTS_MAX {
            return Err(service
                .node
                .error(format!("the service has more than {MOUNTS_MAX} mounts")));
        }
        self.known.insert(&service.group, all.clone());
        Ok(all)
    }
}

/// A later mount replaces an earlier one at the same path.
fn last_per_path(all: Vec<Mount<'_>>) -> Vec<Mount<'_>> {
    let last: BTreeMap<String, usize> =
        all.iter().map(|mount| mount.path.written()).zip(0..).collect_tree();
    let is_last =
        |(index, mount): &(usize, Mount<'_>)| last.get(&mount.path.written()) == Some(index);
    all.into_iter().enumerate().filter(is_last).map(|(_, mount)| mount).collect()
}

impl Mount<'_> {
    /// An item of `boot.mounts`, or of `boot.volumes` for the named volume `volume`.
    fn value(&self, volume: &str) -> Value {
        let path = self.path.written();
        let (key, source, size) = match &self.source {
            Source::Volume(_) => ("name", Some(Value::text(volume)), None),
            Source::Bind(source) => ("source", Some(Value::Text(source.written())), None),
            Source::Anonymous => ("source", None, None),
            Source::Tmpfs { size } => ("tmpfs", Some(Value::Flag(true)), size.clone()),
        };
        let has_colon = self.path.value().contains(':')
            || matches!(&self.source, Source::Bind(it) if it.value().contains(':'));
        if let Some(Value::Text(source)) = source.as_ref().filter(|_| !has_colon) {
            let options: Vec<&str> = self
                .read_only
                .then_some("ro")
                .into_iter()
                .chain(self.options.iter().map(String::as_str))
                .collect();
            return Value::Text(
                format!("{source}:{path}:{}", options.join(",")).trim_end_matches(':').to_owned(),
            );
        }
        let options = (!self.options.is_empty())
            .then(|| Value::List(self.options.iter().map(Value::text).collect()));
        let read_only = self.read_only.then_some(Value::Flag(true));
        Value::fields([
            (key, source),
            ("path", Some(Value::Text(path))),
            ("read_only", read_only),
            ("size", size),
            ("options", options),
        ])
    }
}

fn short<'a>(project: &Project<'_>, item: &'a Node) -> Result<Option<Mount<'a>>> {
    let Some(text) = project.variables.setting(Some(item))? else { return Ok(None) };
    let (source, path, options) =
        match resolved(&text, item, |it| it.value().contains(':')).split(':').as_slice() {
            [path] => (None, path.clone(), String::new()),
            [source, path] => (Some(source.clone()), path.clone(), String::new()),
            [source, path, options] => {
                (Some(source.clone()), path.clone(), resolved(options, item, |_| true).value())
            }
            _ => return Err(item.error("invalid volume; write `[SOURCE:]PATH[:OPTIONS]`")),
        };
    let source = source.map_or(Source::Anonymous, |source| {
        let value = source.value();
        let is_path = value.is_empty() || value.starts_with(['.', '~']) || value.contains('/');
        if is_path {
            bind(source, item)
        } else {
            Source::Volume(resolved(&source, item, |_| true).value())
        }
    });
    Ok(checked(source, &path, options.split(',').map(str::to_owned).collect(), item))
}

fn long<'a>(project: &Project<'_>, item: &'a Node) -> Result<Option<Mount<'a>>> {
    let variables = project.variables;
    let mut options = Vec::from_iter(
        (variables.flag(item.get("read_only"))? == Some(true)).then(|| "ro".to_owned()),
    );
    let path = variables.template(item.require("target")?)?;
    let source = match (variables.fixed(item.require("type")?)?.as_str(), item.get("source")) {
        ("bind", _) => {
            let settings = item.section(&["bind"])?;
            for node in ["selinux", "propagation"].iter().filter_map(|key| settings?.get(key)) {
                options.push(variables.fixed(node)?);
            }
            if let Some(create) = settings.and_then(|it| it.get("create_host_path"))
                && variables.flag(Some(create))? == Some(false)
            {
                create.skip("a missing directory is always created");
            }
            bind(variables.template(item.require("source")?)?, item)
        }
        ("volume", Some(source)) => Source::Volume(variables.fixed(source)?),
        ("volume", None) => Source::Anonymous,
        ("tmpfs", _) => {
            let settings = item.section(&["tmpfs"])?;
            if let Some(mode) = settings.and_then(|it| it.get("mode")) {
                // YAML reads a number as octal only if it starts with 0.
                let text = variables.fixed(mode)?.replace("0o", "0");
                let number = u32::from_str_radix(&text, if text.starts_with('0') { 8 } else { 10 });
                options.push(format!(
                    "mode={:o}",
                    number.or(Err(mode.wrong_type("a file mode such as 01777")))?
                ));
            }
            Source::Tmpfs {
                size: container::size(settings.and_then(|it| it.get("size")), variables)?,
            }
        }
        _ => {
            item.skip("the types of mount are volume, bind and tmpfs");
            return Ok(None);
        }
    };
    item.section(&["volume"])?;
    Ok(checked(source, &path, options, item))
}

/// An item of `tmpfs`: a path, optionally with a colon and mount options.
fn tmpfs<'a>(text: &Template, item: &'a Node) -> Mount<'a> {
    let mut parts = text.split(':').into_iter();
    let path = parts.next().unwrap_or_default();
    let (mut size, mut options) = (None, Vec::new());
    for option in parts.flat_map(|options| options.split(',')) {
        match option.split('=').as_slice() {
            [key, value] if key.value() == "size" && !value.value().ends_with('%') => {
                size = container::size_of(value, item);
            }
            _ => options.push(option.written()),
        }
    }
    let read_only = options.iter().any(|option| option == "ro");
    options.retain(|option| !matches!(option.as_str(), "ro" | "rw" | ""));
    Mount { item, source: Source::Tmpfs { size }, path, read_only, options }
}

/// A path on the host. Compose cannot start without one, so an empty variable gets a default.
fn bind(mut source: Template, node: &Node) -> Source {
    let is_whole = source.as_variable().is_some();
    let default = |name: &str| format!("./{}", name.to_lowercase().replace('_', "-"));
    if let Some(name) = source.default_to(default) {
        let instead = if is_whole { "" } else { " instead of the root directory" };
        node.note(format!("{name} is empty, so `{}` is now its default{instead}", default(&name)));
    }
    let source = rebased(&source, node);
    let is_marked = source.starts_with_variable()
        || source.value().starts_with(['/', '~'])
        || [".", ".."].contains(&source.value().split('/').next().unwrap_or_default());
    Source::Bind(if is_marked { source } else { source.edit(|path| format!("./{path}")) })
}

/// Builds a mount from the options that can be carried over.
fn checked<'a>(
    source: Source,
    path: &Template,
    mut options: Vec<String>,
    item: &'a Node,
) -> Option<Mount<'a>> {
    if !path.value().starts_with('/')
        && !path.variables().iter().any(|it| it.operator.ends_with('?'))
    {
        item.skip("the path in the container is empty or not absolute");
        return None;
    }
    let mut read_only = options.iter().any(|option| option == "ro");
    if read_only && matches!(source, Source::Anonymous) {
        item.note("`read_only` is not imported: a volume without a name is always writable");
        read_only = false;
    }
    options.retain(|option| {
        let is_kept = match &source {
            Source::Bind(_) => BIND_OPTIONS.contains(&option.as_str()),
            Source::Tmpfs { .. } => option != "ro",
            Source::Volume(_) | Source::Anonymous => false,
        };
        if !is_kept && !matches!(option.as_str(), "ro" | "rw" | "") {
            item.note(format!("the option `{option}` is not imported"));
        }
        is_kept
    });
    let path =
        path.edit(|path| if path.len() > 1 { path.trim_end_matches('/') } else { path }.to_owned());
    Some(Mount { item, source, path, read_only, options })
}
