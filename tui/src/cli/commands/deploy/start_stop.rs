//! `levelhead stop`, `start`, `restart`, `run` and `rm`.

use driver::view::Edit;
use reconciler_core::id::GroupId;

use crate::cli::{
    args::flags::{ChangeFlags, Volumes},
    change::entry,
    output::exit::Outcome,
    session::context::Context,
};

/// A verb with the groups or slots that it names.
pub(crate) enum Action {
    Stop(Vec<String>),
    Start(Vec<String>),
    Restart(Vec<String>),
    Run(Vec<GroupId>),
    Remove(Vec<GroupId>, Volumes),
}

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
