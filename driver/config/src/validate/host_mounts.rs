//! Checks the sources in `boot.mounts` of containers on a server.
//!
//! On a laptop, `.` is the project. On an SSH host it is the login's home directory, which has the
//! run's keys, and which all runs of that login share.

use std::{
    ops::Range,
    path::{Path, PathBuf},
};

use driver_sections::{ProviderDecl, ProviderRegistry, container::values, provider::CONTAINERS};
use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::reader::Section,
};
use executor_plugin::{OptionProblem, ProviderOptions};
use executor_source::scan::normalized;
use reconciler_core::{
    desired::{MountSource, NodeSpec},
    hazard::Hazard,
    id::GroupId,
};

use crate::{Loaded, driver_host::DriverHost};

/// The folders in a home directory that hold keys, whatever `remote_dir` says.
const PRIVATE: [&str; 3] = [".ssh", ".levelhead", ".local/state/levelhead"];
/// The folders in `remote_dir`, which may hold the user's own files too.
const OWN: [&str; 5] = ["bin", "drivers", "gateway", "runs", "tunnels"];

/// The directory at which a source such as `./data` starts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Start {
    Home,
    /// The host's copy of `boot.files`, among the run's state.
    Files,
    /// The folder of the file and its secrets on the driver's server.
    DriverProject,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    ExposesKeys,
    /// The same with an absolute path, which the user may have meant.
    NamesKeys,
    SharedByRuns,
    NotSent,
}

impl Fault {
    fn message(self, source: &str) -> String {
        let effect = match self {
            Self::ExposesKeys | Self::NamesKeys => {
                "gives the container Levelhead's state or the login's SSH keys"
            }
            Self::SharedByRuns => "starts in the login's home directory, which all runs share",
            Self::NotSent => "is in Levelhead's own directory, and has none of your files",
        };
        format!("on the server, `{source}` in `boot.mounts` {effect}")
    }

    const fn hint(self) -> &'static str {
        match self {
            Self::ExposesKeys => {
                "remove the mount: put code in the image, and data in a volume. If it was \
                 deployed, replace the keys as \"Exposed keys\" in docs/concepts/secrets.md says"
            }
            Self::NamesKeys => {
                "mount only the folder that it needs, unless you trust it with every run of that login"
            }
            Self::SharedByRuns => {
                "use a volume for data and `boot.files` for files of the project, or write its \
                 absolute path on the server to keep what is there"
            }
            Self::NotSent => {
                "use a volume for data, and the image or, with an `ssh` provider, `boot.files` \
                 for files of the project; `levelhead cp` copies out what is there"
            }
        }
    }
}

/// What the file says about the directories of its servers.
struct Layout<'a> {
    /// The usual home directories of the logins. The real ones are known only on the hosts.
    homes: Vec<PathBuf>,
    remote_dirs: Vec<&'a Path>,
}

impl<'a> Layout<'a> {
    fn of(providers: impl Iterator<Item = &'a ProviderOptions>) -> Self {
        // An address may leave the login to the SSH config.
        let mut homes = vec![PathBuf::from("/home/LOGIN")];
        let mut remote_dirs = Vec::new();
        for options in providers {
            let hosts = options.get("hosts").and_then(|hosts| hosts.as_array());
            for host in hosts.into_iter().flatten() {
                let address = host.get("address").unwrap_or(host).as_str().unwrap_or_default();
                match address.trim_start_matches("ssh://").rsplit_once('@') {
                    Some(("root", _)) | None => homes.push("/root".into()),
                    Some((user, _)) => homes.push(Path::new("/home").join(user)),
                }
            }
            if let Some(dir) = options.get("remote_dir").and_then(|dir| dir.as_str()) {
                let dir = Path::new(dir);
                homes.extend(dir.starts_with("/home").then(|| dir.iter().take(3).collect()));
                remote_dirs.push(dir);
            }
        }
        homes.dedup();
        Self { homes, remote_dirs }
    }

