//! References to secrets. A reference may be stored and hashed; the value never is.
//!
//! The executor reads the value and redacts it from all output.

use alloc::{
    borrow::ToOwned,
    string::{String, ToString},
};
use core::{fmt, str::FromStr};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::limits;

const ENV: &str = "env:";
const FILE: &str = "file:";
const COMMAND: &str = "cmd:";

/// A reference to a secret.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SecretRef {
    /// `env:NAME`: a variable in the environment of the program that starts the node.
    /// `NAME@FILES` falls back to env files, and `NAME#FILES` reads only them.
    ///
    /// It also holds the whole text of a [`cmd:` reference](Self::command), which is never a valid
    /// name, because this enum cannot gain a variant.
    Env(String),
    /// `file:PATH`: the content of a file. A relative path starts at the config file's directory.
    File(String),
}

/// A text is not a valid secret reference.
///
/// The error never quotes the text, which may be the secret itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SecretRefError {
    /// The text starts with neither `env:` nor `file:`, and is no command on one line after `cmd:`.
    #[error("expected a secret reference, `env:NAME`, `file:PATH` or `cmd:PROGRAM ARGS`")]
    NoScheme,
    /// The variable name is invalid.
    #[error("`env:` must be followed by a valid environment variable name")]
    BadName,
    /// The path is empty, too long, or contains a control character.
    #[error("`file:` must be followed by a valid path")]
    BadPath,
}

/// Whether `name` is a valid environment variable name: letters, digits and underscores, not
/// starting with a digit.
pub fn is_variable_name(name: &str) -> bool {
    let first = |c: char| c.is_ascii_alphabetic() || c == '_';
    name.starts_with(first) && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

fn is_path(path: &str) -> bool {
    !path.is_empty() && path.len() <= limits::PATH_LEN_MAX && !path.contains(char::is_control)
}

impl SecretRef {
    /// The command line of `cmd:PROGRAM ARGS`, whose output is the secret.
    pub fn command(&self) -> Option<&str> {
        match self {
            Self::Env(text) => text.strip_prefix(COMMAND),
            Self::File(_) => None,
        }
    }
}

impl FromStr for SecretRef {
    type Err = SecretRefError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.strip_prefix(COMMAND).is_some_and(|line| is_path(line) && !line.trim().is_empty()) {
            return Ok(Self::Env(text.to_owned()));
        }
        if let Some(name) = text.strip_prefix(ENV) {
            let name = Some(name).filter(|name| match name.split_once(['@', '#']) {
                Some((name, files)) => {
                    is_variable_name(&name.replace(['.', '-'], "_")) && is_path(files)
                }
                None => is_variable_name(name),
            });
            return name.map(|n| Self::Env(n.to_owned())).ok_or(SecretRefError::BadName);
        }
        let path = text.strip_prefix(FILE).ok_or(SecretRefError::NoScheme)?;
        if !is_path(path) {
            return Err(SecretRefError::BadPath);
        }
        Ok(Self::File(path.to_owned()))
    }
}

impl fmt::Display for SecretRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Env(text) if self.command().is_some() => f.write_str(text),
            Self::Env(name) => write!(f, "{ENV}{name}"),
            Self::File(path) => write!(f, "{FILE}{path}"),
        }
    }
}

impl Serialize for SecretRef {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.to_string())
    }
}

impl<'de> Deserialize<'de> for SecretRef {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}
