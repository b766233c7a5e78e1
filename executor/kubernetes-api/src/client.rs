//! Requests to the API server. Responses are read into the few fields that the provider uses.

use std::time::Duration;

use executor_util::task;
use http_body_util::BodyExt as _;
use hyper::{Method, Request, header};
use kube::{Client, client::Body};
use serde::{
    Deserialize,
    de::{DeserializeOwned, IgnoredAny},
};
use serde_json::{Value, json};
use tokio::{sync::Mutex, task::JoinHandle, time::timeout};

use crate::{connect::Target, error::ApiError, meta::Meta};

/// The time limit of a request, or of the head of a streamed response.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
const PAGE_SIZE: u32 = 500;
/// A longer line of a stream is split.
const LINE_MAX: usize = 4 * 1024 * 1024;
const JSON: &str = "application/json";

pub const PODS: &str = "pods";
pub const LEASES: &str = "configmaps";
pub const SECRETS: &str = "secrets";
pub const SERVICES: &str = "services";
pub const INGRESSES: &str = "ingresses";
pub const BUDGETS: &str = "poddisruptionbudgets";
pub const STATEFUL_SETS: &str = "statefulsets";
pub const SLICES: &str = "endpointslices";
pub const CLAIMS: &str = "persistentvolumeclaims";

/// One namespace of an API server. It connects at the first request.
pub struct Api {
    pub target: Target,
    login: Mutex<Login>,
}

#[derive(Default)]
struct Login {
    client: Option<Client>,
    /// A sign-in goes on when its caller gives up, so that a person is asked only once.
    pending: Option<JoinHandle<Result<Client, ApiError>>>,
}

#[derive(Deserialize)]
struct Page<T> {
    #[serde(default)]
    metadata: Meta,
    items: Option<Vec<T>>,
}

impl Api {
    pub fn new(target: Target) -> Self {
        Self { target, login: Mutex::default() }
    }

    /// Signs in if necessary. That has no time limit, because it may wait for a person.
    pub async fn client(&self) -> Result<Client, ApiError> {
        let mut login = self.login.lock().await;
        let is_valid = |it: &Client| {
            it.valid_until().is_none_or(|end| jiff::Timestamp::now().as_second() < end.as_second())
        };
        if let Some(client) = login.client.clone().filter(is_valid) {
            return Ok(client);
        }

        let target = self.target.clone();
        let sign_in = || task::spawn(async move { target.client().await });
        let result = login.pending.get_or_insert_with(sign_in).await;
        login.pending = None;

        let client = result.map_err(|panic| ApiError::Unreachable(panic.to_string()))??;
        Ok(login.client.insert(client).clone())
    }

    /// The path of the namespace, followed by `rest`.
    pub fn path(&self, rest: &str) -> String {
        let group = match group_of(rest.split(['/', '?']).next().unwrap_or_default()) {
            "" => "api".to_owned(),
            group => format!("apis/{group}"),
        };
        let path = format!("/{group}/v1/namespaces/{}/{rest}", self.target.namespace);
        path.trim_end_matches('/').to_owned()
    }

    /// Reads an object. `None` is the server's word that it does not exist.
    pub async fn get<T: DeserializeOwned>(
        &self,
        kind: &str,
        name: &str,
    ) -> Result<Option<T>, ApiError> {
        found(self.read(&self.path(&format!("{kind}/{name}"))).await)
    }

    pub async fn read<T: DeserializeOwned>(&self, path: &str) -> Result<T, ApiError> {
        self.call(Method::GET, path, JSON, None).await
    }

