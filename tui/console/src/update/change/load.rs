//! Chooses the change that loads the edits of the working copy: a restart or a deploy.

use driver_protocol::{Edit, FileView, history::PendingEdits};
use reconciler_core::id::GroupId;
use tui_model::{
    message::Cmd,
    model::{Model, RowId, external::Program, facts::Fact},
};

use super::plan::{self, may_edit};

#[derive(Debug, PartialEq, Eq)]
enum Load {
    Restart(Vec<String>),
    Deploy,
}

/// Starts on the plan that loads `edits`.
pub(super) fn found(model: &mut Model, edits: PendingEdits) -> Vec<Cmd> {
    let is_unapplied = |file: &FileView| file.problem.is_some() || !file.revised.is_empty();
    let file = model.live.as_ref().and_then(|view| view.file.as_ref());
    // Without a driver, only a plan compares the file with the run.
    let may_differ = model.is_unsupervised() || file.is_some_and(is_unapplied);
    let selected = model.subject();
    let load = choose(&edits, selected.as_ref().map(RowId::group), may_differ);
    model.show_fact(Fact::Edits(edits));
    // The user may have moved on during the search.
    if model.popup.is_some() || model.entry.is_some() || !may_edit(model) {
        return Vec::new();
    }
    match load {
        Some(Load::Restart(subjects)) => {
            return plan::request_for(model, Edit::Restart { subjects });
        }
        Some(Load::Deploy) => model.program = Some(Program::Ship),
        None => {
            let key = model.options.keys.label_of_tool("r");
            model.flash(format!("found no edits to load; {key} restarts the selection"));
        }
    }
    Vec::new()
}

/// A plan has one kind of change, so the selected group goes first. A job never runs again in
/// passing: it gets a plan of its own.
fn choose(edits: &PendingEdits, selected: Option<&GroupId>, file_differs: bool) -> Option<Load> {
    let (jobs, services): (Vec<_>, Vec<_>) = edits.edited.iter().partition(|edit| edit.job);
    if edits.undeployed.iter().any(|edit| Some(&edit.group) == selected) {
        Some(Load::Deploy)
    } else if let Some(job) = jobs.iter().find(|job| Some(&job.group) == selected) {
        Some(Load::Restart(vec![job.group.to_string()]))
    } else if !services.is_empty() {
        Some(Load::Restart(services.iter().map(|edit| edit.group.to_string()).collect()))
    } else if file_differs || !edits.undeployed.is_empty() {
        Some(Load::Deploy)
    } else {
        jobs.first().map(|job| Load::Restart(vec![job.group.to_string()]))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{Load, PendingEdits, choose};

    #[test]
    fn the_selected_group_is_loaded_first_and_a_job_only_by_itself() {
        let edited =
            |group, job| json!({ "group": group, "job": job, "latest": "a.py", "files": 1 });
        let edits = json!({
            "edited": [edited("seed", true), edited("web", false), edited("worker", false)],
            "undeployed": [{ "group": "api", "cause": "build" }],
        });
        let edits = serde_json::from_value(edits).unwrap();
        let with =
            |selected: &str| choose(&edits, Some(&selected.parse().unwrap()), false).unwrap();
        assert_eq!(with("db"), Load::Restart(vec!["web".into(), "worker".into()]));
        assert_eq!(with("seed"), Load::Restart(vec!["seed".into()]));
        assert_eq!(with("api"), Load::Deploy);
        assert_eq!(choose(&PendingEdits::default(), None, true), Some(Load::Deploy));
        assert_eq!(choose(&PendingEdits::default(), None, false), None);
    }
}
