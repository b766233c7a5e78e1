//! The parts of an image's name.

/// The host of Docker Hub's API.
pub const DOCKER_HUB: &str = "registry-1.docker.io";

/// `[HOST/]PATH[:TAG][@DIGEST]`, with Docker's defaults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reference<'a> {
    /// The name as written, without tag and digest.
    pub name: &'a str,
    /// The registry, with its port if it has one.
    pub host: &'a str,
    /// The path at the registry.
    pub repository: String,
    pub tag: &'a str,
    pub digest: Option<&'a str>,
}

impl<'a> Reference<'a> {
    pub fn parse(image: &'a str) -> Self {
        let (tagged, digest) = image.split_once('@').unzip();
        let tagged = tagged.unwrap_or(image);
        let split = tagged.rsplit_once(':').filter(|(_, tag)| !tag.contains('/'));
        let (name, tag) = split.unwrap_or((tagged, "latest"));
        // The first part is a registry only if it looks like a host.
        let (host, path) = match name.split_once('/') {
            Some(("docker.io" | "index.docker.io", path)) => (DOCKER_HUB, path),
            Some((host, path)) if host.contains(['.', ':']) || host == "localhost" => (host, path),
            Some(_) | None => (DOCKER_HUB, name),
        };
        let prefix = if host == DOCKER_HUB && !path.contains('/') { "library/" } else { "" };
        Self { name, host, repository: format!("{prefix}{path}"), tag, digest }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_dockers_defaults() {
        for (image, wanted) in [
            ("redis", (DOCKER_HUB, "library/redis", "latest", None)),
            ("docker.io/redis:7.2", (DOCKER_HUB, "library/redis", "7.2", None)),
            ("team/app:1@sha256:ab", (DOCKER_HUB, "team/app", "1", Some("sha256:ab"))),
            ("box:5000/app", ("box:5000", "app", "latest", None)),
            ("localhost/team/app:1", ("localhost", "team/app", "1", None)),
            ("docker.io.example/app:1", ("docker.io.example", "app", "1", None)),
        ] {
            let found = Reference::parse(image);
            assert_eq!((found.host, found.repository.as_str(), found.tag, found.digest), wanted);
        }
    }
}
