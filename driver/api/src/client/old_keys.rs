//! Keeps a file with newer keys away from the driver of an earlier release.
//!
//! Such a driver ignores the fields that it does not know. It would, for example, run a scheduled job
//! at once. Each key declares its first release, so a new one needs no edit here. The lists in this
//! file describe past releases, and never change.

use driver_protocol::{
    Change, Edit, RefusalCode, RefusalKind,
    query::{Features, Query as _},
    refusal::refuse,
};
use driver_syntax::keys::{self, UsedKey};
use reconciler_core::{
    desired::{ClusterShape, HttpRoute, NodeSpec},
    leadership::is_older,
};
use serde::Serialize;

use super::{error::RequestError, http::Client, old_changes::UPGRADE_HINT};

/// The version that the releases up to 0.1.2 report.
pub(super) const FIRST_VERSION: &str = "0.1.0";
/// The first release that has the route of [`Features`].
const WITH_FEATURES: &str = "0.1.2";

/// The settings of the run that release 0.1.1 stores. The next lists are of that release too.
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

/// The keys that a refusal does not call by their own path, and what it says.
const WORDING: [(&str, &str); 6] = [
    ("matrix inputs outputs.keep", MATRIX),
    (
        "ingress.trusted_headers ingress.acme.profile",
        "`ingress.trusted_headers` and `ingress.acme.profile`",
    ),
    (
        "boot.install boot.install.command boot.install.inputs boot.install.creates boot.setup_env",
        "`boot.install` and `boot.setup_env`",
    ),
    (
        "redirect_from basic_auth sticky strip_path buffer max_body response_timeout error_pages \
         ingress ingress.class ingress.annotations",
        HTTP_OPTIONS,
    ),
    ("backup.stop backup.before backup.host", "`stop`, `before` and `host` of a backup"),
    ("notify.heartbeat", HEARTBEAT),
];
const MATRIX: &str = "`matrix`, `inputs` and `outputs.keep`";
const HTTP_OPTIONS: &str = "the newer keys of a service with `domains`";
const HEARTBEAT: &str = "`notify.heartbeat` and the event `problem`";

/// Something in a file that the drivers before a release do not know.
struct Addition {
    since: &'static str,
    /// Its name in the refusal.
    name: String,
}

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
        let Some(Addition { since, mut name }) = newest_addition(shape) else { return Ok(()) };
        if !self.predates(since).await? {
            return Ok(());
        }

        // For a driver of 0.1.1, this name is more exact: it says which group or resource has the key.
        if since == "0.1.3" && self.predates(WITH_FEATURES).await? {
            name = first_new_key(shape).unwrap_or(name);
        }

        let message = format!("the running driver is an earlier release, and does not know {name}");
        Err(refuse(RefusalKind::Forbidden, message).with_hint(UPGRADE_HINT).into())
    }

    /// True if the driver is older than `release`, which is 0.1.2 or later.
    pub(super) async fn predates(&self, release: &str) -> Result<bool, RequestError> {
        // Only this route tells 0.1.2 from the releases before it, which report the same version.
        match self.get(Features::PATH).await {
            Err(error) if error.code() == Some(&RefusalCode::NoRoute) => return Ok(true),
            Err(error) => return Err(error),
            Ok(_) if release == WITH_FEATURES => return Ok(false),
            Ok(_) => {}
        }

        let run = self.query(driver_protocol::query::Run).await?;
        Ok(run.driver.as_ref().is_some_and(|driver| is_older(&driver.version, release)))
    }
}

/// The part of `file` that needs the latest release. `None` if release 0.1.1 knows all of it.
fn newest_addition(file: &ClusterShape) -> Option<Addition> {
    let mut found = Vec::new();
    found.extend(first_new_key(file).map(|name| Addition { since: WITH_FEATURES, name }));
    found.extend(keys::used_in(file).iter().filter_map(recent_key));
    found.extend(new_value(file).map(|(since, name)| Addition { since, name: name.to_owned() }));

    // The last of a release wins, so that a key is named and not its table.
    found
        .into_iter()
        .reduce(|newest, next| if is_older(next.since, newest.since) { newest } else { next })
}

