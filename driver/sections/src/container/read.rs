//! Reads the container settings of each group, and applies the defaults of the file's version.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc};

use driver_syntax::{
    diagnostics::diagnostic::Report,
    keys,
    parse::{reader::Section, version::FileVersion},
};
use executor_plugin::ProviderOptions;
use executor_util::placeholder::has_secret_label;
use reconciler_core::desired::{ContainerSettings, Entrypoint, GroupKind, JoinMode, Probe};

use super::{
    health, mounts,
    values::{self, Format, Value, report},
};
use crate::{
    parsed_group::ParsedGroup,
    provider::{BUILT_IN, Providers},
};

/// The keys of `boot` that need a container.
const BOOT_KEYS: [&str; 22] = [
    "mounts",
    "networks",
    "entrypoint",
    "healthcheck",
    "hostname",
    "cap_add",
    "cap_drop",
    "privileged",
    "devices",
    "sysctls",
    "ulimits",
    "shm_size",
    "secret_files",
    "read_only",
    "init",
    "extra_hosts",
    "dns",
    "security_opt",
    "group_add",
    "runtime",
    "logging",
    "configs",
];

/// The most text in `configs`. It is stored with every node.
const CONFIG_BYTES_MAX: usize = 64 << 10;

const ULIMIT_NAMES: &str = "core cpu data fsize locks memlock msgqueue nice nofile nproc rss \
    rtprio rttime sigpending stack";

const ANY: Format = Format { parse: |text| Some(text.into()), expected: "a string on one line" };
const NAME: Format =
    Format { parse: values::name, expected: "letters, digits, dots, hyphens and underscores" };
const HOSTNAME: Format = Format {
    parse: |text| values::name(text).filter(|name| name.len() <= 64),
    expected: "up to 64 letters, digits, dots and hyphens",
};
const CAPABILITY: Format = Format { parse: values::name, expected: "a name such as \"NET_ADMIN\"" };
const PLATFORM: Format = Format {
    parse: |text| {
        let parts: Option<Vec<_>> = text.split('/').map(values::name).collect();
        matches!(parts?.len(), 2 | 3).then(|| text.into())
    },
    expected: "OS/ARCH or OS/ARCH/VARIANT, such as \"linux/amd64\"",
};
const DEVICE: Format = Format {
    parse: device,
    expected: "HOST_PATH[:PATH[:PERMISSIONS]], such as \"/dev/fuse:/dev/fuse:rwm\"",
};
const EXTRA_HOST: Format = Format {
    parse: |text| {
        let (name, address) = text.split_once([':', '='])?;
        let address = address.trim_matches(['[', ']']);
        let is_address = address == "host-gateway" || address.parse::<IpAddr>().is_ok();
        values::name(name).filter(|_| is_address).map(|name| format!("{name}:{address}"))
    },
    expected: "NAME:ADDRESS, such as \"db.local:10.0.0.5\" or \"host.local:host-gateway\"",
};

