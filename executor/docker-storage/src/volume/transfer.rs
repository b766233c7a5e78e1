//! Copies the content of a volume through the engine's archive endpoints.
//!
//! They work on containers, so the volume is mounted in one that is never started. Its image is
//! empty and is imported on the spot, so nothing is pulled.

use std::{
    io::{self, BufWriter, Cursor, Read, Write},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use bollard::{
    Docker, body_full, body_stream,
    errors::Error,
    models::{ContainerCreateBody, HostConfig, Mount},
    query_parameters::{
        CreateContainerOptions, CreateImageOptions, DownloadFromContainerOptions,
        RemoveContainerOptions, RemoveImageOptions, UploadToContainerOptions,
    },
};
use executor_docker_engine::{Engine, error::EngineError};
use executor_volume::{
    FileProperty, Volume,
    archive::{
        item::{BLOCK, Item, Kind, Sink, Source},
        tar_stream::read_tar,
    },
    backend::Part,
    losses::Losses,
};
use futures_util::{Stream, StreamExt as _, TryStreamExt as _};
use hyper::body::Bytes;
use tokio::{runtime::Handle, sync::mpsc};

use super::{
    named::{engine_name, wait},
    node::mount_of,
};
use crate::written::engine_error;

/// The directory of the container at which the volume is mounted.
const ROOT: &str = "volume";
const REPOSITORY: &str = "levelhead-transfer";
/// The longest wait for one response or one piece of a stream. Deleting many files is slow.
const TIMEOUT: Duration = Duration::from_mins(10);
/// The size of the pieces of an upload, and the number that may be queued.
const PIECE: usize = 256 * 1024;
const PIECES: usize = 4;

pub(crate) fn deadline() -> Instant {
    Instant::now() + TIMEOUT
}

/// One task at a time works on a volume for each of these, so each needs only one container.
#[derive(Clone, Copy)]
pub(crate) enum Purpose {
    /// A backup, a restore or a move.
    Command,
    /// Giving it the files that containers wrote.
    Seed,
    /// Reading those from a slot's volume.
    SeedSource,
    /// Giving it the files of an image.
    Refresh,
    /// Reading those.
    Image,
}

impl Purpose {
    pub(super) const ALL: [Self; 5] =
        [Self::Command, Self::Seed, Self::SeedSource, Self::Refresh, Self::Image];

    pub(super) fn tag(self, volume: &Volume) -> String {
        let word = match self {
            Self::Command => "transfer",
            Self::Seed => "seed",
            Self::SeedSource => "source",
            Self::Refresh => "refresh",
            Self::Image => "image",
        };
        format!("{}-{word}-{}", volume.run, volume.name)
    }
}

/// The name of the container.
fn name(tag: &str) -> String {
    format!("levelhead-{tag}")
}

/// True if `container` exists only to copy the content of `volume`.
pub(super) fn is_for(volume: &Volume, container: &str) -> bool {
    Purpose::ALL.iter().any(|purpose| name(&purpose.tag(volume)) == container)
}

pub(super) async fn unless_absent<T>(
    removal: impl Future<Output = Result<T, EngineError>>,
) -> Result<(), EngineError> {
    // tidy: reads the messages of the Docker Engine
    match removal.await {
        Err(error) if !error.is_absence() && !error.message().contains("image not known") => {
            Err(error)
        }
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Removes the container and its image, also those of a command that was killed.
pub(super) fn clean_up(engine: &Engine, tag: &str) -> io::Result<()> {
    let name = name(tag);
    let image = format!("{REPOSITORY}:{tag}");
    let options = Some(RemoveContainerOptions { force: true, v: true, link: false });
    let remove = |client: Docker| async move { client.remove_container(&name, options).await };
    wait(unless_absent(engine.call(deadline(), remove)))?;
    let remove = |client: Docker| async move {
        client.remove_image(&image, None::<RemoveImageOptions>, None).await
    };
    wait(unless_absent(engine.call(deadline(), remove)))
}

/// A container with one volume. It is removed when this is dropped.
pub(crate) struct Transfer<'a> {
    engine: &'a Engine,
    tag: String,
}

impl<'a> Transfer<'a> {
    pub(super) fn open(engine: &'a Engine, part: Part<'a>) -> io::Result<Self> {
        Self::of(engine, part.volume, Purpose::Command, engine_name(part))
    }

    /// Opens the engine's volume `source` on behalf of `volume`.
    pub(crate) fn of(
        engine: &'a Engine,
        volume: &Volume,
        purpose: Purpose,
        source: String,
    ) -> io::Result<Self> {
        if wait(engine.is_podman())? {
            return Err(io::Error::other(
                "Podman's API does not keep the owners of files, so its volumes cannot be copied; use `podman volume export` and `podman volume import`",
            ));
        }
        let tag = purpose.tag(volume);
        clean_up(engine, &tag)?;
        let transfer = Self { engine, tag: tag.clone() };
        let options = CreateImageOptions {
            from_src: Some("-".to_owned()),
            repo: Some(REPOSITORY.to_owned()),
            tag: Some(tag.clone()),
            ..Default::default()
        };
        let import = |client: Docker| async move {
            let empty = body_full(vec![0; 2 * BLOCK].into());
            client.create_image(Some(options), Some(empty), None).try_collect::<Vec<_>>().await
        };
        wait(engine.call(deadline(), import))?;
        let mount = mount_of(source, format!("/{ROOT}"), false, false);
        transfer.create(format!("{REPOSITORY}:{tag}"), vec![mount])?;
        Ok(transfer)
    }

    /// Opens the files of `image` on behalf of `volume`.
    pub(crate) fn of_image(engine: &'a Engine, volume: &Volume, image: &str) -> io::Result<Self> {
        let transfer = Self { engine, tag: Purpose::Image.tag(volume) };
        clean_up(engine, &transfer.tag)?;
        transfer.create(image.to_owned(), Vec::new())?;
        Ok(transfer)
    }

    fn create(&self, image: String, mounts: Vec<Mount>) -> io::Result<()> {
        let body = ContainerCreateBody {
            image: Some(image),
            cmd: Some(vec!["never-started".to_owned()]),
            host_config: Some(HostConfig {
                mounts: Some(mounts),
                network_mode: Some("none".to_owned()),
                ..Default::default()
            }),
            ..Default::default()
        };
        let options =
            Some(CreateContainerOptions { name: Some(name(&self.tag)), ..Default::default() });
        let create = |client: Docker| async move { client.create_container(options, body).await };
        wait(Box::pin(self.engine.call(deadline(), create))).map(drop)
    }

    /// Passes the content of `folder` to `sink`, if the image has it.
    pub(crate) fn download_folder(&self, folder: &str, sink: Sink<'_>) -> io::Result<()> {
        let top = Path::new(Path::new(folder).file_name().unwrap_or_default());
        let mut below = |entry: &Item, data: &mut dyn Read| sink(&entry.below(top)?, data);
        match download(self.engine, &name(&self.tag), &format!("{folder}/"), &mut below, |_| ()) {
            Err(error) if engine_error(&error).is_some_and(EngineError::is_absence) => Ok(()),
            result => result,
        }
    }

    pub(crate) fn download(&self, sink: Sink<'_>, losses: &mut Losses) -> io::Result<()> {
        // Of the extended attributes, the engine sends only capabilities.
        losses.hide(&[FileProperty::Holes, FileProperty::ExtendedAttributes, FileProperty::Acls]);
        let mut below =
            |entry: &Item, data: &mut dyn Read| sink(&entry.below(Path::new(ROOT))?, data);
        download(self.engine, &name(&self.tag), &format!("/{ROOT}"), &mut below, |device| {
            losses.add(FileProperty::SpecialFiles, device.strip_prefix(ROOT).unwrap_or(device));
        })
    }

    /// The top directory of the volume, as the engine sees it.
    pub(super) fn root(&self) -> io::Result<Item> {
        let mut root = None;
        let mut take_first = |item: &Item, _: &mut dyn Read| {
            root = Some(item.clone());
            Err(io::Error::other("only the first entry is needed"))
        };
        let ended = self.download(&mut take_first, &mut Losses::default());
        root.ok_or_else(|| ended.err().unwrap_or_else(|| io::ErrorKind::UnexpectedEof.into()))
    }

    pub(crate) fn is_empty(&self) -> io::Result<bool> {
        let mut has_entry = false;
        let mut note = |item: &Item, _: &mut dyn Read| {
            has_entry = !item.path.as_os_str().is_empty();
            if has_entry { Err(io::Error::other("only one entry is needed")) } else { Ok(()) }
        };
        let ended = self.download(&mut note, &mut Losses::default());
        if has_entry { Ok(false) } else { ended.map(|()| true) }
    }

    /// Empties the volume.
    ///
    /// The API cannot delete files, but an uploaded file replaces a directory of its name. The engine
    /// deletes the directory's content, and then fails at the mount point itself.
    pub(super) fn clear(&self) -> io::Result<()> {
        let file = Item::new("".into(), Kind::File(0));
        let failure = self.upload(&|sink| sink(&file, &mut io::empty())).err();
        let mut check =
            |item: &Item, _: &mut dyn Read| match (item.path.as_os_str().is_empty(), &failure) {
                (true, _) => Ok(()),
                (false, Some(why)) => {
                    Err(io::Error::other(format!("cannot empty the volume: {why}")))
                }
                (false, None) => Err(io::Error::other("the engine did not empty the volume")),
            };
        self.download(&mut check, &mut Losses::default())
    }

    /// Deletes files. The engine does that to make room for a link, and then fails to find the link's target.
    pub(crate) fn delete(&self, files: &[PathBuf]) -> io::Result<()> {
        let mut failure = None;
        for file in files {
            let link = Item::new(file.clone(), Kind::HardLink(file.clone()));
            failure = self.upload(&|sink| sink(&link, &mut io::empty())).err();
        }
        let Some(why) = failure else { return Ok(()) };
        let mut check = |item: &Item, _: &mut dyn Read| {
            if files.contains(&item.path) {
                return Err(io::Error::other(format!(
                    "cannot delete {}: {why}",
                    item.path.display()
                )));
            }
            Ok(())
        };
        self.download(&mut check, &mut Losses::default())
    }

    /// Adds `content` to the volume. Unpacking it in the parent also sets the owner of the root.
    pub(crate) fn upload(&self, content: Source<'_>) -> io::Result<()> {
        let client = wait(self.engine.client())?;
        let name = name(&self.tag);
        let (sender, mut pieces) = mpsc::channel(PIECES);
        let request = Handle::current().spawn(async move {
            let options = UploadToContainerOptions { path: "/".to_owned(), ..Default::default() };
            let body = body_stream(futures_util::stream::poll_fn(move |cx| pieces.poll_recv(cx)));
            client.upload_to_container(&name, Some(options), body).await
        });
        let mut tar = tar::Builder::new(BufWriter::with_capacity(PIECE, Upload(sender)));
        let sent = content(&mut |item, data| item.append_filled(&mut tar, Path::new(ROOT), data));
        // This ends the stream, also after a failure.
        let ended = tar.into_inner().and_then(|mut rest| rest.flush());
        let response = Handle::current().block_on(request)?;
        let response = response.map_err(|error| io::Error::other(EngineError::from(error)));
        match sent.and(ended) {
            // The engine stopped reading, and its response says why.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => response.and(Err(error)),
            sent => sent.and(response),
        }
    }
}

impl Drop for Transfer<'_> {
    fn drop(&mut self) {
        if let Err(error) = clean_up(self.engine, &self.tag) {
            tracing::warn!(container = name(&self.tag), %error, "cannot remove a container");
        }
    }
}

/// Passes the file or tree at `path` in a container to `sink`, and its devices to `left_out`.
pub(crate) fn download(
    engine: &Engine,
    container: &str,
    path: &str,
    sink: Sink<'_>,
    mut left_out: impl FnMut(&Path),
) -> io::Result<()> {
    let options = Some(DownloadFromContainerOptions { path: path.to_owned() });
    let client = wait(engine.client())?;
    let pieces = Box::pin(client.download_from_container(container, options));
    read_tar(&mut Download { pieces, piece: Cursor::default() }, sink, |device| {
        left_out(device);
        Ok(())
    })
}

struct Download<S> {
    pieces: S,
    piece: Cursor<Bytes>,
}

impl<S: Stream<Item = Result<Bytes, Error>> + Unpin> Read for Download<S> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = self.piece.read(buffer)?;
            if count > 0 || buffer.is_empty() {
                return Ok(count);
            }
            let next = wait(async {
                let next = tokio::time::timeout(TIMEOUT, self.pieces.next()).await;
                Ok(next.map_err(|_late| EngineError::TimedOut)?.transpose()?)
            })?;
            let Some(next) = next else { return Ok(0) };
            self.piece = Cursor::new(next);
        }
    }
}

struct Upload(mpsc::Sender<Bytes>);

impl Write for Upload {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let sent = self.0.blocking_send(Bytes::copy_from_slice(bytes));
        sent.map(|()| bytes.len()).map_err(|_closed| io::ErrorKind::BrokenPipe.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
