//! Writes a file that runs a Dockerfile from the working copy.

use std::path::Path;

use driver_config::parse::source::Source;
use driver_project::{
    dockerfile::Dockerfile,
    outcome::{Note, Rank},
};
use driver_sections::Build;

use super::{
    document,
    document::{Table, Value},
    names,
    site::Target,
    watch,
};
use crate::Imported;

const PORT_DEFAULT: u16 = 8080;

pub(super) fn convert(source: &Source, directory: &Path, target: Target<'_>) -> Imported {
    let exposed = Dockerfile::parse(&source.text)
        .stages
        .iter()
        .rev()
        .find_map(|stage| stage.port().or(stage.exposed.first().copied()));
    let port = Value::Number(exposed.unwrap_or(PORT_DEFAULT).into());
    let mut group = Table::new("group", "web");
    group.set_list("watch", watch::of_image(directory));
    group.set("shape.build", Value::text("."));
    group.set("boot.ports", Value::fields([("http", Some(port.clone()))]));
    group.set_list("boot.env_file", vec![Value::optional_file(".env")]);
    group.set("boot.env", Value::fields([("PORT", Some(port))]));
    group.set("policy.probes.readiness", Value::tcp_probe("http"));
    let guessed = format!(
        "it exposes no TCP port, so the program must listen on {PORT_DEFAULT}; otherwise change \
         `boot.ports` and the `PORT` in `boot.env`"
    );
    let note = Note::general(&source.path, guessed).ranked(Rank::Action);
    let mut root = target.root(&names::valid(&names::of_directory(directory)));
    root.set_list("env_file", vec![Value::optional_file(".env")]);
    let mut service = Table::new("service", "web");
    service.set("listen", Value::text("127.0.0.1:${PORT:-8080}"));
    Imported {
        text: document::render([root, group, service]),
        notes: exposed.is_none().then_some(note).into_iter().collect(),
        contexts: vec![Build { context: ".".to_owned(), ..Build::default() }],
        ..Imported::default()
    }
}
