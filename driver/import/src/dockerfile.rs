//! Writes a file that runs a Dockerfile from the working copy.

use std::path::Path;

use driver_config::parse::source::Source;
use driver_project::{
    dockerfile::Dockerfile,
    outcome::{Note, Rank},
};

use crate::{
    Imported,
    document::{self, Table, Value},
    names,
    site::Target,
};

const PORT_DEFAULT: u16 = 8080;

pub(super) fn convert(source: &Source, directory: &Path, target: Target<'_>) -> Imported {
    let mut stages = Dockerfile::parse(&source.text, [].into()).stages.into_iter().rev();
    let exposed = stages.find_map(|stage| stage.port().or(stage.exposed.first().copied()));
    let port = i64::from(exposed.unwrap_or(PORT_DEFAULT));
    let env_file = Value::list([Value::optional_file(".env")]);

    let group = Table::new("group", "web")
        // The container cannot write to the folder, so any change there is an edit.
        .with("watch", Value::list(["."]))
        .with("shape.build", ".")
        .with("boot.ports", Value::with("http", port))
        .with("boot.env_file", env_file.clone())
        .with("boot.env", Value::with("PORT", port))
        .with("policy.probes.readiness", Value::tcp_probe("http"));
    let root = target.root(&names::valid(&names::of_directory(directory)));
    let service = Table::new("service", "web").with("listen", "127.0.0.1:${PORT:-8080}");
    let text = document::render([root.with("env_file", env_file), group, service]);

    let guess = format!(
        "it exposes no TCP port, so the program must listen on {port}; otherwise change `boot.ports` and the `PORT` in `boot.env`"
    );
    let note = exposed.is_none().then(|| Note::general(&source.path, guess).ranked(Rank::Action));
    Imported { text, notes: Vec::from_iter(note), ..Imported::default() }
}
