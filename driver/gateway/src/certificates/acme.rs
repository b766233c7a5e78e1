//! Orders one certificate from an ACME authority, with the HTTP-01 challenge.

use std::{io, pin::Pin, time::Duration};

use bytes::Bytes;
use executor_gateway::protocol::Pem;
use executor_plugin::permit::Permit;
use http_body_util::BodyExt as _;
use hyper::{Request, Response};
use instant_acme::{
    Account, AuthorizationStatus, BodyWrapper, BytesResponse, ChallengeType, Error, HttpClient,
    Identifier, LetsEncrypt, NewAccount, NewOrder, Order, OrderStatus, RetryPolicy,
};
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use reconciler_core::desired::Acme;

use super::{
    authority::{Issuers, authority_name},
    error::CertificateError,
};
use crate::{progress::Challenges, storage::blocking};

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

fn client(acme: &Acme) -> Result<Http, CertificateError> {
    let _already_installed = rustls::crypto::ring::default_provider().install_default();
    let agent = concat!("levelhead/", env!("CARGO_PKG_VERSION"));
    let mut builder = reqwest::Client::builder().timeout(REQUEST_MAX).user_agent(agent);
    if let Some(path) = &acme.ca {
        let text = std::fs::read(path)
            .map_err(|source| CertificateError::UnreadableRoots { path: path.clone(), source })?;
        match reqwest::Certificate::from_pem_bundle(&text) {
            Ok(roots) if !roots.is_empty() => builder = builder.tls_certs_only(roots),
            Ok(_) | Err(_) => return Err(CertificateError::NoRoots { path: path.clone() }),
        }
    }
    Ok(Http(builder.build().map_err(other)?))
}

/// The run's account, with the current contact address.
async fn account(issuers: &Issuers, acme: &Acme) -> Result<Account, CertificateError> {
    let name = format!("account.{}.json", authority_name(acme));
    let settings = acme.clone();
    let http = blocking(move || client(&settings)).await?;
    let builder = || Account::builder_with_http(Box::new(http.clone()));
    let contact = acme.email.as_ref().map(|email| format!("mailto:{email}"));
    let contact: Vec<_> = contact.iter().map(String::as_str).collect();
    if let Some(text) = issuers.read_key(&name).await
        && let Ok(stored) = serde_json::from_str(&text)
    {
        let account = builder().from_credentials(stored).await?;
        match account.update_contacts(&contact).await {
            Ok(()) => return Ok(account),
            Err(Error::Api(problem)) if matches!(problem.status, Some(400 | 401 | 403 | 404)) => {
                tracing::debug!(%problem, "the authority may have lost the account");
            }
            Err(error) => {
                tracing::debug!(%error, "cannot update the contact address");
                return Ok(account);
            }
        }
    }
    let new = NewAccount {
        contact: &contact,
        terms_of_service_agreed: true,
        only_return_existing: false,
    };
    let url = acme.directory.clone().unwrap_or_else(|| LetsEncrypt::Production.url().to_owned());
    let (account, credentials) = builder().create(&new, url, None).await?;
    issuers.write_key(name, serde_json::to_vec(&credentials).map_err(io::Error::from)?).await?;
    Ok(account)
}

pub(super) async fn order(
    issuers: &Issuers,
    permit: &Permit,
    domain: &str,
    acme: &Acme,
    challenges: &Challenges,
) -> Result<Pem, CertificateError> {
    let account = account(issuers, acme).await?;
    let names = [Identifier::Dns(domain.to_owned())];
    permit.check()?;
    let mut order = account.new_order(&NewOrder::new(&names)).await?;
    answer(challenges, &mut order).await?;
    let status = order.poll_ready(&POLLS).await;
    if !matches!(status, Ok(OrderStatus::Ready)) {
        let error = refusal(&mut order).await.or(status.err());
        let cause = Box::new(error.map_or(CertificateError::Refused, CertificateError::from));
        return Err(CertificateError::NotValidated { domain: domain.to_owned(), cause });
    }
    let key = KeyPair::generate()?;
    let mut params = CertificateParams::new([domain.to_owned()])?;
    params.distinguished_name = DistinguishedName::new();
    let request = params.serialize_request(&key)?;
    permit.check()?;
    order.finalize_csr(request.der()).await?;
    Ok(Pem { chain: order.poll_certificate(&POLLS).await?, key: key.serialize_pem() })
}

/// Puts the answers to the order's challenges on the ingress, and tells the authority.
async fn answer(challenges: &Challenges, order: &mut Order) -> Result<(), Error> {
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        if authorization.status == AuthorizationStatus::Valid {
            continue;
        }
        let challenge = authorization.challenge(ChallengeType::Http01);
        let mut challenge =
            challenge.ok_or(Error::Str("the authority offers no HTTP-01 challenge"))?;
        challenges.answer(&challenge.token, challenge.key_authorization().as_str()).await;
        challenge.set_ready().await?;
    }
    Ok(())
}

/// The error of the challenge, which says what the authority saw.
async fn refusal(order: &mut Order) -> Option<Error> {
    let mut authorizations = order.authorizations();
    let log = |error: &Error| tracing::debug!(%error, "cannot ask why the order was refused");
    let mut authorization = authorizations.next().await?.inspect_err(log).ok()?;
    let challenges = &authorization.refresh().await.inspect_err(log).ok()?.challenges;
    challenges.iter().find_map(|challenge| challenge.error.clone()).map(Error::Api)
}
