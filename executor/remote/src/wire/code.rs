//! Both ends of sending a snapshot or a built image, without the parts that the receiver has.
//!
//! Either side of a call may send a snapshot. An image takes a whole call, whose caller sends it.

use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, Weak},
};

use executor_plugin::{ImageLoader, Stage, StageSink};
use executor_source::{Store, image::Saved, pack};
use executor_util::task::spawn_blocking;
use reconciler_model::effect::EffectFailure;
use serde::{Deserialize, Serialize};
use tokio::sync::{Mutex, mpsc};

use super::{
    peer::{Incoming, Receiver, Sender},
    transfer::{self, TransferError, receive_json, send_json},
};

/// The parts of a snapshot that its receiver wants.
#[derive(Clone, Copy)]
pub enum Parts {
    /// Enough to compare it with another snapshot.
    ListOnly,
    ListAndFiles,
}

/// The receiver's reply to the list of a snapshot.
#[derive(Serialize, Deserialize)]
#[serde(transparent)]
struct MissingFiles {
    positions: Vec<usize>,
}

/// The layers that the receiver of an image has.
#[derive(Serialize, Deserialize)]
#[serde(transparent)]
struct KnownLayers {
    /// Those of each image, from the bottom up.
    by_image: Vec<Vec<String>>,
}

/// Sends the list of the snapshot `id`, and then the files that the receiver asks for.
pub async fn send_snapshot(
    to: &Sender,
    from: &mut Receiver,
    store: &Store,
    id: &str,
    report: &StageSink,
) -> Result<(), TransferError> {
    let listing = {
        let store = store.clone();
        let id = id.to_owned();
        blocking(move || pack::write_list(&store, &id))
    };
    let (snapshot, list) = listing.await?;
    transfer::send(list.as_slice(), to).await?;
    let missing: MissingFiles = receive_json(from).await?;
    let store = store.clone();
    let progress = progress(report);
    transfer::send_from(to, move |out| {
        pack::write_files(&store, (&snapshot, &missing.positions), out, progress)
    })
    .await
}

/// The other end of [`send_snapshot`].
pub async fn receive_snapshot(
    to: &Sender,
    from: &mut Receiver,
    store: &Store,
    id: &str,
    parts: Parts,
) -> Result<(), TransferError> {
    let mut list = Vec::new();
    transfer::receive(from, &mut list).await?;
    let snapshot = pack::read_list(&list)?;
    let _writing = store.begin_writing().map_err(TransferError::Local)?;
    let positions = match parts {
        Parts::ListOnly => Vec::new(),
        Parts::ListAndFiles => store.missing(&snapshot),
    };
    let missing = MissingFiles { positions };
    send_json(to, &missing).await?;
    let store = store.clone();
    let id = id.to_owned();
    transfer::receive_into(from, move |files| {
        pack::read_files(&store, &id, (&snapshot, &missing.positions), files)
    })
    .await
}

/// Sends an image from this machine's engine.
pub struct ImageUpload<'a> {
    store: &'a Store,
    image: &'a str,
    report: &'a StageSink,
    /// The archive, if it was last sent without some layers.
    sent_in_part: Option<Arc<Saved>>,
}

impl<'a> ImageUpload<'a> {
    pub const fn new(store: &'a Store, image: &'a str, report: &'a StageSink) -> Self {
        Self { store, image, report, sent_in_part: None }
    }

    /// True if another call is due after a refusal, which then sends all layers. Not every image
    /// store accepts an archive without some.
    pub const fn may_retry(&self) -> bool {
        self.sent_in_part.is_some()
    }

    /// Sends the layers that the receiver lacks. One that has the image ends the call early.
    pub async fn send(&mut self, to: &Sender, from: &mut Receiver) -> Result<(), TransferError> {
        if let Incoming::End(end) = from.next().await? {
            from.early_end = Some(end);
            return Ok(());
        }
        let known: KnownLayers = receive_json(from).await?;
        let progress = progress(self.report);
        if let Some(saved) = self.sent_in_part.take() {
            return transfer::send_from(to, move |out| saved.write(0, out, progress)).await;
        }
        let saved = save(self.store, self.image).await?;
        let omitted = saved.shared_with(&known.by_image);
        let archive = Arc::clone(&saved);
        transfer::send_from(to, move |out| archive.write(omitted, out, progress)).await?;
        if omitted > 0 {
            self.sent_in_part = Some(saved);
        }
        Ok(())
    }
}

