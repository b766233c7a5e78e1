//! Copies secrets and configs into a container as files, right before it starts.
//!
//! They go through the engine's archive endpoint, so they reach a remote engine too and are never
//! written on this machine. That endpoint cannot write to a read-only root or to a tmpfs, and a
//! secret must not end up in a bind mount or in kept data. In those cases the file's directory gets
//! a volume that is removed with the attempt.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::Path,
    time::Instant,
};

use bollard::{Docker, body_full, query_parameters::UploadToContainerOptions};
use executor_docker_engine::{
    container::node_data::{NodeData, normalized},
    error::Problem,
};
use executor_docker_storage::written::SECRET_MODE;
use executor_secret::Missing;
use reconciler_model::{
    desired::{ContainerSettings, NodeSpec},
    effect::NodeRequest,
};

use crate::{
    config::{options::Options, volumes::Volume},
    context::DockerContext,
};

/// The volumes that the secret files of `spec` need.
pub(crate) fn volumes(
    options: &Options,
    spec: &NodeSpec,
    data: Option<&NodeData>,
) -> Result<Vec<Volume>, Problem> {
    let settings = spec.container();
    let of_provider = options.volumes.iter().map(|it| &it.path);
    let of_provider = of_provider.chain(options.binds.iter().map(|it| &it.path));
    let mut mounted: Vec<_> = of_provider.map(|path| normalized(path)).collect();
    mounted.extend(settings.mounts.into_keys());
    mounted.extend(spec.volume_mounts().into_iter().filter_map(|mount| mount.path));
    mounted.extend(data.into_iter().flat_map(NodeData::mounts).filter_map(|mount| mount.target));
    let read_only = settings.read_only.unwrap_or(options.read_only);
    let mut dirs = BTreeSet::new();
    for file in settings.secret_files.keys().chain(settings.configs.keys()) {
        if !read_only && !mounted.iter().any(|path| Path::new(file).starts_with(path)) {
            continue;
        }
        let (dir, _) = split(file);
        if dir == "/" || mounted.iter().any(|path| path == dir || path == file) {
            return Err(Problem::Invalid(format!(
                "the file {file} cannot be directly in a mount or a read-only root; give it \
                 a directory of its own, such as /run/secrets"
            )));
        }
        dirs.insert(dir.to_owned());
    }
    let volume = |(nth, path)| Volume {
        name: format!("secrets.{nth}"),
        path,
        keep: false,
        read_only: false,
    };
    Ok(dirs.into_iter().enumerate().map(volume).collect())
}

/// Writes the current values of the secret files and configs of `spec` into `container`.
pub(crate) async fn upload(
    provider: &DockerContext,
    (NodeRequest { spec, revision, .. }, data): (&NodeRequest, Option<&NodeData>),
    container: &str,
    limit: Instant,
) -> Result<(), Problem> {
    let ContainerSettings { secret_files, mut configs, .. } = spec.container();
    if secret_files.is_empty() && configs.is_empty() {
        return Ok(());
    }
    let unreadable = |missing: Vec<Missing>| Problem::Secrets(Missing::summary(&missing));
    let files =
        provider.env.secrets.of(*revision).resolve_files(secret_files).map_err(unreadable)?;
    if !configs.is_empty() {
        let secrets = provider.env.secrets.of(*revision).resolve(&spec.boot).map_err(unreadable)?;
        for text in configs.values_mut() {
            *text = super::settings::with_secrets(text, &secrets);
        }
    }
    let files = files.iter().map(|(file, secret)| (file, secret.expose()));
    let volumes = volumes(&provider.options, spec, data)?;
    let mut by_root = BTreeMap::<&str, Vec<(&str, &str)>>::new();
    for (file, content) in files.chain(configs.iter().map(|(file, text)| (file, text.as_str()))) {
        let (dir, name) = split(file);
        let has_volume = volumes.iter().any(|volume| volume.path == dir);
        let (root, rest) =
            if has_volume { (dir, name) } else { ("/", file.trim_start_matches('/')) };
        by_root.entry(root).or_default().push((rest, content));
    }
    for (root, files) in by_root {
        let bytes = archive(&files).map_err(|error| Problem::Invalid(error.to_string()))?;
        // Without this, a file would replace a directory of the same name.
        let no_overwrite_dir_non_dir = Some("true".to_owned());
        let options = UploadToContainerOptions {
            path: root.to_owned(),
            no_overwrite_dir_non_dir,
            ..Default::default()
        };
        let upload = |client: Docker| async move {
            client.upload_to_container(container, Some(options), body_full(bytes.into())).await
        };
        provider.engine.call(limit, upload).await.map_err(|error| {
            Problem::Workload(format!("cannot copy the secret files into the container: {error}"))
        })?;
    }
    Ok(())
}

fn archive(files: &[(&str, &str)]) -> io::Result<Vec<u8>> {
    let mut archive = tar::Builder::new(Vec::new());
    for (path, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(SECRET_MODE);
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs());
        archive.append_data(&mut header, path, content.as_bytes())?;
    }
    archive.into_inner()
}

/// The directory and the name of a file.
fn split(path: &str) -> (&str, &str) {
    let (dir, name) = path.rsplit_once('/').unwrap_or_default();
    (if dir.is_empty() { "/" } else { dir }, name)
}
