//! A container, as a listing of the engine shows it.

use bollard::models::ContainerSummary;

use super::labels::{self, Identity, Labels};
use crate::error::EngineError;

/// A container, as a listing shows it.
#[derive(Clone, Debug)]
pub struct ListedContainer {
    pub id: String,
    pub name: String,
    pub created: i64,
    pub labels: Labels,
    /// True if it is running or paused.
    pub runs: bool,
    pub paused: bool,
    /// True if the engine reports a state that is not understood, so something may run in it.
    pub is_unclear: bool,
}

impl ListedContainer {
    pub fn of(found: ContainerSummary) -> Result<Self, EngineError> {
        use bollard::models::ContainerSummaryStateEnum as State;
        // A container has an extra name under each container that links to it.
        let mut names = found.names.into_iter().flatten();
        let name = names.find(|name| !plain_name(name).contains('/')).unwrap_or_default();
        let runs = matches!(
            found.state,
            Some(State::RUNNING | State::PAUSED | State::RESTARTING | State::STOPPING)
        );
        Ok(Self {
            id: found.id.ok_or_else(|| {
                EngineError::BadResponse("a listed container has no id".to_owned())
            })?,
            name: plain_name(&name),
            created: found.created.unwrap_or(0),
            labels: found.labels.unwrap_or_default(),
            runs,
            paused: matches!(found.state, Some(State::PAUSED)),
            is_unclear: found.state.is_none(),
        })
    }

    /// True if its name is the one that this provider derives from its labels.
    pub fn is_named_by_us(&self) -> bool {
        Identity::read(&self.labels).is_ok_and(|identity| identity.derives(&self.name))
    }

    pub fn is(&self, role: labels::Role) -> bool {
        self.labels.get(labels::ROLE).is_some_and(|label| label == role.as_str())
    }
}

/// Removes the slash that the engine puts before names.
pub fn plain_name(name: &str) -> String {
    name.trim_start_matches('/').to_owned()
}
