//! Keeps a copy of each data set of the checkout on the server, which passes it on to the nodes.

use std::{
    cell::Cell,
    collections::BTreeSet,
    io::{self, Write},
    path::{Path, PathBuf},
};

use executor_plugin::{Stage, StageSink};
use executor_remote::wire::transfer::converse;
use executor_results::{input_path, receive_input, send_input};
use reconciler_core::desired::ClusterShape;

use crate::{
    error::Outcome,
    failure::{Exit, Failure},
    wire::Call,
};

/// The inputs of `shape`, as the file names them.
pub(crate) fn declared(shape: &ClusterShape) -> BTreeSet<&str> {
    let settings = shape.groups().filter_map(|group| shape.settings(&group.group));
    settings.flat_map(|own| &own.job.inputs).map(|input| input.from.as_str()).collect()
}

/// `None` for a path of the server, and if the checkout has at most a folder with hidden files, as a new
/// clone has.
pub(crate) fn in_checkout(base: &Path, from: &str) -> Option<PathBuf> {
    let path = base.join(from);
    let mut entries = path.read_dir().into_iter().flatten().flatten();
    let has_data = path.is_file()
        || entries.any(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
    (has_data && !from.starts_with(['/', '~'])).then_some(path)
}

struct Counted<'a> {
    to: &'a mut dyn Write,
    done: u64,
    total: &'a Cell<u64>,
    report: StageSink,
}

impl Write for Counted<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.to.write(bytes)?;
        let total = self.total.get();
        self.done = total.min(self.done + count as u64);
        (self.report)(Stage::Sending { done: self.done, total });
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.to.flush()
    }
}

pub(crate) fn send(call: &mut Call, path: PathBuf, report: StageSink) -> Outcome {
    call.transfer(&format!("send the input {}", path.display()), async |to, from| {
        converse(to, from, move |from, to| {
            let total = &Cell::new(0);
            send_input(
                &path,
                &mut |bytes| total.set(bytes),
                from,
                &mut Counted { to, done: 0, total, report },
            )
        })
        .await
    })
}

pub(crate) fn receive(call: &mut Call, project: PathBuf, name: String) -> Outcome {
    call.transfer(&format!("store the input {name} on the server"), async |to, from| {
        converse(to, from, move |from, to| receive_input(&project, &name, from, to).map(drop)).await
    })
}

pub(crate) fn require(project: &Path, name: &str) -> Outcome {
    if input_path(project, name).exists() {
        return Ok(());
    }
    let message =
        format!("the driver's server lacks the input `{name}`, and this checkout has none to send");
    Err(Failure::new(Exit::Invalid, message)
        .hint("put the data beside the cluster file, and list its relative path in `inputs`"))
}
