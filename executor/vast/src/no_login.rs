//! Explains an instance that runs and accepts no SSH login, and decides whether its image is at fault.
//!
//! Vast.ai installs sshd into the image at each first start, and only the instance's log shows if that
//! fails. One such failure may be the machine's. A second one is the image's, unless another instance of
//! the same revision has accepted a login.

use std::time::Duration;

use executor_util::documents::Documents;
use reconciler_model::effect::LeaseRevision;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::{
    api::{ApiError, Call, Kind},
    instance::Instance,
    machines::Machines,
};

/// The instance uploads its log some seconds after the request.
const LOG_TIME_MAX: Duration = Duration::from_secs(12);
const LOG_POLL: Duration = Duration::from_millis(500);
const LINES_QUOTED: usize = 3;
const LINE_MAX: usize = 160;
/// The document of a revision is removed once it is this old, and another revision gets one.
const KEPT_FOR: Duration = Duration::from_hours(30 * 24);

/// The document of a revision.
#[derive(PartialEq, Serialize, Deserialize)]
enum Logins {
    Accepted,
    /// By the id of the first instance that accepted none.
    Refused(u64),
}

impl Machines {
    fn logins(&self) -> Documents {
        Documents::of(&self.state_dir).folder("logins")
    }

    fn known_logins(&self, revision: LeaseRevision) -> Option<Logins> {
        self.logins().get_json(&revision.to_string()).ok()?
    }

    async fn record_logins(&self, revision: LeaseRevision, logins: Logins) {
        let written = self.logins().submit(move |documents| {
            let mut old = documents.list()?;
            old.retain(|known| known.modified.elapsed().unwrap_or_default() > KEPT_FOR);
            documents.write(old.into_iter().map(|known| (known.name, None)))?;
            documents.put_json(&revision.to_string(), &logins)
        });
        if let Err(error) = written.await {
            tracing::warn!(%error, "cannot record whether an image accepts logins");
        }
    }

    pub(super) async fn note_login(&self, revision: LeaseRevision) {
        if self.known_logins(revision) != Some(Logins::Accepted) {
            self.record_logins(revision, Logins::Accepted).await;
        }
    }

    /// Gives `instance` up. Fails if another machine would do no better.
    pub(super) async fn fail_login(&self, instance: &Instance) -> Result<(), ApiError> {
        let log = match timeout(LOG_TIME_MAX, self.log(instance.id)).await {
            Ok(Ok(log)) => format!("its log says: {}", excerpt(&log)),
            Ok(Err(error)) => format!("its log cannot be read: {error}"),
            Err(_elapsed) => "its log did not arrive".to_owned(),
        };
        let seconds = self.options.boot_timeout.as_secs_f32();
        let why = format!("it accepts no SSH login after {seconds} s, and {log}");
        if let Some(revision) = instance.revision {
            match self.known_logins(revision) {
                Some(Logins::Refused(first)) if first != instance.id => {
                    let text = format!(
                        "{} failed like instance {first}: {why}; Vast.ai installs sshd with apt-get, so use an image based on Ubuntu or Debian 12, such as python:3.12-bookworm",
                        instance.name()
                    );
                    return Err(ApiError::new(Kind::Invalid, self.cleaned(&text)));
                }
                Some(Logins::Refused(_) | Logins::Accepted) => {}
                None => self.record_logins(revision, Logins::Refused(instance.id)).await,
            }
        }
        self.fail_boot(instance, &why);
        Ok(())
    }

    /// The output of the container, or else that of the machine's daemon, which has set it up.
    async fn log(&self, instance: u64) -> Result<String, ApiError> {
        let log = self.request_log(instance, &json!({"tail": "200"})).await?;
        if log.lines().any(is_error) {
            return Ok(log);
        }
        let of_daemon =
            self.request_log(instance, &json!({"tail": "200", "daemon_logs": "true"})).await;
        Ok(of_daemon.ok().filter(|text| text.lines().any(is_error)).unwrap_or(log))
    }

    async fn request_log(
        &self,
        instance: u64,
        request: &serde_json::Value,
    ) -> Result<String, ApiError> {
        let response = self.api.call(Call::Log(instance), request).await?;
        let address = response["result_url"].as_str().unwrap_or_default();
        loop {
            if let Some(log) = self.api.download(address).await? {
                return Ok(log);
            }
            sleep(LOG_POLL).await;
        }
    }
}

/// The first different errors of `log`, because the later ones follow from them, or else its last lines.
fn excerpt(log: &str) -> String {
    let mut lines: Vec<&str> = log.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    lines.dedup();
    let mut quoted: Vec<&str> =
        lines.iter().copied().filter(|line| is_error(line)).take(LINES_QUOTED).collect();
    if quoted.is_empty() {
        quoted = lines.split_off(lines.len().saturating_sub(LINES_QUOTED));
    }
    if quoted.is_empty() {
        return "nothing".to_owned();
    }
    let cut = |line: &&str| line.chars().take(LINE_MAX).collect::<String>();
    quoted.iter().map(cut).collect::<Vec<_>>().join(" | ")
}

fn is_error(line: &str) -> bool {
    let line = line.to_ascii_lowercase();
    line.starts_with("e: ")
        || ["error", "not found", "no such file", "refused"].iter().any(|word| line.contains(word))
}

#[cfg(test)]
mod tests {
    #[test]
    fn errors_are_quoted_before_the_lines_that_follow_them() {
        let log = "Reading package lists...\nE: Unable to locate package x\nwaiting\nwaiting\n";
        assert_eq!(super::excerpt(log), "E: Unable to locate package x");
        assert_eq!(super::excerpt("a\nb\n\nc\nd\nd\n"), "b | c | d");
    }
}
