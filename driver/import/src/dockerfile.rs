//! Writes a file for a project that has only a Dockerfile.

use std::path::Path;

use driver_config::{Build, parse::source::Source};

use super::{
    document::{self, Table, Value},
    names,
    outcome::{Imported, Note, Rank},
    site::Target,
    watch,
};

const PORT_DEFAULT: u16 = 8080;

pub(super) fn convert(source: &Source, directory: &Path, target: Target<'_>) -> Imported {
    let exposed = exposed_port(&source.text);
    let port = Value::Number(exposed.unwrap_or(PORT_DEFAULT).into());
    let mut group = Table::new("group", "web");
    if let Some(site) = target.site {
        site.place(&mut group);
        site.spread(&mut group);
    } else {
        group.set_list("watch", watch::of_image(directory));
    }
    group.set("shape.build", Value::text("."));
    group.set("boot.ports", Value::fields([("http", Some(port.clone()))]));
    group.set_list("boot.env_file", vec![Value::optional_file(".env")]);
    group.set("boot.env", Value::fields([("PORT", Some(port))]));
    let probe = [("tcp", Some(Value::text("http"))), ("interval", Some(Value::text("1s")))];
    group.set("policy.probes.readiness", Value::fields(probe));
    let guessed = format!(
        "it exposes no TCP port, so the program must listen on {PORT_DEFAULT}; otherwise change \
         `boot.ports` and the `PORT` in `boot.env`"
    );
    let note = Note::general(&source.path, guessed).ranked(Rank::Action);
    let mut root = target.root(&names::valid(&names::of_directory(directory)));
    let mut tables = Vec::new();
    if let Some(site) = target.site {
        site.probe(&mut group);
        site.judge(&mut group);
        tables.extend(site.tables());
        tables.extend([group, site.service("web", Some("127.0.0.1:8080"))]);
    } else {
        root.set_list("env_file", vec![Value::optional_file(".env")]);
        let mut service = Table::new("service", "web");
        service.set("listen", Value::text("127.0.0.1:${PORT:-8080}"));
        tables.extend([group, service]);
    }
    Imported {
        text: document::render([root].into_iter().chain(tables)),
        notes: exposed.is_none().then_some(note).into_iter().collect(),
        contexts: vec![Build { context: ".".to_owned(), ..Build::default() }],
        ..Imported::default()
    }
}

/// The first TCP port of the last stage that exposes one.
fn exposed_port(dockerfile: &str) -> Option<u16> {
    let (mut earlier, mut current) = (None, None);
    for line in dockerfile.lines() {
        let mut words = line.split_whitespace();
        let instruction = words.next().unwrap_or_default();
        if instruction.eq_ignore_ascii_case("FROM") {
            earlier = current.take().or(earlier);
        } else if instruction.eq_ignore_ascii_case("EXPOSE") && current.is_none() {
            current = words.find_map(|word| word.trim_end_matches("/tcp").parse().ok());
        }
    }
    current.or(earlier).filter(|port| *port > 0)
}
