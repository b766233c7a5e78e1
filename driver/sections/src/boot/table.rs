//! The `boot` table of a group: command, environment, ports and verify commands.

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::reader::{self, At, Section},
};
use executor_plugin::Capabilities;
use executor_util::placeholder::uses_port;
use reconciler_core::{
    desired::{BootSpec, NodeSettings, PortSpec, VerifyCommand},
    time::Millis,
};
use toml::de::DeValue;

use super::{env, node_settings, ports};
use crate::values::{
    credential,
    placeholder::{Host, Scope},
};

const VERIFY_TIMEOUT_DEFAULT: Millis = Millis::from_secs(30);

/// The name of the implicit port that `{port}` allocates when `ports` is empty.
const MAIN_NAME: &str = "main";

/// A parsed `boot` table, including the values that belong to the group's policy.
pub(crate) struct Boot {
    pub(crate) spec: BootSpec,
    pub(crate) settings: NodeSettings,
    pub(crate) port_specs: Vec<(String, PortSpec)>,
    /// How long the workload must run before it counts as joined.
    pub(crate) settle: Option<At<Millis>>,
    /// The time between the stop signal and SIGKILL.
    pub(crate) stop_grace: Option<At<Millis>>,
    /// The timeouts that verify commands set explicitly.
    pub(crate) verify_timeouts: Vec<At<Millis>>,
    /// False if `ports` has errors, so that the port names are not reliable.
    ports_valid: bool,
    host: Host,
}

impl Boot {
    /// Returns the node's port names, including the implicit one, or `None` if `ports` has errors.
    pub(crate) fn port_names(&self) -> Option<Vec<String>> {
        let names = &self.spec.ports;
        let main = names.is_empty() && self.has_port();
        self.ports_valid.then(|| if main { vec![MAIN_NAME.to_owned()] } else { names.clone() })
    }

    fn has_port(&self) -> bool {
        !self.spec.ports.is_empty() || self.spec.texts().any(|text| uses_port(text))
    }

    /// Checks the placeholders in one argument of a hook or probe. These can use only the ports and
    /// data directory that `boot` gives the node.
    pub(crate) fn check_hook(&self, text: &At<&str>, out: &mut Report) {
        let scope = Scope {
            host: self.host,
            ports: self.ports_valid.then_some(&self.spec.ports),
            has_port: !self.ports_valid || self.has_port(),
            has_data: self.spec.uses_data(),
        };
        scope.check(text, out);
    }
}

/// Reads `boot`. `capabilities` is `None` if the group's provider is unknown or invalid.
pub(crate) fn read(
    group: &Section<'_>,
    has_image: bool,
    is_remote_process: bool,
    capabilities: Option<&Capabilities>,
    out: &mut Report,
) -> Boot {
    let boot = group.sub("boot", &keys::BOOT, out);
    // An image has a default command.
    let is_empty = |value: &toml::Spanned<DeValue<'_>>| {
        value.get_ref().as_array().is_some_and(|it| it.is_empty())
    };
    let uses_image_command = has_image && boot.raw("command").is_none_or(is_empty);
    if !has_image && group.raw("boot").is_some() {
        boot.require("command", "add `command = [\"PROGRAM\", \"ARG\"]`", out);
    } else if !has_image {
        group.require("boot", "add [group.NAME.boot] with a `command`", out);
    }
    let host = if is_remote_process { Host::Local } else { Host::of(capabilities) };
    let errors_before = out.len();
    let port_specs = ports::read(&boot, host, out);
    let ports_valid = out.len() == errors_before;
    let ports = port_specs.iter().map(|(name, _)| name.clone()).collect();
    let scope =
        Scope { host, ports: ports_valid.then_some(&ports), has_port: true, has_data: true };
    let check = |texts: &[At<&str>], out: &mut Report| {
        for text in texts {
            scope.check(text, out);
        }
    };
    let command = if uses_image_command { Vec::new() } else { command(&boot, out) };
    check(&command, out);
    let (env, values) = env::read(&boot, out);
    check(&values, out);
    let secret_env = env::read_secrets(&boot, &env, capabilities, out);
    let mut verify = Vec::new();
    let mut verify_timeouts = Vec::new();
    for (argv, timeout) in verify_commands(&boot, out) {
        check(&argv, out);
        let given = timeout.as_ref().map_or(VERIFY_TIMEOUT_DEFAULT, |timeout| timeout.value);
        verify.push(VerifyCommand { argv: owned(&argv), timeout: given });
        verify_timeouts.extend(timeout);
    }
    let (command, workdir) = (owned(&command), workdir(&boot, &scope, out));
    // Spelling out the default must not change the revision.
    let workdir = workdir.filter(|workdir| host != Host::Local || workdir != "{data}");
    let spec = BootSpec { command, env, secret_env, workdir, ports, verify };
    let settle = boot.duration("settle", out);
    let stop_grace = boot.duration("stop_grace", out);
    let settings = node_settings::read(&boot, has_image, out);
    Boot { spec, settings, port_specs, settle, stop_grace, verify_timeouts, ports_valid, host }
}

