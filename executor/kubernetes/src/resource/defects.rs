//! Finds the Services and Ingresses that visitors cannot use, and the claims that are deleted or have not grown.

use std::{
    collections::BTreeSet,
    io,
    net::{TcpStream, ToSocketAddrs as _},
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use executor_plugin::Defect;
use executor_util::mutex::locked;
use reconciler_model::{
    desired::{ClusterShape, GroupKind},
    effect::EffectFailure,
    id::{ResourceId, ResourceName},
    redact::Redacted,
};
use rustls::{
    CertificateError, ClientConfig, ClientConnection,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    pki_types::{CertificateDer, ServerName, UnixTime},
};
use serde::de::IgnoredAny;
use serde_json::Value;
use tokio::task::spawn_blocking;

use super::{
    claims::{self, Resize},
    endpoints, groups,
    owned::Owned,
};
use crate::{
    access::usage::quantity,
    api::{
        client::{CLAIMS, INGRESSES, SLICES},
        error::{ApiError, invalid},
        objects::Pod,
    },
    context::Cluster,
    lease::identity::Identity,
    names,
    workload::watch,
};

/// The time between two checks, while nothing is wrong and the shape stays the same.
const PERIOD: Duration = Duration::from_mins(1);
const HANDSHAKE_MAX: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(crate) struct Defects(Mutex<Checked>);

#[derive(Default)]
struct Checked {
    shape: Option<Arc<ClusterShape>>,
    /// The time of the last check of claims and Ingresses under that shape, if it has found nothing.
    clean_at: Option<Instant>,
    repaired_at: Option<Instant>,
    /// The services that had ready Pods and no endpoints in the last check.
    without_endpoints: Vec<ResourceName>,
}

impl Defects {
    pub(super) async fn current(&self, cluster: &Cluster) -> Option<Vec<Defect>> {
        let shape = cluster.shape()?;
        if let Err(error @ ApiError::Refused { code: 401 | 403, .. }) =
            cluster.api.read::<IgnoredAny>(&cluster.api.path("")).await
        {
            return Some(of_refusal(cluster, &shape, &error));
        }

        self.note_shape(&shape);

        let found =
            tokio::try_join!(self.of_services(cluster, &shape), self.of_others(cluster, &shape));
        let (services, others) = found
            .inspect_err(|error| tracing::debug!(%error, "cannot check the cluster's resources"))
            .ok()?;
        Some(services.into_iter().chain(others).collect())
    }

    /// A clean check says nothing about another shape.
    fn note_shape(&self, shape: &Arc<ClusterShape>) {
        let mut checked = locked(&self.0);
        if checked.shape.replace(Arc::clone(shape)).is_none_or(|old| !Arc::ptr_eq(&old, shape)) {
            checked.clean_at = None;
        }
    }

    /// Fails with all that is still not as declared afterwards.
    pub(super) async fn repair(&self, cluster: &Cluster) -> Result<(), EffectFailure> {
        let Some(shape) = cluster.shape() else { return Ok(()) };

        // Without the Pods, the objects of a group that is going down would look unused.
        cluster.pods(shape.uuid).listed().await?;
        let conflicts = cluster.groups.update(cluster).await?;

        let repaired_at = locked(&self.0).repaired_at;
        if repaired_at.is_none_or(|at| at.elapsed() > groups::TRUST) {
            for pod in cluster.pods(shape.uuid).matching(|pod| pod.is_node() && !pod.heals()) {
                watch::end_sidecars(cluster, &pod).await;
            }
            cluster.sets.repair(cluster, shape.uuid).await?;
            locked(&self.0).repaired_at = Some(Instant::now());
        }

        let mut left: BTreeSet<_> = conflicts.refusal.iter().map(ToString::to_string).collect();
        for pod in cluster.sets.edited_pods(cluster, shape.uuid).await {
            let Some(Identity { slot, .. }) = Identity::of(&pod.metadata) else { continue };
            let Some(group) = shape.group(&slot.group) else { continue };

            // A job cannot be restarted without a loss, and its next run gets a new Pod anyway.
            if group.policy.kind == GroupKind::Service {
                let name = &group.group;
                left.insert(format!(
                    "a Pod of {name} has an edit that was made with another tool; to undo it, run `levelhead restart --rolling {name}`"
                ));
            }
        }

        if left.is_empty() { Ok(()) } else { Err(invalid(Vec::from_iter(left).join("; "))) }
    }

    /// A group without ready Pods is reported as down, and endpoints follow a Pod with a delay.
    async fn of_services(
        &self,
        cluster: &Cluster,
        shape: &ClusterShape,
    ) -> Result<Vec<Defect>, ApiError> {
        cluster.pods(shape.uuid).listed().await?;

        // Only a driver repairs. Without one, no label is about to be set, and no second check follows.
        let has_driver = locked(&self.0).repaired_at.is_some();

        let mut lacking = Vec::new();
        for (name, service) in shape.services() {
            let group = names::label(service.group.as_str());
            let serves = |pod: &Pod| {
                let labels = &pod.metadata.labels;
                let is_due = labels.serving == "true" || !has_driver;
                labels.group == group && is_due && pod.is_node() && pod.unready().is_none()
            };
            if !cluster.pods(shape.uuid).any(serves) {
                continue;
            }

            match endpoints::ready(cluster, shape.uuid, name).await? {
                Some(ready) if ready.is_empty() => lacking.push(name.clone()),
                // If the Role cannot tell, a plan warns. `status` must not pass that off as a result.
                None if !has_driver => drop(
                    cluster.api.list::<IgnoredAny>(SLICES, &cluster.selector(shape.uuid)).await?,
                ),
                Some(_) | None => {}
            }
        }

        let earlier = std::mem::replace(&mut locked(&self.0).without_endpoints, lacking.clone());
        let why = Redacted::new(
            "its Service has no ready endpoints, although it has ready Pods; see `kubectl get endpointslices`",
        );
        let lasting = lacking.into_iter().filter(|name| !has_driver || earlier.contains(name));
        Ok(lasting.map(|name| Defect { id: ResourceId::service(name), why: why.clone() }).collect())
    }

    async fn of_others(
        &self,
        cluster: &Cluster,
        shape: &ClusterShape,
    ) -> Result<Vec<Defect>, ApiError> {
        if locked(&self.0).clean_at.is_some_and(|at| at.elapsed() < PERIOD) {
            return Ok(Vec::new());
        }

        let (mut all, ingresses, claims) = tokio::try_join!(
            of_deleted_claims(cluster, shape),
            of_ingresses(cluster, shape),
            of_claims(cluster, shape)
        )?;
        for (id, why) in ingresses {
            all.push(Defect { id, why });
        }
        for claim in claims {
            all.push(Defect { why: Redacted::new(&claim.to_string()), id: claim.volume });
        }
        locked(&self.0).clean_at = all.is_empty().then(Instant::now);
        Ok(all)
    }
}

/// Refused credentials concern each service in the cluster. Without one, another resource reports them.
fn of_refusal(cluster: &Cluster, shape: &ClusterShape, error: &ApiError) -> Vec<Defect> {
    let mut ids = Vec::new();
    for (name, service) in shape.services() {
        if cluster.groups_of(shape).any(|group| group.group == service.group) {
            ids.push(ResourceId::service(name.clone()));
        }
    }
    if ids.is_empty() {
        ids.extend(
            cluster.groups_of(shape).find_map(|group| group.spec.resources().into_iter().next()),
        );
    }

    let why = Redacted::new(&error.to_string());
    ids.into_iter().map(|id| Defect { id, why: why.clone() }).collect()
}

pub(crate) struct SmallClaim {
    volume: ResourceId,
    name: String,
    size: String,
    /// `None` if the cluster accepts the size.
    pub(crate) refusal: Option<String>,
}

impl std::fmt::Display for SmallClaim {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { name, size, refusal, .. } = self;
        match refusal {
            Some(why) => write!(f, "claim {name} cannot grow to {size}: {why}"),
            None => write!(
                f,
                "claim {name} is still smaller than {size}; `kubectl describe pvc {name}` shows \
                 why, and another size asks again"
            ),
        }
    }
}

