//! Conditions that change no decision but that the user should see: a failing `HEALTHCHECK`, a tag
//! that now names another image, and ports that cannot be reached from here.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use bollard::models::{ContainerSummary, Health, HealthStatusEnum, HealthcheckResult};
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
        let Some(node) = Node::of(summary) else { continue };
        warnings.extend(collector.failing_health_check(&node).await);
        warnings.extend(collector.moved_tag(&node).await?);
        warnings.extend(unreachable_ports(provider, &node));
    }

    let archives = Archives::new(&provider.env.state_dir);
    let kept = spawn_blocking(move || archives.warnings()).await;
    match kept.unwrap_or_else(|crash| Err(crash.into())) {
        Ok(kept) => warnings.extend(kept),
        Err(error) => tracing::warn!(%error, "cannot list the files of removed containers"),
    }
    Ok(warnings)
}

/// The container of a node, as the listing shows it.
struct Node {
    container: ListedContainer,
    identity: Identity,
    image_id: Option<String>,
    is_unhealthy: bool,
}

impl Node {
    /// `None` for a helper container, or one that cannot be read.
    fn of(mut summary: ContainerSummary) -> Option<Self> {
        let status = summary.status.take().unwrap_or_default();
        let image_id = summary.image_id.take();
        let container = ListedContainer::of(summary).ok()?;

        let identity = Identity::read(&container.labels).ok()?;
        if identity.role != Role::Node {
            return None;
        }

        let is_unhealthy = container.runs && status.contains("(unhealthy)");
        Some(Self { container, identity, image_id, is_unhealthy })
    }

    fn warning(&self, kind: DriftKind) -> Warning {
        Warning::new(self.identity.slot.clone(), LeaseId::new(&self.container.id), kind)
    }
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
    async fn failing_health_check(&mut self, node: &Node) -> Option<Warning> {
        if !node.is_unhealthy {
            return None;
        }

        let last_check = match self.health(node).await {
            // It has recovered since the listing.
            Some(health) if health.status != Some(HealthStatusEnum::UNHEALTHY) => return None,
            Some(health) => health.log.unwrap_or_default().pop().unwrap_or_default(),
            None => HealthcheckResult::default(),
        };

        let output = last_check.output.unwrap_or_default();
        let output = self.provider.env.secrets.last_lines(&node.identity.slot.group, &output);
        let found = match last_check.exit_code {
            Some(code) => format!("unhealthy, exit status {code}: {output}"),
            None => format!("unhealthy: {output}"),
        };

        let reason = if node.container.labels.contains_key(labels::HEALTH) {
            "the container's health check fails"
        } else {
            "the image's HEALTHCHECK fails; only probes affect readiness"
        };
        Some(Warning {
            reason: reason.to_owned(),
            expected: "healthy".to_owned(),
            found: found.trim_end_matches([':', ' ']).to_owned(),
            ..node.warning(DriftKind::Unhealthy)
        })
    }

    /// The details that a listing lacks. The node is reported without them if they cannot be had.
    async fn health(&mut self, node: &Node) -> Option<Health> {
        if self.outputs == OUTPUTS_MAX {
            return None;
        }
        self.outputs += 1;

        let found = self.provider.engine.inspect_container(&node.container.id, self.limit).await;
        found.ok()?.state?.health
    }

    /// Warns if the image name of `node` no longer names the image that it runs.
    async fn moved_tag(&mut self, node: &Node) -> Result<Option<Warning>, EngineError> {
        let Some(name) = node.container.labels.get(labels::IMAGE) else { return Ok(None) };
        let Some(running) = node.image_id.as_deref().map(short) else { return Ok(None) };
        let Some(current) = self.image_id(name).await?.map(short) else { return Ok(None) };
        if current == running {
            return Ok(None);
        }

        let group = &node.identity.slot.group;
        let reason = format!(
            "the tag {name} now names another image, and the nodes keep the old one. To roll it out, set \
             `labels.image-id = \"{current}\"` in [group.{group}.shape] and apply the file"
        );
        Ok(Some(Warning {
            reason,
            expected: current.to_owned(),
            found: running.to_owned(),
            ..node.warning(DriftKind::Image)
        }))
    }

    /// The image that `name` names now. The engine is asked once for each name.
    async fn image_id(&mut self, name: &str) -> Result<Option<&str>, EngineError> {
        if !self.ids.contains_key(name) {
            let id = match self.provider.engine.inspect_image(name, self.limit).await {
                Err(error) if error.is_absence() => None,
                image => image?.id,
            };
            self.ids.insert(name.to_owned(), id);
        }
        Ok(self.ids.get(name).and_then(Option::as_deref))
    }
}

fn unreachable_ports(provider: &DockerContext, node: &Node) -> Option<Warning> {
    let host = &provider.engine.host;
    if node.identity.ports.is_empty() || !provider.options.publishes_out_of_reach(host) {
        return None;
    }

    let reason = format!(
        "the endpoints cannot be reached from this machine, because {host} publishes them on its own loopback \
         address. Set `publish` in [provider.{}]",
        provider.name
    );
    Some(Warning {
        reason,
        expected: "an address such as 0.0.0.0".to_owned(),
        found: provider.options.publish.to_string(),
        ..node.warning(DriftKind::Ports)
    })
}

fn short(id: &str) -> &str {
    let hex = id.trim_start_matches("sha256:");
    hex.get(..SHORT_ID).unwrap_or(hex)
}
