//! Asks a registry for the digest of a tag. No error quotes a response body or a login.

use std::{error::Error, net::IpAddr, time::Duration};

use docker_credential::DockerCredential;
use reqwest::{
    Client, RequestBuilder, Response, StatusCode, Url,
    header::{ACCEPT, CONTENT_TYPE, WWW_AUTHENTICATE},
};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use tokio_rustls::rustls::crypto::ring;

use super::{login, reference::Reference};

/// Without the two kinds of index, a registry answers with the image of one platform.
const MANIFEST_TYPES: &str = "application/vnd.oci.image.index.v1+json, \
    application/vnd.docker.distribution.manifest.list.v2+json, \
    application/vnd.oci.image.manifest.v1+json, \
    application/vnd.docker.distribution.manifest.v2+json";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);
/// The largest manifest that registries must accept.
const BODY_MAX: usize = 4 << 20;

/// The value of an `Authorization` header.
enum Access {
    Anonymous,
    Basic(String, String),
    Bearer(String),
}

impl Access {
    async fn send(&self, request: RequestBuilder) -> Result<Response, String> {
        let request = match self {
            Self::Anonymous => request,
            Self::Basic(user, password) => request.basic_auth(user, Some(password)),
            Self::Bearer(token) => request.bearer_auth(token),
        };
        request.send().await.map_err(|error| format!("the request failed: {}", cause(&error)))
    }
}

/// The digest of the manifest or index that `image`'s tag names now.
pub async fn digest(image: &Reference<'_>) -> Result<String, String> {
    let url = manifest_url(image).ok_or("it is not a valid image name")?;
    let client = client(&url).map_err(|error| cause(&error))?;
    // Docker Hub does not count a HEAD as a pull.
    let head = || client.head(url.clone()).header(ACCEPT, MANIFEST_TYPES);
    let (mut access, mut missing) = (Access::Anonymous, None);
    let mut response = access.send(head()).await?;
    // After a redirect, the challenge is that of another server, which must not get the login.
    if response.status() == StatusCode::UNAUTHORIZED && response.url().origin() == url.origin() {
        let found = login::find(image.host).await;
        missing = found.as_ref().err().copied();
        let challenge = header(&response, WWW_AUTHENTICATE.as_str()).unwrap_or_default();
        access = authorize(&client, image, &url, challenge, found.ok()).await?;
        response = access.send(head()).await?;
    }
    match response.status().as_u16() {
        200 => {}
        401 | 403 => {
            return Err(format!("access was refused. {}", login::advice(image.host, missing)));
        }
        404 => return Err("the registry has no such tag".to_owned()),
        status => return Err(format!("the registry responded with status {status}")),
    }
    if let Some(digest) = header(&response, "docker-content-digest").filter(|it| is_digest(it)) {
        return Ok(digest.to_owned());
    }
    let response = access.send(client.get(url).header(ACCEPT, MANIFEST_TYPES)).await?;
    let manifest = body(response).await.filter(|bytes| field(bytes, "schemaVersion").is_some());
    let manifest = manifest.ok_or("the registry sent no manifest")?;
    Ok(format!("sha256:{}", hex::encode(Sha256::digest(manifest))))
}

/// Answers a challenge. If no token is granted, the next request reports the refusal.
async fn authorize(
    client: &Client,
    image: &Reference<'_>,
    registry: &Url,
    challenge: &str,
    login: Option<DockerCredential>,
) -> Result<Access, String> {
    let (own, refresh) = match login {
        Some(DockerCredential::UsernamePassword(user, word)) => (Access::Basic(user, word), None),
        Some(DockerCredential::IdentityToken(token)) => (Access::Anonymous, Some(token)),
        None => (Access::Anonymous, None),
    };
    if !challenge.get(..6).is_some_and(|scheme| scheme.eq_ignore_ascii_case("bearer")) {
        return Ok(own);
    }
    let realm = parameter(challenge, "realm").and_then(|it| Url::parse(it).ok());
    let realm = realm.filter(|it| it.scheme() == "https" || (is_local(it) && is_local(registry)));
    let realm = realm.ok_or("the registry names no HTTPS address for its tokens")?;
    let scope = format!("repository:{}:pull", image.repository);
    let mut query = vec![("scope", scope.as_str())];
    query.extend(parameter(challenge, "service").map(|service| ("service", service)));
    let request = if let Some(token) = &refresh {
        let mut form = realm.clone();
        let grant = [("grant_type", "refresh_token"), ("client_id", "levelhead")];
        let pairs = query.into_iter().chain(grant).chain([("refresh_token", token.as_str())]);
        form.query_pairs_mut().clear().extend_pairs(pairs);
        let post = client.post(realm).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        post.body(form.query().unwrap_or_default().to_owned())
    } else {
        client.get(realm).query(&query)
    };
    let granted = body(own.send(request).await?).await.unwrap_or_default();
    let token = ["token", "access_token"].into_iter().find_map(|key| field(&granted, key));
    let token = token.as_ref().and_then(Value::as_str);
    Ok(token.map_or(Access::Anonymous, |token| Access::Bearer(token.to_owned())))
}

fn manifest_url(image: &Reference<'_>) -> Option<Url> {
    let Reference { host, repository, tag, .. } = image;
    let path = format!("{host}/v2/{repository}/manifests/{tag}");
    let is_legal = |c: char| c.is_ascii_alphanumeric() || "._-/:[]".contains(c);
    let secure =
        Url::parse(&format!("https://{path}")).ok().filter(|_| path.chars().all(is_legal))?;
    if is_local(&secure) { Url::parse(&format!("http://{path}")).ok() } else { Some(secure) }
}

/// True for this machine, which is the only one that is asked without TLS.
fn is_local(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

fn client(url: &Url) -> reqwest::Result<Client> {
    let _already_installed = ring::default_provider().install_default();
    let builder = Client::builder()
        .user_agent(concat!("levelhead/", env!("CARGO_PKG_VERSION")))
        .connect_timeout(CONNECT_TIMEOUT)
        .timeout(REQUEST_TIMEOUT);
    if is_local(url) { builder.no_proxy().tls_certs_only([]) } else { builder.https_only(true) }
        .build()
}

fn header<'a>(response: &'a Response, name: &str) -> Option<&'a str> {
    response.headers().get(name)?.to_str().ok()
}

/// The value of `name="value"` in a challenge.
fn parameter<'a>(challenge: &'a str, name: &str) -> Option<&'a str> {
    challenge.split_once(&format!("{name}=\""))?.1.split('"').next()
}

fn is_digest(text: &str) -> bool {
    let hex = text.strip_prefix("sha256:");
    hex.is_some_and(|hex| hex.len() == 64 && hex.bytes().all(|it| it.is_ascii_hexdigit()))
}

/// The body of a successful response, unless it is too large or breaks off.
async fn body(response: Response) -> Option<Vec<u8>> {
    let (mut response, mut bytes) = (response.error_for_status().ok()?, Vec::new());
    while let Some(chunk) = response.chunk().await.ok()? {
        bytes.extend_from_slice(&chunk);
        if bytes.len() > BODY_MAX {
            return None;
        }
    }
    Some(bytes)
}

fn field(json: &[u8], key: &str) -> Option<Value> {
    serde_json::from_slice::<Value>(json).ok()?.get_mut(key).map(Value::take)
}

/// The innermost cause, which is the informative one.
pub fn cause(error: &(dyn Error + 'static)) -> String {
    error.source().map_or_else(|| error.to_string(), cause)
}
