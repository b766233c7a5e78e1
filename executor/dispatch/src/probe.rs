//! Runs health probes, with a concurrency limit per provider and per group.
//!
//! An error on our side gives an unknown result and never fails the probe.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use executor_kit::probe::{Route, over_network, port_number, secret_names, with_secrets};
use executor_plugin::{FailedProbe, INDIRECT_PORTS, NOT_PASSED, ProbeCall};
use executor_secret::{Missing, Secrets};
use executor_util::task::{self, spawn_blocking};
use reconciler_model::{
    desired::{BootSpec, Probe, ProbeCheck, ProbeKind, ProbeOptions},
    effect::NodeRequest,
    id::{ProviderName, SessionId},
    observed::{Endpoint, LeaseFacts, ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};

use super::{
    dispatcher::Dispatcher,
    queries::listeners::with_listeners,
    report::Report,
    shared::Shared,
    throttle::{
        deadline::{Finish, within},
        provider::ThrottledProvider,
    },
};

/// Extra time beyond a command's timeout for the provider to kill it and respond.
const PROBE_MARGIN: Duration = Duration::from_secs(10);

/// A request to probe a workload.
#[derive(Clone, Debug)]
pub struct Probing {
    /// The node's provider.
    pub provider: ProviderName,
    /// The attempt and its spec.
    pub request: NodeRequest,
    /// The node's lease.
    pub lease: LeaseFacts,
    /// The node's endpoint.
    pub endpoint: Endpoint,
    /// The session of the workload.
    pub session: SessionId,
    /// The provider's handle for the workload.
    pub workload: ProviderMetadata,
    /// The kind of probe.
    pub kind: ProbeKind,
    /// The probe's check and timing.
    pub probe: Arc<Probe>,
}

/// True if the backend's verdict on a node is the result of `probe`.
///
/// A health check of its image takes the place of the default probe. A kubelet runs that probe itself,
/// except in a bare Pod.
pub fn follows_backend(probe: &Probe, lease: &LeaseFacts, workload: &ProviderMetadata) -> bool {
    if !probe.is_of_served_port() {
        return probe.is_engine_health();
    }
    if lease.handle.get(INDIRECT_PORTS).is_some() {
        return workload.get(ProviderMetadata::SELF_HEALING).is_some();
    }
    lease.handle.get(ProviderMetadata::HEALTH_CHECKED).is_some()
}

/// How much the failure of a network probe reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detail {
    Plain,
    /// Also the addresses on which the workload listens, which costs a call to the provider.
    Listeners,
}

impl Dispatcher {
    /// Runs a probe. The result is a [`Report::Probed`], even if the probe could not be run.
    pub fn probe(&self, probing: Probing) {
        self.probe_with(probing, None, &Secrets::default());
    }

    /// Like [`Self::probe`], with the options of a network probe. Secrets in its headers are read
    /// through `secrets`.
    pub fn probe_with(
        &self,
        probing: Probing,
        options: Option<Arc<ProbeOptions>>,
        secrets: &Secrets,
    ) {
        self.probe_in_detail(probing, options, secrets, Detail::Plain);
    }

    /// Like [`Self::probe_with`], and says how much a failure reports.
    #[doc(hidden)]
    pub fn probe_in_detail(
        &self,
        probing: Probing,
        options: Option<Arc<ProbeOptions>>,
        secrets: &Secrets,
        detail: Detail,
    ) {
        let options = options.map(|options| (options, secrets.clone()));
        let shared = Arc::clone(&self.shared);
        if shared.is_closed() {
            return;
        }
        task::spawn(async move {
            let answer = match shared.providers.get(&probing.provider).cloned() {
                Some(throttled) => {
                    let answer = run_probe(&shared, &throttled, &probing, options).await;
                    if detail == Detail::Listeners
                        && let ProbeAnswer::Failed(why) = answer
                    {
                        ProbeAnswer::Failed(with_listeners(&throttled, &probing, why).await)
                    } else {
                        answer
                    }
                }
                None => unknown("the provider does not exist"),
            };
            report_result(&shared, probing, answer);
        });
    }

