//! Sends requests with the API key, at the pace that each endpoint allows.

use std::{
    collections::BTreeMap,
    sync::{Mutex, OnceLock},
    time::{Duration, Instant},
};

use executor_kit::registry::client::cause;
use executor_secret::{Missing, Secret, Secrets};
use executor_util::mutex::locked;
use reconciler_model::desired::{BootSpec, SecretRef};
use reqwest::{Client, Method, RequestBuilder, Response, Url, redirect::Policy};
use serde_json::Value;
use tokio::time::sleep_until;
use tokio_rustls::rustls::crypto::ring;

use super::{
    error::{ApiError, Kind},
    pacer::{Pacer, Turn},
};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a request that changes nothing waits for its turn.
const READ_PATIENCE: Duration = Duration::from_secs(25);
const RESPONSE_MAX: usize = 32 * 1024 * 1024;

/// An endpoint. The number is the id of an offer or an instance.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Call {
    Account,
    Search,
    Create(u64),
    List,
    Read(u64),
    AttachKey(u64),
    Destroy(u64),
    /// Stops or starts an instance.
    Switch(u64),
    /// Asks for the address of an instance's log.
    Log(u64),
    Overlays,
    CreateOverlay,
    DeleteOverlay,
}

impl Call {
    fn pacer(self) -> usize {
        match self {
            Self::Account => 0,
            Self::Search => 1,
            Self::Create(_) => 2,
            Self::List => 3,
            Self::Read(_) => 4,
            Self::AttachKey(_) => 5,
            Self::Destroy(_) => 6,
            Self::Switch(_) => 7,
            Self::Overlays | Self::CreateOverlay | Self::DeleteOverlay => 8,
            Self::Log(_) => 9,
        }
    }

    fn route(self) -> (Method, String) {
        match self {
            Self::Account => (Method::GET, "v0/users/current".into()),
            Self::Search => (Method::POST, "v0/bundles/".into()),
            Self::Create(offer) => (Method::PUT, format!("v0/asks/{offer}/")),
            Self::List => (Method::GET, "v1/instances/".into()),
            Self::Read(id) => (Method::GET, format!("v0/instances/{id}/")),
            Self::AttachKey(id) => (Method::POST, format!("v0/instances/{id}/ssh/")),
            Self::Switch(id) => (Method::PUT, format!("v0/instances/{id}/")),
            Self::Log(id) => (Method::PUT, format!("v0/instances/request_logs/{id}/")),
            Self::Overlays => (Method::GET, "v0/overlay/".into()),
            Self::CreateOverlay => (Method::POST, "v0/overlay/".into()),
            Self::DeleteOverlay => (Method::DELETE, "v0/overlay/".into()),
            Self::Destroy(id) => (Method::DELETE, format!("v0/instances/{id}/")),
        }
    }
}

/// A client for one account.
pub(crate) struct Api {
    url: Url,
    key: SecretRef,
    secrets: Secrets,
    client: OnceLock<Result<Client, String>>,
    pacers: [Pacer; 10],
    /// The key in use, and the id of its account.
    login: tokio::sync::Mutex<Option<(Secret, String)>>,
    /// When each account last responded.
    responses: Mutex<BTreeMap<String, Instant>>,
}

impl Api {
    pub(crate) fn new(url: Url, key: SecretRef, secrets: Secrets) -> Self {
        let (client, pacers, login, responses) = Default::default();
        Self { url, key, secrets, client, pacers, login, responses }
    }

    pub(crate) fn url(&self) -> &str {
        self.url.as_str().trim_end_matches('/')
    }

    /// The accounts that have responded since `since`.
    pub(crate) fn accounts_since(&self, since: Instant) -> Vec<String> {
        let responses = locked(&self.responses);
        responses.iter().filter(|(_, at)| **at >= since).map(|(id, _)| id.clone()).collect()
    }

    /// The id of the account that the key belongs to.
    pub(crate) async fn account(&self) -> Result<String, ApiError> {
        Ok(self.login().await?.1)
    }

    /// Reads a secret, which is redacted from now on. `purpose` names it in the error.
    pub(crate) fn secret(&self, purpose: &str, reference: &SecretRef) -> Result<Secret, ApiError> {
        let secret_env = [(purpose.to_owned(), reference.clone())].into();
        let read = self.secrets.resolve(&BootSpec { secret_env, ..BootSpec::default() });
        let secret = read.and_then(|env| env.into_values().next().ok_or_else(Vec::new));
        secret.map_err(|missing| ApiError::new(Kind::Auth, Missing::summary(&missing)))
    }

    /// Removes every known secret from `text`.
    pub(crate) fn cleaned(&self, text: &str) -> String {
        self.secrets.cleaned(text)
    }

    /// Reads the key, so that it can be rotated, and asks for its account if it is new.
    async fn login(&self) -> Result<(Secret, String), ApiError> {
        let key = self.secret("api_key", &self.key)?;
        let mut login = self.login.lock().await;
        if let Some(known) = login.as_ref().filter(|(known, _)| *known == key) {
            return Ok(known.clone());
        }
        let by = Instant::now() + READ_PATIENCE;
        let user = loop {
            let turn = self.turn(Call::Account, by).await?;
            match turn.run(self.exchange(Call::Account, &key, &Value::Null)).await {
                Err(ApiError { kind: Kind::TooFrequent { .. }, .. }) => {}
                user => break user.map_err(ApiError::before_sending)?,
            }
        };
        let id = user["id"].as_u64();
        let id = id.ok_or_else(|| ApiError::new(Kind::Unsent, "Vast.ai named no account"))?;
        Ok(login.insert((key, id.to_string())).clone())
    }

