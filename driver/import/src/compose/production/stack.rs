//! Finds the Compose files for production, and takes them through the rewrites.

use driver_config::{Inputs, parse::source};
use driver_project::{
    Basis::{Declared, Guessed},
    Engine, Facts, Folder, Secret, check,
    dockerfile::Dockerfile,
    env_files::EXAMPLE,
    meaning::{DEVELOPMENT, PRODUCTION, ends_in, has_word, is_one_of},
    outcome::{ImportError, Result},
    yaml::{Content, Node},
};

use super::{
    application, credentials, front,
    roles::{self, Reader, Role, services_mut},
};
use crate::{
    Imported,
    compose::{convert, convert::Front, load},
    names,
    site::{Site, Target},
    variables::{self, Variables},
};

const USUAL: &str = "compose.yaml compose.yml docker-compose.yaml docker-compose.yml";
const WORKERS: &str = "worker workers celery beat sidekiq horizon scheduler";
const SCRIPTS: &str = "init setup seed migrate migration migrations create reset test";

pub(crate) struct Stack {
    pub(crate) files: Vec<String>,
    root: Node,
    variables: Variables,
}

impl Stack {
    /// An override file is for development, so it is never read unasked.
    pub(crate) fn find(folder: &Folder, inputs: &Inputs) -> Result<Option<Self>> {
        // tidy: reads a Compose file
        let all = folder.own_files().filter(|path| {
            is_one_of(Folder::parent(path), ". docker deploy deployment")
                && has_word(path, "yml yaml")
        });
        let all: Vec<_> = all
            .filter(|path| {
                format!("\n{}", folder.text(path)).contains("\nservices:")
                    && !has_word(path, "render")
            })
            .collect();
        let is_usual = |path: &&str| {
            has_word(path, "compose") && (path.contains('/') || has_word(path, EXAMPLE))
        };
        let base = folder
            .first(USUAL)
            .or(all.iter().copied().find(|path| is_usual(path) && !has_word(path, DEVELOPMENT)));
        let beside =
            |path: &&&str| base.is_none_or(|base| Folder::parent(base) == Folder::parent(path));

        let Some(production) = all.iter().filter(beside).find(|path| has_word(path, PRODUCTION))
        else {
            let mut files = variables::compose_files(&folder.dir)
                .unwrap_or(Vec::from_iter(base.map(str::to_owned)));
            files.retain(|file| !has_word(file, DEVELOPMENT) && !has_word(file, "override"));
            return (!files.is_empty()).then(|| Self::load(folder, files, inputs)).transpose();
        };
        let alone = Self::load(folder, vec![(*production).to_owned()], inputs)?;
        match base.filter(|base| base != production && !alone.is_whole()) {
            Some(base) => {
                Self::load(folder, vec![base.to_owned(), (*production).to_owned()], inputs)
                    .map(Some)
            }
            None => Ok(Some(alone)),
        }
    }

    pub(crate) fn load(folder: &Folder, files: Vec<String>, inputs: &Inputs) -> Result<Self> {
        let sources = files.iter().map(|file| Ok(source::read(&folder.dir.join(file))?));
        let sources = sources.collect::<Result<Vec<_>>>()?;
        let variables = Variables::read(&folder.dir, inputs)?;
        let root = load::load(&sources, &folder.dir, &variables)?;
        Ok(Self { files, root, variables })
    }

    /// The services that run without a profile.
    fn services(&self) -> impl Iterator<Item = &Node> + Clone {
        self.root
            .children_of("services")
            .iter()
            .filter(|service| service.peek("profiles").is_none())
    }

    /// False if the file only changes another one.
    fn is_whole(&self) -> bool {
        let any_has = |keys: &str| {
            self.services().any(|service| keys.split(' ').any(|key| service.peek(key).is_some()))
        };
        let is_complete = |service: &Node| {
            let mut awaited = service.children_of("depends_on").iter();
            (service.peek("image").is_some() || !service.text_at(&["build", "context"]).is_empty())
                && awaited.all(|entry| self.services().any(|other| other.key == entry.key))
        };
        self.services().all(is_complete)
            && any_has("ports expose labels")
            && any_has("depends_on env_file environment")
    }

