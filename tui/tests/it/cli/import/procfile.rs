//! Procfiles, imported and run.

use std::{
    fs,
    io::{Read as _, Write as _},
    net::TcpStream,
    process::Command,
};

use super::support::{assert_has, import, write_files};
use crate::support::world::{World, free_port, until};

#[test]
fn procfile_application_runs_behind_its_service() {
    if Command::new("python3").arg("-V").output().is_err() {
        return crate::skip::missing("python3");
    }
    let world = World::new("");
    let port = free_port();
    let procfile = "# The application\r\n\
        web: python3 -m http.server --bind 127.0.0.1 --directory public $PORT\r\n\r\n\
        mail.worker: cp public/index.html seen && echo \"$PS {port} ${NOT_SET-unset}\" > told; exec sleep 600\r\n\
        release: sleep 0.2; mkdir public && echo \"$GREETING\" > public/index.html\r\n";
    write_files(
        &world,
        &[("Procfile", procfile), (".env", &format!("PORT={port}\nGREETING='hello $ world'\n"))],
    );
    let done = import(&world, &[]);
    assert_has(&done.err, &["Procfile:4: mail.worker: renamed to `mail-worker`"]);

    world.expect(0, &["up", "--yes"]);
    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    stream.write_all(b"GET / HTTP/1.0\r\n\r\n").unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    assert!(response.ends_with("hello $ world\n"), "{response}");
    let told = until("the worker has run", || {
        fs::read_to_string(world.dir().join("told")).ok().filter(|it| !it.is_empty())
    });
    assert_eq!(told, "mail-worker.0 {port} unset\n");
    world.expect(0, &["down", "--yes"]);
}

#[test]
fn web_process_with_its_own_port_gets_no_service() {
    let world = World::new("");
    write_files(
        &world,
        &[("Procfile.dev", "web: bin/rails server -p 3000\ncss: bin/rails css:watch\n")],
    );
    let done = import(&world, &[]);
    assert_has(
        &done.out,
        &[
            "boot.command = \"bin/rails server -p {port}\"",
            "boot.ports = { http = \"${PORT:-3000}\" }",
        ],
    );
    assert!(!done.out.contains("[service"), "{}", done.out);
    assert_has(&done.err, &["Procfile.dev:1: web: gets no service"]);
}
