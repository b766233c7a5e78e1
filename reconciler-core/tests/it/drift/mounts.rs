//! Mount drift is reported as a set difference.

use reconciler_core::{
    drift::{DriftKind, classify},
    observed::{NodeStage, ProviderMetadata, StageName},
};

use crate::support::builders::{in_stage, provider, shape, stage, state};

/// The drift of a node created with the mounts `made`, when `a` and `b` are declared.
fn mount_drift(made: Option<&str>) -> Option<String> {
    let (shape, mut stage) = (shape(&[("web", 1)]), stage(StageName::Dormant));
    if let (NodeStage::Dormant { lease, .. }, Some(made)) = (&mut stage, made) {
        lease.handle =
            ProviderMetadata::new([(ProviderMetadata::MOUNTS.to_owned(), made.to_owned())].into());
    }
    let now = [(provider(), vec!["a".to_owned(), "b".to_owned()])];
    let seen = state([in_stage(&shape, "web-0", stage)]).with_mounts(now.into()).snapshot();
    let drift = classify(&seen, &shape, None).into_iter().find(|it| it.kind == DriftKind::Mounts);
    drift.map(|drift| format!("{} / {}", drift.expected, drift.found))
}

/// Order is ignored, and a lease that records no mounts has no mount drift.
#[test]
fn each_side_shows_only_its_own_mounts() {
    assert_eq!(mount_drift(Some("a\nc")).as_deref(), Some("b / c"));
    assert_eq!(mount_drift(Some("")).as_deref(), Some("a,b / no others"));
    assert_eq!((mount_drift(Some("b\na")), mount_drift(None)), (None, None));
}
