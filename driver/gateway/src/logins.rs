//! Reads the secrets of `basic_auth`, for the tables of the ingress.

use std::{io, time::Duration};

use driver_work::{Basis, Due, Failure, Task, Work};
use executor_gateway::protocol::Login;
use executor_plugin::{permit::Permit, secret::Secrets};
use reconciler_core::{desired::SecretRef, id::PlanHash};

use crate::{driver::GatewayDriver, storage::blocking, stored::READ_MAX};

/// How often a secret is read again.
const PERIOD: Duration = Duration::from_secs(5);

/// The last reading of one secret.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct KnownLogin {
    /// That of the last value that could be read.
    pub(crate) digest: Option<PlanHash>,
    pub(crate) problem: Option<String>,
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

impl<D: GatewayDriver> Work<D> for ReadLogins {
    type Key = String;
    type Item = SecretRef;
    type Output = PlanHash;
    type Error = LoginError;

    const NAME: &'static str = "read login";
    const BASIS: Basis = Basis::Shape;
    const RUNNING_MAX: usize = 8;
    const TIME_MAX: Option<Duration> = Some(READ_MAX);

    fn due(driver: &D) -> Vec<Due<String, SecretRef>> {
        let needed = driver.hub().needed_logins();
        needed.map(|(service, secret)| Due::now(service.to_string(), secret.clone())).collect()
    }

    fn start(
        driver: &mut D,
        _: &String,
        reference: &SecretRef,
        _: Permit,
    ) -> Option<Task<PlanHash, LoginError>> {
        let secrets = driver.hub().around.secrets.clone();
        let salt = driver.hub().around.run;
        let reference = reference.clone();
        Some(blocking(move || {
            Ok(Login::digest_of(salt, read_login(&secrets, &reference)?.as_bytes()))
        }))
    }

    fn fold(
        driver: &mut D,
        _: &String,
        reference: &SecretRef,
        result: Result<PlanHash, Failure<LoginError>>,
    ) -> Duration {
        let hub = driver.hub_mut();
        hub.mark_stale();
        let known = hub.logins.entry(reference.clone()).or_default();
        match result {
            Ok(digest) => *known = KnownLogin { digest: Some(digest), problem: None },
            Err(failure) => known.problem = Some(failure.to_string()),
        }
        PERIOD
    }
}
