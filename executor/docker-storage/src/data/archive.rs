//! Reads and writes the content of a volume through the engine's archive endpoints, which need no
//! running container.

use std::time::Instant;

use bollard::{
    Docker, body_full,
    query_parameters::{DownloadFromContainerOptions, UploadToContainerOptions},
};
use executor_docker_engine::{container::node_data::DATA_MOUNT, error::EngineError};
use futures_util::TryStreamExt as _;

use crate::Storage;

/// The size of a tar header.
const BLOCK: usize = 512;
/// The archive of an empty volume is shorter than this, padding included.
const EMPTY_LEN_MAX: usize = 32 * BLOCK;
/// The offset of the entry type in a tar header, and the type of a directory.
const TYPE: usize = 156;
const DIRECTORY: u8 = b'5';

/// True if the volume at `path` holds nothing, or only the empty directory of `{data}`.
pub(super) async fn is_empty(
    storage: &Storage,
    container: &str,
    path: &str,
    limit: Instant,
) -> Result<bool, EngineError> {
    let options = DownloadFromContainerOptions { path: path.to_owned() };
    let start = |client: Docker| async move {
        let mut archive = std::pin::pin!(client.download_from_container(container, Some(options)));
        let mut bytes = Vec::new();
        while bytes.len() <= EMPTY_LEN_MAX
            && let Some(piece) = archive.try_next().await?
        {
            bytes.extend_from_slice(&piece);
        }
        Ok(bytes)
    };
    let bytes = storage.engine.call(limit, start).await?;
    Ok(has_only_directories(&bytes, if path == DATA_MOUNT { 2 } else { 1 }))
}

/// True for a complete archive of at least one and at most `most` directories.
fn has_only_directories(archive: &[u8], most: usize) -> bool {
    let is_directory = |block: &&[u8]| block.get(TYPE) == Some(&DIRECTORY);
    let count = archive.chunks(BLOCK).take_while(is_directory).count();
    let end = archive.get(count * BLOCK..).unwrap_or_default();
    (1..=most).contains(&count) && end.len() >= 2 * BLOCK && end.iter().all(|byte| *byte == 0)
}

/// Creates the directory of `{data}` so that `user`, as the engine spells it, can write to it.
pub(super) async fn create_data_dir(
    storage: &Storage,
    container: &str,
    user: Option<&str>,
    limit: Instant,
) -> Result<(), EngineError> {
    let options = UploadToContainerOptions { path: DATA_MOUNT.to_owned(), ..Default::default() };
    let archive = body_full(data_dir_archive(user).into());
    let upload = |client: Docker| async move {
        client.upload_to_container(container, Some(options), archive).await
    };
    storage.engine.call(limit, upload).await
}

/// A tar archive with the one directory `data`.
fn data_dir_archive(user: Option<&str>) -> Vec<u8> {
    let user = user.unwrap_or_default();
    let (name, group) = user.split_once(':').unwrap_or((user, "0"));
    // A header has room for seven octal digits.
    let id = |text: &str| text.parse::<u32>().ok().filter(|id| *id <= 0o7_777_777);
    let (mode, uid) = match name {
        "" | "root" => (0o755, 0),
        // Only the container can resolve a name.
        name => id(name).map_or((0o777, 0), |uid| (0o700, uid)),
    };
    let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
    let gid = id(group).unwrap_or(0);
    // Name, mode, owner, group, size, time, a blank checksum and the type; then no link name, and
    // the format.
    let mut header = format!(
        "{:\0<100}{mode:07o}\0{uid:07o}\0{gid:07o}\0{:011o}\0{now:011o}\0{:8}5{:\0<100}ustar\x0000",
        "data/", 0, "", ""
    );
    let checksum: u32 = header.bytes().map(u32::from).sum();
    header.replace_range(TYPE - 8..TYPE, &format!("{checksum:06o}\0 "));
    let mut archive = header.into_bytes();
    archive.resize(3 * BLOCK, 0);
    archive
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_truncated_or_unexpected_archive_is_never_taken_for_empty() {
        let one = data_dir_archive(None);
        assert!(has_only_directories(&one, 1));
        let two = [&one[..BLOCK], &one].concat();
        assert!(has_only_directories(&two, 2));
        let mut file = two.clone();
        file[BLOCK + TYPE] = b'0';
        for archive in [&two[..], &file, &one[..BLOCK], &one[BLOCK..], &[]] {
            assert!(!has_only_directories(archive, 1));
        }
        assert!(!has_only_directories(&file, 2));
    }
}
