//! `levelhead stop`, `start`, `restart`, `run` and `rm`.

use clap::Args;
use driver::view::Edit;
use reconciler_core::id::GroupId;

use crate::cli::{
    args::flags::{ChangeFlags, Volumes},
    change::entry,
    output::exit::Outcome,
    session::context::Context,
};

/// The arguments of `restart`.
#[derive(Debug, Args)]
pub(crate) struct RestartArgs {
    /// Groups such as `web`, or single nodes such as `web-0`.
    #[arg(value_name = "GROUP|NODE", required = true)]
    subjects: Vec<String>,
    /// Replace the nodes of whole groups as an update does, and keep the old ones if the new fail.
    #[arg(long)]
    rolling: bool,
}

impl RestartArgs {
    /// The subjects of [`Edit::Restart`].
    pub(crate) fn subjects(self) -> Vec<String> {
        let flag = self.rolling.then(|| Edit::ROLLING.to_owned());
        flag.into_iter().chain(self.subjects).collect()
    }
}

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
