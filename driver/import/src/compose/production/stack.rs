//! Finds the Compose files for production, and takes them through the rewrites.

use std::collections::BTreeMap;

use driver_config::{Inputs, parse::source};
use driver_project::{
    Engine, Facts, Folder, meaning,
    meaning::{DEVELOPMENT, PRODUCTION, ends_in, has_word, is_one_of},
    outcome::{ImportError, Result},
    secrets::Secrets,
    yaml::{Content, Node},
};

use super::{
    application, credentials, front, restarts,
    roles::{Reader, Role, services_mut},
};
use crate::{
    Imported,
    compose::{convert, load},
    names,
    site::{Site, Target},
    variables,
    variables::Variables,
};

const USUAL: &str = "compose.yaml compose.yml docker-compose.yaml docker-compose.yml";

pub(crate) struct Stack {
    pub(crate) files: Vec<String>,
    root: Node,
    variables: Variables,
}

impl Stack {
    /// An override file is for development, so it is never read unasked.
    pub(crate) fn find(folder: &Folder<'_>, inputs: &Inputs) -> Result<Option<Self>> {
        let is_production = |path: &&str| {
            !path.contains('/')
                && ends_in(path, "yml yaml")
                && has_word(path, PRODUCTION)
                && folder.text(path).lines().any(|line| line.starts_with("services:"))
        };
        let base = folder.first(USUAL).map(str::to_owned);
        let Some(production) = folder.own_files().find(is_production).map(str::to_owned) else {
            let mut files =
                variables::compose_files(folder.dir).unwrap_or_else(|| Vec::from_iter(base));
            files.retain(|file| !has_word(file, DEVELOPMENT) && !has_word(file, "override"));
            return if files.is_empty() {
                Ok(None)
            } else {
                Self::load(folder, files, inputs).map(Some)
            };
        };
        let alone = Self::load(folder, vec![production.clone()], inputs)?;
        let Some(base) = base else { return Ok(Some(alone)) };
        let merged = Self::load(folder, vec![base, production], inputs)?;
        Ok(Some(if alone.is_whole(&merged, folder) { alone } else { merged }))
    }

    pub(crate) fn load(folder: &Folder<'_>, files: Vec<String>, inputs: &Inputs) -> Result<Self> {
        let sources = files
            .iter()
            .map(|file| Ok(source::read(&folder.dir.join(file))?))
            .collect::<Result<Vec<_>>>()?;
        let (first, more) =
            sources.split_first().ok_or_else(|| ImportError::general("no file to import"))?;
        let variables = Variables::read(folder.dir, inputs)?;
        let root = load::load(first, more, folder.dir, &variables)?;
        Ok(Self { files, root, variables })
    }

    fn services(&self) -> &[Node] {
        self.root.children_of("services")
    }

    fn reader<'a>(&'a self, folder: &'a Folder<'a>) -> Reader<'a> {
        Reader { folder, variables: &self.variables }
    }

    /// False if the file only changes the one that it is `merged` over.
    fn is_whole(&self, merged: &Self, folder: &Folder<'_>) -> bool {
        let has = |name: &str| self.services().iter().any(|service| service.key == name);
        let reader = self.reader(folder);
        let is_complete = |service: &Node| {
            (service.peek("image").is_some() || !service.text_at(&["build", "context"]).is_empty())
                && service.children_of("depends_on").iter().all(|entry| has(&entry.key))
        };
        let count = |stack: &Self| {
            stack.services().iter().filter(|service| reader.role(service) == Role::Store).count()
        };
        let has_settings = self.services().iter().any(|service| {
            service.peek("env_file").is_some()
                || service
                    .children_of("environment")
                    .iter()
                    .any(|entry| has_word(&entry.key, "database db"))
        });
        self.services().iter().all(is_complete)
            && self.services().iter().any(|service| {
                ["ports", "expose", "labels"].iter().any(|key| service.peek(key).is_some())
            })
            && (count(self) > 0 || count(merged) == 0 || has_settings)
    }

    pub(crate) fn is_for_production(&self) -> bool {
        self.files.iter().any(|file| has_word(file, PRODUCTION))
    }

    /// True if a service runs the project's own code in a way that can be deployed.
    pub(crate) fn has_application(&self, folder: &Folder<'_>) -> bool {
        let reader = self.reader(folder);
        let mut own = self.services().iter().filter(|service| {
            reader.role(service) != Role::Store && service.peek("profiles").is_none()
        });
        own.any(|service| match reader.dockerfile(service) {
            // A second Dockerfile that gets the code by a mount is for development, whatever its name.
            Some(file)
                if file.rank().0 > 2
                    && !has_word(&file.path, DEVELOPMENT)
                    && folder.has("Dockerfile")
                    && reader
                        .mounts(service)
                        .iter()
                        .any(|(source, _)| is_one_of(source, ". ./")) =>
            {
                false
            }
            Some(file) => application::for_production(&file, reader).is_some(),
            None => application::is_published(service, reader),
        })
    }

    /// True if it has more than databases and tools.
    pub(crate) fn may_serve(&self, folder: &Folder<'_>) -> bool {
        self.services().iter().any(|service| {
            matches!(self.reader(folder).role(service), Role::Application | Role::WebServer)
                && service.peek("build").is_none()
        })
    }

    pub(crate) fn workers(&self) -> impl Iterator<Item = &str> {
        self.services()
            .iter()
            .filter(|service| restarts::is_worker(service))
            .map(|service| service.key.as_str())
    }

    /// The databases that the project is developed with.
    pub(crate) fn engines(&self, folder: &Folder<'_>) -> Vec<Engine> {
        let reader = self.reader(folder);
        let stores = self.services().iter().filter(|service| {
            reader.role(service) == Role::Store && service.peek("profiles").is_none()
        });
        let mut all: Vec<_> =
            stores.filter_map(|service| Engine::named(&reader.image(service))).collect();
        all.sort();
        all
    }

    pub(crate) fn deploy<'f>(
        self,
        folder: &Folder<'f>,
        site: &Site,
        target: Target<'_>,
        secrets: &mut Secrets<'f>,
        facts: &mut Facts,
    ) -> Result<Imported> {
        let Self { files, mut root, mut variables } = self;
        for file in &files {
            facts.took(&folder.dir.join(file).display().to_string(), "the services");
        }
        let reader = Reader { folder, variables: &variables };
        facts.existing_data =
            facts.existing_data.take().or_else(|| existing_data(&root, reader, site, target));
        application::use_own_code(&mut root, reader, facts);
        credentials::inline_env_files(&mut root, reader, facts);
        credentials::fill_variables(&root, folder, &mut variables, secrets, facts);
        let front = front::choose(
            &mut root,
            Reader { folder, variables: &variables },
            &site.choices,
            facts,
        )?;
        if front.is_none() && site.has_domains() {
            let hint = "name the service and its port with --web NAME --port NUMBER, or leave out --domain";
            return Err(ImportError::hinted(
                "no Compose service publishes an application's HTTP port for the domain",
                hint,
            ));
        }
        credentials::Rewrite {
            folder,
            variables: &mut variables,
            secrets,
            facts,
            replaced: BTreeMap::new(),
        }
        .run(&mut root);
        application::check_served_files(&root, Reader { folder, variables: &variables }, facts);
        restarts::keep_running(&mut root, front.as_ref(), Reader { folder, variables: &variables });
        if let Some(front) = &front {
            application::add_facts(
                &mut root,
                &front.service,
                Reader { folder, variables: &variables },
                secrets,
                facts,
            );
        }
        for name in secrets.known.keys().chain(&secrets.generated).chain(&secrets.required()) {
            if variables.get(name).is_none() {
                variables.expect_secret(name);
            }
        }
        if site.has_hosts() {
            join_networks(&mut root, facts);
        }
        let built = application::built_volumes(&root, Reader { folder, variables: &variables });
        convert::write(&root, folder.dir, &[], &variables, target, front.as_ref(), &built)
    }
}

