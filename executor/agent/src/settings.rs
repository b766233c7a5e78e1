//! The agent's settings, read from its environment.

use std::{
    ffi::{OsStr, OsString},
    io,
    path::PathBuf,
    sync::Arc,
};

use executor_kit::{
    program::{self, DIRS_VAR},
    template::{DATA_VAR, Values, VolumePaths},
};
use executor_secret::{Secret, SecretEnv};
use executor_util::placeholder;
use reconciler_model::{
    id::{Fence, LogicalNodeId, Uuid},
    observed::Endpoint,
    tree::CollectTree as _,
};
use ring::rand::{SecureRandom as _, SystemRandom};
use tokio_rustls::rustls::{
    self, ClientConfig, RootCertStore,
    crypto::ring::default_provider,
    pki_types::{CertificateDer, ServerName},
};

use super::{
    options::Options,
    protocol::{
        ATTEMPT_VAR, CERT_VAR, DRIVER_NAME, DRIVER_VAR, FENCE_VAR, Hello, PORTS_VAR, RUN_VAR,
        SLOT_VAR, TOKEN_VAR, VERSION,
    },
};

/// Why the agent's settings could not be read.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    /// A required variable is not set.
    #[error("{0} is not set")]
    Unset(&'static str),
    /// A variable has an invalid value.
    #[error("{0} has an invalid value")]
    Bad(&'static str),
    /// The driver's certificate is invalid.
    #[error("the certificate in {CERT_VAR} is invalid")]
    Certificate(#[source] rustls::Error),
    /// The system's random number generator failed.
    #[error("cannot get random bytes from the system")]
    Random,
}

/// The agent's settings. They contain the token, so this type does not implement `Debug`.
pub struct Settings {
    pub(super) driver: String,
    pub(super) tls: Arc<ClientConfig>,
    pub(super) name: ServerName<'static>,
    pub(super) hello: Hello,
    pub(super) fence: Fence,
    pub(super) node: LocalNode,
    pub(super) options: Options,
}

/// The node as seen from inside, for running probes.
#[derive(Clone, Debug)]
pub(super) struct LocalNode {
    pub(super) slot: LogicalNodeId,
    pub(super) attempt: Uuid,
    pub(super) endpoint: Endpoint,
    /// The port that `{port}` expands to.
    pub(super) first_port: Option<u16>,
    data: Option<String>,
    volumes: VolumePaths,
    /// The directories searched for `./program`. Empty means the working directory.
    program_dirs: Vec<PathBuf>,
}

impl LocalNode {
    /// Fills the placeholders in `argv` and resolves a relative program path.
    pub(super) fn filled(&self, argv: &[String]) -> io::Result<Vec<OsString>> {
        let Self { slot, attempt, endpoint, first_port, data, volumes, program_dirs } = self;
        let (attempt, first_port, data) = (*attempt, *first_port, data.clone());
        let values = Values {
            slot,
            attempt,
            ports: &endpoint.ports,
            first_port,
            data,
            volumes: volumes.clone(),
            secrets: named_secrets(argv),
        };
        let word = |(index, text): (usize, &String)| {
            let text = values.fill(text).map_err(io::Error::other)?;
            if index > 0 || !text.contains('/') || program_dirs.is_empty() {
                return Ok(text.into());
            }
            let found = program::find(&text, program_dirs, OsStr::new(""));
            found.map(OsString::from).map_err(io::Error::other)
        };
        argv.iter().enumerate().map(word).collect()
    }
}

/// The secrets that `argv` names. The agent has them in its own environment.
fn named_secrets(argv: &[String]) -> SecretEnv {
    let names = argv.iter().flat_map(|text| placeholder::find(text));
    let secret = |name: &str| Some((name.to_owned(), Secret::new(std::env::var(name).ok()?)));
    names.filter_map(|found| secret(found.secret_name()?)).collect_tree()
}

impl Settings {
    /// Reads the settings, using `variable` to look up environment variables.
    ///
    /// # Errors
    ///
    /// Names the first variable that is missing or invalid.
    pub fn read(variable: impl Fn(&str) -> Option<String>) -> Result<Self, SettingsError> {
        let var = |name| variable(name).ok_or(SettingsError::Unset(name));
        let cert = hex::decode(var(CERT_VAR)?).map_err(|_not_hex| SettingsError::Bad(CERT_VAR))?;
        let slot: LogicalNodeId = parsed(SLOT_VAR, &var(SLOT_VAR)?)?;
        let fence: u64 = parsed(FENCE_VAR, &var(FENCE_VAR)?)?;
        let mut instance = [0; 32];
        SystemRandom::new().fill(&mut instance).map_err(|_unspecified| SettingsError::Random)?;
        let attempt: Uuid = parsed(ATTEMPT_VAR, &var(ATTEMPT_VAR)?)?;
        let ports = ports(&variable(PORTS_VAR).unwrap_or_default())?;
        let first_port = ports.first().map(|(_, port)| *port);
        let ports = Arc::new(ports.into_iter().collect_tree());
        let endpoint = Endpoint { host: "127.0.0.1".into(), ports };
        let dirs = variable(DIRS_VAR).map_or(Ok(Vec::new()), |dirs| serde_json::from_str(&dirs));
        let program_dirs = dirs.map_err(|_bad| SettingsError::Bad(DIRS_VAR))?;
        Ok(Self {
            driver: var(DRIVER_VAR)?,
            tls: Arc::new(config(cert).map_err(SettingsError::Certificate)?),
            name: ServerName::try_from(DRIVER_NAME)
                .map_err(|_no_name| SettingsError::Bad(DRIVER_NAME))?,
            hello: Hello {
                version: VERSION,
                run: parsed(RUN_VAR, &var(RUN_VAR)?)?,
                slot: slot.clone(),
                attempt,
                token: var(TOKEN_VAR)?,
                instance: hex::encode(instance),
                session: None,
            },
            fence: Fence::new(fence),
            options: Options::read(&variable),
            node: LocalNode {
                slot,
                attempt,
                endpoint,
                first_port,
                data: variable(DATA_VAR),
                volumes: variable(executor_agent_api::workload_env::VOLUMES_VAR)
                    .and_then(|paths| serde_json::from_str(&paths).ok())
                    .unwrap_or_default(),
                program_dirs,
            },
        })
    }
}

fn parsed<T: std::str::FromStr>(name: &'static str, text: &str) -> Result<T, SettingsError> {
    text.parse().map_err(|_bad| SettingsError::Bad(name))
}

fn ports(text: &str) -> Result<Vec<(String, u16)>, SettingsError> {
    let bad = SettingsError::Bad;
    let one = |pair: &str| {
        let (name, port) = pair.split_once('=').ok_or(bad(PORTS_VAR))?;
        Ok((name.to_owned(), parsed(PORTS_VAR, port)?))
    };
    text.split(',').filter(|pair| !pair.is_empty()).map(one).collect()
}

/// A TLS configuration that trusts only `cert`.
fn config(cert: Vec<u8>) -> Result<ClientConfig, rustls::Error> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from(cert))?;
    let builder = ClientConfig::builder_with_provider(Arc::new(default_provider()))
        .with_protocol_versions(&[&rustls::version::TLS13])?;
    Ok(builder.with_root_certificates(roots).with_no_client_auth())
}
