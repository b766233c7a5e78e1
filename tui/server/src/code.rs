//! Sends the snapshots and built images of a release, without the parts that the other side has.

use std::{
    collections::BTreeSet,
    io,
    process::{Command, Stdio},
    sync::Mutex,
    time::{Duration, Instant},
};

use executor_plugin::mutex::locked;
use executor_source::{Store, id_of, image::Saved, pack};
use reconciler_core::desired::{ClusterShape, NodeSpec, SecretRef};
use tui_session::output::{
    exit::{Exit, Failure},
    print,
};

use crate::wire::{Outcome, Wire, cannot};

/// The time between two lines of progress.
const REPORT_PERIOD: Duration = Duration::from_secs(2);

/// The specs of the groups of `shape`, and those that it keeps for a rollback.
pub(crate) fn specs(shape: &ClusterShape) -> impl Iterator<Item = &NodeSpec> {
    let kept = shape.origin().releases.kept.iter().map(|it| &*it.spec);
    shape.groups().map(|group| &*group.spec).chain(kept)
}

pub(crate) fn snapshots<'a>(specs: impl Iterator<Item = &'a NodeSpec>) -> Vec<String> {
    specs.filter_map(id_of).collect::<BTreeSet<_>>().into_iter().collect()
}

pub(crate) fn secrets<'a>(specs: impl Iterator<Item = &'a NodeSpec>) -> BTreeSet<SecretRef> {
    specs.flat_map(|spec| spec.all_secrets().secret_env.clone().into_values()).collect()
}

/// Reports the progress of a transfer that takes long.
fn progress(what: &str) -> impl Fn(u64, u64) {
    let last = Mutex::new(Instant::now());
    move |done, total| {
        let mut last = locked(&last);
        if last.elapsed() >= REPORT_PERIOD {
            *last = Instant::now();
            print::note(format!("sent {} of {} MB of {what}", done / 1_000_000, total / 1_000_000));
        }
    }
}

/// Sends those of `ids` that `store` has. Without `with_files`, it sends only their lists.
pub(crate) fn send(wire: &mut Wire, store: &Store, ids: &[String], with_files: bool) -> Outcome {
    let ids: Vec<_> = ids.iter().filter(|id| store.has(id)).collect();
    let wanted: Vec<String> = wire.ask(&(ids, with_files))?;
    for id in wanted {
        let failed = cannot(format!("send snapshot {id}"));
        let (snapshot, list) = pack::write_list(store, &id).map_err(&failed)?;
        wire.send_stream(|to| to.write_all(&list)).map_err(&failed)?;
        let missing: Vec<usize> = wire.receive()?;
        let files = (&snapshot, missing.as_slice());
        wire.send_stream(|to| pack::write_files(store, files, to, progress("the code")))
            .map_err(&failed)?;
        wire.receive::<()>()?;
    }
    Ok(())
}

/// The other end of [`send`].
pub(crate) fn receive(wire: &mut Wire, store: &Store) -> Outcome {
    let (mut ids, with_files): (Vec<String>, bool) = wire.receive()?;
    let _writing = store.begin_writing().map_err(cannot("store the code"))?;
    ids.retain(|id| !store.has(id));
    wire.send(&ids)?;
    for id in ids {
        let failed = cannot(format!("store snapshot {id}"));
        let list = wire.receive_stream(|from| {
            let mut packed = Vec::new();
            from.read_to_end(&mut packed).and_then(|_| pack::read_list(&packed))
        });
        let snapshot = list.map_err(&failed)?;
        let missing = if with_files { store.missing(&snapshot) } else { Vec::new() };
        wire.send(&missing)?;
        wire.receive_stream(|from| pack::read_files(store, &id, (&snapshot, &missing), from))
            .map_err(&failed)?;
        wire.send(&())?;
    }
    Ok(())
}

/// Sends `image` from this machine's engine, once the server has been asked to take it.
pub(crate) fn send_image(wire: &mut Wire, store: &Store, image: &str) -> Outcome {
    let Some(present) = wire.receive::<Option<Vec<Vec<String>>>>()? else { return Ok(()) };
    let failed = cannot(format!("send the image {image}"));
    let saved = Saved::new(store, image).map_err(&failed)?;
    // Not every image store accepts an archive without some layers, so a second try has all.
    for shared in [saved.shared_with(&present), 0] {
        wire.send_stream(|to| saved.write(shared, to, progress("the image"))).map_err(&failed)?;
        if wire.receive()? {
            break;
        }
    }
    Ok(())
}

/// The other end of [`send_image`].
pub(crate) fn receive_image(wire: &mut Wire, image: &str) -> Outcome {
    let present = images_like(image).map_err(|error| {
        let text = format!("the driver's server cannot take the image of `shape.build`: {error}");
        Failure::new(Exit::Unavailable, text)
            .hint("install Docker there for this user, or set `shape.build.push` to use a registry")
    })?;
    if present.iter().any(|name| name == image) {
        return wire.send(&None::<()>);
    }
    let layers = |name: &String| {
        let json = docker(&["image", "inspect", "--format", "{{json .RootFS.Layers}}", name]);
        serde_json::from_str::<Vec<String>>(&json.ok()?).ok()
    };
    wire.send(&Some(present.iter().filter_map(layers).collect::<Vec<_>>()))?;
    let mut load = || wire.receive_stream(load).and_then(|()| docker(&["image", "inspect", image]));
    if load().is_err() {
        wire.send(&false)?;
        wire.receive_stream(self::load).map_err(cannot("load the image on the driver's server"))?;
    }
    wire.send(&true)
}

/// Removes the run's tags from the built images that none of `needed` has.
pub(crate) fn remove_other_images(needed: &[&NodeSpec]) {
    let Some(any) = needed.iter().find_map(|spec| spec.unpushed_image()) else { return };
    for name in images_like(any).unwrap_or_default() {
        if needed.iter().all(|spec| spec.unpushed_image() != Some(&name)) {
            // The engine refuses an image that has a container.
            drop(docker(&["rmi", &name]));
        }
    }
}

/// The images of this machine that have the repository of `image`.
fn images_like(image: &str) -> io::Result<Vec<String>> {
    let repository = image.rsplit_once(':').map_or(image, |(repository, _)| repository);
    let names = docker(&["images", "--format", "{{.Repository}}:{{.Tag}}", repository])?;
    Ok(names.lines().map(str::to_owned).collect())
}

fn docker(arguments: &[&str]) -> io::Result<String> {
    let done = Command::new("docker").args(arguments).stdin(Stdio::null()).output();
    checked(&done.map_err(|error| io::Error::other(format!("cannot run `docker`: {error}")))?)
}

fn load(from: &mut dyn io::Read) -> io::Result<()> {
    let mut load = Command::new("docker");
    load.args(["load", "--quiet"]).stdin(Stdio::piped()).stdout(Stdio::null());
    let mut child = load.stderr(Stdio::piped()).spawn()?;
    let copied = child.stdin.take().map(|mut stdin| io::copy(from, &mut stdin)).transpose();
    checked(&child.wait_with_output()?).and(copied).map(drop)
}

fn checked(done: &std::process::Output) -> io::Result<String> {
    if done.status.success() {
        return Ok(String::from_utf8_lossy(&done.stdout).into_owned());
    }
    Err(io::Error::other(String::from_utf8_lossy(&done.stderr).trim().to_owned()))
}