pub(crate) async fn of_claims(
    cluster: &Cluster,
    shape: &ClusterShape,
) -> Result<Vec<SmallClaim>, ApiError> {
    let mut found = Vec::new();
    for (id, spec) in shape.resources() {
        let Some(size) = spec.as_volume().and_then(|volume| volume.size.as_ref()) else { continue };
        for claim in
            (Owned { cluster, kind: CLAIMS, run: shape.uuid, id }).list_as::<Value>().await?
        {
            let capacity = claim["status"]["capacity"]["storage"].as_str().and_then(quantity);
            if capacity.is_none() || capacity >= quantity(size) {
                continue;
            }
            let refusal = match claims::grow(cluster, &claim, size, Resize::DryRun).await {
                Err(ApiError::Refused { code: 403 | 422, message }) => Some(message),
                other => other.map(|()| None)?,
            };
            let name = claim["metadata"]["name"].as_str().unwrap_or_default().to_owned();
            found.push(SmallClaim { volume: id.clone(), name, size: size.clone(), refusal });
        }
    }
    Ok(found)
}

/// Kubernetes keeps a deleted claim for as long as a Pod uses it.
pub(crate) async fn of_deleted_claims(
    cluster: &Cluster,
    shape: &ClusterShape,
) -> Result<Vec<Defect>, ApiError> {
    let mut found = Vec::new();
    for (id, spec) in shape.resources() {
        let Some(volume) = spec.as_volume() else { continue };
        let mut claims = Owned { cluster, kind: CLAIMS, run: shape.uuid, id }.list().await?;
        if volume.external
            && cluster.groups_of(shape).any(|group| group.spec.provider == volume.provider)
        {
            let name = volume.name.as_deref().unwrap_or(id.name.as_str());
            claims.extend(cluster.api.get(CLAIMS, name).await?);
        }
        for claim in claims.iter().filter(|claim| claim.metadata.deletion_timestamp.is_some()) {
            let why = super::volume::being_deleted(&claim.metadata.name);
            found.push(Defect { id: id.clone(), why: Redacted::new(&why) });
        }
    }
    Ok(found)
}

