//! Puts a group's container settings into a create request, in the fields that Compose uses.

use std::{
    collections::HashMap,
    path::{Component, Path, PathBuf},
};

use bollard::models::{
    ContainerCreateBody, DeviceMapping, HealthConfig, HostConfig, HostConfigLogConfig, Mount,
    MountType, ResourcesUlimits,
};
use executor_docker_engine::{container::node_data::normalized, error::Problem};
use executor_secret::SecretEnv;
use executor_util::placeholder::embedded_secrets;
use reconciler_model::{
    desired::{ContainerSettings, HealthCheck, MountSource},
    time::Millis,
};

use crate::context::DockerContext;

/// Applies the settings that a node shares with its helper containers.
pub(super) fn apply_shared(
    provider: &DockerContext,
    settings: &ContainerSettings,
    base: Option<&str>,
    host: &mut HostConfig,
) -> Result<(), Problem> {
    let base = base.map_or(provider.env.base_dir.as_path(), Path::new);
    let limit = |(name, (soft, hard)): (&String, &(i64, i64))| ResourcesUlimits {
        name: Some(name.clone()),
        soft: Some(*soft),
        hard: Some(*hard),
    };
    let options = settings.security_opt.iter().map(|option| security_option(option, base));
    host.security_opt = non_empty(options.collect::<Result<_, _>>()?);
    host.init = settings.init.unwrap_or(provider.options.init).then_some(true);
    host.readonly_rootfs = Some(settings.read_only.unwrap_or(provider.options.read_only));
    host.privileged = settings.privileged.then_some(true);
    host.runtime.clone_from(&settings.runtime);
    host.shm_size = settings.shm_size.map(|bytes| bytes.try_into().unwrap_or(i64::MAX));
    host.cap_add = non_empty(settings.cap_add.clone());
    host.cap_drop = non_empty(settings.cap_drop.clone());
    host.group_add = non_empty(settings.group_add.clone());
    host.devices = non_empty(settings.devices.iter().map(|text| device(text)).collect());
    host.ulimits = non_empty(settings.ulimits.iter().map(limit).collect());
    mount(settings, base, host)
}

/// Applies the settings of a container that does not share the network of another.
pub(super) fn apply_network(settings: &ContainerSettings, body: &mut ContainerCreateBody) {
    let host = body.host_config.get_or_insert_default();
    host.dns = non_empty(settings.dns.clone());
    host.extra_hosts = non_empty(settings.extra_hosts.clone());
    let sysctls: HashMap<_, _> = settings.sysctls.clone().into_iter().collect();
    host.sysctls = (!sysctls.is_empty()).then_some(sysctls);
}

/// The log settings of a container. The provider's `limit` stays if the group keeps its driver.
pub(super) fn logging(
    limit: Option<HostConfigLogConfig>,
    settings: &ContainerSettings,
    secrets: &SecretEnv,
) -> Option<HostConfigLogConfig> {
    if settings.log_driver.is_none() && settings.log_options.is_empty() {
        return limit;
    }
    let limit =
        limit.filter(|limit| settings.log_driver.is_none() || limit.typ == settings.log_driver);
    let HostConfigLogConfig { typ, config } = limit.unwrap_or_default();
    let own =
        settings.log_options.iter().map(|(name, text)| (name.clone(), with_secrets(text, secrets)));
    let config = Some(config.into_iter().flatten().chain(own).collect());
    Some(HostConfigLogConfig { typ: settings.log_driver.clone().or(typ), config })
}

/// `text` with the credentials that it refers to.
pub(super) fn with_secrets(text: &str, secrets: &SecretEnv) -> String {
    let (mut filled, mut done) = (String::new(), 0);
    for (span, name) in embedded_secrets(text) {
        if let Some(secret) = secrets.get(name).filter(|_| span.start >= done) {
            filled.extend([&text[done..span.start], secret.expose()]);
            done = span.end;
        }
    }
    filled + &text[done..]
}

