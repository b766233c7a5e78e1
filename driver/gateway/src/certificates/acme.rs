//! Orders one certificate from an ACME authority, with the HTTP-01 challenge.

use std::{pin::Pin, sync::Arc, time::Duration};

use bytes::Bytes;
use executor_gateway::protocol::Pem;
use executor_plugin::mutex::locked;
use http_body_util::BodyExt as _;
use hyper::{Request, Response};
use instant_acme::{
    Account, AuthorizationStatus, BodyWrapper, BytesResponse, ChallengeType, Error, HttpClient,
    Identifier, LetsEncrypt, NewAccount, NewOrder, Order, OrderStatus, RetryPolicy,
};
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use reconciler_core::desired::Acme;

use super::{book::authority_name, keeper::store};
use crate::hub::Hub;

const REQUEST_MAX: Duration = Duration::from_secs(30);
const POLLS: RetryPolicy = RetryPolicy::new().backoff(1.5).timeout(Duration::from_mins(1));

#[derive(Clone)]
struct Http(reqwest::Client);

impl HttpClient for Http {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, Error>> + Send>> {
        let client = self.0.clone();
        Box::pin(async move {
            let (head, body) = request.into_parts();
            let Ok(body) = body.collect().await;
            let request = Request::from_parts(head, body.to_bytes()).try_into().map_err(other)?;
            Ok(Response::from(client.execute(request).await.map_err(other)?).into())
        })
    }
}

fn other(error: reqwest::Error) -> Error {
    Error::Other(Box::new(error))
}

/// The authority's own words, or the error with its causes.
fn describe(error: &Error) -> String {
    if let Error::Api(problem) = error {
        return format!(
            "the authority says: {}",
            problem.detail.clone().unwrap_or_else(|| problem.to_string())
        );
    }
    let chain = std::iter::successors(Some(error as &dyn std::error::Error), |it| it.source());
    chain.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

fn client(acme: &Acme) -> Result<Http, String> {
    let _already_installed = rustls::crypto::ring::default_provider().install_default();
    let agent = concat!("levelhead/", env!("CARGO_PKG_VERSION"));
    let mut builder = reqwest::Client::builder().timeout(REQUEST_MAX).user_agent(agent);
    if let Some(path) = &acme.ca {
        let text = std::fs::read(path)
            .map_err(|error| format!("cannot read `acme.ca`, {path}: {error}"))?;
        let roots = reqwest::Certificate::from_pem_bundle(&text).ok().filter(|all| !all.is_empty());
        builder = builder
            .tls_certs_only(roots.ok_or_else(|| format!("{path} has no certificate in PEM"))?);
    }
    builder.build().map(Http).map_err(|error| describe(&other(error)))
}

/// The run's account, with the current contact address.
async fn account(hub: &Hub, acme: &Acme) -> Result<Account, String> {
    let (name, settings) = (format!("account.{}.json", authority_name(acme)), acme.clone());
    let http = tokio::task::spawn_blocking(move || client(&settings))
        .await
        .map_err(|it| it.to_string())??;
    let builder = || Account::builder_with_http(Box::new(http.clone()));
    let contact = acme.email.as_ref().map(|email| format!("mailto:{email}"));
    let contact: Vec<_> = contact.iter().map(String::as_str).collect();
    if let Some(stored) = hub.read_key(&name).and_then(|text| serde_json::from_str(&text).ok()) {
        let account = builder().from_credentials(stored).await.map_err(|error| describe(&error))?;
        match account.update_contacts(&contact).await {
            // It may have lost the account.
            Err(Error::Api(problem))
                if problem.status.is_some_and(|it| [400, 401, 403, 404].contains(&it)) => {}
            Ok(()) | Err(_) => return Ok(account),
        }
    }
    let new = NewAccount {
        contact: &contact,
        terms_of_service_agreed: true,
        only_return_existing: false,
    };
    let url = acme.directory.clone().unwrap_or_else(|| LetsEncrypt::Production.url().to_owned());
    let (account, credentials) =
        builder().create(&new, url, None).await.map_err(|error| describe(&error))?;
    let text = serde_json::to_vec(&credentials).map_err(|error| error.to_string())?;
    store(hub, move |to| to.write_key(&name, &text)).await?;
    Ok(account)
}

pub(super) async fn order(hub: &Arc<Hub>, domain: &str, acme: &Acme) -> Result<Pem, String> {
    let (account, names) = (account(hub, acme).await?, [Identifier::Dns(domain.to_owned())]);
    let mut order =
        account.new_order(&NewOrder::new(&names)).await.map_err(|error| describe(&error))?;
    answer(hub, &mut order).await.map_err(|error| describe(&error))?;
    let status = order.poll_ready(&POLLS).await;
    if !matches!(status, Ok(OrderStatus::Ready)) {
        let why = refusal(&mut order).await.or(status.err()).map(|error| describe(&error));
        let why = why.unwrap_or_else(|| "the authority refused the order".to_owned());
        return Err(format!(
            "{domain} must point to the ingress, and its port 80 must be open; {why}"
        ));
    }
    let request = || {
        let (key, mut params) =
            (KeyPair::generate()?, CertificateParams::new([domain.to_owned()])?);
        params.distinguished_name = DistinguishedName::new();
        params.serialize_request(&key).map(|request| (request, key.serialize_pem()))
    };
    let (request, key) = request().map_err(|error| error.to_string())?;
    order.finalize_csr(request.der()).await.map_err(|error| describe(&error))?;
    Ok(Pem { chain: order.poll_certificate(&POLLS).await.map_err(|error| describe(&error))?, key })
}

/// Has every machine of the ingress answer the challenge, since the name may lead to any of them.
async fn answer(hub: &Arc<Hub>, order: &mut Order) -> Result<(), Error> {
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        if authorization.status == AuthorizationStatus::Valid {
            continue;
        }
        let challenge = authorization.challenge(ChallengeType::Http01);
        let mut challenge =
            challenge.ok_or(Error::Str("the authority offers no HTTP-01 challenge"))?;
        let (token, text) =
            (challenge.token.clone(), challenge.key_authorization().as_str().to_owned());
        locked(&hub.state).certificates.challenges.insert(token, text);
        hub.settle(|machine, state| {
            state.layout.1.get(machine).is_some_and(|it| it.ingress.is_some())
        })
        .await;
        challenge.set_ready().await?;
    }
    Ok(())
}

/// The error of the challenge, which says what the authority saw.
async fn refusal(order: &mut Order) -> Option<Error> {
    let mut authorizations = order.authorizations();
    let mut authorization = authorizations.next().await?.ok()?;
    let challenges = &authorization.refresh().await.ok()?.challenges;
    challenges.iter().find_map(|challenge| challenge.error.clone()).map(Error::Api)
}