/// The addition that `used` is, if release 0.1.2 does not have that key.
fn recent_key(used: &UsedKey) -> Option<Addition> {
    let since = used.key.since;
    if !is_older(WITH_FEATURES, since) {
        return None;
    }

    let name = match WORDING.iter().find(|(paths, _)| is_listed(&used.path, paths)) {
        Some((_, wording)) => (*wording).to_owned(),
        None => format!("`{}`", used.path),
    };
    Some(Addition { since, name })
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

/// The first release and the name of the newest thing in `file` that no declaration tells: a new
/// value of an older key, a flag of the command, or a key that is stored under another name.
fn new_value(file: &ClusterShape) -> Option<(&'static str, &'static str)> {
    let mut mounts = file.groups().flat_map(|group| group.spec.volume_mounts());
    if mounts.any(|mount| mount.file.is_some()) {
        return Some(("0.1.5", "`:file` in `boot.volumes`"));
    }
    if file.groups().any(|group| group.spec.container().service_names.is_some()) {
        return Some(("0.1.4", "`service_names`"));
    }
    if file.groups().any(|group| !file.trials(&group.group).is_empty()) {
        return Some(("0.1.4", MATRIX));
    }
    Some(("0.1.3", value_of_0_1_3(file)?))
}

fn value_of_0_1_3(file: &ClusterShape) -> Option<&'static str> {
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

    for spec in file.groups().map(|group| &group.spec) {
        if is_process_with_terminal(spec) {
            return Some(PROCESS_TERMINAL);
        }
        if spec.source().is_some() && spec.volume_mounts().iter().any(|mount| mount.path.is_some())
        {
            return Some("a volume at a relative path");
        }
    }

    let routes = file.services().filter_map(|(_, service)| service.http.as_ref());
    if routes.flat_map(|http| &http.domains).any(|domain| domain == HttpRoute::ANY) {
        return Some(HTTP_OPTIONS);
    }

    if file.origin().options.renews_certificates {
        return Some("`--renew-certificates`");
    }

    let notify = file.run_settings().notify.as_ref()?;
    (notify.problems == Some(true)).then_some(HEARTBEAT)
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
    let field = fields.find(|field| !is_listed(field, known))?;
    let key = KEYS.iter().find(|(name, _)| *name == field).map_or(field, |(_, key)| key);
    Some(format!("`{key}`"))
}

fn is_listed(name: &str, list: &str) -> bool {
    list.split(' ').any(|listed| listed == name)
}

#[cfg(test)]
mod tests {
    use reconciler_core::{
        desired::{
            BootSpec, DesiredNodeShape, GroupSettings, Ingress, JoinMode, Percent, Policy,
            RunNodeGroupSpec, RunSettings,
        },
        id::{Generation, Uuid},
        time::Millis,
    };

    use super::*;

    /// The newest addition in a file of one group, with the settings that `edit` makes.
    fn newest(edit: impl FnOnce(&mut GroupSettings, &mut RunSettings)) -> Option<String> {
        let spec = NodeSpec {
            role: "web".to_owned(),
            provider: "box".parse().unwrap(),
            shape: DesiredNodeShape::default(),
            boot: BootSpec { command: vec!["true".to_owned()], ..BootSpec::default() },
            join: JoinMode::None,
        };
        let group = RunNodeGroupSpec::new("web".parse().unwrap(), 1, spec, Policy::default());
        let name = group.group.clone();
        let mut own = GroupSettings::default();
        let mut run = RunSettings::default();
        edit(&mut own, &mut run);

        let shape = ClusterShape::new(
            "it".parse().unwrap(),
            Uuid::from_bytes([7; 16]),
            Generation::new(1),
            [group],
        )
        .unwrap();
        let found = newest_addition(&shape.with_settings(&name, own).with_run_settings(run))?;
        Some(format!("{} {}", found.since, found.name))
    }

    #[test]
    fn a_file_needs_the_release_of_its_newest_key() {
        assert_eq!(newest(|_, _| {}), None);
        assert_eq!(newest(|own, _| own.canary = Some(1)).unwrap(), "0.1.2 `canary` of group `web`");
        assert_eq!(newest(|_, run| run.atomic_off = true).unwrap(), "0.1.3 `deploy.atomic`");

        let judged = newest(|own, _| {
            own.max_errors = Some(Percent::from_hundredths(500));
            own.judge_for = Some(Millis::from_secs(60));
        });
        assert_eq!(judged.unwrap(), "0.1.4 `policy.update.judge_for`");
    }

    #[test]
    fn a_key_that_an_older_driver_would_ignore_is_named() {
        let found =
            newest(|_, run| run.ingress = Some(Ingress { firewall: true, ..Ingress::default() }));
        assert!(found.as_ref().unwrap().ends_with("`ingress.firewall`"), "{found:?}");
    }

    #[test]
    fn some_keys_share_their_wording() {
        let trusted_headers = vec!["x-user".to_owned()];
        let found =
            newest(|_, run| run.ingress = Some(Ingress { trusted_headers, ..Ingress::default() }));
        assert_eq!(found.unwrap(), "0.1.4 `ingress.trusted_headers` and `ingress.acme.profile`");
    }
}
