//! Finds the Compose files for production, and takes them through the rewrites.

use driver_config::Inputs;
use driver_project::{
    Basis::{Declared, Guessed},
    Engine, Facts, Folder, Secret,
    dockerfile::Dockerfile,
    env_files::{EXAMPLE, is_database_file},
    meaning::{DEVELOPMENT, PRODUCTION, base_name, ends_in, has_word, is_one_of, leading_port},
    outcome::{ImportError, Result},
    yaml::{Content, Node, Variables},
};

use super::{
    application, credentials, front,
    roles::{self, Role, Service},
};
use crate::{
    Imported,
    compose::{self, lifecycle, project},
    site::{Front, Site, Target},
};

const USUAL: &str = "compose.yaml compose.yml docker-compose.yaml docker-compose.yml";
const WORKERS: &str = "worker workers celery beat sidekiq horizon scheduler";
const SCRIPTS: &str = "init setup seed migrate migration migrations create reset test";
/// The paths at which a volume only keeps packages or build output.
const CACHES: &str = "modules venv vendor bundle cache tmp build deps target next";

pub(crate) struct Stack {
    pub(crate) files: Vec<String>,
    root: Node,
    /// The services that run without a profile.
    services: Vec<Service>,
}

impl Stack {
    /// An override file is for development, so it is never read unasked.
    pub(crate) fn find(folder: &Folder, inputs: &Inputs) -> Result<Option<Self>> {
        let built = Dockerfile::best(folder).pop().unwrap_or_default().path;
        let folders = format!(". docker deploy deployment {}", Folder::parent(&built));
        let near = folder.own_files().filter(|path| is_one_of(Folder::parent(path), &folders));
        let all: Vec<_> = near.filter(|path| is_compose(folder, path)).map(str::to_owned).collect();
        let is_usual = |path: &&String| {
            let is_aside = path.contains('/') || has_word(path, EXAMPLE);
            is_aside && has_word(path, "compose") && !has_word(path, DEVELOPMENT)
        };
        let base = folder.first(USUAL).map(str::to_owned).or(all.iter().find(is_usual).cloned());
        let is_beside = |path| base.iter().all(|base| Folder::parent(base) == Folder::parent(path));

        let mut beside = all.iter().filter(|path| is_beside(path));
        let Some(production) = beside.find(|path| has_word(path, PRODUCTION)) else {
            let mut files = compose::listed_files(&folder.dir).unwrap_or(Vec::from_iter(base));
            files.retain(|file| !has_word(file, DEVELOPMENT) && !has_word(file, "override"));
            return (!files.is_empty()).then(|| Self::load(folder, files, inputs)).transpose();
        };
        let alone = Self::load(folder, vec![production.clone()], inputs)?;
        match base.filter(|base| base != production && !alone.is_whole()) {
            Some(base) => Self::load(folder, vec![base, production.clone()], inputs).map(Some),
            None => Ok(Some(alone)),
        }
    }

    pub(crate) fn load(folder: &Folder, files: Vec<String>, inputs: &Inputs) -> Result<Self> {
        let paths: Vec<_> = files.iter().map(|file| folder.dir.join(file)).collect();
        let root = compose::load(&paths, &folder.dir, Variables::read(&folder.dir, inputs)?)?;
        let mut services = roles::services(&root, folder);
        services.retain(|service| !service.has("profiles"));
        Ok(Self { files, root, services })
    }

    /// False if the file only changes another one.
    fn is_whole(&self) -> bool {
        let all = &self.services;
        let any_has = |keys: &str| all.iter().any(|one| keys.split(' ').any(|key| one.has(key)));
        let is_complete = |service: &Service| {
            let mut awaited = service.children_of("depends_on").iter();
            (service.has("image") || !service.text_at(&["build", "context"]).is_empty())
                && awaited.all(|entry| all.iter().any(|other| other.key == entry.key))
        };
        all.iter().all(is_complete)
            && any_has("ports expose labels")
            && any_has("depends_on env_file environment")
    }

    /// The services that build the project for production, or else those that seem to run its published image.
    pub(crate) fn own(&self, folder: &Folder, checkout: Option<&Dockerfile>) -> Vec<String> {
        let all = self.services.iter().filter(|service| service.role != Role::Store);
        if all.clone().any(|service| service.has("build")) {
            // An image that gets the code only by a mount is for development.
            let is_usable = |service: &&Service| {
                let file = application::for_production(service, folder).unwrap_or_default();
                let has_code = file.copies(file.context.as_ref()) || !service.mounts_code();
                !file.text.is_empty() && has_code
            };
            return all.filter(is_usable).map(|service| service.key.clone()).collect();
        }

        // The image is the project's if it serves on the port of its Dockerfile.
        let Some(checkout) = checkout else { return Vec::new() };
        let all = all.filter(|service| service.role == Role::Application);
        let main =
            all.clone().find(|service| match (service.http_port(), checkout.stage().port()) {
                (Some(own), Some(exposed)) => own == exposed,
                _ => service.has("restart") || service.has("depends_on"),
            });
        let alike = all.filter(|service| main.is_some_and(|main| main.image == service.image));
        alike.map(|service| service.key.clone()).collect()
    }

