//! Runs the writes of async callers on another thread, in the order in which they were submitted.
//!
//! The order matters because a caller can be cancelled while its write goes on, and that write must
//! not overwrite a later one. A directory has a thread only while it has writes.

use std::{
    collections::{BTreeMap, VecDeque},
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
    pin::Pin,
    sync::{Mutex, mpsc},
    task::{Context, Poll},
    thread,
};

use tokio::sync::oneshot;

use crate::mutex::locked;

type Job = Box<dyn FnOnce() + Send>;

/// The waiting jobs of each directory that has a thread.
static QUEUES: Mutex<BTreeMap<PathBuf, VecDeque<Job>>> = Mutex::new(BTreeMap::new());

/// The result of a submitted write. The write is made even if this is dropped.
#[derive(Debug)]
#[must_use = "a write is durable only once this is ready"]
pub struct Queued<T>(oneshot::Receiver<io::Result<T>>);

impl<T> Queued<T> {
    /// Lets the write finish by itself. A failure is only logged.
    pub fn detach(self) {
        drop(self);
    }

    /// Takes the result if there is one, for a caller that cannot wait.
    pub fn try_take(&mut self) -> Option<io::Result<T>> {
        match self.0.try_recv() {
            Ok(result) => Some(result),
            Err(oneshot::error::TryRecvError::Empty) => None,
            Err(oneshot::error::TryRecvError::Closed) => Some(Err(thread_failed())),
        }
    }
}

impl<T> Future for Queued<T> {
    type Output = io::Result<T>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0)
            .poll(cx)
            .map(|sent| sent.unwrap_or_else(|_closed| Err(thread_failed())))
    }
}

fn thread_failed() -> io::Error {
    io::Error::other("the thread that writes documents has failed")
}

pub(super) fn submit<T: Send + 'static>(
    dir: &Path,
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Queued<T> {
    let (sender, receiver) = oneshot::channel();
    let mut queues = locked(&QUEUES);
    if !queues.contains_key(dir) {
        let dir = dir.to_owned();
        let spawned =
            thread::Builder::new().name("documents".to_owned()).spawn(move || serve(&dir));
        if let Err(error) = spawned {
            drop(sender.send(Err(error)));
            return Queued(receiver);
        }
    }
    queues.entry(dir.to_owned()).or_default().push_back(Box::new(move || {
        let result = work().inspect_err(|error| tracing::debug!(%error, "cannot write a document"));
        drop(sender.send(result));
    }));
    Queued(receiver)
}

/// Drops `signal` once the jobs that `dir` has now are done. Without any, that is at once.
fn drop_when_done(dir: &Path, signal: impl Send + 'static) {
    if let Some(queue) = locked(&QUEUES).get_mut(dir) {
        queue.push_back(Box::new(move || drop(signal)));
    }
}

pub(super) async fn flush(dir: &Path) {
    let (signal, done) = oneshot::channel::<()>();
    drop_when_done(dir, signal);
    let _closed = done.await;
}

pub(super) fn flush_blocking(dir: &Path) {
    let (signal, done) = mpsc::channel::<()>();
    drop_when_done(dir, signal);
    let _closed = done.recv();
}

fn serve(dir: &Path) {
    while let Some(job) = next(dir) {
        // After a panic its caller gets an error, and the other jobs still run.
        drop(catch_unwind(AssertUnwindSafe(job)));
    }
}

fn next(dir: &Path) -> Option<Job> {
    let mut queues = locked(&QUEUES);
    let job = queues.get_mut(dir)?.pop_front();
    if job.is_none() {
        queues.remove(dir);
    }
    job
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::documents::Documents;

    #[tokio::test]
    async fn stalled_write_blocks_no_caller_and_is_not_overtaken() {
        let dir = tempfile::tempdir().unwrap();
        let documents = Documents::files(&dir.path().join("one"));
        let (resume, stall) = mpsc::channel();
        let cancelled = documents.submit(move |documents| {
            stall.recv().map_err(io::Error::other).and_then(|()| documents.put("a", b"old"))
        });
        drop(cancelled);
        let mut later = documents.put_async("a", b"new");
        Documents::files(&dir.path().join("other")).put_async("a", b"").await.unwrap();
        assert!(later.try_take().is_none());

        resume.send(()).unwrap();
        documents.flush().await;
        later.try_take().unwrap().unwrap();
        assert_eq!(documents.get("a").unwrap().unwrap(), b"new");
    }

    #[tokio::test]
    async fn failed_write_is_reported_and_the_next_one_is_made() {
        let dir = tempfile::tempdir().unwrap();
        let documents = Documents::files(dir.path());
        documents.put_async("a", b"file").detach();
        assert!(documents.put_async("a/b", b"").await.is_err());
        assert!(documents.submit::<()>(|_| panic!("a bug")).await.is_err());
        documents.remove_async("a").detach();
        documents.flush_blocking();
        assert_eq!(documents.get("a").unwrap(), None);
    }
}