/// The other end of [`ImageUpload::send`]. The call must end after it.
pub async fn receive_image(
    to: &Sender,
    from: &mut Receiver,
    engine: &dyn ImageLoader,
    image: &str,
) -> Result<(), TransferError> {
    if engine.has(image).await? {
        return Ok(());
    }
    let known = KnownLayers { by_image: engine.layers().await? };
    to.note(&())?;
    send_json(to, &known).await?;
    let (chunks, archive) = mpsc::channel(transfer::QUEUED);
    let (received, loaded) =
        tokio::join!(transfer::receive_chunks(from, chunks), engine.load(archive));
    received?;
    loaded?;
    if engine.has(image).await? {
        return Ok(());
    }
    Err(TransferError::Local(io::Error::other("the engine did not load the image")))
}

/// A failure of the receiver's engine.
impl From<EffectFailure> for TransferError {
    fn from(failure: EffectFailure) -> Self {
        Self::Local(io::Error::other(failure.message.to_string()))
    }
}

/// Saves `image` once for all the machines that are getting it at the same time.
async fn save(store: &Store, image: &str) -> Result<Arc<Saved>, TransferError> {
    static SAVED: Mutex<BTreeMap<String, Weak<Saved>>> = Mutex::const_new(BTreeMap::new());
    let mut all = SAVED.lock().await;
    all.retain(|_, saved| saved.strong_count() > 0);
    if let Some(saved) = all.get(image).and_then(Weak::upgrade) {
        return Ok(saved);
    }
    let store = store.clone();
    let name = image.to_owned();
    let saved = Arc::new(blocking(move || Saved::new(&store, &name)).await?);
    all.insert(image.to_owned(), Arc::downgrade(&saved));
    Ok(saved)
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, TransferError> {
    let result = spawn_blocking(work).await.unwrap_or_else(|panic| Err(panic.into()));
    result.map_err(TransferError::Local)
}

fn progress(report: &StageSink) -> impl Fn(u64, u64) + use<> {
    let report = Arc::clone(report);
    move |done, total| report(Stage::Sending { done, total })
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use executor_plugin::BoxFuture;

    use super::*;
    use crate::wire::transfer::tests::open_call;

    type Reply<'a, T> = BoxFuture<'a, Result<T, EffectFailure>>;

    /// An engine that loads only the archive `whole`.
    #[derive(Default)]
    struct StrictEngine {
        has_image: AtomicBool,
    }

    impl ImageLoader for StrictEngine {
        fn has<'a>(&'a self, _image: &'a str) -> Reply<'a, bool> {
            Box::pin(async { Ok(self.has_image.load(Ordering::Relaxed)) })
        }

        fn layers(&self) -> Reply<'_, Vec<Vec<String>>> {
            Box::pin(async { Ok(vec![vec!["base".to_owned()]]) })
        }

        fn load(&self, mut archive: mpsc::Receiver<Vec<u8>>) -> Reply<'_, ()> {
            Box::pin(async move {
                self.has_image.store(archive.recv().await.unwrap() == b"whole", Ordering::Relaxed);
                Ok(())
            })
        }

        fn untag_others<'a>(&'a self, _repository: &'a str, _keep: &'a [String]) -> Reply<'a, ()> {
            unreachable!("a transfer removes no image")
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_image_arrives_in_the_released_messages_and_counts_only_if_the_engine_has_it() {
        for (archive, is_loaded) in [("whole", true), ("partial", false)] {
            let (mut near, mut far) = open_call().await;
            let sending = async {
                for expected in ["", r#"[["base"]]"#, ""] {
                    let Ok(Incoming::Item(value, payload)) = near.receiver.next().await else {
                        panic!("the call has ended");
                    };
                    assert!(value.is_null());
                    assert_eq!(payload, expected.as_bytes());
                }
                near.sender.item((), archive.as_bytes()).await.unwrap();
                near.sender.item((), &[]).await.unwrap();
            };
            let engine = StrictEngine::default();
            let receiving = receive_image(&far.sender, &mut far.receiver, &engine, "app:1");
            let both = async { tokio::join!(sending, receiving) };
            let limit = std::time::Duration::from_mins(1);
            let ((), received) = tokio::time::timeout(limit, both).await.unwrap();
            assert_eq!(received.is_ok(), is_loaded, "{archive}");
        }
    }
}