    pub(crate) fn runs_published_image(&self) -> bool {
        let mut applications = self.services.iter().filter(|it| it.role == Role::Application);
        applications.any(|service| !service.has("build") && service.http_port().is_some())
    }

    /// Adds its databases and volumes to a site that another file builds, and names the rest.
    pub(crate) fn add_facts(&self, folder: &Folder, image: Option<&Dockerfile>, facts: &mut Facts) {
        let file = &self.files[0];
        let own = self.own(folder, image);
        // A file with both SQL servers is for the project's tests, and does not say what a site needs.
        let runs =
            |engine| self.services.iter().any(|one| Engine::named(&one.image) == Some(engine));
        let is_for_tests = runs(Engine::Postgres) && runs(Engine::Mariadb);

        let mut unused = Vec::new();
        for service in roles::services(&self.root, folder) {
            let name = &service.key;
            let is_needed = !is_for_tests && !service.has("profiles");
            if is_needed && let Some(engine) = Engine::named(&service.image) {
                facts.need(Guessed(file), engine);
                continue;
            }

            let paths = data_of(&service, folder);
            if own.contains(name) && image.is_some() {
                for path in paths {
                    facts.add_data(Declared(file), path);
                }
            } else if !paths.is_empty() && service.role == Role::Application {
                facts.warn(file, format!("{name} is left out, with its data in {}; to deploy it, delete the cluster file and repeat this with --from {file}", paths.join(" and ")));
            }
            if ends_in(name, WORKERS) {
                facts.warn(file, format!("`{name}` seems to be a worker; check that the cluster file has a group for it, and its queue"));
            }
            unused.push(name.clone());
        }
        if !unused.is_empty() {
            let names = unused.join(" ");
            facts.took(file, format!("did not use the services {names}; --from {file} does"));
        }
    }

    pub(crate) fn deploy(
        mut self,
        folder: &Folder,
        target: Target<'_>,
        facts: &mut Facts,
    ) -> Result<Imported> {
        for file in &self.files {
            facts.took(&folder.dir.join(file).display().to_string(), "the services");
        }
        facts.existing_data = facts.existing_data.take().or(self.existing_data(folder, target));

        let root = &mut self.root;
        for node in root.children_of_mut("services") {
            credentials::inline_env_files(node, folder, facts);
            application::use_production(node, folder, facts);
            keep_postgres_data(node, folder);
        }
        credentials::fill_variables(root, folder, facts);

        let front = front::choose(root, folder, facts)?;
        if front.service.is_none() && !facts.domains.is_empty() {
            let message = "no Compose service publishes an application's HTTP port for the domain";
            let hint = "name the service and its port with --web NAME --port NUMBER, or leave out --domain";
            return Err(ImportError::hinted(message, hint));
        }
        keep_running(root, &front, folder);
        application::add_facts(root, &front, folder, facts);
        credentials::rewrite(root, folder, facts);
        if target.site.is_some_and(Site::has_hosts) {
            join_networks(root, facts);
        }

        let variables = &root.origin.variables;
        let needed = facts.secrets.keys().filter(|name| facts.secrets[*name] != Secret::Optional);
        let unread = facts.known.keys().filter(|name| variables.get(name).is_none());
        let expected: Vec<_> = needed.chain(unread).cloned().collect();
        variables.secrets.borrow_mut().extend(expected);
        compose::write(root, &folder.dir, target, &front)
    }

    /// Names data that the site may start with, and that knows the present passwords.
    fn existing_data(&self, folder: &Folder, target: Target<'_>) -> Option<String> {
        let project = project::name_of(&self.root, &folder.dir);
        let is_local = !target.site.is_some_and(Site::has_hosts);
        for volume in self.root.children_of("volumes") {
            let is_external = volume.has("external") && volume.text_at(&["external"]) != "false";
            let name = format!("{project}_{}", volume.key);
            if is_external || (is_local && (target.may_have_volume)(&name)) {
                return Some(format!("the volume {}", volume.key));
            }
        }

        let is_filled = |source: &str| match folder.dir.join(source).read_dir() {
            Ok(all) => all.flatten().any(|it| !it.file_name().to_string_lossy().starts_with('.')),
            Err(error) => error.kind() == std::io::ErrorKind::PermissionDenied,
        };
        for service in &self.services {
            for (source, path) in &service.mounts {
                let is_on_host = source.starts_with('/')
                    && !has_word(source, "etc run dev proc sys tmp log logs usr");
                let is_of_store = service.role == Role::Store && has_word(path, "var data bitnami");
                if is_on_host || (is_of_store && source.starts_with('.') && is_filled(source)) {
                    return Some(source.clone());
                }
            }
        }
        None
    }
}

