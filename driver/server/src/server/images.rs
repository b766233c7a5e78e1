//! The run's built images in the server's engine.
//!
//! The driver passes them on to its hosts with `docker save`, so they must be in the engine that
//! the `docker` command uses.

use std::{
    collections::BTreeMap,
    io::{self, Write as _},
    path::Path,
    process::{Command, Output, Stdio},
};

use executor_plugin::{BoxFuture, ImageLoader};
use executor_remote::wire::{calls::not_begun, code};
use executor_util::task::spawn_blocking;
use reconciler_core::{
    desired::{ClusterShape, NodeSpec},
    effect::{EffectFailure, FailureClass},
};
use tokio::sync::mpsc;
use tracing::debug;

use crate::{
    error::{Outcome, ServerError},
    journal::{read_json, write_json},
    wire::Call,
};

/// In a command's directory: the second name of each image that it has brought.
const HELD: &str = "images.json";

/// Receives `image`, unless the engine has it.
pub(super) fn receive(call: &mut Call, image: &str) -> Outcome {
    let earlier = list(repository_of(image)).map_err(ServerError::NoDocker)?;
    call.transfer("load the image on the driver's server", async |to, from| {
        code::receive_image(to, from, &DockerCommand { earlier }, image).await
    })
}

/// Gives `image` a second name for the command in `dir`. A deploy that has its turn first removes the
/// names that it does not know.
pub(super) fn hold(dir: &Path, image: &str) -> Outcome {
    let tag = image.rsplit_once(':').map_or(image, |(_, tag)| tag);
    let name = format!("{}-waiting:{tag}-{}", repository_of(image), std::process::id());
    let mut all = held(dir);
    all.insert(image.to_owned(), name.clone());
    write_json(&dir.join(HELD), &all)?;
    Ok(docker(&["tag", image, &name]).map(drop).map_err(ServerError::NoDocker)?)
}

/// Gives the held images their own names back.
pub(super) fn restore(dir: &Path) {
    for (image, name) in held(dir) {
        if let Err(error) = docker(&["tag", &name, &image]) {
            debug!(%error, image, "cannot name an image again");
        }
    }
}

pub(super) fn release(dir: &Path) {
    for name in held(dir).values() {
        if let Err(error) = docker(&["rmi", name]) {
            debug!(%error, name, "an image keeps its second name");
        }
    }
}

fn held(dir: &Path) -> BTreeMap<String, String> {
    read_json(&dir.join(HELD)).ok().flatten().unwrap_or_default()
}

/// Removes the run's tags from the built images that none of `needed` has.
pub(super) fn remove_others(needed: &[&NodeSpec]) {
    let keep: Vec<_> =
        needed.iter().filter_map(|spec| spec.unpushed_image()).map(str::to_owned).collect();
    let Some(image) = keep.first() else { return };
    if let Err(error) = untag_others(repository_of(image), &keep) {
        debug!(%error, "cannot list old images");
    }
}

/// The built images of the run that the engine has.
pub(super) fn of_run(live: &ClusterShape) -> Vec<String> {
    let Some(image) = live.needed_specs().find_map(|spec| spec.unpushed_image()) else {
        return Vec::new();
    };
    list(repository_of(image)).unwrap_or_else(|error| {
        debug!(%error, "cannot list the run's images");
        Vec::new()
    })
}

pub(super) fn remove(image: &str) -> io::Result<()> {
    docker(&["rmi", image]).map(drop)
}

/// Only a load runs beside a transfer, so the other methods may block.
struct DockerCommand {
    /// The run's images before this transfer.
    earlier: Vec<String>,
}

type Reply<'a, T> = BoxFuture<'a, Result<T, EffectFailure>>;

impl ImageLoader for DockerCommand {
    fn has<'a>(&'a self, image: &'a str) -> Reply<'a, bool> {
        Box::pin(async move {
            // The containerd store accepts an archive without some layers, and then reports none.
            Ok(layers_of(image).is_ok_and(|layers| !layers.is_empty()))
        })
    }