    /// The services that build the project for production, or else those that seem to run its published image.
    pub(crate) fn own_services(
        &self,
        folder: &Folder,
        checkout: Option<&Dockerfile>,
    ) -> Vec<String> {
        let reader = Reader { folder, variables: &self.variables };
        if self
            .services()
            .any(|service| service.peek("build").is_some() && reader.role(service) != Role::Store)
        {
            // An image that gets the code only by a mount is for development.
            let is_usable = |service: &&Node| {
                let has_mount =
                    reader.mounts(service).iter().any(|(source, _)| is_one_of(source, ". ./"));
                let file = application::for_production(service, reader);
                file.is_some_and(|file| {
                    folder.has(&file.path) && (!has_mount || file.copies(file.context.as_ref()))
                })
            };
            let built = self
                .services()
                .filter(|service| reader.role(service) != Role::Store)
                .filter(is_usable);
            return built.map(|service| service.key.clone()).collect();
        }

        // The image is the project's if it serves on the port of its Dockerfile.
        let Some(checkout) = checkout else { return Vec::new() };
        let applications =
            self.services().filter(|service| reader.role(service) == Role::Application);
        let main = applications.clone().find(|service| {
            match reader.http_port(service).zip(checkout.stage().port()) {
                Some((own, exposed)) => own == exposed,
                None => service.peek("restart").or(service.peek("depends_on")).is_some(),
            }
        });
        let alike = applications
            .filter(|service| main.is_some_and(|main| reader.image(main) == reader.image(service)));
        alike.map(|service| service.key.clone()).collect()
    }

    pub(crate) fn runs_published_image(&self, folder: &Folder) -> bool {
        let reader = Reader { folder, variables: &self.variables };
        self.services().any(|service| {
            reader.role(service) == Role::Application
                && service.peek("build").is_none()
                && reader.http_port(service).is_some()
        })
    }

    /// Adds its databases and volumes to a site that another file builds, and names the rest.
    pub(crate) fn add_facts(&self, folder: &Folder, image: Option<&Dockerfile>, facts: &mut Facts) {
        let reader = Reader { folder, variables: &self.variables };
        let file = &self.files[0];
        let own = self.own_services(folder, image);
        let mut unused = Vec::new();
        for service in self.root.children_of("services") {
            let engine = Engine::named(&reader.image(service))
                .filter(|_| reader.role(service) == Role::Store);
            if let Some(engine) = engine.filter(|_| service.peek("profiles").is_none()) {
                facts.need(Guessed(file), engine);
                continue;
            }

            // The volumes beside a mount of the code are caches for development.
            let mounts = reader.mounts(service);
            let has_code = mounts.iter().any(|(source, _)| is_one_of(source, ". ./"));
            let data = mounts.iter().filter(|(source, target)| {
                !has_code
                    && !source.is_empty()
                    && !source.starts_with('/')
                    && !target.contains('.')
                    && folder.below(source).all(|file| file.contains("/."))
            });
            let paths: Vec<_> = data.map(|(_, target)| target.as_str()).collect();
            if own.contains(&service.key) && image.is_some() {
                for path in paths {
                    facts.add_data(Declared(file), path);
                }
            } else if !paths.is_empty() && reader.role(service) == Role::Application {
                facts.warn(file, format!("{} is left out, with its data in {}; to deploy it, repeat this with --from {file}", service.key, paths.join(" and ")));
            }
            if ends_in(&service.key, WORKERS) {
                facts.warn(file, format!("`{}` seems to be a worker; check that the cluster file has a group for it, and its queue", service.key));
            }
            unused.push(service.key.as_str());
        }
        if !unused.is_empty() {
            facts.took(
                file,
                format!("did not use the services {}; --from {file} does", unused.join(" ")),
            );
        }
    }

    pub(crate) fn deploy(
        self,
        folder: &Folder,
        site: &Site,
        target: Target<'_>,
        facts: &mut Facts,
    ) -> Result<Imported> {
        let checkout = Dockerfile::best(folder).into_iter().next();
        let own = self.own_services(folder, checkout.as_ref());
        let Self { files, mut root, mut variables } = self;
        for file in &files {
            facts.took(&folder.dir.join(file).display().to_string(), "the services");
        }

        let reader = Reader { folder, variables: &variables };
        facts.existing_data =
            facts.existing_data.take().or_else(|| existing_data(&root, reader, site, target));
        credentials::inline_env_files(&mut root, reader, facts);
        application::use_own_code(&mut root, &own, checkout.as_ref(), reader, facts);
        credentials::fill_variables(&root, folder, &mut variables, facts);

        let reader = Reader { folder, variables: &variables };
        let front = front::choose(&mut root, reader, facts)?;
        keep_running(&mut root, front.as_ref(), reader);
        if let Some(front) = &front {
            application::add_facts(&mut root, front, reader, facts);
        } else if site.has_domains() {
            let hint = "name the service and its port with --web NAME --port NUMBER, or leave out --domain";
            return Err(ImportError::hinted(
                "no Compose service publishes an application's HTTP port for the domain",
                hint,
            ));
        }
        credentials::rewrite(&mut root, reader, facts);
        if root.children_of("services").iter().all(|service| {
            reader.mounts(service).iter().all(|(source, _)| is_one_of(source, ". ./"))
        }) {
            facts.guess(&files[0], check::DATA, "it keeps nothing in files");
        }
        if site.has_hosts() {
            join_networks(&mut root, facts);
        }

        let needed = facts
            .secrets
            .iter()
            .filter(|(_, kind)| **kind != Secret::Optional)
            .map(|(name, _)| name);
        let unread: Vec<_> =
            facts.known.keys().filter(|name| variables.get(name).is_none()).collect();
        needed.chain(unread).for_each(|name| variables.expect_secret(name));
        convert::write(&root, &folder.dir, &[], &variables, target, front.as_ref())
    }
}

