//! Reads the name of an image.

/// The registry of a name that has none.
pub(crate) const DOCKER_HUB: &str = "docker.io";

/// The registry of `image`. The first part of a name is one only if it looks like a host.
pub(crate) fn registry(image: &str) -> &str {
    match image.split_once('/') {
        Some(("index.docker.io" | "registry-1.docker.io", _)) => DOCKER_HUB,
        Some((host, _)) if host.contains(['.', ':']) || host == "localhost" => host,
        Some(_) | None => DOCKER_HUB,
    }
}
