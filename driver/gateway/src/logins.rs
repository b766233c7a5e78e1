//! Reads the secrets of `basic_auth`, for the tables of the ingress.

use std::{io, time::Duration};

use driver_event_loop::context::Context;
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_gateway::protocol::Login;
use executor_plugin::permit::Permit;
use executor_secret::Secrets;
use reconciler_core::{desired::SecretRef, id::PlanHash, time::Timestamp};

use crate::{hub::Hub, observed::observed_gateways, stored::READ_MAX};

/// How often a secret is read again.
const PERIOD: Duration = Duration::from_secs(5);
/// The same for a `cmd:` secret, whose manager may have a quota.
const COMMAND_PERIOD: Duration = Duration::from_hours(1);

/// The last reading of one secret.
#[derive(Default)]
pub(crate) struct KnownLogin {
    /// That of the last value that could be read.
    pub(crate) digest: Option<PlanHash>,
    pub(crate) problem: Option<String>,
    /// The last `up` before the reading.
    pub(crate) requested_at: Option<Timestamp>,
}

/// A secret to read. Each `up` has it read again at once.
#[derive(PartialEq)]
pub(crate) struct Wanted {
    reference: SecretRef,
    requested_at: Option<Timestamp>,
}

#[derive(Debug, thiserror::Error)]
pub enum LoginError {
    #[error("{0}")]
    Unreadable(String),
    #[error("its value is not USER:PASSWORD")]
    Malformed,
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The `USER:PASSWORD` that `reference` stands for. It may block.
pub fn read_login(secrets: &Secrets, reference: &SecretRef) -> Result<String, LoginError> {
    let login = secrets.credential(reference).map_err(LoginError::Unreadable)?;
    match login.split_once(':') {
        Some((_, password)) if !password.is_empty() => Ok(login),
        Some(_) | None => Err(LoginError::Malformed),
    }
}

pub(crate) struct ReadLogins;

impl Work<Context> for ReadLogins {
    type Key = String;
    type Item = Wanted;
    type Output = PlanHash;
    type Error = LoginError;

    const NAME: &'static str = "read login";
    const BASIS: Basis = Basis::Shape;
    const RUNNING_MAX: usize = 8;
    const TIME_MAX: Option<Duration> = Some(READ_MAX);

    fn due(cx: &Context) -> Vec<Due<String, Wanted>> {
        let requested_at = observed_gateways(cx).requested_at();
        let mut due = Vec::new();
        for (service, secret) in Hub::of(cx).needed_logins() {
            let wanted = Wanted { reference: secret.clone(), requested_at };
            due.push(Due::now(service.to_string(), wanted));
        }
        due
    }

    fn start(
        cx: &mut Context,
        _: &String,
        wanted: &Wanted,
        _: Permit,
    ) -> Option<Task<PlanHash, LoginError>> {
        let secrets = Hub::of(cx).around.secrets.clone();
        let salt = Hub::of(cx).around.run;
        let login = Hub::of(cx).around.storage.login(secrets, wanted.reference.clone());
        Some(Box::pin(async move { Ok(Login::digest_of(salt, login.await?.as_bytes())) }))
    }

    fn fold(
        cx: &mut Context,
        _: &String,
        wanted: &Wanted,
        result: Result<PlanHash, Failure<LoginError>>,
    ) -> Duration {
        let hub = Hub::of_mut(cx);
        hub.mark_stale();
        let known = hub.logins.entry(wanted.reference.clone()).or_default();
        known.requested_at = wanted.requested_at;
        match result {
            Ok(digest) => {
                known.digest = Some(digest);
                known.problem = None;
            }
            Err(failure) => known.problem = Some(failure.to_string()),
        }
        if wanted.reference.command().is_some() && known.problem.is_none() {
            COMMAND_PERIOD
        } else {
            PERIOD
        }
    }
}
