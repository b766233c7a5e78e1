//! The user's overrides of key bindings, and their validation.

use serde::{Deserialize, Serialize};

use super::{
    intent::{Context, Intent, Scope, Typing},
    names,
    table::{Binding, TABLE},
    tools::TOOLS,
};
use crate::key::Key;

/// An override of the keys for one action.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remap {
    /// The name of the scope.
    pub scope: String,
    /// The name of the action.
    pub action: String,
    /// The keys that replace the default ones.
    pub keys: Vec<Key>,
}

/// The reason an override is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RemapError {
    /// The scope does not exist.
    #[error("unknown key scope `{scope}`; expected one of: {known}")]
    Scope {
        /// The name that was given.
        scope: String,
        /// The valid names, separated by commas.
        known: String,
    },
    /// The scope has no such action.
    #[error("unknown action `{action}` in scope `{scope}`; expected one of: {known}")]
    Action {
        /// The scope.
        scope: String,
        /// The name that was given.
        action: String,
        /// The valid names, separated by commas.
        known: String,
    },
    /// The action cannot be rebound.
    #[error("`{action}` cannot be rebound, so that the console can always be quit")]
    Fixed {
        /// The action.
        action: String,
    },
    /// The list of keys is empty.
    #[error("`{action}` needs at least one key")]
    Keyless {
        /// The action.
        action: String,
    },
    /// The terminal intercepts the key.
    #[error("{key} is reserved by the terminal and cannot be bound")]
    Reserved {
        /// The key.
        key: String,
    },
    /// Backspace was bound to something other than erasing.
    #[error("Backspace can only be bound to `erase`")]
    Erases,
    /// The key is a printable character, and the action is active in a text field.
    #[error("{key} cannot be bound to `{action}`, which is active while typing text")]
    Text {
        /// The key.
        key: String,
        /// The action.
        action: String,
    },
    /// The key is already bound to another action.
    #[error("{key} is already bound to `{other}` in scope `{scope}`")]
    Conflict {
        /// The key.
        key: String,
        /// The other action.
        other: String,
        /// The scope of the other action.
        scope: String,
    },
}

/// Finds a default binding by scope and action name.
pub(super) fn named(scope: &str, action: &str) -> Result<(Scope, &'static Binding), RemapError> {
    let listed = |names: Vec<&str>| names.join(", ");
    if Scope::ALL.into_iter().all(|known| known.name() != scope) {
        let mut names = Scope::ALL.map(Scope::name).to_vec();
        names.dedup();
        let known = listed(names);
        return Err(RemapError::Scope { scope: scope.to_owned(), known });
    }
    let own = || TABLE.iter().chain(TOOLS).filter(|binding| binding.scope.name() == scope);
    let Some(binding) = own().find(|binding| names::of(binding.intent) == action) else {
        let known = listed(own().map(|binding| names::of(binding.intent)).collect());
        let (scope, action) = (scope.to_owned(), action.to_owned());
        return Err(RemapError::Action { scope, action, known });
    };
    Ok((binding.scope, binding))
}

/// Validates one override on its own.
pub(super) fn check(remap: &Remap) -> Vec<RemapError> {
    let Remap { scope, action, keys } = remap;
    let (of, binding) = match named(scope, action) {
        Ok(found) => found,
        Err(error) => return vec![error],
    };
    if names::is_fixed(binding.intent) && keys != binding.keys {
        return vec![RemapError::Fixed { action: action.clone() }];
    }
    if keys.is_empty() {
        return vec![RemapError::Keyless { action: action.clone() }];
    }
    let in_text = Context::ALL.into_iter().any(|it| it.takes_text() && it.scopes().contains(&of));
    let erases = binding.intent == Intent::Text(Typing::Erase);
    let invalid = |key: &Key| {
        if key.is_reserved() {
            return Some(RemapError::Reserved { key: key.to_string() });
        }
        if *key == Key::Backspace && !erases {
            return Some(RemapError::Erases);
        }
        (in_text && matches!(key, Key::Char(_)))
            .then(|| RemapError::Text { key: key.to_string(), action: action.clone() })
    };
    keys.iter().filter_map(invalid).collect()
}
