//! Decides which hazards in a file's text refuse its deploy.

use crate::{desired::ClusterShape, hazard::Finding, id::GroupId};

/// The findings of `file` that would harm the run on its way from `live` to `target`.
///
/// A group that runs as it is declared is left alone, so that `up` can still repair it.
pub fn harmful_findings<'a>(
    [live, target]: [&'a ClusterShape; 2],
    file: &'a ClusterShape,
) -> impl Iterator<Item = &'a Finding> {
    let options = &file.origin().options;
    options.findings.iter().filter(move |finding| {
        if options.release.allowed.contains(finding.hazard) {
            return false;
        }
        match &finding.group {
            Some(group) => gets_new_nodes([live, target], group),
            None => !live.same_content(target),
        }
    })
}

/// True if the change creates or replaces nodes of the group `name`.
pub fn gets_new_nodes([live, target]: [&ClusterShape; 2], name: &GroupId) -> bool {
    let Some(new) = target.group(name).filter(|new| new.count > 0) else { return false };
    live.group(name).is_none_or(|old| old.revision != new.revision || old.count < new.count)
}
