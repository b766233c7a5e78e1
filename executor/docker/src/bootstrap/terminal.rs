//! Holds a connection to the terminal of each running container that has one.
//!
//! The engine logs only whole lines, so a prompt or a query that is waiting for its answer is visible
//! only to a client that was attached when it was written.

use std::{
    collections::{BTreeMap, VecDeque},
    fs::{self, File, TryLockError},
    io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use executor_docker_engine::{Engine, container::labels, error::EngineError};
use executor_logs::terminal::{Queries, RECENT_MAX, keep_last};
use executor_util::{lock_file, mutex::locked, task};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, ReadHalf, WriteHalf},
    sync::{broadcast, mpsc},
    task::AbortHandle,
};

use super::exec::DETACH_KEYS;
use crate::{
    context::{Container, DockerContext},
    logs::tail::last_bytes,
};

/// The most bytes of one read.
const PIECE: usize = 16 * 1024;
/// The reads that wait for a slow viewer. It then misses the oldest, and the workload goes on.
const BACKLOG_MAX: usize = 256;
/// The answers that wait for a workload that does not read. Further ones are dropped.
const ANSWERS_MAX: usize = 16;

type Connection = TokioIo<Upgraded>;
type Input = tokio::sync::Mutex<WriteHalf<Connection>>;

/// The connections of a provider, by container.
#[derive(Debug, Default)]
pub(crate) struct Terminals(Mutex<BTreeMap<String, Arc<Terminal>>>);

/// One connection. It ends when the workload exits, or when this is dropped.
#[derive(Debug)]
pub(crate) struct Terminal {
    input: Arc<Input>,
    screen: Arc<Mutex<Screen>>,
    /// Viewers with a terminal hold a shared lock on this file. They may be in another process, if
    /// they attached before this driver started.
    viewers_lock: PathBuf,
    reader: AbortHandle,
}

#[derive(Debug)]
struct Screen {
    recent: VecDeque<u8>,
    queries: Queries,
    /// `None` once the connection has ended.
    viewers: Option<broadcast::Sender<Vec<u8>>>,
}

/// The output for one viewer.
pub(super) struct View {
    pub(super) recent: Vec<u8>,
    /// The start of an escape sequence that `live` continues.
    pub(super) unfinished: Vec<u8>,
    pub(super) live: broadcast::Receiver<Vec<u8>>,
}

impl Terminals {
    /// Connects to a container that is about to start, so that no output is missed.
    pub(crate) async fn before_start(&self, provider: &DockerContext, container: &Container) {
        locked(&self.0).remove(&container.id);
        self.keep(provider, container).await;
    }

    /// Connects to `container`, unless there is a connection. The workload runs without one too.
    pub(crate) async fn keep(&self, provider: &DockerContext, container: &Container) {
        // The engine blocks a container whose client does not read, as when a network fails.
        if !provider.engine.host.is_here() || self.get(&container.id).is_some() {
            return;
        }
        match Terminal::connect(provider, container).await {
            Ok(terminal) => {
                locked(&self.0).entry(container.id.clone()).or_insert(terminal);
            }
            Err(error) => {
                tracing::warn!(%error, container = container.name, "cannot connect to a terminal");
            }
        }
    }

    pub(super) fn get(&self, id: &str) -> Option<Arc<Terminal>> {
        let mut all = locked(&self.0);
        all.retain(|_, terminal| !terminal.reader.is_finished());
        all.get(id).cloned()
    }

    pub(crate) fn close(&self) {
        locked(&self.0).clear();
    }
}

impl Terminal {
    pub(super) async fn connect(
        provider: &DockerContext,
        container: &Container,
    ) -> Result<Arc<Self>, EngineError> {
        let limit = Engine::inspect_deadline();
        let connection = provider.engine.attach(&container.id, DETACH_KEYS, limit).await?;
        let (output, input) = tokio::io::split(TokioIo::new(connection));
        let mut recent = VecDeque::new();
        // Some logging drivers cannot be read.
        if container.run.started().is_some()
            && let Ok((logged, _)) = last_bytes(provider, &container.id).await
        {
            keep_last(&mut recent, &logged, RECENT_MAX);
        }
        let viewers = Some(broadcast::Sender::new(BACKLOG_MAX));
        let screen = Arc::new(Mutex::new(Screen { recent, queries: Queries::default(), viewers }));
        let input = Arc::new(Input::new(input));
        let slot = container.labels.get(labels::SLOT).unwrap_or(&container.id);
        let viewers_lock = provider.env.state_dir.join("attached").join(slot);
        let serving = serve(output, Arc::clone(&input), Arc::clone(&screen), viewers_lock.clone());
        let reader = task::spawn(serving).abort_handle();
        Ok(Arc::new(Self { input, screen, viewers_lock, reader }))
    }

    /// Leaves the queries to the caller's terminal, until the file is closed.
    pub(super) fn take_over_queries(&self) -> io::Result<File> {
        self.viewers_lock.parent().map(fs::create_dir_all).transpose()?;
        let file = lock_file::open(&self.viewers_lock)?;
        // Only `has_viewer` takes the exclusive lock, for an instant.
        file.lock_shared()?;
        Ok(file)
    }

    /// `None` if the workload has exited.
    pub(super) fn view(&self) -> Option<View> {
        let screen = locked(&self.screen);
        Some(View {
            live: screen.viewers.as_ref()?.subscribe(),
            recent: screen.recent.iter().copied().collect(),
            unfinished: screen.queries.unfinished().to_vec(),
        })
    }

    pub(super) async fn send(&self, bytes: &[u8]) {
        send(&self.input, bytes).await;
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        self.reader.abort();
    }
}

/// This fails only if the connection has ended, which its output reports.
async fn send(input: &Input, bytes: &[u8]) {
    let mut input = input.lock().await;
    drop(input.write_all(bytes).await);
    drop(input.flush().await);
}

/// Passes output to the viewers and answers its queries, until the connection ends.
async fn serve(
    mut output: ReadHalf<Connection>,
    input: Arc<Input>,
    screen: Arc<Mutex<Screen>>,
    viewers_lock: PathBuf,
) {
    let (answers, mut unsent) = mpsc::channel(ANSWERS_MAX);
    let read = async {
        let mut piece = Vec::with_capacity(PIECE);
        while let Ok(1..) = output.read_buf(&mut piece).await {
            let mut screen = locked(&screen);
            let answer = screen.queries.answer(&piece);
            if !answer.is_empty() && !has_viewer(&viewers_lock) {
                drop(answers.try_send(answer));
            }
            keep_last(&mut screen.recent, &piece, RECENT_MAX);
            if let Some(viewers) = &screen.viewers {
                drop(viewers.send(piece.clone()));
            }
            piece.clear();
        }
    };
    let write = async {
        while let Some(answer) = unsent.recv().await {
            send(&input, &answer).await;
        }
    };
    tokio::select! {
        () = read => {}
        () = write => {}
    }
    locked(&screen).viewers = None;
}

fn has_viewer(lock: &Path) -> bool {
    File::open(lock).is_ok_and(|file| matches!(file.try_lock(), Err(TryLockError::WouldBlock)))
}