    fn faults(&self, spec: &NodeSpec, start: Start) -> Vec<(String, Fault)> {
        let files: Vec<&str> = spec.files().map(|(path, _)| path).collect();
        let start = if start == Start::Home && !files.is_empty() { Start::Files } else { start };
        let mut found = Vec::new();
        for mount in spec.container().mounts.into_values() {
            if let MountSource::Bind(source) = mount.source
                && let Some(fault) = self.fault(Path::new(&source), start, &files)
            {
                found.push((source, fault));
            }
        }
        found
    }

    fn fault(&self, source: &Path, start: Start, files: &[&str]) -> Option<Fault> {
        if source.is_absolute() {
            let exposes = self.homes.iter().any(|home| self.exposes(source, home));
            return exposes.then_some(Fault::NamesKeys);
        }
        if start == Start::Home || source.starts_with("~") {
            let exposes = self.homes.iter().any(|home| self.exposes(source, home));
            return Some(if exposes { Fault::ExposesKeys } else { Fault::SharedByRuns });
        }
        let path = normalized(source);
        let has_secrets = path.as_os_str().is_empty()
            || path.as_os_str().as_encoded_bytes().starts_with(b".levelhead-");
        if path.starts_with("..") || (start == Start::DriverProject && has_secrets) {
            return Some(Fault::ExposesKeys);
        }
        let is_sent =
            start == Start::Files && files.iter().any(|file| overlaps(&path, Path::new(file)));
        (!is_sent).then_some(Fault::NotSent)
    }

    fn exposes(&self, source: &Path, home: &Path) -> bool {
        let in_home = |path: &Path| normalized(&home.join(path.strip_prefix("~").unwrap_or(path)));
        let path = in_home(source);
        let own = self.remote_dirs.iter().flat_map(|dir| OWN.map(|name| in_home(dir).join(name)));
        let mut private = own.chain(PRIVATE.map(|name| home.join(name)));
        // `../deploy/.ssh` may lead back into a home whose name the file does not give.
        private.any(|dir| overlaps(&path, &dir))
            || (source.is_relative()
                && !path.starts_with(home)
                && PRIVATE.iter().any(|name| has_part(&path, name)))
    }
}

fn has_part(path: &Path, part: &str) -> bool {
    path.ancestors().any(|above| above.ends_with(part))
}

fn overlaps(one: &Path, other: &Path) -> bool {
    one.starts_with(other) || other.starts_with(one)
}

/// The mounts of `spec` that expose keys on the hosts of a provider with these `options`.
pub(super) fn exposures(options: &ProviderOptions, spec: &NodeSpec) -> Vec<OptionProblem> {
    let mut faults = Layout::of([options].into_iter()).faults(spec, Start::Home);
    faults.retain(|(_, fault)| *fault == Fault::ExposesKeys);
    let problems = faults.into_iter().map(|(source, fault)| OptionProblem {
        key: "boot.mounts".to_owned(),
        message: fault.message(&source),
        hint: Some(fault.hint().to_owned()),
    });
    problems.collect()
}

/// Returns the relative mounts that expose keys, and reports the other faults in `out`.
pub(crate) fn check(
    root: &Section<'_>,
    loaded: &Loaded,
    driver: &DriverHost,
    registry: &ProviderRegistry,
    out: &mut Report,
) -> Report {
    let layout = Layout::of(loaded.providers.values().map(|decl| &decl.options));
    let mut refused = Report::default();
    for group in loaded.shape.groups() {
        let names = loaded.shape.placement().providers_of(&group.group, &group.spec);
        let providers = names.iter().filter_map(|name| loaded.providers.get(name));
        let starts = providers.filter_map(|decl| start_of(decl, driver, registry));
        for (source, fault) in starts.flat_map(|start| layout.faults(&group.spec, start)) {
            let span = span_of(root, &group.group, &source);
            let found = Diagnostic::new(span, fault.message(&source)).hint(fault.hint());
            match fault {
                Fault::ExposesKeys => refused.push(found),
                Fault::NamesKeys => out.warn(found),
                Fault::SharedByRuns | Fault::NotSent => {
                    out.refuse_group(&group.group, Hazard::SharedMount, found);
                }
            }
        }
    }
    refused
}

