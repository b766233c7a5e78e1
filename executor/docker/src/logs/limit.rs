//! Limits the size of a container's log. The engine enforces the limit, so it holds while no driver
//! runs.

use std::{collections::HashMap, sync::OnceLock, time::Instant};

use bollard::models::HostConfigLogConfig;
use executor_docker_engine::Engine;
use executor_output::LOG_BYTES_DEFAULT;

/// The engine's default logging driver, which does not rotate its files unless it is configured to.
const JSON_FILE: &str = "json-file";

/// The log size limit of one provider.
#[derive(Debug)]
pub(crate) struct LogLimit {
    /// The option `log_max_bytes`.
    declared: Option<u64>,
    /// Whether the engine logs to JSON files by default; unset until it has been asked.
    uses_json_file: OnceLock<bool>,
}

impl LogLimit {
    pub(crate) const fn new(declared: Option<u64>) -> Self {
        Self { declared, uses_json_file: OnceLock::new() }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.declared.unwrap_or(LOG_BYTES_DEFAULT)
    }

    /// Asks the engine for its logging driver, if that is needed and unknown. A failure is retried
    /// by the next call.
    pub(crate) async fn detect_driver(&self, engine: &Engine, limit: Instant) {
        if self.declared.is_some() || self.uses_json_file.get().is_some() {
            return;
        }
        match engine.call(limit, |client| async move { client.info().await }).await {
            Ok(info) => {
                self.uses_json_file
                    .get_or_init(|| info.logging_driver.as_deref() == Some(JSON_FILE));
            }
            Err(error) => tracing::debug!(%error, "cannot read the engine's logging driver"),
        }
    }

    /// The log settings of a new container. Without `log_max_bytes`, another logging driver is left
    /// as it is.
    pub(crate) fn config(&self) -> Option<HostConfigLogConfig> {
        let options = [("max-size", self.bytes().to_string()), ("max-file", "2".to_owned())];
        let config = Some(HashMap::from(options.map(|(name, value)| (name.to_owned(), value))));
        let applies = self.declared.is_some() || self.uses_json_file.get() == Some(&true);
        applies.then(|| HostConfigLogConfig { typ: Some(JSON_FILE.to_owned()), config })
    }
}
