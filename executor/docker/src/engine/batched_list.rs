//! Batches concurrent listings of single attempts.
//!
//! An engine scans all its containers for each listing, so inspecting a fleet node by node would
//! take quadratic time. Callers that arrive during a listing share the next one, so no result is
//! older than its request.

use std::time::{Duration, Instant};

use bollard::models::ContainerSummary;
use executor_docker_engine::{
    container::{labels, listed::ListedContainer},
    error::EngineError,
};
use executor_util::mutex::locked;
use reconciler_model::id::Uuid;

use crate::context::DockerContext;

/// After a listing, the engine gets a pause of the same length, so that listings take at most half
/// its time. This caps the pause, because stops and destroys wait for listings.
const PAUSE_MAX: Duration = Duration::from_millis(500);

impl DockerContext {
    /// Lists the containers of an attempt: its node and its helpers.
    ///
    /// # Cancel safety
    /// Dropping the future does not affect other callers: the next one makes the request instead.
    pub(crate) async fn of_attempt(
        &self,
        run: Uuid,
        attempt: Uuid,
        limit: Instant,
    ) -> Result<Vec<ListedContainer>, EngineError> {
        let batch = self.list_batcher.join(run, attempt);
        let until = tokio::time::Instant::from_std(limit);
        let turn = tokio::time::timeout_at(until, self.list_batcher.turn.lock()).await;
        let mut turn = turn.map_err(|_late| EngineError::TimedOut)?;
        if let Some(found) = batch.found.get() {
            drop(turn);
            return of(attempt, found.as_ref().map_err(Clone::clone)?);
        }
        // Callers that arrive during the pause join this batch.
        if let Some(free_at) = *turn {
            tokio::time::sleep_until(free_at.min(until)).await;
        }
        self.list_batcher.close(&batch);
        let started = tokio::time::Instant::now();
        let alone = locked(&batch.attempts).len() == 1;
        let of_run = [(labels::RUN, run.to_string())];
        let found = if alone {
            let [of_run] = of_run;
            self.engine.summaries([of_run, (labels::ATTEMPT, attempt.to_string())], limit).await
        } else {
            self.engine.summaries(of_run, limit).await
        };
        *turn = Some(tokio::time::Instant::now() + started.elapsed().min(PAUSE_MAX));
        // One caller's timeout must not fail the others, so it is not shared.
        let found = match found {
            Err(EngineError::TimedOut) => return Err(EngineError::TimedOut),
            found => batch.found.get_or_init(|| found),
        };
        drop(turn);
        of(attempt, found.as_ref().map_err(Clone::clone)?)
    }
}

/// Selects the containers of an attempt. A malformed entry of another attempt is ignored.
fn of(attempt: Uuid, found: &[ContainerSummary]) -> Result<Vec<ListedContainer>, EngineError> {
    let attempt = attempt.to_string();
    let label = |one: &ContainerSummary, name| one.labels.as_ref()?.get(name).cloned();
    // An entry without labels is not ours if it has a name that does not mention the attempt.
    let has_labels = |one: &ContainerSummary| label(one, labels::RUN).is_some();
    let may_be_ours = |one: &ContainerSummary| {
        one.names.as_ref().is_none_or(|names| names.iter().any(|name| name.contains(&attempt)))
    };
    let is_garbage = !found.is_empty() && !found.iter().any(has_labels);
    if is_garbage || found.iter().any(|one| !has_labels(one) && may_be_ours(one)) {
        let why = "the listing contains a container without the requested label".to_owned();
        return Err(EngineError::BadResponse(why));
    }
    let its = found.iter().filter(|one| label(one, labels::ATTEMPT).as_ref() == Some(&attempt));
    its.cloned().map(ListedContainer::of).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use super::*;

    /// A malformed entry affects only its own attempt.
    #[test]
    fn each_attempt_gets_its_own() {
        let summary = |id: Option<&str>, attempt: u8| ContainerSummary {
            id: id.map(str::to_owned),
            labels: Some(HashMap::from([
                (labels::RUN.to_owned(), "a run".to_owned()),
                (labels::ATTEMPT.to_owned(), Uuid::from_bytes([attempt; 16]).to_string()),
            ])),
            ..ContainerSummary::default()
        };
        let found = [summary(Some("a"), 1), summary(None, 2), summary(Some("b"), 1)];
        let ids = |attempt: u8| {
            let found = of(Uuid::from_bytes([attempt; 16]), &found)?;
            Ok::<Vec<String>, EngineError>(found.into_iter().map(|one| one.id).collect())
        };
        assert_eq!(ids(1), Ok(vec!["a".to_owned(), "b".to_owned()]));
        assert!(matches!(ids(2), Err(EngineError::BadResponse(_))));
        assert_eq!(ids(3), Ok(Vec::new()));
        let bare = ContainerSummary { labels: None, ..summary(Some("a"), 1) };
        assert!(
            of(Uuid::from_bytes([1; 16]), &[bare]).is_err(),
            "the entry does not match the filter"
        );
    }
}
