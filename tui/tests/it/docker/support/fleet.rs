//! A run of containers, with direct access to the engine and cleanup on drop.

use std::{
    collections::{BTreeMap, HashMap},
    future::Future,
    sync::atomic::Ordering,
};

use bollard::{
    Docker,
    exec::{CreateExecOptions, StartExecOptions},
    models::{ContainerSummary, ContainerSummaryStateEnum as State},
    query_parameters::{ListImagesOptions, ListNetworksOptions, RemoveImageOptions},
};
use reconciler_core::id::{AttemptId, AttemptOrdinal, Generation};
use tokio::runtime::Runtime;

use crate::{
    docker::engine::{containers, engine, remove, volumes},
    support::world::{USES_ENGINE, World, until},
};

/// A run on the local engine.
pub(crate) struct Fleet {
    pub(crate) world: World,
    pub(crate) docker: Docker,
    runtime: Runtime,
}

/// A container as the engine lists it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ContainerInfo {
    pub(crate) id: String,
    pub(crate) name: String,
    pub(crate) runs: bool,
    pub(crate) image: String,
}

/// The image that most tests use.
pub(crate) use crate::docker::engine::IMAGE;

/// A group of containers. `more` precedes its policy.
pub(crate) fn group(name: &str, count: u32, command: &str, more: &str) -> String {
    format!(
        "[group.{name}]\ncount = {count}\nprovider = \"box\"\n{more}\n\
         [group.{name}.shape]\nimage = \"{IMAGE}\"\n\
         [group.{name}.boot]\ncommand = {command}\nsettle = \"50ms\"\nstop_grace = \"1s\"\n\
         [group.{name}.policy]\nstable = \"30m\"\n"
    )
}

/// The provider table. Most nodes get no network, because setting one up is the engine's slowest
/// step.
pub(crate) fn provider(more: &str) -> String {
    format!("[provider.box]\nkind = \"docker\"\ninit = true\n{more}\n")
}