    /// Sends a request that is safe to repeat, and repeats it while it is too frequent.
    pub(crate) async fn call(&self, call: Call, fields: &Value) -> Result<Value, ApiError> {
        let by = Instant::now() + READ_PATIENCE;
        loop {
            match self.send(self.turn(call, by).await?, call, fields).await {
                Err(ApiError { kind: Kind::TooFrequent { .. }, .. }) => {}
                result => return result,
            }
        }
    }

    /// Waits until the endpoint of `call` takes another request, but not beyond `by`.
    pub(crate) async fn turn(&self, call: Call, by: Instant) -> Result<Turn<'_>, ApiError> {
        if let Some(turn) = self.pacers[call.pacer()].turn(by).await {
            return Ok(turn);
        }
        // The caller tries again soon, so it must not return early.
        sleep_until(by.into()).await;
        let kind = Kind::TooFrequent { interval: None, wait: Duration::ZERO };
        Err(ApiError::new(kind, "waiting for the rate limit of Vast.ai"))
    }

    /// Sends one request, once. `fields` are its JSON body, or its query if it is a GET.
    pub(crate) async fn send(
        &self,
        turn: Turn<'_>,
        call: Call,
        fields: &Value,
    ) -> Result<Value, ApiError> {
        let (key, account) = self.login().await?;
        let result = turn.run(self.exchange(call, &key, fields)).await;
        locked(&self.responses).insert(account, Instant::now());
        result
    }

    async fn exchange(&self, call: Call, key: &Secret, fields: &Value) -> Result<Value, ApiError> {
        let result =
            self.response(call, self.request(call, fields)?.bearer_auth(key.expose().trim())).await;
        let pacer = &self.pacers[call.pacer()];
        if let Err(ApiError { kind: Kind::TooFrequent { interval, wait }, .. }) = result {
            pacer.rejected(interval, wait);
        } else {
            pacer.accepted();
        }
        result
    }

    /// Gets a file whose address a response has named, without the key. `None` if it is not there yet.
    pub(crate) async fn download(&self, address: &str) -> Result<Option<String>, ApiError> {
        let is_allowed = |url: &Url| url.scheme() == "https" || url.origin() == self.url.origin();
        let url = Url::parse(address).ok().filter(is_allowed);
        let url =
            url.ok_or_else(|| ApiError::new(Kind::Unsent, "Vast.ai named no usable address"))?;
        let response = self.client()?.get(url).send().await.map_err(|error| self.broken(&error))?;
        if !response.status().is_success() {
            return Ok(None);
        }
        let bytes = self.body(response).await?;
        Ok(Some(String::from_utf8_lossy(&bytes).into_owned()))
    }

    fn client(&self) -> Result<&Client, ApiError> {
        let client = self.client.get_or_init(|| client(&self.url).map_err(|error| cause(&error)));
        client.as_ref().map_err(|why| ApiError::new(Kind::Unsent, why))
    }

    fn broken(&self, error: &reqwest::Error) -> ApiError {
        let unsent = error.is_connect() || error.is_builder();
        let text = format!("the request to {} failed: {}", self.url(), cause(error));
        ApiError::new(if unsent { Kind::Unsent } else { Kind::Unclear }, text)
    }

    async fn body(&self, mut response: Response) -> Result<Vec<u8>, ApiError> {
        let mut bytes = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(|error| self.broken(&error))? {
            bytes.extend_from_slice(&chunk);
            if bytes.len() > RESPONSE_MAX {
                return Err(ApiError::new(Kind::Unclear, "the response of Vast.ai is too large"));
            }
        }
        Ok(bytes)
    }

    fn request(&self, call: Call, fields: &Value) -> Result<RequestBuilder, ApiError> {
        let client = self.client()?;
        let (method, path) = call.route();
        let request = client.request(method.clone(), format!("{}/api/{path}", self.url()));
        if method != Method::GET {
            return Ok(request.json(fields));
        }
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), String::from);
        let query = fields.as_object().into_iter().flatten();
        Ok(request.query(&query.map(|(name, value)| (name, text(value))).collect::<Vec<_>>()))
    }

    async fn response(&self, call: Call, request: RequestBuilder) -> Result<Value, ApiError> {
        let response = request.send().await.map_err(|error| self.broken(&error))?;
        let status = response.status();
        let headers = response.headers().clone();
        let bytes = self.body(response).await?;
        let body: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        let is_expected = body.is_object() || (body.is_array() && matches!(call, Call::Overlays));
        if status.is_success() && is_expected && body["success"] != false {
            return Ok(body);
        }
        let text = self.cleaned(&String::from_utf8_lossy(&bytes));
        let body = serde_json::from_str(&text).unwrap_or(body);
        Err(ApiError::of(status, &headers, &text, &body))
    }
}

fn client(url: &Url) -> reqwest::Result<Client> {
    let _already_installed = ring::default_provider().install_default();
    let builder = Client::builder()
        .user_agent(concat!("levelhead/", env!("CARGO_PKG_VERSION")))
        .redirect(Policy::none())
        .retry(reqwest::retry::never())
        .connect_timeout(CONNECT_TIMEOUT)
        .pool_idle_timeout(Duration::from_secs(10))
        .timeout(REQUEST_TIMEOUT);
    // Plain HTTP is allowed only on this machine, where a proxy would see the key.
    let is_local = url.scheme() == "http";
    if is_local { builder.no_proxy().tls_certs_only([]) } else { builder }.build()
}
