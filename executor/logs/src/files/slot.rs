//! Sends the log files of one slot in time order, and follows them across replacements.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use executor_output::{Archive, SETUP_LOG, next_check};
use executor_plugin::{AccessError, LogChunk, LogRequest, LogSender};
use reconciler_model::tree::CollectTree as _;

use super::cursor::{Cursor, unrotated};

/// Files are listed at every check for this long after their directory has changed.
const SETTLING: Duration = Duration::from_secs(2);
/// Otherwise they are listed at this interval, because that is slow for a large fleet.
const LISTING_PERIOD: Duration = Duration::from_secs(10);

/// One log of one attempt.
struct Source {
    attempt: u32,
    stream: String,
    cursor: Cursor,
    is_ended: bool,
    /// A chunk that was read, with the numbers of its bytes and later writes that were sent.
    head: Option<(LogChunk, usize, usize)>,
}

/// The logs of a slot that are being read.
#[derive(Default)]
pub struct SlotFiles(Vec<Source>);

/// Serves `request` from the slot's archive in `state_dir` and the files that `list` returns. Each
/// attempt must have its own directory, whose name ends in its ordinal.
pub async fn send_files(
    state_dir: &Path,
    list: impl Fn() -> Vec<PathBuf>,
    request: &LogRequest,
    sink: &LogSender,
) -> Result<(), AccessError> {
    let archive = Archive::new(state_dir, &request.slot);
    let find = || {
        let mut current = list();
        current.retain(|path| !path.starts_with(archive.dir()));
        let mut saved = archive.paths();
        // While an attempt is being archived, its files are in both places.
        saved.retain(|old| current.iter().all(|path| identity(path) != identity(old)));
        (saved, current)
    };
    let (mut files, (saved, current)) = (SlotFiles::default(), find());
    // The output of `boot.setup` belongs to no attempt.
    let has_attempt = current.iter().any(|path| !path.ends_with(SETUP_LOG));
    let mut skipped = files.add_saved(&saved, has_attempt, request);
    if !request.previous {
        files.add(&current, !request.follow, request.tail, request.since);
    }
    files.send(request.by_source, sink).await?;
    let (mut listed, mut known) = (Instant::now(), current);
    while request.follow && sink.send(LogChunk::caught_up()).await.is_ok() {
        next_check().await;
        let mut dirs: Vec<_> = known.iter().filter_map(|path| path.parent()).collect();
        dirs.dedup();
        let has_changed = |dir: &Path| {
            let age = fs::metadata(dir).ok().and_then(|it| it.modified().ok()?.elapsed().ok());
            age.is_none_or(|age| age < listed.elapsed() + SETTLING)
        };
        if dirs.is_empty()
            || listed.elapsed() > LISTING_PERIOD
            || dirs.into_iter().chain([state_dir]).any(has_changed)
        {
            let (mut saved, current) = find();
            skipped.retain(|old| saved.iter().any(|path| identity(path) == *old));
            saved.retain(|path| !skipped.contains(&identity(path)));
            // One listing can miss a file that is being rotated.
            files.retain(&[known.as_slice(), &saved, &current].concat());
            files.add(&saved, true, None, request.since);
            files.add(&current, false, None, request.since);
            (listed, known) = (Instant::now(), current);
        }
        files.send(false, sink).await?;
    }
    Ok(())
}

/// The attempt and the stream of a log, which stay the same when it is rotated or archived.
pub fn identity(path: &Path) -> (u32, String) {
    let ordinal = || path.parent()?.extension()?.to_str()?.parse().ok();
    let log = unrotated(path);
    (ordinal().unwrap_or(0), log.file_stem().unwrap_or_default().to_string_lossy().into_owned())
}

impl SlotFiles {
    /// Adds those of the archived logs that `request` asks for, and returns the others.
    pub fn add_saved(
        &mut self,
        saved: &[PathBuf],
        has_current: bool,
        request: &LogRequest,
    ) -> BTreeSet<(u32, String)> {
        let newest = saved.last().map(|path| identity(path).0).filter(|_| !has_current);
        let all = request.previous || (request.follow && request.since.is_some());
        let (wanted, others): (Vec<_>, Vec<_>) =
            saved.iter().cloned().partition(|path| all || Some(identity(path).0) == newest);
        self.add(&wanted, true, request.tail, request.since);
        others.iter().map(|path| identity(path)).collect_tree()
    }

