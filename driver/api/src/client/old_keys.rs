//! Keeps a file with newer keys away from a driver of release 0.1.1 or earlier.
//!
//! Such a driver ignores the fields that it does not know. It would, for example, run a scheduled job
//! at once. The lists here say what it does know and never change, so a new setting of the run, of a
//! group, of a node or of a resource is covered without an edit.

use driver_protocol::{
    Change, Edit, RefusalCode, RefusalKind,
    query::{Features, Query as _},
    refusal::refuse,
};
use reconciler_core::desired::{ClusterShape, HttpOptions, HttpRoute, NativeIngress, NodeSpec};
use serde::Serialize;

use super::{error::RequestError, http::Client, old_changes::UPGRADE_HINT};

/// The version that the releases up to 0.1.2 report.
pub(super) const FIRST_VERSION: &str = "0.1.0";
const RUN: &str = "budget destroy_orphans_after limits maintenance placement rented replace_after \
    restart_budget retention supply";
const GROUP: &str = "limit_attempts probes surge_unless_data";
/// The stored settings of a node, up to their first dot.
const NODE: &str = "base_dir cap_add cap_drop devices dns entrypoint extra_hosts files for \
    group_add healthcheck hostname init mounts networks placed platform ports privileged \
    provider_generation read_only redeploy runtime secret_files security_opt services shm_size site \
    stdin stop_signal stop_target sysctls tty ulimits user volumes";
const RESOURCES: [(&str, &str); 4] = [
    ("dns", "kind domain listen"),
    ("network", "kind driver external gateway internal name provider subnet"),
    ("service", "kind drain group listen port"),
    ("volume", "kind access external for_containers min_free_mib name provider reclaim site"),
];
const PROCESS_TERMINAL: &str = "`boot.tty` for processes";
/// The fields that the file calls otherwise.
const KEYS: [(&str, &str); 5] = [
    ("adopt", "compose_project"),
    ("backups", "backup"),
    ("built", "build"),
    ("http", "domains"),
    ("snapshot", "source"),
];

impl Client {
    /// Fails if the driver is from before `attach`, which it would report as malformed JSON.
    pub(crate) async fn require_attach(&self) -> Result<(), RequestError> {
        let driver = self.query(driver_protocol::query::Run).await?.driver.clone();
        if driver.is_none_or(|driver| driver.version != FIRST_VERSION) {
            return Ok(());
        }
        let message = "the running driver is an earlier release, and cannot attach";
        Err(refuse(RefusalKind::Forbidden, message).with_hint(UPGRADE_HINT).into())
    }

    /// Fails if `change` has a key that the driver would ignore.
    pub(super) async fn refuse_unknown_keys(&self, change: &Change) -> Result<(), RequestError> {
        let Edit::File { shape, .. } = &change.edit else { return Ok(()) };
        if let Some(key) = first_newest_key(shape)
            && let Some(driver) = &self.query(driver_protocol::query::Run).await?.driver
            && [FIRST_VERSION, "0.1.3"].contains(&driver.version.as_str())
        {
            let message =
                format!("the running driver is an earlier release, and does not know {key}");
            return Err(refuse(RefusalKind::Forbidden, message).with_hint(UPGRADE_HINT).into());
        }
        let key = first_new_key(shape).or_else(|| first_recent_key(shape).map(str::to_owned));
        let Some(key) = key else { return Ok(()) };
        // Every later driver has this route.
        let key = match self.get(Features::PATH).await {
            Err(error) if error.code() == Some(&RefusalCode::NoRoute) => key,
            Err(error) => return Err(error),
            Ok(_) => {
                let Some(key) = first_recent_key(shape) else { return Ok(()) };
                let driver = self.query(driver_protocol::query::Run).await?.driver.clone();
                if driver.is_none_or(|driver| driver.version != FIRST_VERSION) {
                    return Ok(());
                }
                key.to_owned()
            }
        };
        let message = format!("the running driver is an earlier release, and does not know {key}");
        Err(refuse(RefusalKind::Forbidden, message).with_hint(UPGRADE_HINT).into())
    }
}

/// Names a key of `file` that release 0.1.1 does not have.
fn first_new_key(file: &ClusterShape) -> Option<String> {
    let of_groups = file.groups().filter_map(|group| {
        let setting = file.settings(&group.group).and_then(|it| new_field(it, GROUP));
        let key = setting.or_else(|| new_node_key(&group.spec))?;
        Some(format!("{key} of group `{}`", group.group))
    });
    let of_resources = file.resources().iter().filter_map(|(id, spec)| {
        let kind = RESOURCES.iter().find(|(kind, _)| *kind == spec.kind().as_str());
        Some(match kind {
            Some((_, known)) => format!("{} of {id}", new_field(spec, known)?),
            None => id.to_string(),
        })
    });
    of_groups.chain(of_resources).next().or_else(|| new_field(file.run_settings(), RUN))
}