async fn of_ingresses(
    cluster: &Cluster,
    shape: &ClusterShape,
) -> Result<Vec<(ResourceId, Redacted)>, ApiError> {
    let mut found = Vec::new();
    for (name, service) in shape.services().filter(|(_, service)| service.http.is_some()) {
        if cluster.groups_of(shape).all(|group| group.group != service.group) {
            continue;
        }
        let id = &ResourceId::service(name.clone());
        let ingress =
            Owned { cluster, kind: INGRESSES, run: shape.uuid, id }.list_as::<Value>().await?.pop();
        let why = spawn_blocking(|| defect(&ingress.unwrap_or_default())).await;
        let why = why.map_err(|panic| ApiError::Broken(panic.to_string()))?;
        found.extend(why.map(|why| (id.clone(), Redacted::new(&why))));
    }
    Ok(found)
}

fn defect(ingress: &Value) -> Option<String> {
    let balancer = &ingress["status"]["loadBalancer"]["ingress"][0];
    let Some(address) = balancer["ip"].as_str().or(balancer["hostname"].as_str()) else {
        return Some(
            "its Ingress has no address; install an ingress controller, and name its class in \
             `ingress.class`"
                .to_owned(),
        );
    };
    let tls = &ingress["spec"]["tls"][0];
    for domain in tls["hosts"].as_array()?.iter().filter_map(Value::as_str) {
        let Err(error) = shake_hands(address, &domain.replace('*', "www")) else { continue };
        if !matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::ConnectionRefused) {
            // Some load balancers cannot be reached from inside their cluster.
            tracing::debug!(%error, address, "cannot check the certificate of an Ingress");
            return None;
        }
        let secret = tls["secretName"].as_str()?;
        return Some(format!(
            "{address} serves no valid certificate for {domain}; put one into the Secret \
             {secret}, or name an issuer in `ingress.annotations`"
        ));
    }
    None
}

/// The Role may not read the Secret, so this asks the controller for the certificate. It sends no request.
fn shake_hands(address: &str, domain: &str) -> io::Result<()> {
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?;
    let config = config
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AnyIssuer))
        .with_no_client_auth();
    let name = ServerName::try_from(domain.to_owned()).map_err(io::Error::other)?;
    let address = (address, 443).to_socket_addrs()?.next().ok_or(io::ErrorKind::NotFound)?;
    let mut socket = TcpStream::connect_timeout(&address, HANDSHAKE_MAX)?;
    socket.set_read_timeout(Some(HANDSHAKE_MAX))?;
    ClientConnection::new(Arc::new(config), name)
        .map_err(io::Error::other)?
        .complete_io(&mut socket)
        .map(drop)
}

/// Checks the name and the expiry. The issuer may be one that only a CDN or a company trusts.
#[derive(Debug)]
struct AnyIssuer;

impl ServerCertVerifier for AnyIssuer {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let parsed = own.try_into()?;
        rustls::client::verify_server_name(&parsed, name)?;
        match rustls::client::verify_server_cert_signed_by_trust_anchor(
            &parsed,
            &rustls::RootCertStore::empty(),
            chain,
            now,
            &[],
        ) {
            Err(
                error @ rustls::Error::InvalidCertificate(
                    CertificateError::NotValidYet
                    | CertificateError::NotValidYetContext { .. }
                    | CertificateError::Expired
                    | CertificateError::ExpiredContext { .. },
                ),
            ) => Err(error),
            Ok(()) | Err(_) => Ok(ServerCertVerified::assertion()),
        }
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &rustls::DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &rustls::DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<rustls::SignatureScheme> {
        rustls::crypto::ring::default_provider()
            .signature_verification_algorithms
            .supported_schemes()
    }
}