/// Names data that the site may start with, and that knows the present passwords.
fn existing_data(
    root: &Node,
    reader: Reader<'_>,
    site: &Site,
    target: Target<'_>,
) -> Option<String> {
    let named = Some(reader.value(root, &["name"])).filter(|name| !name.is_empty());
    let project = named.unwrap_or_else(|| names::of_directory(reader.folder.dir)).to_lowercase();
    let is_adopted = |volume: &&Node| {
        volume.peek("external").is_some_and(|external| external.text_at(&[]) != "false")
            || (!site.has_hosts() && (target.may_have_volume)(&format!("{project}_{}", volume.key)))
    };
    if let Some(volume) = root.children_of("volumes").iter().find(is_adopted) {
        return Some(format!("the volume {}", volume.key));
    }
    let mut sources = root.children_of("services").iter().flat_map(|service| {
        let has_data = move |(source, target): &(String, String)| match reader.role(service) {
            Role::Store => {
                meaning::words(target).next().is_some_and(|top| is_one_of(top, "var data bitnami"))
            }
            Role::Application => {
                source.starts_with('/')
                    && !has_word(source, "etc run dev proc sys tmp log logs usr")
            }
            Role::WebServer | Role::Gateway | Role::Tool => false,
        };
        reader.mounts(service).into_iter().filter(has_data).map(|(source, _)| source)
    });
    let is_filled = |source: &str| match reader.folder.dir.join(source).read_dir() {
        Ok(entries) => {
            entries.flatten().any(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."))
        }
        Err(error) => error.kind() == std::io::ErrorKind::PermissionDenied,
    };
    sources.find(|source| source.starts_with('/') || (source.starts_with('.') && is_filled(source)))
}

/// A host has one network for the run, so all services join that, with all their names.
fn join_networks(root: &mut Node, facts: &mut Facts) {
    let file = root.origin.path.display().to_string();
    if root.children_of("networks").len() > 1
        || root.children_of("networks").iter().any(|network| !network.children().is_empty())
    {
        facts.took(&file, "left out the networks, as all services share one");
    }
    root.retain(|entry| entry.key != "networks");
    for service in services_mut(root) {
        let mut aliases: Vec<_> = service
            .children_of("networks")
            .iter()
            .flat_map(|network| network.children_of("aliases"))
            .cloned()
            .collect();
        aliases.extend(service.peek("hostname").map(|name| name.sibling("", name.content.clone())));
        if service.text_at(&["network_mode"]).contains(':') {
            facts.warn(
                &file,
                format!(
                    "{} cannot share another container's network on a host, and gets its own",
                    service.key
                ),
            );
            service.retain(|entry| entry.key != "network_mode");
        }
        if service.text_at(&["network_mode"]) == "host" {
            facts.warn(&file, format!("{} uses the server's own network, so its ports are public unless it listens on 127.0.0.1 or a firewall closes them", service.key));
        }
        service.retain(|entry| entry.key != "networks");
        if !aliases.is_empty() && service.peek("network_mode").is_none() {
            service.put(&["networks", "default", "aliases"], Content::List(aliases));
        }
        if let Some(labels) = service.peek_mut("labels") {
            labels.retain(|label| !has_word(&label.key, "traefik"));
        }
    }
}
