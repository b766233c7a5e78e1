//! Links a file of a container to the volume that keeps it, right before the container starts.
//!
//! A mount of the file itself would not do: `SQLite` writes its log beside the file that a link leads to.

use std::{io, path::Path, time::Instant};

use bollard::{Docker, body_full, query_parameters::UploadToContainerOptions};
use executor_docker_engine::{Engine, error::Problem};
use reconciler_model::desired::NodeSpec;

pub(crate) async fn upload(
    engine: &Engine,
    spec: &NodeSpec,
    container: &str,
    limit: Instant,
) -> Result<(), Problem> {
    for mount in spec.volume_mounts() {
        let (Some(file), Some(volume)) = (&mount.file, &mount.path) else { continue };
        let bytes = archive(file, volume).map_err(|error| Problem::Invalid(error.to_string()))?;

        // Without this, the link would replace a directory of the same name.
        let options = UploadToContainerOptions {
            path: "/".to_owned(),
            no_overwrite_dir_non_dir: Some("true".to_owned()),
            ..Default::default()
        };
        let upload = |client: Docker| async move {
            client.upload_to_container(container, Some(options), body_full(bytes.into())).await
        };
        engine.call(limit, upload).await.map_err(|error| {
            Problem::Workload(format!("cannot link {file} to the volume `{}`: {error}", mount.name))
        })?;
    }
    Ok(())
}

fn archive(file: &str, volume: &str) -> io::Result<Vec<u8>> {
    let target = Path::new(volume).join(Path::new(file).file_name().unwrap_or_default());
    let mut header = tar::Header::new_gnu();
    header.set_entry_type(tar::EntryType::Symlink);
    header.set_size(0);
    header.set_mode(0o777);
    header.set_uid(0);
    header.set_gid(0);

    let mut archive = tar::Builder::new(Vec::new());
    archive.append_link(&mut header, file.trim_start_matches('/'), target)?;
    archive.into_inner()
}