    /// Reports the `answer` of an agent in a Pod, together with its cluster's verdict.
    #[doc(hidden)]
    pub fn report_with_verdict(&self, probing: Probing, mut answer: ProbeAnswer) {
        let shared = Arc::clone(&self.shared);
        task::spawn(async move {
            if let Some(throttled) = shared.providers.get(&probing.provider) {
                answer = with_verdict(&shared, throttled, &probing, answer).await;
            }
            report_result(&shared, probing, answer);
        });
    }
}

fn report_result(shared: &Shared, probing: Probing, answer: ProbeAnswer) {
    let Probing { request, session, kind, probe, .. } = probing;
    let (slot, attempt) = (request.slot, request.attempt);
    (shared.report)(Report::Probed { slot, attempt, session, kind, probe, answer });
}

async fn run_probe(
    shared: &Shared,
    throttled: &ThrottledProvider,
    probing: &Probing,
    options: Option<(Arc<ProbeOptions>, Secrets)>,
) -> ProbeAnswer {
    let Some(_permits) = throttled.probe_permits(&probing.request.slot.group).await else {
        return unknown("the driver is shutting down");
    };
    let timeout = Duration::from_millis(probing.probe.timeout.get());
    if follows_backend(&probing.probe, &probing.lease, &probing.workload) {
        return provider_probe(shared, throttled, probing, Vec::new(), timeout).await;
    }

    let answer = if let ProbeCheck::Exec { argv } = &probing.probe.check {
        provider_probe(shared, throttled, probing, argv.clone(), timeout).await
    } else {
        let answer = network_probe(throttled, probing, options, timeout).await;
        answer.unwrap_or_else(ProbeAnswer::Unknown)
    };

    if probing.lease.handle.get(INDIRECT_PORTS).is_none() {
        return answer;
    }
    with_verdict(shared, throttled, probing, answer).await
}

/// Combines the `answer` of a Pod's probe with what its cluster says.
async fn with_verdict(
    shared: &Shared,
    throttled: &ThrottledProvider,
    probing: &Probing,
    answer: ProbeAnswer,
) -> ProbeAnswer {
    let has_failed = matches!(answer, ProbeAnswer::Failed(_));
    if probing.kind == ProbeKind::Startup || (probing.kind == ProbeKind::Liveness && !has_failed) {
        return answer;
    }

    let workload = probing.workload.with_mark(NOT_PASSED, answer != ProbeAnswer::Passed);
    let asking = Probing { workload, ..probing.clone() };
    let timeout = Duration::from_millis(probing.probe.timeout.get());
    let verdict = provider_probe(shared, throttled, &asking, Vec::new(), timeout).await;

    let is_overruled = if probing.kind == ProbeKind::Readiness {
        // A cluster sends traffic by its own verdict, which a sidecar or a load balancer may delay.
        !has_failed && verdict != ProbeAnswer::Passed
    } else {
        // A node that its cluster is moving to another machine does not hang.
        matches!(verdict, ProbeAnswer::Unknown(_))
    };
    if is_overruled { verdict } else { answer }
}

/// Has the provider run `argv`. Without a command, it gives its backend's verdict.
async fn provider_probe(
    shared: &Shared,
    throttled: &ThrottledProvider,
    probing: &Probing,
    argv: Vec<String>,
    timeout: Duration,
) -> ProbeAnswer {
    let mut call = ProbeCall {
        request: probing.request.clone(),
        lease: probing.lease.clone(),
        workload: probing.workload.clone(),
        kind: probing.kind,
        argv,
        timeout,
    };
    let provider = Arc::clone(&throttled.provider);
    let services = shared.services.get().cloned();
    let work = async move {
        if let Some(services) = services
            && let Err(failure) = services.fill(&mut call.request, &mut call.argv).await
        {
            return ProbeAnswer::Unknown(failure.message);
        }
        provider.probe(&call).await
    };
    match finished(within(timeout + PROBE_MARGIN, work).await) {
        Some(Ok(answer)) => answer,
        Some(Err(why)) => ProbeAnswer::Unknown(why),
        None => unknown("the provider did not return the probe's result in time"),
    }
}