/// The changes to the image's health check, if there are any. `fill` expands placeholders.
pub(super) fn health(check: &HealthCheck, fill: impl Fn(&str) -> String) -> Option<HealthConfig> {
    let nanos = |length: Millis| i64::try_from(length.get().saturating_mul(1_000_000)).ok();
    (*check != HealthCheck::default()).then(|| HealthConfig {
        test: non_empty(check.test.iter().map(|word| fill(word)).collect()),
        interval: check.interval.and_then(nanos),
        timeout: check.timeout.and_then(nanos),
        start_period: check.start_period.and_then(nanos),
        retries: check.retries.map(Into::into),
        ..HealthConfig::default()
    })
}

/// Adds the group's binds and tmpfs mounts, in place of the provider's mounts at the same paths.
fn mount(settings: &ContainerSettings, base: &Path, host: &mut HostConfig) -> Result<(), Problem> {
    let mounts = host.mounts.get_or_insert_default();
    for (path, mount) in &settings.mounts {
        let options = mount.options.join(",");
        if let MountSource::Bind(source) = &mount.source {
            mounts.retain(|other| other.target.as_deref().map(normalized).as_ref() != Some(path));
            let source = host_path(source, base)?.to_string_lossy().into_owned();
            if source.contains(':') || path.contains(':') {
                // The short form cannot express these, and this one needs the source to exist.
                let read_only = Some(mount.options.iter().any(|option| option == "ro"));
                let (typ, source, target) =
                    (Some(MountType::BIND), Some(source), Some(path.clone()));
                mounts.push(Mount { typ, source, target, read_only, ..Mount::default() });
            } else {
                // With this form, the engine creates a missing source as a directory.
                let options = if options.is_empty() { "rw" } else { &options };
                host.binds.get_or_insert_default().push(format!("{source}:{path}:{options}"));
            }
        } else if mount.source == MountSource::Tmpfs {
            mounts.retain(|other| other.target.as_deref().map(normalized).as_ref() != Some(path));
            host.tmpfs.get_or_insert_default().insert(path.clone(), options);
        }
    }
    Ok(())
}

/// Makes `written` absolute. It may start with `~`, and a relative path starts at `base`.
fn host_path(written: &str, base: &Path) -> Result<PathBuf, Problem> {
    let invalid = |why: String| Problem::Invalid(format!("cannot resolve {written}: {why}"));
    let path = match Path::new(written).strip_prefix("~") {
        Ok(rest) => {
            std::env::home_dir().ok_or_else(|| invalid("HOME is not set".into()))?.join(rest)
        }
        Err(_other) => base.join(written),
    };
    let mut clean = PathBuf::new();
    for part in std::path::absolute(path).map_err(|error| invalid(error.to_string()))?.components()
    {
        if part == Component::ParentDir {
            clean.pop();
        } else {
            clean.push(part);
        }
    }
    Ok(clean)
}

/// The engine takes the content of a seccomp profile, not its path.
fn security_option(option: &str, base: &Path) -> Result<String, Problem> {
    match option.split_once([':', '=']) {
        Some(("seccomp", path)) if !matches!(path, "unconfined" | "builtin") => {
            let profile = std::fs::read_to_string(host_path(path, base)?).map_err(|error| {
                Problem::Invalid(format!("cannot read the seccomp profile {path}: {error}"))
            })?;
            Ok(format!("seccomp={profile}"))
        }
        Some(_) | None => Ok(option.to_owned()),
    }
}

fn device(text: &str) -> DeviceMapping {
    let mut parts = text.split(':').map(ToOwned::to_owned);
    DeviceMapping {
        path_on_host: parts.next(),
        path_in_container: parts.next(),
        cgroup_permissions: parts.next(),
    }
}

fn non_empty<T>(items: Vec<T>) -> Option<Vec<T>> {
    (!items.is_empty()).then_some(items)
}