    /// Lists page by page. Returns the objects, and the version from which a watch continues.
    pub async fn list<T: DeserializeOwned>(
        &self,
        kind: &str,
        selector: &str,
    ) -> Result<(Vec<T>, String), ApiError> {
        let first = self.path(&format!("{kind}?labelSelector={selector}&limit={PAGE_SIZE}"));
        let (mut all, mut path, mut has_restarted) = (Vec::new(), first.clone(), false);
        loop {
            match self.read::<Page<T>>(&path).await {
                Ok(Page { metadata, items }) => {
                    all.extend(items.into_iter().flatten());
                    match metadata.r#continue.filter(|token| !token.is_empty()) {
                        Some(token) => path = format!("{first}&continue={token}"),
                        None => return Ok((all, metadata.resource_version)),
                    }
                }
                // The token for the next page has expired.
                Err(error) if error.has_code(410) && !has_restarted => {
                    (all, path, has_restarted) = (Vec::new(), first.clone(), true);
                }
                Err(error) => return Err(error),
            }
        }
    }

    pub async fn create<T: DeserializeOwned>(
        &self,
        kind: &str,
        object: &Value,
    ) -> Result<T, ApiError> {
        // By default, an unknown field would only be a warning.
        let path = self.path(&format!("{kind}?fieldValidation=Strict"));
        self.call(Method::POST, &path, JSON, Some(object)).await
    }

    /// Fails as [`Self::create`] would, and creates nothing.
    pub async fn dry_run(&self, kind: &str, object: &Value) -> Result<IgnoredAny, ApiError> {
        self.call(Method::POST, &self.path(&format!("{kind}?dryRun=All")), JSON, Some(object)).await
    }

    /// True if the credentials allow `verb` on `resource`, such as `pods/exec`.
    pub async fn may(&self, group: &str, resource: &str, verb: &str) -> Result<bool, ApiError> {
        let (resource, below) = resource.split_once('/').unwrap_or((resource, ""));
        let review = json!({"spec": {"resourceAttributes": {
            "namespace": self.target.namespace, "group": group, "resource": resource,
            "subresource": below, "verb": verb,
        }}});
        let path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
        let response: Value = self.call(Method::POST, path, JSON, Some(&review)).await?;
        Ok(response["status"]["allowed"] == true)
    }

    /// The name under which the cluster knows these credentials.
    pub async fn user(&self) -> Result<String, ApiError> {
        let path = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
        let response: Value = self.call(Method::POST, path, JSON, Some(&json!({}))).await?;
        Ok(response["status"]["userInfo"]["username"].as_str().unwrap_or_default().to_owned())
    }

    /// Creates an object, or reads the one that has its name. The caller checks whose that is.
    pub async fn create_or_get<T: DeserializeOwned>(
        &self,
        kind: &str,
        object: &Value,
    ) -> Result<T, ApiError> {
        match self.create(kind, object).await {
            Err(error) if error.has_code(409) => {
                let name = object["metadata"]["name"].as_str().unwrap_or_default();
                self.get(kind, name).await?.ok_or(error)
            }
            created => created,
        }
    }

    /// Applies a strategic merge patch to `object`, or to its subresource `below`, if it still has
    /// the same UID.
    pub async fn patch(
        &self,
        kind: &str,
        below: &str,
        object: &Meta,
        patch: Value,
    ) -> Result<(), ApiError> {
        self.patched::<IgnoredAny>(kind, below, object, patch).await.map(drop)
    }

    /// Like [`Self::patch`], and returns the object.
    pub async fn patched<T: DeserializeOwned>(
        &self,
        kind: &str,
        below: &str,
        object: &Meta,
        mut patch: Value,
    ) -> Result<T, ApiError> {
        patch["metadata"]["uid"] = object.uid.as_str().into();
        let url = self.path(&format!("{kind}/{}/{below}", object.name));
        let format = "application/strategic-merge-patch+json";
        self.call(Method::PATCH, &url, format, Some(&patch)).await
    }

    /// Begins to delete `object`, and never a later one of its name. `grace` is in seconds.
    pub async fn delete(
        &self,
        kind: &str,
        object: &Meta,
        grace: Option<u64>,
    ) -> Result<(), ApiError> {
        let options = json!({"preconditions": {"uid": object.uid}, "gracePeriodSeconds": grace});
        let path = self.path(&format!("{kind}/{}", object.name));
        match self.call::<IgnoredAny>(Method::DELETE, &path, JSON, Some(&options)).await {
            Err(error) if error.has_code(409) => Ok(()),
            deleted => found(deleted).map(drop),
        }
    }

    /// Deletes a Secret by its name alone, because reading its UID would need the right to read it.
    pub async fn delete_secret(&self, name: &str) -> Result<(), ApiError> {
        let path = self.path(&format!("{SECRETS}/{name}"));
        found(self.call::<IgnoredAny>(Method::DELETE, &path, JSON, None).await).map(drop)
    }

    /// Opens a watch or a log.
    pub async fn lines(&self, rest: &str) -> Result<Lines, ApiError> {
        let (client, path) = (self.client().await?, self.path(rest));
        let body = limited(self.send(&client, Method::GET, &path, JSON, None)).await?;
        Ok(Lines { body: Some(body), buffer: Vec::new(), start: 0 })
    }

    async fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        format: &str,
        body: Option<&Value>,
    ) -> Result<T, ApiError> {
        let client = self.client().await?;
        let response = self.send(&client, method, path, format, body);
        let call = async { Ok(response.await?.collect_bytes().await?) };
        let bytes = limited(call).await?;
        serde_json::from_slice(&bytes).map_err(|error| ApiError::Broken(error.to_string()))
    }

    async fn send(
        &self,
        client: &Client,
        method: Method,
        path: &str,
        format: &str,
        body: Option<&Value>,
    ) -> Result<Body, ApiError> {
        let request = Request::builder().method(method).uri(path);
        let request =
            request.header(header::CONTENT_TYPE, format).header(header::USER_AGENT, "levelhead");
        let body = body.map_or_else(Body::empty, |body| body.to_string().into_bytes().into());
        let request = request.body(body).map_err(|it| ApiError::Unreachable(it.to_string()))?;
        let response = client.send(request).await?;
        let status = response.status();
        if status.is_success() {
            return Ok(response.into_body());
        }
        let text = response.into_body().collect_bytes().await?;
        if matches!(status.as_u16(), 401 | 403) && is_starting(client).await {
            return Err(ApiError::Unreachable("it is still starting".to_owned()));
        }
        if status.as_u16() == 401 {
            // The next request reads the kubeconfig again.
            self.login.lock().await.client = None;
        }
        Err(ApiError::of_response(status.as_u16(), &text))
    }
}

