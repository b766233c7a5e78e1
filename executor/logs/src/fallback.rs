//! Other ways to the output of a provider that does not implement `logs`.

use std::{
    collections::VecDeque,
    sync::{Mutex, PoisonError},
    time::{Duration, SystemTime},
};

use executor_output::{micros, next_check};
use executor_plugin::{
    AccessError, ChunkStart, LogChunk, LogRequest, LogSender, OutputRequest, ProviderEnv,
    ProviderFactory, ProviderOptions,
};

use super::send_files;

/// Agents report new output no more often than this.
const AGENT_PERIOD: Duration = Duration::from_secs(1);
/// The number of chunks that are kept for a slow reader, since a factory cannot be paused.
const QUEUE_MAX: usize = 4_096;

/// Reads a slot's output through [`ProviderFactory::log_paths`] or [`ProviderFactory::output`].
///
/// # Errors
/// Returns [`AccessError::Unsupported`] if neither has any.
pub async fn from_factory(
    (factory, options, env): (&dyn ProviderFactory, &ProviderOptions, &ProviderEnv),
    request: &LogRequest,
    sink: &LogSender,
) -> Result<(), AccessError> {
    let list = || factory.log_paths(env, &request.slot);
    if request.previous || !list().is_empty() {
        return send_files(&env.state_dir, list, request, sink).await;
    }
    let queue = Mutex::new(VecDeque::new());
    let locked = || queue.lock().unwrap_or_else(PoisonError::into_inner);
    let mut push = |source: &str, bytes: &[u8]| {
        let chunk = LogChunk::new(0, source, micros(SystemTime::now()), bytes.to_vec());
        let mut queue = locked();
        let mut start = ChunkStart::Continues;
        if request.follow && queue.len() >= QUEUE_MAX {
            (*queue, start) = (VecDeque::new(), ChunkStart::Lost);
        }
        queue.push_back(LogChunk { place: source.to_owned(), start, ..chunk });
    };
    let LogRequest { run, slot, tail, follow, .. } = request;
    let lines = tail.unwrap_or(usize::MAX);
    let output = OutputRequest { options, place: env, run: *run, slot, lines, follow: *follow };
    let (mut output, mut outcome) =
        (factory.output(output, &mut push), Err(AccessError::Unsupported));
    loop {
        let ended = tokio::select! {
            result = &mut output => Some(result),
            () = next_check() => None,
        };
        let chunks = std::mem::take(&mut *locked());
        for chunk in chunks {
            outcome = Ok(());
            drop(sink.send(chunk).await);
        }
        if let Some(result) = ended {
            return result.map_err(AccessError::Failed).and(outcome);
        }
    }
}

/// Reads a slot's output from its agent. `fetch` returns the attempt and its last lines, or `None`
/// while no agent is connected. Lines get the time at which they are first seen.
pub async fn from_tail<F>(fetch: impl Fn() -> F, request: &LogRequest, sink: &LogSender)
where
    F: Future<Output = Option<(u32, Vec<String>)>>,
{
    let (mut known, mut most) = ((0, Vec::new()), request.tail);
    if request.previous {
        return;
    }
    loop {
        if let Some((attempt, lines)) = fetch().await {
            let seen = if attempt == known.0 { overlap(&known.1, &lines) } else { 0 };
            let unwanted = lines.len().saturating_sub(most.unwrap_or(usize::MAX));
            let new = lines.iter().skip(seen.max(unwanted));
            let bytes = new.flat_map(|line| line.bytes().chain([b'\n'])).collect();
            let chunk = LogChunk::new(attempt, "output", micros(SystemTime::now()), bytes);
            drop(
                sink.send(LogChunk { place: format!("agent of {}", request.slot), ..chunk }).await,
            );
            known = (attempt, lines);
        }
        if !request.follow || sink.send(LogChunk::caught_up()).await.is_err() {
            return;
        }
        most = None;
        tokio::time::sleep(AGENT_PERIOD).await;
    }
}

/// The length of the longest suffix of `known` that is a prefix of `lines`.
fn overlap(known: &[String], lines: &[String]) -> usize {
    let most = known.len().min(lines.len());
    let is_same = |n: &usize| known.ends_with(lines.get(..*n).unwrap_or_default());
    (0..=most).rev().find(is_same).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlap_counts_lines_already_printed() {
        let lines = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        for (known, now, same) in [
            ("a b c", "a b c", 3),
            ("a b c", "b c d", 2),
            ("a b c", "x y", 0),
            ("a a", "a a a", 2),
            ("c", "a b c", 0),
        ] {
            assert_eq!(overlap(&lines(known), &lines(now)), same, "{known} then {now}");
        }
        assert_eq!(overlap(&[], &lines("a")), 0);
    }
}
