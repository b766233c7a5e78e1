//! Conditions that change no decision but that the user should see: a failing `HEALTHCHECK`, a tag
//! that now names another image, and ports that cannot be reached from here.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use bollard::models::{ContainerSummary, HealthStatusEnum};
use executor_docker_engine::{
    container::{
        labels,
        labels::{Identity, Role},
        listed::ListedContainer,
    },
    error::EngineError,
};
use executor_docker_storage::written::Archives;
use executor_plugin::Warning;
use executor_util::task::spawn_blocking;
use reconciler_model::{drift::DriftKind, id::Uuid, observed::LeaseId};

use super::context::DockerContext;

/// A plan waits for the warnings, so they get less time than a listing.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The most health check outputs that are fetched at once. Further nodes are reported without their
/// output.
const OUTPUTS_MAX: usize = 16;
/// The length of an abbreviated image id, as `docker images` shows it.
const SHORT_ID: usize = 12;

/// The warnings about the nodes of `run`.
pub(super) async fn collect(
    provider: &DockerContext,
    run: Uuid,
) -> Result<Vec<Warning>, EngineError> {
    let limit = Instant::now() + TIMEOUT;
    let ours = [(labels::RUN, run.to_string()), (labels::PROVIDER, provider.name.clone())];
    let mut collector = Collector { provider, limit, ids: BTreeMap::new(), outputs: 0 };
    let mut warnings = Vec::new();
    for summary in provider.engine.summaries(ours, limit).await? {
        let Ok(node) = ListedContainer::of(summary.clone()) else { continue };
        let identity =
            Identity::read(&node.labels).ok().filter(|identity| identity.role == Role::Node);
        let Some(identity) = identity else { continue };
        let lease = LeaseId::new(&node.id);
        let warning = |kind| Warning::new(identity.slot.clone(), lease.clone(), kind);
        if node.runs && summary.status.as_ref().is_some_and(|text| text.contains("(unhealthy)")) {
            warnings.extend(collector.health(&node, warning(DriftKind::Unhealthy)).await);
        }
        warnings.extend(collector.moved_tag(&node, &summary, warning(DriftKind::Image)).await?);
        if !identity.ports.is_empty()
            && provider.options.publishes_out_of_reach(&provider.engine.host)
        {
            warnings.push(unreachable_ports(provider, warning(DriftKind::Ports)));
        }
    }
    let archives = Archives::new(&provider.env.state_dir);
    let kept = spawn_blocking(move || archives.warnings()).await;
    match kept.unwrap_or_else(|crash| Err(crash.into())) {
        Ok(kept) => warnings.extend(kept),
        Err(error) => tracing::warn!(%error, "cannot list the files of removed containers"),
    }
    Ok(warnings)
}

struct Collector<'a> {
    provider: &'a DockerContext,
    limit: Instant,
    /// The current id of each image name that was looked up; `None` if the name is gone.
    ids: BTreeMap<String, Option<String>>,
    /// How many health check outputs were fetched.
    outputs: usize,
}

impl Collector<'_> {
    /// Completes `warning` for a node that the listing shows as unhealthy, unless it has recovered
    /// since.
    async fn health(&mut self, node: &ListedContainer, warning: Warning) -> Option<Warning> {
        self.outputs += 1;
        let mut last = None;
        if self.outputs <= OUTPUTS_MAX
            && let Ok(container) =
                self.provider.engine.inspect_container(&node.id, self.limit).await
            && let Some(health) = container.state.and_then(|state| state.health)
        {
            if health.status != Some(HealthStatusEnum::UNHEALTHY) {
                return None;
            }
            last = health.log.and_then(|mut log| log.pop());
        }
        let (code, output) = last.map_or((None, None), |last| (last.exit_code, last.output));
        let output = output.unwrap_or_default();
        let output = self.provider.env.secrets.last_lines(&warning.slot.group, &output);
        let code = code.map(|code| format!(", exit status {code}")).unwrap_or_default();
        let found = format!("unhealthy{code}: {output}");
        let reason = if node.labels.contains_key(labels::HEALTH) {
            "the container's health check fails"
        } else {
            "the image's HEALTHCHECK fails; only probes affect readiness"
        };
        Some(Warning {
            reason: reason.to_owned(),
            expected: "healthy".to_owned(),
            found: found.trim_end_matches([':', ' ']).to_owned(),
            ..warning
        })
    }

    /// Completes `warning` if the image name of `node` no longer names the image that it runs.
    async fn moved_tag(
        &mut self,
        node: &ListedContainer,
        summary: &ContainerSummary,
        warning: Warning,
    ) -> Result<Option<Warning>, EngineError> {
        let (Some(name), Some(running)) = (node.labels.get(labels::IMAGE), &summary.image_id)
        else {
            return Ok(None);
        };
        if !self.ids.contains_key(name) {
            let id = match self.provider.engine.inspect_image(name, self.limit).await {
                Err(error) if error.is_absence() => None,
                image => image?.id,
            };
            self.ids.insert(name.clone(), id);
        }
        let current = self.ids.get(name).and_then(Option::as_deref).map(short);
        let Some(current) = current.filter(|id| *id != short(running)) else { return Ok(None) };
        let group = &warning.slot.group;
        let reason = format!(
            "the tag {name} now names another image, and the nodes keep the old one. To roll it out, set \
             `labels.image-id = \"{current}\"` in [group.{group}.shape] and apply the file"
        );
        let (expected, found) = (current.to_owned(), short(running).to_owned());
        Ok(Some(Warning { reason, expected, found, ..warning }))
    }
}

fn unreachable_ports(provider: &DockerContext, warning: Warning) -> Warning {
    let reason = format!(
        "the endpoints cannot be reached from this machine, because {} publishes them on its own loopback \
         address. Set `publish` in [provider.{}]",
        provider.engine.host, provider.name
    );
    let expected = "an address such as 0.0.0.0".to_owned();
    Warning { reason, expected, found: provider.options.publish.to_string(), ..warning }
}

fn short(id: &str) -> &str {
    let hex = id.trim_start_matches("sha256:");
    hex.get(..SHORT_ID).unwrap_or(hex)
}
