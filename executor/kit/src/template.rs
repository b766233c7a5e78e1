//! Fills the placeholders of a boot spec.
//!
//! Commands and environment values may use `{port}` (the first port; one named `main` if the spec
//! lists none), `{port:NAME}`, `{slot}`, `{group}`, `{index}`, `{attempt}`, `{data}` and
//! `{levelhead}`. `placeholder` has the syntax.
//!
//! `{{name}}` gives the literal text `{name}`. The exception is a name that release 0.1 already
//! filled there: `{{slot}}` still gives the slot in braces, so that valid files keep their meaning.

use std::collections::BTreeMap;

use executor_secret::SecretEnv;
use executor_util::placeholder::{self, BRACE, DATA, EMBEDDED_PREFIX, PORT, Placeholder};
use reconciler_model::{
    desired::{BootSpec, NodeSpec},
    id::{LogicalNodeId, Uuid},
    tree::CollectTree as _,
};

/// Tells a node where its data directory is.
pub const DATA_VAR: &str = "LEVELHEAD_DATA";

/// A placeholder that cannot be filled.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TemplateError {
    /// It names a port that the attempt does not have.
    #[error("a placeholder refers to port `{0}`, which is not in `boot.ports`")]
    NoPort(String),
    /// The node has no data directory.
    #[error("`{{data}}` is used, but the node has no data directory")]
    NoData,
    /// It names a volume that the node does not mount.
    #[error("a placeholder refers to volume `{0}`, which is not in `boot.volumes`")]
    NoVolume(String),
    /// A port is listed twice.
    #[error("port `{0}` is listed twice")]
    PortTwice(String),
}

/// The port of a spec that uses `{port}` and lists none.
const MAIN_PORT: &str = "main";

/// The path of each of a node's volumes, as the node sees it, by name.
pub type VolumePaths = BTreeMap<String, String>;

/// The values of the placeholders. They include secrets, so this does not implement `Debug`.
pub struct Values<'a> {
    pub slot: &'a LogicalNodeId,
    pub attempt: Uuid,
    pub ports: &'a BTreeMap<String, u16>,
    pub first_port: Option<u16>,
    pub data: Option<String>,
    pub volumes: VolumePaths,
    pub secrets: SecretEnv,
}

impl<'a> Values<'a> {
    pub fn new(
        slot: &'a LogicalNodeId,
        attempt: Uuid,
        boot: &BootSpec,
        ports: &'a BTreeMap<String, u16>,
    ) -> Self {
        let first_port = match boot.ports.first() {
            Some(first) => ports.get(first).copied(),
            // A spec that lists no port may still have one: `main`, or any name that an `exec`
            // program gave it.
            None => ports.values().next().copied().filter(|_| ports.len() == 1),
        };
        Self {
            slot,
            attempt,
            ports,
            first_port,
            data: None,
            volumes: VolumePaths::new(),
            secrets: SecretEnv::new(),
        }
    }

    /// Sets the value of `{data}`.
    #[must_use]
    pub fn with_data(self, data: Option<&str>) -> Self {
        Self { data: data.map(str::to_owned), ..self }
    }

    /// Sets the values of `{volume:NAME}`.
    #[must_use]
    pub fn with_volumes(self, volumes: VolumePaths) -> Self {
        Self { volumes, ..self }
    }

    /// Sets the values of `{secret:NAME}`. Without them, such a placeholder stays as it is.
    #[must_use]
    pub fn with_secrets(self, secrets: SecretEnv) -> Self {
        Self { secrets, ..self }
    }

    fn volume(&self, name: &str) -> Result<&str, TemplateError> {
        let path = self.volumes.get(name).map(String::as_str);
        path.ok_or_else(|| TemplateError::NoVolume(name.to_owned()))
    }

    /// `text` with its placeholders filled.
    pub fn fill(&self, text: &str) -> Result<String, TemplateError> {
        replace(text, |found| match self.value(found.name) {
            _ if found.doubled && is_escapable(found) => Ok(Some(found.name.to_owned())),
            Ok(Some(value)) => Ok(Some(value)),
            Ok(_) | Err(_) if found.doubled => Ok(Some(found.name.to_owned())),
            unfilled => unfilled,
        })
    }

    /// A `workdir`, in which only a leading `{data}` or `{volume:NAME}` is filled.
    pub fn workdir(&self, workdir: &str) -> Result<String, TemplateError> {
        let (data, rest) = match placeholder::below_data(workdir) {
            Some(rest) => (self.data.as_deref().ok_or(TemplateError::NoData)?, rest),
            None => match placeholder::below_volume(workdir) {
                Some((name, rest)) => (self.volume(name)?, rest),
                None => ("", workdir),
            },
        };
        let rest = replace(rest, |found| Ok(found.doubled.then(|| found.name.to_owned())))?;
        Ok(format!("{data}{rest}"))
    }

    fn value(&self, name: &str) -> Result<Option<String>, TemplateError> {
        if let Some(volume) = name.strip_prefix("volume:") {
            return self.volume(volume).map(|path| Some(path.to_owned()));
        }
        if let Some(variable) = name.strip_prefix("secret:") {
            return Ok(self.secrets.get(variable).map(|secret| secret.expose().to_owned()));
        }
        Ok(Some(match name {
            BRACE => "{".to_owned(),
            DATA => self.data.clone().ok_or(TemplateError::NoData)?,
            "slot" => self.slot.to_string(),
            "group" => self.slot.group.to_string(),
            "index" => self.slot.index.to_string(),
            "attempt" => self.attempt.to_string(),
            "levelhead" => match crate::executable::local_path() {
                Ok(program) => program.to_string_lossy().into_owned(),
                Err(_unknown) => return Ok(None),
            },
            PORT => self.first_port.map(|port| port.to_string()).ok_or_else(|| no_port("main"))?,
            other => match other.strip_prefix("port:") {
                Some(port) => {
                    self.ports.get(port).map(ToString::to_string).ok_or_else(|| no_port(port))?
                }
                None => return Ok(None),
            },
        }))
    }
}