/// `None` if the provider's mounts start in the project.
fn start_of(
    decl: &ProviderDecl,
    driver: &DriverHost,
    registry: &ProviderRegistry,
) -> Option<Start> {
    if registry.get(&decl.kind)?.runs_on_hosts(&decl.options) {
        return Some(Start::Home);
    }
    (decl.kind == CONTAINERS && driver.host.is_some()).then_some(Start::DriverProject)
}

fn span_of(root: &Section<'_>, group: &GroupId, source: &str) -> Range<usize> {
    // These tables were read before, and have no errors.
    let mut ignored = Report::default();
    let mut table = root.clone();
    for key in ["group", group.as_str(), "boot"] {
        table = table.sub_free(key, "", &mut ignored);
    }
    for item in values::items(&table, "mounts", &mut ignored) {
        let value = item.get_ref().get("source").unwrap_or(item);
        if value.get_ref().as_str().and_then(|text| text.split(':').next()) == Some(source) {
            return value.span();
        }
    }
    table.span
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{
        Fault::{ExposesKeys, NamesKeys, NotSent, SharedByRuns},
        *,
    };

    fn assert_faults(remote_dir: &str, start: Start, sources: &str, expected: Option<Fault>) {
        let options: ProviderOptions = [
            ("hosts".to_owned(), json!(["web1", {"address": "deploy@web2"}])),
            ("remote_dir".to_owned(), json!(remote_dir)),
        ]
        .into();
        let layout = Layout::of([&options].into_iter());
        for source in sources.split(' ') {
            let found = layout.fault(Path::new(source), start, &["conf/site"]);
            assert_eq!(found, expected, "{source} with {remote_dir}");
        }
    }

    #[test]
    fn every_spelling_of_the_home_or_its_keys_is_an_exposure() {
        let exposing = ". ./ .. ../../.. ~ ~/ ./a/.. .ssh ~/.ssh/id_rsa ./.levelhead/drivers \
                        ./.local ../deploy ../other/.ssh/id";
        assert_faults(".levelhead", Start::Home, exposing, Some(ExposesKeys));
        let others = "./data ~/data ../data ./.sshd ./git/.ssh ./.local/share";
        assert_faults(".levelhead", Start::Home, others, Some(SharedByRuns));
        assert_faults(".levelhead", Start::Home, "/home/deploy/data /srv/git/.ssh", None);
        assert_faults(
            ".levelhead",
            Start::Home,
            "/ /home/deploy /home/deploy/.ssh",
            Some(NamesKeys),
        );
    }

    #[test]
    fn a_configured_directory_is_protected() {
        for dir in ["apps/lh", "~/apps/lh", "/home/ada/apps/lh"] {
            assert_faults(dir, Start::Home, ". ./apps ~/apps/lh/runs/x", Some(ExposesKeys));
            assert_faults(dir, Start::Home, "./apps/data", Some(SharedByRuns));
        }
        assert_faults("/var/lib/lh", Start::Home, "../../var", Some(ExposesKeys));
        assert_faults(".", Start::Home, "./data", Some(SharedByRuns));
    }

    #[test]
    fn only_sent_files_are_safe_within_the_state() {
        assert_faults("lh", Start::Files, ". ./conf ./conf/site/a", None);
        assert_faults("lh", Start::Files, ".. ./conf/../../x ~", Some(ExposesKeys));
        assert_faults("lh", Start::Files, "./data", Some(NotSent));
        assert_faults("lh", Start::DriverProject, ". ../ssh ~", Some(ExposesKeys));
        assert_faults("lh", Start::DriverProject, "./conf", Some(NotSent));
    }
}
