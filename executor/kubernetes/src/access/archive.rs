//! Copies the output of a container to the state directory, because it is deleted with its Pod.

use std::{
    collections::VecDeque,
    fs::{self, File},
    io::{self, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
    time::Duration,
};

use executor_logs::filter_once;
use executor_output::{Archive, time_entry, times_file};
use executor_plugin::LogChunk;
use executor_util::task::spawn_blocking;
use reconciler_model::effect::ExitStatus;
use tokio::time::timeout;

use super::logs::{self, timed};
use crate::{
    api::{client::Lines, objects::Pod},
    context::Cluster,
    lease::identity::Identity,
    names,
    pod::state::Run,
};

/// The longest time that a silent kubelet may delay an effect.
const PATIENCE: Duration = Duration::from_secs(10);
/// The assumed length of a short line, from which follows the number of lines to ask for.
const BYTES_PER_LINE: u64 = 32;

/// The last `log_max_bytes` of one container's output.
#[derive(Default)]
pub(crate) struct Capture {
    source: Option<Lines>,
    /// Names the container, so that its output is saved once.
    id: String,
    lines: VecDeque<(i64, Vec<u8>)>,
    bytes: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    SoFar,
    Followed,
    BeforeRestart,
}

impl Capture {
    /// Reads what a container has written so far.
    pub(crate) async fn whole(cluster: &Cluster, pod: &Pod, container: &str) -> Self {
        let mut capture = Self::default();
        capture.request(cluster, pod, container, Part::SoFar).await;
        capture
    }

    /// Reads the output of the workload that the kubelet has since restarted.
    pub(crate) async fn before_restart(cluster: &Cluster, pod: &Pod) -> Self {
        let mut capture = Self::default();
        capture.request(cluster, pod, names::NODE, Part::BeforeRestart).await;
        capture
    }

    /// Drops the lines that `earlier` has too. While a container waits for its restart, the kubelet
    /// gives the same output as the current and as the previous one.
    pub(crate) fn drop_lines_of(&mut self, earlier: &Self) {
        if let Some((end, _)) = earlier.lines.back() {
            self.lines.retain(|(time, _)| time > end);
        }
    }

    /// Saves the output of a workload that has succeeded. Its Pod stays, until the cluster removes it.
    pub(crate) async fn keep_if_done(cluster: &Cluster, pod: &Pod) {
        let is_done = !pod.heals()
            && matches!(pod.run(names::NODE), Run::Ended { status: ExitStatus::Code(0), .. });
        if let Some(identity) = Identity::of(&pod.metadata).filter(|_| is_done)
            && !Self::is_saved(cluster, pod)
        {
            Self::whole(cluster, pod, names::NODE).await.save(cluster, &identity, "stdout").await;
        }
    }

    /// True if the state directory has the output of the workload of `pod`.
    pub(super) fn is_saved(cluster: &Cluster, pod: &Pod) -> bool {
        Identity::of(&pod.metadata).is_some_and(|Identity { slot, ordinal, .. }| {
            let dir =
                Archive::new(&cluster.env.state_dir, &slot).dir().join(format!("{slot}.{ordinal}"));
            dir.join(format!("{}.{}.saved", pod.metadata.uid, names::NODE)).exists()
        })
    }

    /// Reads the output of a container that has ended, or begins to follow one that runs.
    pub(crate) async fn open(&mut self, cluster: &Cluster, pod: &Pod, container: &str) {
        let part = if pod.run(container) == Run::Running { Part::Followed } else { Part::SoFar };
        self.request(cluster, pod, container, part).await;
    }

    async fn request(&mut self, cluster: &Cluster, pod: &Pod, container: &str, part: Part) {
        let (follow, previous) = (part == Part::Followed, part == Part::BeforeRestart);
        let lines = cluster.options.log_max_bytes / BYTES_PER_LINE;
        let query = format!("follow={follow}&previous={previous}&tailLines={lines}");
        self.id =
            format!("{}.{container}{}", pod.metadata.uid, if previous { ".before" } else { "" });
        let opened =
            timeout(PATIENCE, logs::open(cluster, &pod.metadata.name, container, &query)).await;
        self.source = opened.ok().and_then(Result::ok);
        if !follow {
            drop(timeout(PATIENCE, self.read(cluster)).await);
        }
    }

    /// Reads while `work` runs, and then the rest.
    pub(crate) async fn during<T>(
        &mut self,
        cluster: &Cluster,
        work: impl Future<Output = T>,
    ) -> T {
        let mut work = Box::pin(work);
        let result = tokio::select! {
            result = &mut work => result,
            () = self.read(cluster) => work.await,
        };
        drop(timeout(PATIENCE, self.read(cluster)).await);
        result
    }

    async fn read(&mut self, cluster: &Cluster) {
        while let Some(source) = &mut self.source {
            let Ok(Some(line)) = source.next().await else { break };
            // A line without a time is an error message of the kubelet.
            let Some((nanos, text)) = timed(&line) else { continue };
            self.bytes += text.len() as u64;
            self.lines.push_back((nanos / 1_000, text.to_vec()));
            while self.bytes > cluster.options.log_max_bytes && self.lines.len() > 1 {
                self.bytes -= self.lines.pop_front().map_or(0, |(_, text)| text.len() as u64);
            }
        }
        self.source = None;
    }

    /// Appends the output to the attempt's log for `stream`, without the secrets that are known. A
    /// failure is only logged.
    pub(crate) async fn save(self, cluster: &Cluster, identity: &Identity, stream: &str) {
        let Self { id, lines, .. } = self;
        if lines.is_empty() {
            return;
        }
        let (slot, ordinal, name) =
            (identity.slot.clone(), identity.ordinal, format!("{stream}.log"));
        let (env, max) = (cluster.env.clone(), cluster.options.log_max_bytes);
        let write = move || {
            let archive = Archive::new(&env.state_dir, &slot);
            let dir = archive.dir().join(format!("{slot}.{ordinal}"));
            if !dir.exists() {
                archive.add(ordinal, |_| Ok(()))?;
            }
            match File::create_new(dir.join(format!("{id}.saved"))) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => return Ok(()),
                created => drop(created?),
            }
            let mut chunk = LogChunk::default();
            for (time, text) in lines {
                chunk.later.push((chunk.bytes.len(), time));
                chunk.bytes.extend(text);
            }
            let runs = filter_once(slot, chunk, env.secrets);
            append(&dir.join(name), runs.iter().map(|run| (run.time(), run.text())), max)
        };
        let written = spawn_blocking(write).await;
        if let Err(error) = written.unwrap_or_else(|panic| Err(io::Error::other(panic))) {
            tracing::warn!(%error, slot = %identity.slot, "cannot keep the output of a pod");
        }
    }
}