/// Stores the container settings in each group's spec.
pub(crate) fn apply(
    groups: &mut [ParsedGroup<'_>],
    version: FileVersion,
    providers: &Providers,
    out: &mut Report,
) {
    for group in groups {
        let Some(decl) = providers.valid.get(&group.group.spec.provider) else { continue };
        if !providers.is_container(&group.group.spec) {
            refuse(group, &decl.kind, providers.runs_containers(&group.group.spec.provider), out);
            read_process_terminal(group, providers, out);
            continue;
        }
        let others = group.rules.providers.iter().filter(|name| !providers.runs_containers(name));
        others
            .filter_map(|name| providers.valid.get(name))
            .for_each(|it| refuse(group, &it.kind, false, out));
        let settings = read(group, version, &decl.options, out);
        if settings.tty {
            check_terminal(group, providers, out);
        }
        group.edit_spec(|spec| spec.with_container(&settings));
        let policy = &group.group.policy;
        if policy.kind != GroupKind::Service || policy.probes.readiness.is_some() {
            continue;
        }

        // Every Pod has a condition that says whether it is ready.
        let is_checked = settings.healthcheck.is_some_and(|check| !check.is_off());
        if is_checked || decl.kind == "kubernetes" {
            group.policy_mut().probes.readiness = Some(Arc::new(Probe::engine_health()));
        }
    }
}

/// Reads `tty`, the one container setting that a process can have too.
fn read_process_terminal(group: &mut ParsedGroup<'_>, providers: &Providers, out: &mut Report) {
    if values::flag(&group.table(&["boot"]), "tty", out) != Some(true) {
        return;
    }
    check_terminal(group, providers, out);
    let mut settings = group.group.spec.container();
    settings.tty = true;
    group.edit_spec(|spec| spec.with_container(&settings));
}

/// Reports a `tty` that some node of the group would not get.
fn check_terminal(group: &ParsedGroup<'_>, providers: &Providers, out: &mut Report) {
    let boot = group.table(&["boot"]);
    let Some(value) = boot.raw("tty") else { return };
    let spec = &group.group.spec;
    let unable = [&spec.provider].into_iter().chain(&group.rules.providers).find_map(|name| {
        let kind = &providers.valid.get(name)?.kind;
        let has_shim = kind == BUILT_IN || providers.runs_on_hosts(name);
        let is_able = providers.runs_containers(name) || (has_shim && spec.shape.image.is_none());
        (!is_able).then_some(kind)
    });
    if let Some(kind) = unable {
        let message = format!("this `{kind}` provider cannot give a node a terminal");
        report(
            value.span(),
            &message,
            "remove `tty`; `stdin = \"open\"` keeps the input open",
            out,
        );
    } else if spec.join == JoinMode::Agent && !providers.is_container(spec) {
        let message = "a process that runs under an agent cannot have a terminal";
        report(value.span(), message, "remove `tty` or `join = \"agent\"`", out);
    }
}

/// Reports the container keys of a group whose provider runs no containers.
fn refuse(group: &ParsedGroup<'_>, kind: &str, has_containers: bool, out: &mut Report) {
    let (boot, shape) = (group.table(&["boot"]), group.table(&["shape"]));
    if has_secret_label(&group.group.spec) {
        let message = "a label has a credential, which only a container's label can have";
        report(shape.span.clone(), message, "remove it, or pass it in `boot.env`", out);
    }
    let keys = BOOT_KEYS.iter().map(|key| (*key, boot.raw(key)));
    for (key, value) in keys.chain([("platform", shape.raw("platform"))]) {
        let Some(value) = value else { continue };
        if has_containers {
            let message = format!("`{key}` needs a container, and this group has no image");
            report(value.span(), &message, &format!("remove `{key}`, or set `shape.image`"), out);
            continue;
        }
        let message = format!("`{key}` needs a container, and this `{kind}` provider runs none");
        let hint = format!("remove `{key}`, or set `provider = \"docker\"` and `shape.image`");
        report(value.span(), &message, &hint, out);
    }
}

fn read(
    group: &ParsedGroup<'_>,
    version: FileVersion,
    options: &ProviderOptions,
    out: &mut Report,
) -> ContainerSettings {
    let boot = &group.table(&["boot"]);
    let option = |key: &str| options.get(key).and_then(serde_json::Value::as_bool);
    // A value that the provider gives anyway is not stored, so writing it replaces no node.
    let own_flag = |key: &str, out: &mut Report| {
        values::flag(boot, key, out).filter(|value| *value != option(key).unwrap_or(false))
    };
    let mut settings = ContainerSettings::default();
    settings.platform = PLATFORM.one(&group.table(&["shape"]), "platform", out);
    settings.entrypoint = entrypoint(group, version, option("entrypoint"), out);
    settings.healthcheck = health::check(boot, version == FileVersion::V2, out);
    settings.hostname = HOSTNAME.one(boot, "hostname", out);
    settings.runtime = NAME.one(boot, "runtime", out);
    settings.mounts = mounts::read(boot, &group.group.spec, out);
    settings.secret_files = mounts::secret_files(boot, out);
    settings.sysctls = sysctls(boot, out);
    settings.ulimits = ulimits(boot, out);
    settings.shm_size = boot.size("shm_size", out).map(|size| size.value);
    settings.cap_add = CAPABILITY.list(boot, "cap_add", out);
    settings.cap_drop = CAPABILITY.list(boot, "cap_drop", out);
    settings.devices = DEVICE.list(boot, "devices", out);
    settings.extra_hosts = EXTRA_HOST.list(boot, "extra_hosts", out);
    settings.dns = values::ADDRESS.list(boot, "dns", out);
    settings.security_opt = ANY.list(boot, "security_opt", out);
    settings.group_add = NAME.list(boot, "group_add", out);
    settings.privileged = values::flag(boot, "privileged", out) == Some(true);
    settings.tty = values::flag(boot, "tty", out) == Some(true);
    settings.read_only = own_flag("read_only", out);
    settings.init = own_flag("init", out);
    let logging = boot.sub("logging", &keys::LOGGING, out);
    settings.log_driver = ANY.one(&logging, "driver", out);
    for (name, value) in values::entries(&logging, "options", out) {
        settings
            .log_options
            .extend(ANY.read(value, "options", out).map(|text| (name.value.into(), text)));
    }
    settings.configs = configs(boot, &settings, out);
    settings
}

fn configs(
    boot: &Section<'_>,
    others: &ContainerSettings,
    out: &mut Report,
) -> BTreeMap<String, String> {
    let (mut configs, mut bytes) = (BTreeMap::new(), 0);
    for (name, text) in boot.text_map("configs", out) {
        bytes += text.value.len();
        let is_free = |path: &String| {
            !others.secret_files.contains_key(path) && !others.mounts.contains_key(path)
        };
        let Some(path) = values::path(name.value).filter(is_free) else {
            let hint = "use an absolute path in the container that no mount or secret file has";
            report(name.span, "invalid path for a config", hint, out);
            continue;
        };
        if bytes > CONFIG_BYTES_MAX {
            let hint = "save the text in a file, and list that in `boot.mounts`";
            report(name.span, "`configs` has more than 64 KiB of text", hint, out);
            break;
        }
        configs.insert(path, text.value.to_owned());
    }
    configs
}

/// The entrypoint, unless it is what the provider's option gives.
fn entrypoint(
    group: &ParsedGroup<'_>,
    version: FileVersion,
    option: Option<bool>,
    out: &mut Report,
) -> Option<Entrypoint> {
    let spec = &group.group.spec;
    // An agent takes the place of the entrypoint.
    let by_default = version == FileVersion::V2 && option.is_none() && spec.join != JoinMode::Agent;
    let chosen = health::entrypoint(&group.table(&["boot"]), out);
    let chosen = chosen.or(by_default.then_some(Entrypoint::Image))?;
    let provided = if option == Some(true) { Entrypoint::Image } else { Entrypoint::Ignored };
    // Without a command, the image's ENTRYPOINT runs either way.
    let matters = matches!(chosen, Entrypoint::Command(_)) || !spec.boot.command.is_empty();
    (matters && chosen != provided).then_some(chosen)
}

fn device(text: &str) -> Option<String> {
    let is_mode = |mode: &str| !mode.is_empty() && mode.chars().all(|c| "rwm".contains(c));
    let (source, path, mode) = match *text.split(':').collect::<Vec<_>>() {
        [source] => (source, source, "rwm"),
        [source, mode] if is_mode(mode) => (source, source, mode),
        [source, path] => (source, path, "rwm"),
        [source, path, mode] if is_mode(mode) => (source, path, mode),
        _ => return None,
    };
    Some(format!("{}:{}:{mode}", values::path(source)?, values::path(path)?))
}

fn sysctls(boot: &Section<'_>, out: &mut Report) -> BTreeMap<String, String> {
    let mut sysctls = BTreeMap::new();
    for (name, value) in values::entries(boot, "sysctls", out) {
        if value.get_ref().as_table().is_some() || values::name(name.value).is_none() {
            let hint = "put the whole name in quotes: sysctls = { \"net.core.somaxconn\" = 1024 }";
            report(name.span, "invalid name of a kernel parameter", hint, out);
        } else {
            sysctls.extend(ANY.read(value, "sysctls", out).map(|text| (name.value.into(), text)));
        }
    }
    sysctls
}

fn ulimits(boot: &Section<'_>, out: &mut Report) -> BTreeMap<String, (i64, i64)> {
    let mut limits = BTreeMap::new();
    for (name, value) in values::entries(boot, "ulimits", out) {
        if !ULIMIT_NAMES.split(' ').any(|known| known == name.value) {
            let hint = format!("use one of {}", ULIMIT_NAMES.replace(' ', ", "));
            report(name.span, &format!("unknown limit `{}`", name.value), &hint, out);
        }
        let Some((soft, hard)) = ulimit(value, out) else { continue };
        if hard != -1 && (soft == -1 || soft > hard) {
            let message = "the soft limit is above the hard limit";
            report(value.span(), message, "lower `soft` or raise `hard`", out);
        }
        limits.insert(name.value.to_owned(), (soft, hard));
    }
    limits
}

fn ulimit(value: Value<'_>, out: &mut Report) -> Option<(i64, i64)> {
    const LIMIT: Format = Format {
        parse: |text| text.parse::<i64>().is_ok_and(|limit| limit >= -1).then(|| text.into()),
        expected: "a whole number, or -1 for no limit",
    };
    if value.get_ref().as_table().is_none() {
        return LIMIT.read(value, "ulimits", out)?.parse().ok().map(|both| (both, both));
    }
    let table = Section::open(value, &keys::ULIMIT, out);
    let [soft, hard] = ["soft", "hard"].map(|key| {
        table.require(key, "write { soft = 1024, hard = 4096 }, or one number for both", out);
        LIMIT.one(&table, key, out)?.parse().ok()
    });
    soft.zip(hard)
}
