//! `levelhead stop`, `start`, `restart`, `run` and `rm`: what operators ask of workloads and groups.

use driver::view::Edit;
use reconciler_core::id::GroupId;

use crate::cli::{
    args::flags::{ChangeFlags, Volumes},
    change::entry,
    output::exit::Outcome,
    session::context::Context,
};

/// What is asked for.
pub(crate) enum Action {
    /// Workloads end, leases stay.
    Stop(Vec<String>),
    /// They run again.
    Start(Vec<String>),
    /// They begin anew, in turn.
    Restart(Vec<String>),
    /// Jobs run again.
    Run(Vec<GroupId>),
    /// Groups go.
    Remove(Vec<GroupId>, Volumes),
}

/// Shows it, or carries it out.
pub(crate) async fn run(context: &Context, action: Action, change: &ChangeFlags) -> Outcome {
    let (words, edit) = match action {
        Action::Stop(subjects) => (words("stop", &subjects), Edit::Stop { subjects }),
        Action::Start(subjects) => (words("start", &subjects), Edit::Start { subjects }),
        Action::Restart(subjects) => (words("restart", &subjects), Edit::Restart { subjects }),
        Action::Run(groups) => (words("run", &groups), Edit::Run { groups }),
        Action::Remove(groups, data) => {
            let (words, edit) = (words("rm", &groups), Edit::Remove { groups });
            return entry::removing(context, edit, &words, data, &change.how, &change.flags).await;
        }
    };
    entry::run(context, edit, &words, &change.how, &change.flags).await
}

fn words(verb: &str, names: &[impl ToString]) -> String {
    let names: Vec<String> = names.iter().map(ToString::to_string).collect();
    format!("{verb} {}", names.join(" "))
}