/// Appends to a log and to its times. A log that has reached `max` bytes starts again.
fn append<'a>(path: &Path, runs: impl Iterator<Item = (i64, &'a str)>, max: u64) -> io::Result<()> {
    let before = fs::metadata(path).map(|file| file.len()).ok().filter(|len| *len < max);
    let (mut text, mut times) = (Vec::new(), Vec::new());
    for (time, run) in runs {
        times.extend(time_entry(before.unwrap_or(0) + text.len() as u64, time));
        text.extend_from_slice(run.as_bytes());
    }
    let mut options = File::options();
    options
        .create(true)
        .write(true)
        .append(before.is_some())
        .truncate(before.is_none())
        .mode(0o600);
    options.open(times_file(path))?.write_all(&times)?;
    options.open(path)?.write_all(&text)
}

#[cfg(test)]
mod tests {
    use super::Capture;

    fn written_at(times: &[i64]) -> Capture {
        let lines = times.iter().map(|time| (*time, b"line\n".to_vec())).collect();
        Capture { lines, ..Capture::default() }
    }

    #[test]
    fn output_that_is_both_current_and_previous_is_kept_once() {
        for (previous, left) in [(&[][..], 2), (&[1, 2], 2), (&[3, 4], 0)] {
            let mut current = written_at(&[3, 4]);
            current.drop_lines_of(&written_at(previous));
            assert_eq!(current.lines.len(), left, "{previous:?}");
        }
    }
}
