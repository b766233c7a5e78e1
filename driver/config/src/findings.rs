//! Attaches the hazards in a file's text to its shape, so that the planner can refuse their deploy.

use driver_syntax::diagnostics::{
    diagnostic::{Harm, Report},
    render::{ProblemView, Problems},
};
use reconciler_core::{desired::ClusterShape, hazard::Finding};

/// Moves the harms of `out` into `shape`, and returns them with their places. `file` locates them.
///
/// `dev` is never refused, so it gets warnings.
pub(crate) fn attach(
    shape: &mut ClusterShape,
    file: &Problems,
    is_development: bool,
    out: &mut Report,
) -> Vec<ProblemView> {
    let mut views = Vec::new();
    let mut findings = Vec::new();
    for Harm { hazard, group, diagnostic } in out.take_harms() {
        if is_development {
            out.warn(diagnostic);
            continue;
        }

        let view = file.view(&diagnostic);
        let message = ProblemView { hint: None, ..view.clone() }.to_string();
        let repair = view.hint.clone().unwrap_or_default();
        findings.push(Finding { hazard, group, message, repair });
        if !views.contains(&view) {
            views.push(view);
        }
    }

    if !findings.is_empty() {
        let mut origin = shape.origin().clone();
        origin.options.findings = findings;
        *shape = shape.with_origin(origin);
    }
    views
}
