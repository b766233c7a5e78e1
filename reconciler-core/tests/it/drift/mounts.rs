//! Mounts drift as a difference of sets (R158).

use reconciler_core::{
    drift::{DriftKind, classify},
    observed::{NodeStage, ProviderMetadata, StageName},
};

use crate::support::builders::{in_stage, provider, shape, stage, state};

/// What is expected and found of a node that was `made` so, where `a` and `b` are mounted now.
fn told(made: Option<&str>) -> Option<String> {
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

/// R158: each side shows what only it has; order is no difference, and of a lease that says nothing, nothing is said.
#[test]
fn each_side_shows_the_mounts_that_only_it_has() {
    assert_eq!(told(Some("a\nc")).as_deref(), Some("b / c"));
    assert_eq!(told(Some("")).as_deref(), Some("a,b / no others"));
    assert_eq!((told(Some("b\na")), told(None)), (None, None));
}