    /// Adds logs. For one that is already being read, only its path and state are updated.
    pub fn add(
        &mut self,
        paths: &[PathBuf],
        is_finished: bool,
        tail: Option<usize>,
        since: Option<i64>,
    ) {
        for path in paths {
            let ((attempt, stream), path) = (identity(path), unrotated(path));
            let known = self.0.iter_mut().find(|it| it.attempt == attempt && it.stream == stream);
            if let Some(source) = known {
                (source.cursor.path, source.cursor.is_final) = (path, is_finished);
            } else {
                let mut cursor = Cursor::new(path, tail, since);
                cursor.is_final = is_finished;
                self.0.push(Source { attempt, stream, cursor, is_ended: false, head: None });
            }
        }
    }

    /// Forgets all logs but `paths`: a new node in the same slot may use their names again.
    fn retain(&mut self, paths: &[PathBuf]) {
        let kept: BTreeSet<_> = paths.iter().map(|path| identity(path)).collect_tree();
        self.0.retain(|it| kept.contains(&(it.attempt, it.stream.clone())));
    }

    /// Sends what the logs have now. Stops early if `sink` is closed.
    pub async fn send(&mut self, by_source: bool, sink: &LogSender) -> Result<(), AccessError> {
        let mut has_sent = true;
        // A source that floods never runs out, so the others are checked again after each chunk.
        while std::mem::take(&mut has_sent) {
            self.0.iter_mut().try_for_each(Source::fill)?;
            loop {
                let heads = self.0.iter().enumerate();
                let mut heads = heads.filter_map(|(at, it)| Some((it.next_time()?, at)));
                let first = if by_source { heads.next() } else { heads.clone().min() };
                let others = heads.filter(|head| !by_source && Some(*head) != first);
                let until = others.min().map_or(i64::MAX, |(time, _)| time);
                let Some(source) = first.and_then(|(_, at)| self.0.get_mut(at)) else { break };
                let Some(chunk) = source.take(until) else { break };
                if sink.send(chunk).await.is_err() {
                    return Ok(());
                }
                has_sent = true;
                if source.head.is_none() {
                    break;
                }
            }
        }
        Ok(())
    }
}

impl Source {
    fn fill(&mut self) -> Result<(), AccessError> {
        if self.head.is_some() || self.is_ended {
            return Ok(());
        }
        let read = self.cursor.read().map_err(|error| {
            AccessError::failed(format_args!("cannot read {}: {error}", self.cursor.path.display()))
        })?;
        self.is_ended = read.is_none() && self.cursor.is_final;
        let end = || LogChunk { is_last: true, time: i64::MIN, ..LogChunk::default() };
        self.head = read.or_else(|| self.is_ended.then(end)).map(|chunk| {
            let (stream, place) = (self.stream.clone(), self.cursor.path.display().to_string());
            (LogChunk { attempt: self.attempt, stream, place, ..chunk }, 0, 0)
        });
        Ok(())
    }

    fn next_time(&self) -> Option<i64> {
        self.head.as_ref().map(|(chunk, ..)| chunk.time)
    }

    /// Takes the next write, and the following ones up to the time `until`.
    fn take(&mut self, until: i64) -> Option<LogChunk> {
        let (chunk, from, writes) = self.head.as_mut()?;
        let later = chunk.later.get(*writes..)?;
        let count = later.iter().take_while(|(_, time)| *time <= until).count();
        let next = later.get(count).copied();
        if next.is_none() && *from == 0 {
            return self.head.take().map(|(chunk, ..)| chunk);
        }
        let to = next.map_or(chunk.bytes.len(), |(at, _)| at);
        let part = LogChunk {
            later: later.iter().take(count).map(|(at, time)| (at - *from, *time)).collect(),
            place: chunk.place.clone(),
            start: std::mem::take(&mut chunk.start),
            ..LogChunk::new(
                self.attempt,
                &self.stream,
                chunk.time,
                chunk.bytes.get(*from..to)?.to_vec(),
            )
        };
        match next {
            Some((_, time)) => (chunk.time, *from, *writes) = (time, to, *writes + count + 1),
            None => self.head = None,
        }
        Some(part)
    }
}