/// Always restarts the site, its stores and its workers, which may exit with 0 to free their memory.
/// A script that runs again may destroy data, so any doubt leaves a service alone.
fn keep_running(root: &mut Node, front: Option<&Front>, reader: Reader<'_>) {
    let all = root.children_of("services").to_vec();
    for service in services_mut(root) {
        let name = &service.key;
        let is_job = has_word(name, SCRIPTS)
            || all.iter().any(|other| {
                has_word(other.text_at(&["depends_on", name, "condition"]), "completed")
            });
        let is_site =
            front.is_some_and(|front| front.service == *name || front.behind.contains_key(name));
        let command = roles::command_of(service);
        let is_server = command.is_empty()
            || command.starts_with('-')
            || has_word(&command, "server mongod mysqld");
        let is_store =
            reader.role(service) == Role::Store && service.peek("build").is_none() && is_server;
        let policy =
            service.peek("restart").or_else(|| service.peek("deploy")?.peek("restart_policy"));
        if policy.is_none() && !is_job && (is_site || is_store || ends_in(name, WORKERS)) {
            service.put_text(&["restart"], "always");
        }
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
    let project = named.unwrap_or_else(|| names::of_directory(&reader.folder.dir)).to_lowercase();
    for volume in root.children_of("volumes") {
        let is_external = volume.peek("external").is_some_and(|flag| flag.text_at(&[]) != "false");
        if is_external
            || (!site.has_hosts() && (target.may_have_volume)(&format!("{project}_{}", volume.key)))
        {
            return Some(format!("the volume {}", volume.key));
        }
    }

    for service in root.children_of("services") {
        let is_store = reader.role(service) == Role::Store;
        for (source, target) in reader.mounts(service) {
            let is_filled = match reader.folder.dir.join(&source).read_dir() {
                Ok(entries) => entries
                    .flatten()
                    .any(|entry| !entry.file_name().to_string_lossy().starts_with('.')),
                Err(error) => error.kind() == std::io::ErrorKind::PermissionDenied,
            };
            let is_on_host = source.starts_with('/')
                && !has_word(&source, "etc run dev proc sys tmp log logs usr");
            if is_on_host
                || (is_store
                    && source.starts_with('.')
                    && is_filled
                    && has_word(&target, "var data bitnami"))
            {
                return Some(source);
            }
        }
    }
    None
}

/// A host has one network for the run, so all services join that, with all their names.
fn join_networks(root: &mut Node, facts: &mut Facts) {
    let file = root.origin.path.display().to_string();
    if root.peek("networks").is_some() {
        facts.took(&file, "left out the networks, as all services share one");
    }
    root.retain(|entry| entry.key != "networks");

    for service in services_mut(root) {
        let mode = service.text_at(&["network_mode"]).to_owned();
        if mode.contains(':') {
            facts.warn(
                &file,
                format!(
                    "{} cannot share another container's network on a host, and gets its own",
                    service.key
                ),
            );
        } else if mode == "host" {
            facts.warn(&file, format!("{} uses the server's own network, so its ports are public unless it listens on 127.0.0.1 or a firewall closes them", service.key));
        }

        let aliases = service
            .children_of("networks")
            .iter()
            .flat_map(|network| network.children_of("aliases"));
        let aliases: Vec<_> = aliases
            .chain(service.peek("hostname"))
            .map(|name| name.sibling("", name.content.clone()))
            .collect();
        service.retain(|entry| {
            entry.key != "networks" && !(entry.key == "network_mode" && mode.contains(':'))
        });
        if !aliases.is_empty() && service.peek("network_mode").is_none() {
            service.put(&["networks", "default", "aliases"], Content::List(aliases));
        }
        if let Some(labels) = service.peek_mut("labels") {
            labels.retain(|label| !has_word(&label.key, "traefik"));
        }
    }
}
