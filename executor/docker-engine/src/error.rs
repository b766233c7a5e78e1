//! The errors of the Docker provider, and their conversion to effect failures.

use executor_kit::{fence_file::StaleFence, template::TemplateError};
use executor_volume::{VolumeError, error::class_of};
use reconciler_model::{
    effect::{Certainty, EffectFailure, FailureClass},
    redact::Redacted,
    time::Millis,
};

/// The pause after the engine was unreachable or rate-limited a request.
const PAUSE: Millis = Millis::from_secs(2);

/// The messages with which the engine reports a missing object.
const ABSENT: [&str; 4] = ["no such container", "no such volume", "no such image", "no such exec"];

/// A failed request to the engine.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EngineError {
    /// The request was never sent.
    #[error("the Docker Engine cannot be reached: {0}")]
    Unreachable(String),
    /// The engine responded with an error status.
    #[error("Docker Engine error: {message} (status {status})")]
    Refused { status: u16, message: String },
    /// The request was sent, and the response was incomplete or malformed.
    #[error("incomplete or invalid response from the Docker Engine: {0}")]
    BadResponse(String),
    /// The request was sent, and timed out.
    #[error("the Docker Engine did not respond in time")]
    TimedOut,
}

impl EngineError {
    /// True if the engine reports that the object does not exist. The status is not enough, because
    /// a proxy that has lost the engine also returns 404.
    pub fn is_absence(&self) -> bool {
        let Self::Refused { status: 404, message } = self else { return false };
        let words = message.to_ascii_lowercase();
        ABSENT.iter().any(|absent| words.contains(absent))
    }

    /// True for status 409.
    pub const fn is_conflict(&self) -> bool {
        matches!(self, Self::Refused { status: 409, .. })
    }

    /// True if a container has the name already. Podman reports this as status 500.
    pub fn is_name_in_use(&self) -> bool {
        // tidy: reads the messages of the Docker Engine
        self.is_conflict()
            || (self.is_internal_error() && self.message().contains("already in use"))
    }

    /// True if the engine itself failed. A proxy in front of it would return 502 to 504.
    pub const fn is_internal_error(&self) -> bool {
        matches!(self, Self::Refused { status: 500, .. })
    }

    /// The engine's message, without the prefix and the status.
    pub fn message(&self) -> String {
        match self {
            Self::Refused { message, .. } => message.clone(),
            Self::Unreachable(_) | Self::BadResponse(_) | Self::TimedOut => self.to_string(),
        }
    }

    fn class(&self) -> FailureClass {
        match self {
            // An unreachable engine is not the nodes' fault, so calls pause and no retry is used
            // up.
            Self::Unreachable(_) => FailureClass::RateLimited { retry_after: PAUSE },
            Self::Refused { status, .. } => match status {
                401 | 403 => FailureClass::Auth,
                404 if self.is_absence() => FailureClass::NotFound,
                429 => FailureClass::RateLimited { retry_after: PAUSE },
                404 | 408 | 500..=599 => FailureClass::Unavailable,
                _ => FailureClass::Invalid,
            },
            Self::BadResponse(_) => FailureClass::Unavailable,
            Self::TimedOut => FailureClass::TimedOut,
        }
    }

    /// A client error is definite. After a server error, the request may have taken effect.
    fn certainty(&self) -> Certainty {
        match self {
            Self::Unreachable(_) => Certainty::Definite,
            Self::Refused { status, .. } if (400..500).contains(status) && *status != 408 => {
                Certainty::Definite
            }
            Self::Refused { .. } | Self::BadResponse(_) | Self::TimedOut => Certainty::Ambiguous,
        }
    }
}