pub(crate) fn owned(texts: &[At<&str>]) -> Vec<String> {
    texts.iter().map(|text| text.value.to_owned()).collect()
}

/// Reads `command` of a `boot` table, a verify entry or a hook.
pub(crate) fn command<'d>(section: &Section<'d>, out: &mut Report) -> Vec<At<&'d str>> {
    command_at("command", section, out)
}

/// Reads the command under `key`.
pub(crate) fn command_at<'d>(
    key: &str,
    section: &Section<'d>,
    out: &mut Report,
) -> Vec<At<&'d str>> {
    let Some(command) = section.texts(key, out) else { return Vec::new() };
    let hint = format!("write `{key} = [\"PROGRAM\", \"ARG\"]`");
    let written = section.raw(key).and_then(|v| v.get_ref().as_array()).map(|a| a.len());
    if written == Some(0) {
        out.push(Diagnostic::new(command.span, "the command is empty").hint(hint));
    } else if let Some(program) = command.value.first().filter(|program| program.value.is_empty()) {
        out.push(Diagnostic::new(program.span.clone(), "the program name is empty").hint(hint));
    }
    credential::check(&command.value, out);
    command.value
}

type Verify<'d> = (Vec<At<&'d str>>, Option<At<Millis>>);

fn verify_commands<'d>(boot: &Section<'d>, out: &mut Report) -> Vec<Verify<'d>> {
    let Some(value) = boot.raw("verify") else { return Vec::new() };
    let DeValue::Array(items) = value.get_ref() else {
        let wrong = reader::wrong_type(value, "an array of tables");
        out.push(wrong.hint("write `verify = [{ command = [\"…\"], timeout = \"5s\" }]`"));
        return Vec::new();
    };
    let mut commands = Vec::new();
    for item in items {
        let entry = Section::open(item, &keys::VERIFY, out);
        entry.require("command", "add `command = [\"PROGRAM\", \"ARG\"]`", out);
        let argv = command(&entry, out);
        let timeout = entry.duration("timeout", out);
        if let Some(zero) = timeout.as_ref().filter(|timeout| timeout.value == Millis::ZERO) {
            let message = "`timeout` must not be zero";
            out.push(
                Diagnostic::new(zero.span.clone(), message).hint("use a duration such as \"5s\""),
            );
        }
        commands.push((argv, timeout));
    }
    commands
}

fn workdir(boot: &Section<'_>, scope: &Scope<'_>, out: &mut Report) -> Option<String> {
    let workdir = boot.text("workdir", out)?;
    if workdir.value.is_empty() {
        let hint = "remove `workdir` to use the default working directory";
        out.push(Diagnostic::new(workdir.span, "`workdir` is empty").hint(hint));
        return None;
    }
    scope.check_workdir(&workdir, out).then(|| workdir.value.to_owned())
}
