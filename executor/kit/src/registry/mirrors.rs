//! Lists the places that have an image: its mirrors, and last its registry.

use std::fs;

use serde::Deserialize;

use super::{
    reference::{DOCKER_HUB, Reference},
    settings::{Settings, files},
};

/// A repository at a registry or at a mirror.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Source {
    pub(super) host: String,
    pub(super) repository: String,
    /// True if the configuration allows HTTP.
    pub(super) is_insecure: bool,
}

/// Docker's `daemon.json`.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
struct Daemon {
    registry_mirrors: Vec<String>,
}

/// Podman's `registries.conf`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Registries {
    registry: Vec<Entry>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
struct Entry {
    prefix: String,
    location: String,
    insecure: bool,
    mirror: Vec<Entry>,
    mirror_by_digest_only: bool,
    pull_from_mirror: String,
}

impl Entry {
    fn prefix(&self) -> &str {
        if self.prefix.is_empty() { &self.location } else { &self.prefix }
    }

    /// The place of the image whose name has `rest` after the prefix.
    fn source(&self, rest: &str) -> Option<Source> {
        let name = format!("{}{rest}", self.location);
        let (host, repository) = name.split_once('/').filter(|_| !self.location.is_empty())?;
        let host = if host == "docker.io" { DOCKER_HUB } else { host };
        let (host, repository) = (host.to_owned(), repository.to_owned());
        Some(Source { host, repository, is_insecure: self.insecure })
    }
}

impl Settings {
    /// The mirrors of `image` in their order, and its registry.
    pub(super) fn sources(&self, image: &Reference<'_>) -> (Vec<Source>, Source) {
        let (host, repository) = (image.host.to_owned(), image.repository.clone());
        let mut origin = Source { host, repository, is_insecure: false };
        let is_hub = image.host == DOCKER_HUB;
        let mut mirrors = if is_hub { self.hub_mirrors(&image.repository) } else { Vec::new() };
        let name =
            format!("{}/{}", if is_hub { "docker.io" } else { image.host }, image.repository);
        let matching = self.entries().into_iter().filter_map(|entry| {
            let rest = name.strip_prefix(entry.prefix())?;
            (rest.is_empty() || rest.starts_with('/')).then_some((rest, entry))
        });
        if let Some((rest, entry)) = matching.min_by_key(|(rest, _)| rest.len()) {
            let has_tags = |mirror: &&Entry| {
                !entry.mirror_by_digest_only && mirror.pull_from_mirror != "digest-only"
            };
            mirrors.extend(entry.mirror.iter().filter(has_tags).filter_map(|one| one.source(rest)));
            origin = entry.source(rest).unwrap_or(origin);
        }
        (mirrors, origin)
    }

    /// Docker has mirrors only for Docker Hub.
    fn hub_mirrors(&self, repository: &str) -> Vec<Source> {
        let read = |dir: &std::path::PathBuf| fs::read(dir.join("daemon.json")).ok();
        let daemon = self.docker.iter().find_map(read).unwrap_or_default();
        let daemon: Daemon = serde_json::from_slice(&daemon).unwrap_or_default();
        let source = |url: &String| {
            let (scheme, rest) = url.trim_end_matches('/').split_once("://")?;
            let name = format!("{rest}/{repository}");
            let (host, repository) = name.split_once('/')?;
            let (host, repository) = (host.to_owned(), repository.to_owned());
            Some(Source { host, repository, is_insecure: scheme == "http" })
        };
        daemon.registry_mirrors.iter().filter_map(source).collect()
    }

    /// The entries for Podman. An earlier one overrides a later one with its prefix.
    fn entries(&self) -> Vec<Entry> {
        let paths = self.podman.iter().flat_map(|dir| {
            let extra = files(&dir.join("registries.conf.d"), "conf");
            extra.into_iter().rev().chain([dir.join("registries.conf")])
        });
        let texts = paths.filter_map(|path| fs::read_to_string(path).ok());
        texts
            .flat_map(|text| toml::from_str::<Registries>(&text).unwrap_or_default().registry)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mirrors_of_both_engines_come_before_the_registry() {
        let dir = tempfile::tempdir().unwrap();
        let daemon = r#"{"registry-mirrors": ["https://cache.example/", "http://10.0.0.9:5000"]}"#;
        fs::write(dir.path().join("daemon.json"), daemon).unwrap();
        let registries = r#"
            [[registry]]
            location = "quay.example"
            mirror = [{ location = "near.example/quay" }, { location = "far.example", pull-from-mirror = "digest-only" }]
            [[registry]]
            prefix = "quay.example/team"
            location = "own.example/copies"
        "#;
        fs::write(dir.path().join("registries.conf"), registries).unwrap();
        let settings =
            Settings { docker: vec![dir.path().into()], podman: vec![dir.path().into()] };
        let places = |image| {
            let (mirrors, origin) = settings.sources(&Reference::parse(image));
            let place = |one: &Source| {
                format!(
                    "{}{}/{}",
                    if one.is_insecure { "http://" } else { "" },
                    one.host,
                    one.repository
                )
            };
            mirrors.iter().chain([&origin]).map(place).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(
            places("redis:7"),
            "cache.example/library/redis http://10.0.0.9:5000/library/redis registry-1.docker.io/library/redis"
        );
        assert_eq!(
            places("quay.example/teams/app"),
            "near.example/quay/teams/app quay.example/teams/app"
        );
        assert_eq!(places("quay.example/team/app"), "own.example/copies/app");
        assert_eq!(places("other.example/app"), "other.example/app");
    }
}