/// An error of the Docker provider.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    #[error(transparent)]
    Fenced(#[from] StaleFence),
    #[error("container {name} does not belong to this attempt ({why}), so it was left unchanged")]
    Foreign { name: String, why: String },
    #[error("{0}")]
    Invalid(String),
    #[error(transparent)]
    Template(#[from] TemplateError),
    #[error("{0}")]
    Secrets(String),
    #[error("{0}")]
    Workload(String),
    /// A workload failure after which the effect may have happened.
    #[error("{0}")]
    Ambiguous(String),
    /// Nothing was done, and a retry may succeed.
    #[error("{0}")]
    Unavailable(String),
    #[error("{0}")]
    NoCapacity(String),
    #[error("the driver is not listening for agents; see its log for the reason")]
    NoAgents,
    #[error("there is no container {0}")]
    NoLease(String),
    /// The container that the request describes does not exist, only one with an older value.
    #[error("the secret in {0} changed after the container was created")]
    OldSecret(String),
    #[error(transparent)]
    Engine(#[from] EngineError),
}

impl From<VolumeError> for Problem {
    fn from(error: VolumeError) -> Self {
        let (class, text) = (class_of(&error), error.to_string());
        if class == FailureClass::Invalid {
            Self::Invalid(text)
        } else if class == FailureClass::Capacity {
            Self::NoCapacity(text)
        } else if let VolumeError::Io(error) = error {
            error.downcast().map_or(Self::Unavailable(text), Self::Engine)
        } else {
            Self::Unavailable(text)
        }
    }
}

impl Problem {
    pub fn message(&self) -> Redacted {
        Redacted::new(&self.to_string())
    }

    /// Converts this to the failure of an effect.
    pub fn failure(&self) -> EffectFailure {
        let (certainty, class) = match self {
            Self::Fenced(_) => (Certainty::Definite, FailureClass::Fenced),
            Self::Foreign { .. } | Self::Invalid(_) | Self::Template(_) => {
                (Certainty::Definite, FailureClass::Invalid)
            }
            Self::Secrets(_) => (Certainty::Definite, FailureClass::Auth),
            Self::Workload(_) => (Certainty::Definite, FailureClass::Workload),
            Self::Ambiguous(_) => (Certainty::Ambiguous, FailureClass::Workload),
            Self::NoCapacity(_) => (Certainty::Definite, FailureClass::Capacity),
            Self::NoAgents | Self::Unavailable(_) => {
                (Certainty::Definite, FailureClass::Unavailable)
            }
            Self::NoLease(_) | Self::OldSecret(_) => (Certainty::Definite, FailureClass::NotFound),
            Self::Engine(error) => (error.certainty(), error.class()),
        };
        EffectFailure { certainty, class, message: self.message() }
    }

    /// Like [`Self::failure`], for an effect that was partly applied. An inspection must show how
    /// far it got.
    pub fn partial_failure(&self) -> EffectFailure {
        let failure = self.failure();
        match failure.class {
            FailureClass::Fenced | FailureClass::Auth | FailureClass::Invalid => failure,
            FailureClass::Quota
            | FailureClass::Capacity
            | FailureClass::RateLimited { .. }
            | FailureClass::NotFound
            | FailureClass::Unavailable
            | FailureClass::TimedOut
            | FailureClass::Crashed
            | FailureClass::Workload
            | FailureClass::Withdrawn => {
                EffectFailure { certainty: Certainty::Ambiguous, ..failure }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn classify(status: u16) -> (Certainty, FailureClass) {
        let failure =
            Problem::from(EngineError::Refused { status, message: String::new() }).failure();
        (failure.certainty, failure.class)
    }

    #[test]
    fn a_client_error_is_definite_and_a_server_error_is_ambiguous() {
        use Certainty::{Ambiguous, Definite};
        assert_eq!(classify(400), (Definite, FailureClass::Invalid));
        assert_eq!(classify(403), (Definite, FailureClass::Auth));
        assert_eq!(classify(404), (Definite, FailureClass::Unavailable));
        assert_eq!(classify(409), (Definite, FailureClass::Invalid));
        assert_eq!(classify(429), (Definite, FailureClass::RateLimited { retry_after: PAUSE }));
        assert_eq!(classify(408), (Ambiguous, FailureClass::Unavailable));
        assert_eq!(classify(500), (Ambiguous, FailureClass::Unavailable));
        assert_eq!(classify(503), (Ambiguous, FailureClass::Unavailable));
        let late = Problem::from(EngineError::TimedOut).failure();
        assert_eq!((late.certainty, late.class), (Ambiguous, FailureClass::TimedOut));
        let broken = Problem::from(EngineError::BadResponse(String::new())).failure();
        assert_eq!((broken.certainty, broken.class), (Ambiguous, FailureClass::Unavailable));
    }

    #[test]
    fn an_unreachable_engine_counts_as_a_rate_limit() {
        let failure = Problem::from(EngineError::Unreachable("gone".to_owned())).failure();
        assert_eq!(failure.certainty, Certainty::Definite);
        assert_eq!(failure.class, FailureClass::RateLimited { retry_after: PAUSE });
    }
}