/// A server that is starting refuses requests until it has loaded its accounts and roles.
async fn is_starting(client: &Client) -> bool {
    let Ok(request) = Request::get("/readyz").body(Body::empty()) else { return false };
    client.send(request).await.map_or(true, |response| response.status().is_server_error())
}

/// Limits `call` to [`REQUEST_TIMEOUT`].
pub async fn limited<T>(call: impl Future<Output = Result<T, ApiError>>) -> Result<T, ApiError> {
    let late =
        |_| Err(ApiError::Broken(format!("timed out after {} s", REQUEST_TIMEOUT.as_secs())));
    timeout(REQUEST_TIMEOUT, Box::pin(call)).await.unwrap_or_else(late)
}

fn found<T>(result: Result<T, ApiError>) -> Result<Option<T>, ApiError> {
    match result {
        Err(ApiError::NotFound(_)) => Ok(None),
        other => other.map(Some),
    }
}

/// The lines of a streamed response.
pub struct Lines {
    body: Option<Body>,
    buffer: Vec<u8>,
    start: usize,
}

impl Lines {
    /// The next line, with its line ending. This is cancel safe.
    pub async fn next(&mut self) -> Result<Option<Vec<u8>>, ApiError> {
        loop {
            let rest = self.buffer.get(self.start..).unwrap_or_default();
            let is_cut = self.body.is_none() || rest.len() > LINE_MAX;
            let end = memchr::memchr(b'\n', rest).map(|at| at + 1);
            if let Some(len) = end.or(is_cut.then_some(rest.len())) {
                self.start += len;
                return Ok(rest.get(..len).filter(|_| len > 0).map(<[u8]>::to_vec));
            }
            self.buffer.drain(..std::mem::take(&mut self.start));
            let Some(body) = &mut self.body else { return Ok(None) };
            match body.frame().await.transpose()? {
                Some(frame) => {
                    self.buffer.extend_from_slice(&frame.into_data().unwrap_or_default());
                }
                None => self.body = None,
            }
        }
    }
}

/// The API group of a kind of object.
pub fn group_of(kind: &str) -> &'static str {
    match kind {
        INGRESSES => "networking.k8s.io",
        BUDGETS => "policy",
        STATEFUL_SETS => "apps",
        SLICES => "discovery.k8s.io",
        "roles" | "rolebindings" => "rbac.authorization.k8s.io",
        _ => "",
    }
}
