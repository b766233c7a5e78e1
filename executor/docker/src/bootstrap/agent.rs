//! Makes the agent the first process of a container, where it runs the node's command.

use std::env::consts;

use bollard::models::{ContainerCreateBody, Mount, MountType};
use executor_docker_engine::error::Problem;
use executor_kit::host_binaries::{Installation, Unusable};
use reconciler_model::{desired::Entrypoint, tree::CollectTree as _};

use crate::lease::create_request::ContainerSpec;

/// The path at which the agent is mounted.
const MOUNT_PATH: &str = "/.levelhead-agent";

/// Rewrites `body` to run its command under the agent, which is in the image or mounted read-only.
pub(crate) fn wrap_in_agent(
    container_spec: &ContainerSpec<'_>,
    body: &mut ContainerCreateBody,
) -> Result<(), Problem> {
    let (request, options) = (container_spec.request, &container_spec.provider.options);
    let own = request.spec.container().entrypoint;
    if own.map_or(options.entrypoint, |own| own == Entrypoint::Image) {
        let text = "an agent cannot be combined with the option `entrypoint`; remove the option, and put the image's entrypoint in `boot.command`";
        return Err(Problem::Invalid(text.to_owned()));
    }
    let grants = container_spec.provider.env.secrets.grants().ok_or(Problem::NoAgents)?;
    let inside =
        container_spec.ports.iter().map(|(name, pair)| (name.clone(), pair.inside)).collect_tree();
    let boot = (&request.spec.boot, &inside);
    let mut agent_env = grants.env(&request.slot, request.attempt.uuid, container_spec.fence, boot);
    let volumes = executor_kit::template::mount_paths(&request.spec);
    agent_env.extend(executor_agent_api::workload_env::settings_env(&request.spec, &volumes));
    let env = body.env.get_or_insert_default();
    env.retain(|line| line.split('=').next().is_none_or(|name| !agent_env.contains_key(name)));
    env.extend(agent_env.iter().map(|(name, value)| format!("{name}={value}")));
    let command = body.entrypoint.take().into_iter().chain(body.cmd.take()).flatten();
    let words = ["agent", "--"].map(str::to_owned);
    body.cmd = Some(words.into_iter().chain(command).collect());
    enter_levelhead(container_spec, body)
}

/// The path of Levelhead in a container that has it.
pub(crate) fn levelhead_path(container_spec: &ContainerSpec<'_>) -> String {
    container_spec.provider.options.agent_path.clone().unwrap_or_else(|| MOUNT_PATH.to_owned())
}

/// Makes Levelhead the entrypoint of `body`.
pub(crate) fn enter_levelhead(
    container_spec: &ContainerSpec<'_>,
    body: &mut ContainerCreateBody,
) -> Result<(), Problem> {
    let options = &container_spec.provider.options;
    body.entrypoint = Some(vec![levelhead_path(container_spec)]);
    if options.agent_path.is_none() {
        let mount = Mount {
            typ: Some(MountType::BIND),
            source: Some(source(options.agent_source.as_deref())?),
            target: Some(MOUNT_PATH.to_owned()),
            read_only: Some(true),
            ..Mount::default()
        };
        let host = body.host_config.get_or_insert_default();
        host.mounts.get_or_insert_default().push(mount);
    }
    Ok(())
}

/// The host path of the agent binary to mount.
fn source(named: Option<&str>) -> Result<String, Problem> {
    if let Some(named) = named {
        return Ok(named.to_owned());
    }
    if consts::OS != "linux" {
        return packaged(Installation::own());
    }
    let own = executor_kit::executable::path().map_err(|error| {
        Problem::Invalid(format!("cannot find the levelhead executable: {error}"))
    })?;
    Ok(own.to_string_lossy().into_owned())
}

/// The Linux binary for an engine on a Mac, whose virtual machine has the Mac's architecture.
fn packaged(installation: Option<&Installation>) -> Result<String, Problem> {
    let need = "a container needs Levelhead's Linux binary";
    let Some(installation) = installation else {
        return Err(Problem::Invalid(format!("{need}; set the provider's `agent_source` to it")));
    };
    match installation.find(consts::ARCH) {
        // The agent's protocol is stable, so a driver can go on after its package is upgraded.
        Ok(path) | Err(Unusable::OtherBuild(path)) => Ok(path.to_string_lossy().into_owned()),
        Err(reason) => Err(Problem::Invalid(format!(
            "{need}, but {reason}; run `cargo xtask dist --hosts '{}'` in Levelhead's checkout, or \
             set the provider's `agent_source`",
            installation.prefix().display()
        ))),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_mac_mounts_the_packaged_linux_binary_and_never_itself() {
        let dir = tempfile::tempdir().unwrap();
        let prefix = dir.path().canonicalize().unwrap();
        for folder in ["bin", "libexec/levelhead"] {
            fs::create_dir_all(prefix.join(folder)).unwrap();
        }
        let program = prefix.join("bin/levelhead");
        fs::write(&program, b"\xcf\xfa\xed\xfe levelhead-source:0123456789abcdef;").unwrap();
        let installation = Installation::of(&program).unwrap();
        let linux = prefix.join(format!("libexec/levelhead/linux-{}", consts::ARCH));
        fs::copy(&program, &linux).unwrap();
        let refusal = packaged(installation.as_ref()).unwrap_err().to_string();
        assert!(refusal.contains("cargo xtask dist --hosts"), "{refusal}");

        let machine = if consts::ARCH == "aarch64" { 183 } else { 62 };
        fs::write(&linux, [b"\x7fELF".as_slice(), &[0; 14], &[machine, 0]].concat()).unwrap();
        assert_eq!(packaged(installation.as_ref()).unwrap(), linux.to_str().unwrap());
    }
}