/// The settings of Render and Symfony have `services` too.
pub(crate) fn is_compose(folder: &Folder, path: &str) -> bool {
    has_word(path, "yml yaml")
        && !has_word(path, "render config")
        && folder.text(path).lines().any(|line| line.starts_with("services:"))
}

/// The paths in the container at which the service has a volume, a folder without code, or a database file.
fn data_of<'a>(service: &'a Service, folder: &Folder) -> Vec<&'a str> {
    let is_data = |(source, target): &&(String, String)| {
        let is_file = source.contains('/') && base_name(source).contains('.');
        let is_empty = !is_file && folder.below(source).all(|file| file.contains("/."));
        let is_cache = service.mounts_code() && has_word(target, CACHES);
        let is_named = !source.is_empty() && !source.contains(['/', '.']);
        !is_cache
            && (is_named || (source.starts_with('.') && (is_empty || is_database_file(source))))
    };
    service.mounts.iter().filter(is_data).map(|(_, target)| target.as_str()).collect()
}

/// Always restarts the site, its stores and its workers, which may exit with 0 to free their memory.
/// A script that runs again may destroy data, so any doubt leaves a service alone.
fn keep_running(root: &mut Node, front: &Front, folder: &Folder) {
    let all = roles::services(root, folder);
    for service in all.iter().filter(|service| !lifecycle::has_restart_policy(service)) {
        let name = &service.key;
        let condition = ["depends_on", name, "condition"];
        let is_job = has_word(name, SCRIPTS)
            || all.iter().any(|it| has_word(it.text_at(&condition), "completed"));
        let is_server =
            service.command().is_empty() || has_word(&service.command(), "server mongod");
        let is_store = service.role == Role::Store && !service.has("build") && is_server;
        if !is_job && (front.ports.contains_key(name) || is_store || ends_in(name, WORKERS)) {
            root.put_text(&["services", name, "restart"], "always");
        }
    }
}

/// Sets `PGDATA`, so that the database writes to its volume whichever version the server pulls.
///
/// From version 18, the image wants that volume at `/var/lib/postgresql`, and refuses one at `data` in
/// that folder. Earlier images put a volume without a name at `data`, which no deploy keeps.
fn keep_postgres_data(node: &mut Node, folder: &Folder) {
    let service = Service::read(node, folder);
    let major = service.value_at(&["image"]).split_once(':').and_then(|(_, tag)| leading_port(tag));
    let mut paths = service.mounts.iter().map(|(_, path)| path.trim_end_matches('/'));
    let data = paths.find_map(|path| match path {
        "/var/lib/postgresql/data" => Some(path),
        "/var/lib/postgresql" if matches!(major, Some(9..18)) => Some("/var/lib/postgresql/pgdata"),
        _ => None,
    });
    if let Some(data) = data
        && !service.has_variable("PGDATA")
    {
        node.put_text(&["environment", "PGDATA"], data);
    }
}

/// A host has one network for the run, so all services join that, with all their names.
fn join_networks(root: &mut Node, facts: &mut Facts) {
    let file = root.origin.path.display().to_string();
    if root.has("networks") {
        facts.took(&file, "left out the networks, as all services share one");
    }
    root.retain(|entry| entry.key != "networks");

    for service in root.children_of_mut("services") {
        let name = service.key.clone();
        if service.text_at(&["network_mode"]).contains(':') {
            facts.warn(&file, format!("{name} cannot share the network of another container on a host, so it gets a network of its own"));
            service.retain(|entry| entry.key != "network_mode");
        } else if service.text_at(&["network_mode"]) == "host" {
            facts.warn(&file, format!("{name} uses the server's own network, so its ports are public unless it listens on 127.0.0.1 or a firewall closes them"));
        }

        let networks = service.children_of("networks").iter();
        let aliases =
            networks.flat_map(|it| it.children_of("aliases")).chain(service.peek("hostname"));
        let aliases: Vec<_> = aliases.map(|name| name.sibling("", name.content.clone())).collect();
        service.retain(|entry| entry.key != "networks");
        if !aliases.is_empty() && !service.has("network_mode") {
            service.put(&["networks", "default", "aliases"], Content::List(aliases));
        }
        if let Some(labels) = service.peek_mut("labels") {
            labels.retain(|label| !has_word(&label.key, "traefik"));
        }
    }
}