    fn layers(&self) -> Reply<'_, Vec<Vec<String>>> {
        Box::pin(async move {
            let mut all = Vec::new();
            if self.earlier.is_empty()
                || engine_info().is_ok_and(|info| hides_missing_layers(&info))
            {
                return Ok(all);
            }
            for image in &self.earlier {
                match layers_of(image) {
                    Ok(layers) => all.push(layers),
                    Err(error) => debug!(%error, image, "cannot reuse the layers of an image"),
                }
            }
            Ok(all)
        })
    }

    fn load(&self, archive: mpsc::Receiver<Vec<u8>>) -> Reply<'_, ()> {
        Box::pin(async { spawn_blocking(|| load(archive)).await.map_err(failed)?.map_err(failed) })
    }

    fn untag_others<'a>(&'a self, repository: &'a str, keep: &'a [String]) -> Reply<'a, ()> {
        Box::pin(async move { untag_others(repository, keep).map_err(failed) })
    }
}

fn failed(error: impl std::fmt::Display) -> EffectFailure {
    not_begun(FailureClass::Unavailable, error)
}

fn engine_info() -> io::Result<String> {
    docker(&["info", "--format", "{{.ServerVersion}} {{.DriverStatus}}"])
}

/// An older engine with the containerd store reports an image without some layers as complete, and
/// then cannot save it.
fn hides_missing_layers(info: &str) -> bool {
    let major = info.split('.').next().and_then(|major| major.parse::<u32>().ok());
    info.contains("io.containerd.snapshotter") && major.is_some_and(|major| major < 28)
}

fn repository_of(image: &str) -> &str {
    image.rsplit_once(':').map_or(image, |(repository, _tag)| repository)
}

fn list(repository: &str) -> io::Result<Vec<String>> {
    let names = docker(&["images", "--format", "{{.Repository}}:{{.Tag}}", repository])?;
    Ok(names.lines().map(str::to_owned).collect())
}

fn layers_of(image: &str) -> io::Result<Vec<String>> {
    let json = docker(&["image", "inspect", "--format", "{{json .RootFS.Layers}}", image])?;
    Ok(serde_json::from_str(&json)?)
}

fn untag_others(repository: &str, keep: &[String]) -> io::Result<()> {
    for image in list(repository)?.iter().filter(|image| !keep.contains(image)) {
        // The engine refuses an image that has a container.
        if let Err(error) = docker(&["rmi", image]) {
            debug!(%error, image, "keeping an old image");
        }
    }
    Ok(())
}

fn load(mut archive: mpsc::Receiver<Vec<u8>>) -> io::Result<()> {
    let mut command = Command::new("docker");
    command.args(["load", "--quiet"]).stdin(Stdio::piped()).stdout(Stdio::null());
    let mut child = command.stderr(Stdio::piped()).spawn()?;
    let mut stdin = child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
    let mut chunks = std::iter::from_fn(|| archive.blocking_recv());
    let copied = chunks.try_for_each(|chunk| stdin.write_all(&chunk));
    drop(stdin);
    // The command's own message explains a broken pipe.
    stdout_of(&child.wait_with_output()?)?;
    copied
}

fn docker(arguments: &[&str]) -> io::Result<String> {
    match Command::new("docker").args(arguments).stdin(Stdio::null()).output() {
        Ok(output) => stdout_of(&output),
        Err(error) => Err(io::Error::other(format!("cannot run `docker`: {error}"))),
    }
}

fn stdout_of(output: &Output) -> io::Result<String> {
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    Err(io::Error::other(String::from_utf8_lossy(&output.stderr).trim().to_owned()))
}

#[cfg(test)]
mod tests {
    use super::hides_missing_layers;

    #[test]
    fn only_an_older_engine_with_the_containerd_store_gets_all_layers() {
        assert!(hides_missing_layers("26.1.5+dfsg1 [[driver-type io.containerd.snapshotter.v1]]"));
        assert!(!hides_missing_layers("28.5.2 [[driver-type io.containerd.snapshotter.v1]]"));
        assert!(!hides_missing_layers("26.1.5+dfsg1 [[Backing Filesystem extfs]]"));
    }
}