/// True if doubled braces keep the placeholder from being filled.
fn is_escapable(found: &Placeholder<'_>) -> bool {
    matches!(found.name, DATA | BRACE)
        || found.volume_name().is_some()
        || found.secret_name().is_some_and(|name| !name.starts_with(EMBEDDED_PREFIX))
}

/// `text` with each placeholder replaced by its `value`, if it has one.
fn replace(
    text: &str,
    value: impl Fn(&Placeholder<'_>) -> Result<Option<String>, TemplateError>,
) -> Result<String, TemplateError> {
    let (mut out, mut done) = (String::with_capacity(text.len()), 0);
    for found in placeholder::find(text) {
        if let Some(value) = value(&found)? {
            out.push_str(&text[done..found.span.start]);
            out.push_str(&value);
            done = found.span.end;
        }
    }
    out.push_str(&text[done..]);
    Ok(out)
}

/// The mount points of a container's volumes. For a process, each path is empty.
pub fn mount_paths(spec: &NodeSpec) -> VolumePaths {
    let mut mounts = spec.volume_mounts();
    // If a volume is mounted twice, the writable mount comes last and wins.
    mounts.sort_by_key(|mount| !mount.read_only);
    mounts
        .into_iter()
        .map(|mount| (mount.name.to_string(), mount.path.unwrap_or_default()))
        .collect_tree()
}

fn no_port(name: &str) -> TemplateError {
    TemplateError::NoPort(name.to_owned())
}

/// `spec` with every placeholder of command, environment and verify commands filled.
pub fn filled(spec: &NodeSpec, values: &Values<'_>) -> Result<NodeSpec, TemplateError> {
    let mut spec = spec.clone();
    let boot = &mut spec.boot;
    let verify = boot.verify.iter_mut().flat_map(|command| command.argv.iter_mut());
    for text in boot.command.iter_mut().chain(boot.env.values_mut()).chain(verify) {
        *text = values.fill(text)?;
    }
    boot.workdir = boot.workdir.as_deref().map(|workdir| values.workdir(workdir)).transpose()?;
    Ok(spec)
}

/// Names of the ports to allocate for `boot`.
pub fn port_names(boot: &BootSpec) -> Result<Vec<String>, TemplateError> {
    let mut names = boot.ports.clone();
    if names.is_empty() && boot.texts().any(|text| placeholder::uses_port(text)) {
        names.push(MAIN_PORT.to_owned());
    }
    let mut sorted: Vec<&String> = names.iter().collect();
    sorted.sort_unstable();
    if let Some([twice, _]) = sorted.windows(2).find(|pair| matches!(pair, [a, b] if a == b)) {
        return Err(TemplateError::PortTwice((*twice).clone()));
    }
    Ok(names)
}

/// Checks that every placeholder of `boot` can be filled, before anything is created.
pub fn check(boot: &BootSpec, values: &Values<'_>) -> Result<(), TemplateError> {
    boot.texts().filter(|text| text.contains('{')).try_for_each(|text| values.fill(text).map(drop))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filled(text: &str) -> Result<String, String> {
        let slot = "web-3".parse().unwrap();
        let ports = BTreeMap::from([("http".to_owned(), 8080), ("raft".to_owned(), 9090)]);
        let boot = BootSpec { ports: vec!["raft".into(), "http".into()], ..BootSpec::default() };
        let values = Values::new(&slot, Uuid::from_bytes([0; 16]), &boot, &ports);
        values.with_data(Some("/d")).fill(text).map_err(|problem| problem.to_string())
    }

    #[test]
    fn placeholders_are_filled_and_other_braces_stay() {
        let rows = [
            ("{slot}/{group}/{index}", "web-3/web/3"),
            ("--listen=127.0.0.1:{port}", "--listen=127.0.0.1:9090"),
            ("{port:http}{port:raft}", "80809090"),
            (r#"{"a":{"port":1}}"#, r#"{"a":{"port":1}}"#),
            ("{", "{"),
            ("{{slot}}", "{web-3}"),
            ("{}", "{}"),
            ("{data}/pg", "/d/pg"),
            ("${port} ${slot} ${data} ${port:-80}", "${port} ${slot} ${data} ${port:-80}"),
            (
                "{{print}} {{data}} {{port:grpc}} {{port: 80}}",
                "{print} {data} {port:grpc} {port: 80}",
            ),
            ("{{port:http}} {{.Name}} {{ x }}", "{8080} {{.Name}} {{ x }}"),
            ("{attempt}", "00000000-0000-0000-0000-000000000000"),
        ];
        for (text, want) in rows {
            assert_eq!(filled(text).as_deref(), Ok(want), "{text}");
        }
    }

    #[test]
    fn a_port_that_the_spec_does_not_list_is_refused() {
        assert!(filled("{port:grpc}").is_err());
    }

    #[test]
    fn a_port_is_allocated_for_a_bare_placeholder_only() {
        let boot =
            |command: &str| BootSpec { command: vec![command.into()], ..BootSpec::default() };
        assert_eq!(port_names(&boot("a {port}")).unwrap(), ["main"]);
        assert!(port_names(&boot("a ${port}")).unwrap().is_empty());
        let twice = BootSpec { ports: vec!["a".into(), "b".into(), "a".into()], ..boot("x") };
        assert!(port_names(&twice).is_err());
    }
}
