//! `levelhead scale`: changes node counts without editing the file.

use driver_protocol::Edit;
use reconciler_core::{id::GroupId, tree::CollectTree as _};
use tui_change::change::entry;
use tui_session::{
    args::flags::{ChangeFlags, Volumes},
    context::Context,
    output::exit::{Exit, Failure, Outcome},
};

pub(crate) async fn run(
    context: &Context,
    counts: Vec<(GroupId, u32)>,
    data: Volumes,
    change: &ChangeFlags,
) -> Outcome {
    let words: Vec<String> = counts.iter().map(|(group, n)| format!("{group}={n}")).collect();
    let mut names: Vec<&GroupId> = counts.iter().map(|(group, _)| group).collect();
    names.sort_unstable();
    if let Some([twice, _]) = names.windows(2).find(|pair| pair.first() == pair.last()) {
        return Err(Failure::new(Exit::Usage, format!("`{twice}` is given two counts")));
    }
    let with_nodes = counts.iter().filter(|(_, count)| *count > 0);
    let with_nodes: Vec<_> = with_nodes.map(|(group, _)| group.clone()).collect();
    let counts = counts.into_iter().collect_tree();
    // With the edit of a file, `--volumes` would cover more than these groups.
    let built = if data.volumes {
        None
    } else {
        tui_release::first_node_edit(context, &with_nodes, &counts)?
    };
    let edit = built.unwrap_or(Edit::Counts { counts });
    let words = format!("scale {}", words.join(" "));
    entry::removing(context, edit, &words, data, &change.how, &change.flags).await
}