/// Runs an HTTP or TCP probe. An error says why it could not be run.
pub(crate) async fn network_probe(
    throttled: &ThrottledProvider,
    probing: &Probing,
    options: Option<(Arc<ProbeOptions>, Secrets)>,
    timeout: Duration,
) -> Result<ProbeAnswer, Redacted> {
    let options = match options {
        Some((options, secrets)) => {
            filled(options, &probing.request.spec.boot, secrets.of(probing.request.revision))
                .await?
        }
        None => Arc::default(),
    };
    let (check, endpoint) = (probing.probe.check.clone(), probing.endpoint.clone());
    let mut translated = None;
    if let Some(port) = port_number(&check).or_else(|| indirect_port(probing)) {
        let (provider, lease) = (Arc::clone(&throttled.provider), probing.lease.clone());
        let endpoint = endpoint.clone();
        let find = async move { provider.port_address(&lease, &endpoint, port).await };
        let found = finished(within(PROBE_MARGIN, find).await);
        let late = || Redacted::new("the provider did not find the port in time");
        translated = Some(found.ok_or_else(late)???);
    }
    let relay = throttled.provider.relay().map(|time| time.min(timeout / 2));
    let work = async move {
        over_network(&check, &options, Route { endpoint: &endpoint, translated, relay }).await
    };
    let began = Instant::now();
    let answer = finished(within(timeout, work).await);
    let timed_out = answer.is_none();
    let answer = if let Some(answer) = answer {
        answer?.ok_or_else(|| Redacted::new("the probe has no network check"))?
    } else {
        let text = format!("timed out after {}", executor_util::duration::shown(timeout));
        ProbeAnswer::Failed(Redacted::new(&text))
    };
    if let (ProbeAnswer::Failed(_), Some(tunnels)) = (&answer, throttled.provider.tunnels()) {
        let (request, lease) = (&probing.request, &probing.lease);
        tunnels.check(FailedProbe { request, lease, began, timed_out, non_exhaustive: () }).await?;
    }
    Ok(answer)
}

/// The number of the port that a probe names, if only the provider knows the way to it.
fn indirect_port(probing: &Probing) -> Option<u16> {
    let (ProbeCheck::Http { port, .. } | ProbeCheck::Tcp { port }) = &probing.probe.check else {
        return None;
    };
    probing.lease.handle.get(INDIRECT_PORTS).and(probing.endpoint.ports.get(port).copied())
}

/// Reads the secrets that the headers of a probe refer to, and fills them in.
async fn filled(
    options: Arc<ProbeOptions>,
    boot: &BootSpec,
    secrets: Secrets,
) -> Result<Arc<ProbeOptions>, Redacted> {
    if secret_names(&options).next().is_none() {
        return Ok(options);
    }
    let mut secret_env = boot.secret_env.clone();
    secret_env.retain(|name, _| secret_names(&options).any(|used| used == name));
    let read = spawn_blocking(move || {
        let boot = BootSpec { secret_env, ..BootSpec::default() };
        let values = secrets.resolve(&boot).map_err(|missing| Missing::summary(&missing))?;
        with_secrets(&options, |name| Some(values.get(name)?.expose().to_owned()))
    });
    let filled = read.await.unwrap_or_else(|error| Err(error.to_string()));
    filled.map(Arc::new).map_err(|why| Redacted::new(&why))
}

/// The result, or an error if the work panicked. `None` if it timed out.
fn finished<T>(finish: Finish<T>) -> Option<Result<T, Redacted>> {
    match finish {
        Finish::Done(answer) => Some(Ok(answer)),
        Finish::TimedOut(_) => None,
        Finish::Crashed(message) => {
            Some(Err(Redacted::new(&format!("the probe crashed: {message}"))))
        }
    }
}

fn unknown(text: &str) -> ProbeAnswer {
    ProbeAnswer::Unknown(Redacted::new(text))
}
