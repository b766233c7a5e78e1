//! The certificates and keys of a shape, whose paths are absolute on the machine that loaded it.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use reconciler_core::desired::{ClusterShape, ResourceSpec, Tls};

/// `shape` with the paths below `from` moved below `to`. Also returns those, relative to both.
pub(super) fn moved(
    shape: &ClusterShape,
    from: &Path,
    to: &Path,
) -> (ClusterShape, BTreeSet<PathBuf>) {
    let mut found = BTreeSet::new();
    let mut adjust = |path: &mut String| {
        if let Ok(within) = Path::new(path).strip_prefix(from).map(Path::to_owned) {
            *path = to.join(&within).to_string_lossy().into_owned();
            found.insert(within);
        }
    };
    let mut settings = shape.run_settings().clone();
    if let Some(ingress) = &mut settings.ingress
        && let Some(authority) = &mut ingress.acme.ca
    {
        adjust(authority);
    }
    let mut result = shape.clone().with_run_settings(settings);
    for (name, service) in shape.services() {
        let mut service = service.clone();
        if let Some(Tls::Files { cert, key }) = service.http.as_mut().map(|http| &mut http.tls) {
            adjust(cert);
            adjust(key);
            result = result.with_resource(name.clone(), ResourceSpec::Service(service));
        }
    }
    (result, found)
}
