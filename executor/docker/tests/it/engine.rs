//! Access to the local Docker Engine, a test image that needs no registry, and direct Docker calls.
//!
//! Without an engine the tests are reported as skipped. In CI that is a failure.

use std::{collections::HashMap, fs, os::unix::fs::symlink, path::Path, process::Command};

use bollard::{
    Docker,
    models::ContainerSummary,
    query_parameters::{
        CreateImageOptions, ListContainersOptions, ListVolumesOptions, RemoveContainerOptions,
    },
};
use futures_util::StreamExt as _;

/// The test image: a static busybox with a link for each applet.
pub(crate) const IMAGE: &str = "levelhead-test/busybox:1";
/// The path in Debian's `busybox-static` package.
const BUSYBOX: &str = "/bin/busybox";
const SOCKET: &str = "/var/run/docker.sock";
/// Held while checking for the image and importing it. A second import would move the tag under a
/// running test.
static LOADING: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// Connects and ensures that the test image exists. Skips the test and returns `None` if that
/// fails.
pub(crate) async fn engine() -> Option<Docker> {
    if std::env::var_os("DOCKER_HOST").is_none() && !Path::new(SOCKET).exists() {
        executor_testing::skip::missing("a Docker Engine");
        return None;
    }
    match prepared().await {
        Ok(docker) => Some(docker),
        Err(why) => {
            executor_testing::skip::missing(&format!(
                "a Docker Engine with the test image ({why})"
            ));
            None
        }
    }
}

async fn prepared() -> Result<Docker, String> {
    let docker = Docker::connect_with_defaults().map_err(|error| error.to_string())?;
    let old = bollard::ClientVersion { major_version: 1, minor_version: 41 };
    let docker = match docker.version().await {
        Ok(_) => docker,
        Err(_) => {
            Docker::connect_with_unix(SOCKET, 120, &old).map_err(|error| error.to_string())?
        }
    };
    docker.ping().await.map_err(|error| format!("the Docker Engine does not respond: {error}"))?;
    let _guard = LOADING.lock().await;
    if docker.inspect_image(IMAGE).await.is_err() {
        load(&docker, IMAGE).await?;
    }
    Ok(docker)
}

/// Imports an image that contains only the local static busybox.
pub(crate) async fn load(docker: &Docker, image: &str) -> Result<(), String> {
    let to_text = |error: std::io::Error| error.to_string();
    let busybox =
        fs::read(BUSYBOX).map_err(|_missing| "busybox-static is not installed".to_owned())?;
    if wants_interpreter(&busybox) {
        return Err(format!("{BUSYBOX} is not static: install busybox-static"));
    }
    let root = tempfile::tempdir().map_err(to_text)?;
    let bin = root.path().join("bin");
    for dir in ["bin", "etc", "tmp", "data"] {
        fs::create_dir(root.path().join(dir)).map_err(to_text)?;
    }
    fs::copy(BUSYBOX, bin.join("busybox")).map_err(to_text)?;
    let names = Command::new(BUSYBOX).arg("--list").output().map_err(to_text)?;
    for name in String::from_utf8_lossy(&names.stdout).lines().filter(|name| *name != "busybox") {
        symlink("busybox", bin.join(name)).map_err(to_text)?;
    }
    // Include the image's name, so that images with different names get different IDs.
    fs::write(root.path().join("etc/image"), image).map_err(to_text)?;
    let tar = Command::new("tar").arg("-C").arg(root.path()).args(["-c", "."]).output();
    let tar = tar.map_err(to_text)?.stdout;
    let (repo, tag) = image.split_once(':').expect("an image with a tag");
    let options = CreateImageOptions {
        from_src: Some("-".to_owned()),
        repo: Some(repo.to_owned()),
        tag: Some(tag.to_owned()),
        ..CreateImageOptions::default()
    };
    let mut steps = docker.create_image(Some(options), Some(bollard::body_full(tar.into())), None);
    while let Some(step) = steps.next().await {
        step.map_err(|error| error.to_string())?;
    }
    Ok(())
}

/// True for a 64-bit ELF program that needs a dynamic loader, which the image does not have.
fn wants_interpreter(program: &[u8]) -> bool {
    let number = |at: usize, len: usize| {
        let bytes = program.get(at..at + len).unwrap_or_default();
        bytes.iter().rev().fold(0_usize, |sum, byte| sum << 8 | usize::from(*byte))
    };
    let (first, size, count) = (number(0x20, 8), number(0x36, 2), number(0x38, 2));
    (0..count).any(|nth| number(first + nth * size, 4) == 3)
}

/// All containers of a run, including stopped ones.
pub(crate) async fn containers(docker: &Docker, run: &str) -> Vec<ContainerSummary> {
    let filters = HashMap::from([("label".to_owned(), vec![format!("levelhead.run={run}")])]);
    let options = ListContainersOptions { all: true, filters: Some(filters), ..Default::default() };
    docker.list_containers(Some(options)).await.unwrap()
}

/// The names of all volumes of a run.
pub(crate) async fn volumes(docker: &Docker, run: &str) -> Vec<String> {
    let filters = HashMap::from([("label".to_owned(), vec![format!("levelhead.run={run}")])]);
    let options = ListVolumesOptions { filters: Some(filters) };
    let found = docker.list_volumes(Some(options)).await.unwrap().volumes.unwrap_or_default();
    found.into_iter().map(|volume| volume.name).collect()
}

/// Removes a container as `docker rm -f` does.
pub(crate) async fn remove(docker: &Docker, id: &str) {
    let options = RemoveContainerOptions { force: true, v: true, link: false };
    docker.remove_container(id, Some(options)).await.unwrap();
}

/// Makes an image with `VOLUME /cache`, and returns its name.
pub(crate) async fn image_with_a_volume(docker: &Docker, tag: &str) -> String {
    use bollard::{models, query_parameters as query};
    let body = models::ContainerCreateBody {
        image: Some(IMAGE.to_owned()),
        cmd: Some(vec!["true".to_owned()]),
        ..Default::default()
    };
    let made = docker.create_container(None::<query::CreateContainerOptions>, body).await.unwrap();
    let repo = "levelhead-test/volume";
    let options = query::CommitContainerOptions {
        container: Some(made.id.clone()),
        repo: Some(repo.to_owned()),
        tag: Some(tag.to_owned()),
        changes: Some("VOLUME /cache".to_owned()),
        ..Default::default()
    };
    docker.commit_container(options, models::ContainerConfig::default()).await.unwrap();
    remove(docker, &made.id).await;
    format!("{repo}:{tag}")
}
