//! Asks a registry for the digest of a tag. No error quotes a response body or a login.

use std::{error::Error, fs, net::IpAddr, path::Path, time::Duration};

use docker_credential::DockerCredential;
use reqwest::{
    Certificate, Client, Identity, RequestBuilder, Response, StatusCode, Url,
    header::{ACCEPT, CONTENT_TYPE, WWW_AUTHENTICATE},
};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use tokio_rustls::rustls::crypto::ring;

use super::{login, mirrors::Source, reference::Reference, settings::Settings};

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
    digest_with(&Settings::of_user(), image).await
}

/// Asks the mirrors first, as an engine does. An error is that of the registry.
async fn digest_with(settings: &Settings, image: &Reference<'_>) -> Result<String, String> {
    let (mirrors, origin) = settings.sources(image);
    for mirror in &mirrors {
        match digest_at(settings, mirror, image.tag).await {
            Ok(digest) => return Ok(digest),
            Err(why) => {
                tracing::debug!(mirror = mirror.host, why, "a mirror did not resolve a tag");
            }
        }
    }
    digest_at(settings, &origin, image.tag).await
}

/// Uses HTTP where that is allowed and the server speaks it, and otherwise HTTPS.
async fn digest_at(settings: &Settings, source: &Source, tag: &str) -> Result<String, String> {
    let url = |scheme| manifest_url(scheme, source, tag).ok_or("it is not a valid image name");
    let (secure, plain) = (url("https")?, url("http")?);
    if !source.is_insecure && !is_local(&secure) {
        return ask(&client(settings, source, &secure)?, source, secure).await;
    }
    let over_http = client(settings, source, &plain)?;
    let result = ask(&over_http, source, plain.clone()).await;
    // A TLS server refuses such a request, or hangs up.
    let may_need_tls = result.is_err()
        && match over_http.head(plain).send().await {
            Ok(response) => response.status() == StatusCode::BAD_REQUEST,
            Err(error) => !error.is_timeout() && (source.is_insecure || !error.is_connect()),
        };
    if may_need_tls {
        ask(&client(settings, source, &secure)?, source, secure).await
    } else {
        result
    }
}

