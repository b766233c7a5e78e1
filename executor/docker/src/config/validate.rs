//! Finds groups that can never run with their provider's options.

use std::path::Path;

use executor_docker_engine::{host, host::CliEnv};
use executor_plugin::OptionProblem;
use executor_util::placeholder::below_data;
use reconciler_model::desired::{Entrypoint, JoinMode, ProbeCheck, RunNodeGroupSpec, StopTarget};

use super::options::Options;
use crate::lease::secret_files;

/// An agent cannot reach the driver on the loopback address, because a container has its own.
pub(crate) fn agent(
    options: &Options,
    group: &RunNodeGroupSpec,
    loopback: bool,
) -> Option<OptionProblem> {
    let hint = "set `listen` in [agent] to an address that containers reach, such as their bridge's \
                \"172.17.0.1:7443\", or set boot.networks = [\"host\"]";
    (group.spec.join == JoinMode::Agent && loopback && !is_on_host(options, group)).then(|| {
        OptionProblem {
            key: "join".to_owned(),
            message: "agents in containers cannot reach a driver on the loopback address"
                .to_owned(),
            hint: Some(hint.to_owned()),
        }
    })
}

fn is_on_host(options: &Options, group: &RunNodeGroupSpec) -> bool {
    let by_default = options.is_on_host() && group.spec.network_attachments().is_empty();
    group.spec.container().network_mode.map_or(by_default, |mode| mode == "host")
}

/// Container settings that contradict each other.
pub(crate) fn container(options: &Options, group: &RunNodeGroupSpec) -> Option<OptionProblem> {
    let (key, message, hint) =
        if let Err(problem) = secret_files::volumes(options, &group.spec, None) {
            ("boot.secret_files", problem.to_string(), None)
        } else if group.spec.join == JoinMode::Agent
            && group.spec.container().entrypoint == Some(Entrypoint::Image)
        {
            let hint = "remove `entrypoint`, and put the image's entrypoint in `boot.command`";
            (
                "boot.entrypoint",
                "an agent replaces the image's entrypoint".to_owned(),
                Some(hint.to_owned()),
            )
        } else {
            return None;
        };
    Some(OptionProblem { key: key.to_owned(), message, hint })
}

/// A program that the container cannot have, or that would come from the slot's data.
pub(crate) fn program(options: &Options, group: &RunNodeGroupSpec) -> Option<OptionProblem> {
    let boot = &group.spec.boot;
    let in_data = boot.workdir.as_deref().and_then(below_data).is_some();
    let is_relative = |program: &str| program.contains('/') && !program.starts_with(['/', '{']);
    let commands = boot.verify.iter().map(|verify| &verify.argv).chain([&boot.command]);
    let (message, hint) = commands.filter_map(|argv| argv.first()).find_map(|program| {
        if program == "{levelhead}" && !may_have_own_binary(options, group) {
            let hint =
                "name a program in the image, or mount this one at the same path with `binds`";
            return Some(("`{levelhead}` is a path on this machine, not in the container", hint));
        }
        let message = "a relative program is never looked for in `{data}`, which is the workdir";
        (in_data && is_relative(program))
            .then_some((message, "give its absolute path in the image"))
    })?;
    let (key, message) = ("boot".to_owned(), message.to_owned());
    Some(OptionProblem { key, message, hint: Some(hint.to_owned()) })
}

/// True if a container may have this program at the path that it has here: mounted, or installed in
/// the image.
fn may_have_own_binary(options: &Options, group: &RunNodeGroupSpec) -> bool {
    let Ok(own) = std::env::current_exe() else { return true };
    let mounts = group.spec.container().mounts;
    let mounted =
        options.binds.iter().map(|bind| &bind.path).chain(&options.agent_path).chain(mounts.keys());
    let installed = ["/usr/bin", "/usr/local/bin"].map(Path::new);
    mounted.map(Path::new).chain(installed).any(|dir| own.starts_with(dir))
}

/// A fixed host port can serve only one container at a time.
pub(crate) fn fixed_port(options: &Options, group: &RunNodeGroupSpec) -> Option<OptionProblem> {
    let port = fixed_by_provider(options, group).next()?;
    let most = group.count.saturating_add(group.policy.update.surge(group.count));
    let hint = "use count = 1 without `max_surge`, or give only the container port in the provider's `ports`";
    (group.count > 0 && most > 1).then(|| OptionProblem {
        key: "count".to_owned(),
        message: format!("{most} nodes at once cannot share the fixed port {port}"),
        hint: Some(hint.to_owned()),
    })
}

/// The driver cannot probe a port that a remote engine publishes on its own loopback address.
pub(crate) fn unreachable_probe(
    options: &Options,
    group: &RunNodeGroupSpec,
) -> Option<OptionProblem> {
    let mut probes = group.policy.probes.declared().filter(|(_, probe)| !probe.is_implied());
    let (kind, _) = probes.find(|(_, probe)| !matches!(probe.check, ProbeCheck::Exec { .. }))?;
    let host = host::explicit(options.host.as_deref(), options.tls.as_ref(), &CliEnv::read())?;
    // An agent runs the probes inside its container.
    (group.spec.join != JoinMode::Agent && !is_on_host(options, group) && options.publishes_out_of_reach(&host)).then(|| {
        OptionProblem {
            key: "provider".to_owned(),
            message: format!(
                "its {} probe cannot reach ports that the remote engine {host} publishes on {}",
                kind.as_str(),
                options.publish
            ),
            hint: Some(
                "set the provider's `publish` to an address that this machine can reach, such as \"0.0.0.0\""
                    .to_owned(),
            ),
        }
    })
}

/// The engine signals only process 1 of a container, so an init process has to pass the signal on
/// to a group.
pub(crate) fn stop_target(options: &Options, group: &RunNodeGroupSpec) -> Option<OptionProblem> {
    let is_group = group.spec.settings().stop_target == Some(StopTarget::Group);
    let has_init = group.spec.container().init.unwrap_or(options.init);
    (is_group && !has_init && group.spec.join != JoinMode::Agent).then(|| OptionProblem {
        key: "boot.stop_target".to_owned(),
        message: "stop_target = \"group\" needs an init process in the container".to_owned(),
        hint: Some("add `init = true` to the group's `boot`, or remove `stop_target`".to_owned()),
    })
}

/// Describes the fixed ports of a group, each with its address and engine.
pub(crate) fn claims(options: &Options, group: &RunNodeGroupSpec) -> Vec<String> {
    let engine = options.host.as_ref().map(|host| format!(" at {host}")).unwrap_or_default();
    let ports = fixed_by_provider(options, group);
    ports.map(|port| format!("the fixed port {port} of {}{engine}", options.publish)).collect()
}

/// The host ports that the provider's `ports` fixes for `group`.
fn fixed_by_provider(options: &Options, group: &RunNodeGroupSpec) -> impl Iterator<Item = u16> {
    let unset = group.spec.boot.ports.iter().filter(|name| group.spec.port(name).port.is_none());
    unset.filter_map(|name| options.ports.get(name)?.outside)
}
