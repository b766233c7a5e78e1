//! Listings of single attempts, shared by those who ask at the same time.
//!
//! An engine goes through all of its containers for each listing, so a fleet that is looked at node by node would cost
//! the square of its size. Who asks while a listing is under way waits for the next one, together with everybody else
//! who does: what one is shown was so after it asked.

use std::time::{Duration, Instant};

use bollard::models::ContainerSummary;
use reconciler_core::id::Uuid;

use crate::provider::{
    common::mutex::locked,
    docker::{
        context::{DockerContext, Listed},
        error::EngineError,
        lease::labels,
    },
};

/// An engine is left alone for as long as a listing took it, so that it is busy with them for half of its time at most,
/// however many ask; and no longer than this: what waits for a listing is to be ended.
const REST_MAX: Duration = Duration::from_millis(500);

impl DockerContext {
    /// Lists what belongs to an attempt: its node, and what ran beside it.
    ///
    /// # Cancel safety
    /// Dropping the future costs nobody else anything: the next one of those who wait asks in its place.
    pub(crate) async fn of_attempt(
        &self,
        run: Uuid,
        attempt: Uuid,
        limit: Instant,
    ) -> Result<Vec<Listed>, EngineError> {
        let batch = self.gathering.join(run, attempt);
        let until = tokio::time::Instant::from_std(limit);
        let turn = tokio::time::timeout_at(until, self.gathering.turn.lock()).await;
        let mut turn = turn.map_err(|_late| EngineError::Late)?;
        if let Some(found) = batch.found.get() {
            drop(turn);
            return of(attempt, found.as_ref().map_err(Clone::clone)?);
        }
        // Those who ask meanwhile are served as well.
        if let Some(free_at) = *turn {
            tokio::time::sleep_until(free_at.min(until)).await;
        }
        self.gathering.close(&batch);
        let begun = tokio::time::Instant::now();
        let alone = locked(&batch.attempts).len() == 1;
        let of_run = [(labels::RUN, run.to_string())];
        let found = if alone {
            let [of_run] = of_run;
            self.summaries([of_run, (labels::ATTEMPT, attempt.to_string())], limit).await
        } else {
            self.summaries(of_run, limit).await
        };
        *turn = Some(tokio::time::Instant::now() + begun.elapsed().min(REST_MAX));
        // That one had too little time says nothing of the others.
        let found = match found {
            Err(EngineError::Late) => return Err(EngineError::Late),
            found => batch.found.get_or_init(|| found),
        };
        drop(turn);
        of(attempt, found.as_ref().map_err(Clone::clone)?)
    }
}

/// What of a listing belongs to an attempt; what others have that cannot be read is their own trouble (C17).
fn of(attempt: Uuid, found: &[ContainerSummary]) -> Result<Vec<Listed>, EngineError> {
    let attempt = attempt.to_string();
    let label = |one: &ContainerSummary, name| one.labels.as_ref()?.get(name).cloned();
    // An entry without labels is somebody else's if it has a name, and the name does not mention the attempt.
    let has_labels = |one: &ContainerSummary| label(one, labels::RUN).is_some();
    let may_be_ours = |one: &ContainerSummary| {
        one.names.as_ref().is_none_or(|names| names.iter().any(|name| name.contains(&attempt)))
    };
    let is_garbage = !found.is_empty() && !found.iter().any(has_labels);
    if is_garbage || found.iter().any(|one| !has_labels(one) && may_be_ours(one)) {
        let why = "it lists a container without the label that was asked for".to_owned();
        return Err(EngineError::Broken(why));
    }
    let its = found.iter().filter(|one| label(one, labels::ATTEMPT).as_ref() == Some(&attempt));
    its.cloned().map(Listed::of).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use super::*;

    /// C17: one garbled container hides no other one's.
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
        assert!(matches!(ids(2), Err(EngineError::Broken(_))));
        assert_eq!(ids(3), Ok(Vec::new()));
        let bare = ContainerSummary { labels: None, ..summary(Some("a"), 1) };
        assert!(of(Uuid::from_bytes([1; 16]), &[bare]).is_err(), "nobody asked for that");
    }
}
