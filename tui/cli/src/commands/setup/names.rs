//! `levelhead names`: prints names for shell completion.

use std::time::Duration;

use driver_client::Offline;
use tui_inspect::status;
use tui_session::{
    args::values::NameKind,
    context::Context,
    output::{
        exit::{Exit, Outcome},
        print,
    },
};

/// Short, because the user is waiting after pressing Tab.
const TIMEOUT: Duration = Duration::from_millis(500);

/// Prints the names from the running driver, or else from the journal and the file.
pub(crate) async fn run(context: &Context, what: NameKind) -> Outcome {
    let view = tokio::time::timeout(TIMEOUT, status::view(context)).await;
    let view = match view {
        Ok(view) => view?,
        Err(_late) => status::journaled(context)?,
    };
    let groups = view.groups.iter().map(|group| group.group.to_string());
    let nodes = view.nodes.iter().map(|node| node.slot.to_string());
    let names: Vec<String> = match what {
        NameKind::Groups => groups.collect(),
        NameKind::Nodes => nodes.collect(),
        NameKind::Subjects => groups.chain(nodes).collect(),
        NameKind::Holds => view.holds.iter().map(|hold| hold.subject.clone()).collect(),
        // The local journal does not describe a remote driver's run.
        NameKind::Operations if context.remote.is_some() => Vec::new(),
        NameKind::Operations => {
            let open = Offline::open(&context.paths)?.recovery(false);
            let read = open.operations.iter().map(|one| one.id.to_string());
            read.chain(open.unread.iter().map(|one| one.id.to_string())).collect()
        }
    };
    for name in names {
        print::line(name);
    }
    Ok(Exit::Done)
}