/// Names a key of `file` that release 0.1.3 does not have.
fn first_newest_key(file: &ClusterShape) -> Option<&'static str> {
    if file.groups().any(|group| group.spec.container().service_names.is_some()) {
        return Some("`service_names`");
    }
    if file
        .groups()
        .any(|group| file.settings(&group.group).is_some_and(|own| own.judge_for.is_some()))
    {
        return Some("`policy.update.judge_for`");
    }
    if file.groups().filter_map(|group| file.settings(&group.group)).any(|own| {
        !own.trials.is_empty()
            || !own.job.inputs.is_empty()
            || own.job.outputs.iter().any(|outputs| outputs.keep.is_some())
    }) {
        return Some("`matrix`, `inputs` and `outputs.keep`");
    }
    if let Some(ingress) = &file.run_settings().ingress
        && (!ingress.trusted_headers.is_empty() || ingress.acme.profile.is_some())
    {
        return Some("`ingress.trusted_headers` and `ingress.acme.profile`");
    }
    let mut volumes = file.resources().values().filter_map(|spec| spec.as_volume());
    if volumes.any(|volume| volume.files_from.is_some()) {
        return Some("`files_from`");
    }
    file.run_settings().strict.then_some("`deploy.strict`")
}

/// Names a key of `file` that release 0.1.2 does not have.
fn first_recent_key(file: &ClusterShape) -> Option<&'static str> {
    if file.origin().started_by_dev.is_some() {
        return Some("`dev`");
    }
    let jobs = file
        .groups()
        .filter_map(|group| file.settings(&group.group)?.schedule.as_ref()?.cron.as_ref());
    let backups = file.run_settings().backups.values().map(|backup| &backup.cron);
    if jobs.chain(backups).any(|cron| cron.pattern.starts_with("@every")) {
        return Some("`@every`");
    }
    for group in file.groups() {
        if is_process_with_terminal(&group.spec) {
            return Some(PROCESS_TERMINAL);
        }
        let Some(source) = group.spec.source() else { continue };
        if source.install.is_some() || !source.setup_env.is_empty() {
            return Some("`boot.install` and `boot.setup_env`");
        }
        if group.spec.volume_mounts().iter().any(|mount| mount.path.is_some()) {
            return Some("a volume at a relative path");
        }
    }
    let settings = file.run_settings();
    let mut routes = file.services().filter_map(|(_, service)| service.http.as_ref());
    if routes.any(|http| {
        *http.options != HttpOptions::default()
            || *http.native != NativeIngress::default()
            || http.domains.iter().any(|domain| domain == HttpRoute::ANY)
    }) {
        return Some("the newer keys of a service with `domains`");
    }
    if settings.ingress.as_ref().is_some_and(|ingress| !ingress.trusted_proxies.is_empty()) {
        return Some("`ingress.trusted_proxies`");
    }
    if file
        .groups()
        .any(|group| file.settings(&group.group).is_some_and(|own| own.max_errors.is_some()))
    {
        return Some("`policy.update.max_errors`");
    }
    if file.origin().options.renews_certificates {
        return Some("`--renew-certificates`");
    }
    if settings
        .backups
        .values()
        .any(|backup| backup.stop || backup.host.is_some() || !backup.before.is_empty())
    {
        return Some("`stop`, `before` and `host` of a backup");
    }
    if settings
        .notify
        .iter()
        .any(|notify| notify.heartbeat.is_some() || notify.problems == Some(true))
    {
        return Some("`notify.heartbeat` and the event `problem`");
    }
    settings.atomic.then_some("`deploy.atomic`")
}

fn is_process_with_terminal(spec: &NodeSpec) -> bool {
    spec.has_terminal() && spec.shape.image.is_none()
}

fn new_node_key(spec: &NodeSpec) -> Option<String> {
    if is_process_with_terminal(spec) {
        return Some(PROCESS_TERMINAL.to_owned());
    }
    if spec.all_secrets().secret_env.values().any(|it| it.command().is_some()) {
        return Some("a `cmd:` secret".to_owned());
    }
    if spec.container().network_owner().is_some() {
        return Some("the network `group:NAME`".to_owned());
    }
    first_unknown(spec.stored_settings().filter_map(|(key, _)| key.split('.').next()), NODE)
}

/// Fields at their defaults are not serialised, so each of these is one that the file sets.
fn new_field(value: &impl Serialize, known: &str) -> Option<String> {
    first_unknown(serde_json::to_value(value).ok()?.as_object()?.keys().map(String::as_str), known)
}

fn first_unknown<'a>(mut fields: impl Iterator<Item = &'a str>, known: &str) -> Option<String> {
    let field = fields.find(|field| known.split(' ').all(|known| known != *field))?;
    let key = KEYS.iter().find(|(name, _)| *name == field).map_or(field, |(_, key)| key);
    Some(format!("`{key}`"))
}