async fn ask(client: &Client, source: &Source, url: Url) -> Result<String, String> {
    // Docker Hub does not count a HEAD as a pull.
    let head = || client.head(url.clone()).header(ACCEPT, MANIFEST_TYPES);
    let (mut access, mut missing) = (Access::Anonymous, None);
    let mut response = access.send(head()).await?;
    // After a redirect, the challenge is that of another server, which must not get the login.
    if response.status() == StatusCode::UNAUTHORIZED && response.url().origin() == url.origin() {
        let found = if url.scheme() == "https" || is_local(&url) {
            login::find(&source.host).await
        } else {
            Err("No login is sent over HTTP")
        };
        missing = found.as_ref().err().copied();
        let challenge = header(&response, WWW_AUTHENTICATE.as_str()).unwrap_or_default();
        access = authorize(client, source, &url, challenge, found.ok()).await?;
        response = access.send(head()).await?;
    }
    match response.status().as_u16() {
        200 => {}
        401 | 403 => {
            return Err(format!("access was refused. {}", login::advice(&source.host, missing)));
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

/// Answers a challenge. If a token is refused, the next request reports that.
async fn authorize(
    client: &Client,
    source: &Source,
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
    let scope = format!("repository:{}:pull", source.repository);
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
    let response = own.send(request).await.map_err(|why| format!("at its token service, {why}"))?;
    match response.status().as_u16() {
        // A wrong login gets 400 from an OAuth endpoint.
        400 | 401 | 403 => return Ok(Access::Anonymous),
        200..=299 => {}
        status => return Err(format!("its token service responded with status {status}")),
    }
    let granted = body(response).await.unwrap_or_default();
    let token = ["token", "access_token"].into_iter().find_map(|key| field(&granted, key));
    let token =
        token.as_ref().and_then(Value::as_str).ok_or("its token service granted nothing")?;
    Ok(Access::Bearer(token.to_owned()))
}

fn manifest_url(scheme: &str, source: &Source, tag: &str) -> Option<Url> {
    let path = format!("{}/v2/{}/manifests/{tag}", source.host, source.repository);
    let is_legal = |c: char| c.is_ascii_alphanumeric() || "._-/:[]".contains(c);
    Url::parse(&format!("{scheme}://{path}")).ok().filter(|_| path.chars().all(is_legal))
}

/// True for this machine, which may be asked without TLS.
fn is_local(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

fn client(settings: &Settings, source: &Source, url: &Url) -> Result<Client, String> {
    let _already_installed = ring::default_provider().install_default();
    let mut builder = Client::builder()
        .user_agent(concat!("levelhead/", env!("CARGO_PKG_VERSION")))
        .connect_timeout(CONNECT_TIMEOUT)
        .timeout(REQUEST_TIMEOUT);
    if is_local(url) {
        builder = builder.no_proxy();
    }
    if url.scheme() == "http" {
        let builder = if is_local(url) { builder.tls_certs_only([]) } else { builder };
        return builder.build().map_err(|error| cause(&error));
    }
    for path in settings.authorities(&source.host) {
        let all = Certificate::from_pem_bundle(&read(&path)?);
        builder = builder.tls_certs_merge(all.map_err(|error| unusable(&path, &error))?);
    }
    if let Some(path) = settings.certificates(&source.host, "cert").first() {
        let pair = [read(path)?, read(&path.with_extension("key"))?].join(&b'\n');
        builder =
            builder.identity(Identity::from_pem(&pair).map_err(|error| unusable(path, &error))?);
    }
    builder.https_only(true).build().map_err(|error| cause(&error))
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    fs::read(path).map_err(|error| unusable(path, &error))
}

fn unusable(path: &Path, error: &(dyn Error + 'static)) -> String {
    format!("cannot use {}: {}", path.display(), cause(error))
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

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::{
        io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
        net::TcpListener,
    };
    use tokio_rustls::{TlsAcceptor, rustls};

    use super::*;

    fn sha() -> String {
        format!("sha256:{}", "a".repeat(64))
    }

    async fn respond(mut stream: impl AsyncRead + AsyncWrite + Unpin, head: &str) {
        let mut request = Vec::new();
        while !request.ends_with(b"\r\n\r\n") {
            let Ok(byte) = stream.read_u8().await else { return };
            request.push(byte);
        }
        let response = format!("HTTP/1.1 {head}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
        drop(stream.write_all(response.as_bytes()).await);
        drop(stream.shutdown().await);
    }

    /// Starts a server that answers every request with the status and headers in `head`.
    async fn serve(head: String, tls: Option<TlsAcceptor>) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let Some(tls) = &tls else {
                    respond(stream, &head).await;
                    continue;
                };
                if let Ok(stream) = tls.accept(stream).await {
                    respond(stream, &head).await;
                }
            }
        });
        address
    }

    fn found() -> String {
        format!("200 OK\r\ndocker-content-digest: {}", sha())
    }

    async fn resolve(dir: &Path, image: &str) -> Result<String, String> {
        let settings = Settings { docker: Vec::new(), podman: vec![dir.to_owned()] };
        digest_with(&settings, &Reference::parse(image)).await
    }

    #[tokio::test]
    async fn outage_of_the_token_service_is_no_refusal() {
        let dir = tempfile::tempdir().unwrap();
        for (status, expected) in [
            ("429 Busy", "its token service responded with status 429"),
            ("503 Down", "its token service responded with status 503"),
            ("200 OK", "its token service granted nothing"),
            ("403 No", "access was refused"),
        ] {
            let tokens = serve(status.to_owned(), None).await;
            let challenge =
                format!("401 No\r\nwww-authenticate: Bearer realm=\"http://{tokens}/\"");
            let image = format!("{}/app:1", serve(challenge, None).await);
            let error = resolve(dir.path(), &image).await.unwrap_err();
            assert!(error.starts_with(expected), "{status}: {error}");
        }
    }

    #[tokio::test]
    async fn first_mirror_that_has_the_tag_answers() {
        let dir = tempfile::tempdir().unwrap();
        let (origin, empty) =
            (serve("503 Down".into(), None).await, serve("404 No".into(), None).await);
        let mirrors = |list: &[&str]| {
            let list: Vec<_> = list.iter().map(|one| format!("{{ location = '{one}' }}")).collect();
            let text =
                format!("[[registry]]\nlocation = '{origin}'\nmirror = [{}]", list.join(","));
            fs::write(dir.path().join("registries.conf"), text).unwrap();
        };
        let image = format!("{origin}/app:1");
        mirrors(&[&empty]);
        assert_eq!(
            resolve(dir.path(), &image).await.unwrap_err(),
            "the registry responded with status 503"
        );
        mirrors(&[&empty, &serve(found(), None).await]);
        assert_eq!(resolve(dir.path(), &image).await, Ok(sha()));
    }

    #[tokio::test]
    async fn private_authority_is_trusted_for_its_registry_alone() {
        let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let key = rustls::pki_types::PrivatePkcs8KeyDer::from(own.signing_key.serialize_der());
        let config = rustls::ServerConfig::builder_with_provider(ring::default_provider().into());
        let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let config = config.with_single_cert(vec![own.cert.der().clone()], key.into()).unwrap();
        let tls = TlsAcceptor::from(Arc::new(config));
        let (known, other) =
            (serve(found(), Some(tls.clone())).await, serve(found(), Some(tls)).await);
        let dir = tempfile::tempdir().unwrap();
        let certificates = dir.path().join("certs.d").join(&known);
        fs::create_dir_all(&certificates).unwrap();
        fs::write(certificates.join("ca.crt"), own.cert.pem()).unwrap();
        assert_eq!(resolve(dir.path(), &format!("{known}/app:1")).await, Ok(sha()));
        let error = resolve(dir.path(), &format!("{other}/app:1")).await.unwrap_err();
        assert!(error.contains("certificate"), "{error}");
    }
}