/// A provider without a network, and `count` long-running nodes.
pub(crate) fn sleepers(count: u32) -> String {
    provider("networks = [\"none\"]") + &group("web", count, r#"["sleep", "3600"]"#, "")
}

impl Fleet {
    /// Creates a run with this config. Returns `None` if no engine is available.
    pub(crate) fn new(body: &str) -> Option<Self> {
        Self::with(World::new, body)
    }

    /// The same with a file of version 1, for a test of what that version does.
    pub(crate) fn of_version_1(body: &str) -> Option<Self> {
        Self::with(World::of_version_1, body)
    }

    fn with(world: fn(&str) -> World, body: &str) -> Option<Self> {
        let runtime = Runtime::new().unwrap();
        let docker = runtime.block_on(engine())?;
        USES_ENGINE.store(true, Ordering::Relaxed);
        Some(Self { world: world(body), docker, runtime })
    }

    /// Blocks on a request to the engine.
    pub(crate) fn ask<T>(&self, work: impl Future<Output = T>) -> T {
        self.runtime.block_on(work)
    }

    /// Runs a command in a container, as `docker exec` does.
    pub(crate) fn run_in(&self, id: &str, argv: &[&str]) {
        let options = CreateExecOptions {
            cmd: Some(argv.iter().map(|&word| word.to_owned()).collect()),
            ..CreateExecOptions::default()
        };
        let run = async {
            let made = self.docker.create_exec(id, options).await?.id;
            let detached = StartExecOptions { detach: true, ..StartExecOptions::default() };
            self.docker.start_exec(&made, Some(detached)).await
        };
        self.ask(run).unwrap();
    }

    /// The containers of the run by slot.
    pub(crate) fn nodes(&self) -> BTreeMap<String, Vec<ContainerInfo>> {
        let mut nodes: BTreeMap<String, Vec<ContainerInfo>> = BTreeMap::new();
        for found in self.ask(containers(&self.docker, self.world.uuid())) {
            let slot = found.labels.clone().unwrap()["levelhead.slot"].clone();
            nodes.entry(slot).or_default().push(container_info(found));
        }
        nodes
    }

    /// The only container of a slot.
    pub(crate) fn node(&self, slot: &str) -> ContainerInfo {
        let mut nodes = self.nodes();
        let mut found = nodes.remove(slot).unwrap_or_default();
        assert_eq!(found.len(), 1, "{slot} has the containers {found:?}");
        found.remove(0)
    }

    /// The container id of each slot. Asserts that each slot has exactly one running container.
    pub(crate) fn ids(&self) -> BTreeMap<String, String> {
        let one = |(slot, mut found): (String, Vec<ContainerInfo>)| {
            assert_eq!(found.len(), 1, "{slot} has the containers {found:?}");
            let found = found.remove(0);
            assert!(found.runs, "{slot}: {found:?}");
            (slot, found.id)
        };
        self.nodes().into_iter().map(one).collect()
    }

    /// Waits until a slot has one running container that is not `old`.
    pub(crate) fn until_replaced(&self, slot: &str, old: &str) -> ContainerInfo {
        until(&format!("{slot} is replaced"), || {
            let mut nodes = self.nodes();
            let found = nodes.remove(slot).unwrap_or_default();
            match found.as_slice() {
                [one] if one.id != old && one.runs => Some(one.clone()),
                _ => None,
            }
        })
    }

    /// The name that the container of a slot's first attempt will have.
    pub(crate) fn first_name(&self, slot: &str) -> String {
        let run = self.world.uuid().parse().unwrap();
        let attempt = AttemptId::derive(
            run,
            &slot.parse().unwrap(),
            Generation::new(1),
            AttemptOrdinal::new(1),
        );
        format!("levelhead-{slot}-{}", attempt.uuid)
    }

    /// The tags that pin the run's locked images, with their image ids.
    pub(crate) fn pins(&self) -> BTreeMap<String, String> {
        let repo = format!("levelhead-locked/{}/", self.world.uuid());
        let filters = Some(HashMap::from([("reference".to_owned(), vec![format!("{repo}*")])]));
        let options = ListImagesOptions { filters, ..ListImagesOptions::default() };
        let mut pins = BTreeMap::new();
        for image in self.ask(self.docker.list_images(Some(options))).unwrap() {
            let tags = image.repo_tags.into_iter().filter(|tag| tag.starts_with(&repo));
            pins.extend(tags.map(|tag| (tag, image.id.clone())));
        }
        pins
    }

    /// Removes a tag, and its image if that has no other.
    pub(crate) fn untag(&self, name: &str) {
        self.ask(self.docker.remove_image(name, None::<RemoveImageOptions>, None)).unwrap();
    }

    /// Asserts that the run left no container, volume or network on the engine.
    pub(crate) fn assert_cleaned_up(&self) {
        assert_eq!(self.nodes(), BTreeMap::new());
        assert_eq!(self.ask(volumes(&self.docker, self.world.uuid())), [""; 0]);
        // A running driver removes them in the background.
        until("the tags of locked images are gone", || self.pins().is_empty().then_some(()));
        let ours = vec![format!("levelhead.run={}", self.world.uuid())];
        let filters = Some(HashMap::from([("label".to_owned(), ours)]));
        let networks = self.docker.list_networks(Some(ListNetworksOptions { filters }));
        assert_eq!(self.ask(networks).unwrap(), []);
    }
}

fn container_info(found: ContainerSummary) -> ContainerInfo {
    ContainerInfo {
        id: found.id.unwrap(),
        name: found.names.unwrap()[0].trim_start_matches('/').to_owned(),
        runs: matches!(found.state, Some(State::RUNNING | State::PAUSED)),
        image: found.image_id.unwrap(),
    }
}

impl Drop for Fleet {
    fn drop(&mut self) {
        self.world.stop_drivers();
        for found in self.ask(containers(&self.docker, self.world.uuid())) {
            self.ask(remove(&self.docker, &found.id.unwrap()));
        }
        self.pins().keys().for_each(|tag| self.untag(tag));
    }
}
