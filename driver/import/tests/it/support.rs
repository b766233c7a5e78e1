//! Writes input files, imports them, and validates the result.

use std::{fs, os::unix::fs::PermissionsExt as _, sync::Arc};

use driver_config::{Inputs, Source, resolve};
use driver_import::{Imported, Site, Target, add_databases, find_files, import, start};
use driver_project::{Choices, Engine, Folder, outcome::ImportError};
use driver_sections::ProviderRegistry;
use executor_docker::DockerFactory;
use executor_plugin::ProviderFactory;
use executor_process::ProcessFactory;
use reconciler_core::id::Uuid;
use tempfile::TempDir;

pub(crate) struct Project(TempDir);

impl Project {
    pub(crate) fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    pub(crate) fn write(&self, files: &[(&str, &str)]) {
        for (name, text) in files {
            let path = self.0.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
    }

    pub(crate) fn write_bytes(&self, name: &str, bytes: &[u8]) {
        fs::write(self.0.path().join(name), bytes).unwrap();
    }

    pub(crate) fn set_mode(&self, name: &str, mode: u32) {
        fs::set_permissions(self.0.path().join(name), fs::Permissions::from_mode(mode)).unwrap();
    }

    /// The imported file, which must be valid, and its notes.
    pub(crate) fn valid(&self) -> (String, String) {
        let Imported { text, notes, .. } = self.import().unwrap();
        self.check(&text);
        (text, notes.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))
    }

    /// The file that `init` writes for these hosts and domains. The engine has the volume `shop_old`.
    pub(crate) fn start(&self, hosts: &[&str], domains: &[&str]) -> Result<String, ImportError> {
        let owned = |all: &[&str]| all.iter().map(|it| (*it).to_owned()).collect::<Vec<_>>();
        let site = Site::new(Uuid::from_bytes([1; 16]), &owned(hosts), &owned(domains))?;
        let site = (hosts.len() + domains.len() > 0).then_some(&site);
        let target =
            Target { site, may_have_volume: &|name| name == "shop_old", ..Target::default() };
        start(self.0.path(), target, &Inputs::default()).map(|started| started.text)
    }

    /// What `init --host` writes and says, if git tracks these files.
    pub(crate) fn deploy(&self, tracked: &[&str]) -> (toml::Table, String) {
        let mut site = Site::new(Uuid::from_bytes([1; 16]), &["a.test".to_owned()], &[]).unwrap();
        site.choices.from.push("compose.yaml".to_owned());
        let tracked: Vec<_> = tracked.iter().map(Into::into).collect();
        let target = Target { site: Some(&site), tracked: &tracked, ..Target::default() };
        let mut inputs = Inputs::default();
        inputs.variables.insert("PWD".to_owned(), self.0.path().display().to_string());
        let Imported { text, notes, .. } = start(self.0.path(), target, &inputs).unwrap();
        let notes: Vec<_> = notes.iter().map(ToString::to_string).collect();
        (text.parse().unwrap(), notes.join("\n"))
    }

    /// The valid file of a site on one host, followed by its notes.
    pub(crate) fn site(&self) -> String {
        self.site_from(&[]).unwrap()
    }

    /// The same with `--from`.
    pub(crate) fn site_from(&self, files: &[&str]) -> Result<String, ImportError> {
        self.site_with(|choices| choices.from.extend(files.iter().map(|file| (*file).to_owned())))
    }

    /// The same with any flags.
    pub(crate) fn site_with(&self, choose: impl Fn(&mut Choices)) -> Result<String, ImportError> {
        let hosts = ["me@a.test".to_owned()];
        let mut site = Site::new(Uuid::from_bytes([1; 16]), &hosts, &["shop.test".to_owned()])?;
        choose(&mut site.choices);
        let target = Target { site: Some(&site), ..Target::default() };
        Ok(self.checked(&start(self.0.path(), target, &Inputs::default())?))
    }

    /// The same for the existing file `text` with a database.
    pub(crate) fn with(&self, text: &str, engine: Engine) -> Result<String, ImportError> {
        Ok(self.checked(&add_databases(
            text,
            &Folder::open(self.0.path(), &[]),
            &[engine],
            "cluster.env",
        )?))
    }

    fn checked(&self, imported: &Imported) -> String {
        let lines: Vec<_> = imported
            .generated
            .union(&imported.missing)
            .map(|name| format!("{name}=7f3a9b2e"))
            .collect();
        self.write(&[("cluster.env", &lines.join("\n"))]);
        self.check(&imported.text);
        let notes: Vec<_> = imported.notes.iter().map(ToString::to_string).collect();
        imported.text.clone() + &notes.join("\n")
    }

    /// Asserts that `text` is a valid file in this project.
    pub(crate) fn check(&self, text: &str) {
        let providers: [Arc<dyn ProviderFactory>; 3] =
            [Arc::new(executor_ssh::SshFactory), Arc::new(ProcessFactory), Arc::new(DockerFactory)];
        let mut inputs = Inputs::default();
        inputs.uuid = Some(Uuid::from_bytes([1; 16]));
        let source = Source::new(self.0.path().join("cluster.toml"), text);
        if let Err(error) = resolve(&source, &inputs, &ProviderRegistry::new(providers)) {
            panic!("{text}{}", error.render(false));
        }
    }

    pub(crate) fn refusal(&self) -> String {
        self.import().unwrap_err().to_string()
    }

    pub(crate) fn import(&self) -> Result<Imported, ImportError> {
        import(&find_files(self.0.path())?, &[], &Inputs::default())
    }
}

/// Asserts that `text` contains each of `parts`.
#[track_caller]
pub(crate) fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "`{part}` is not in:\n{text}");
    }
}
