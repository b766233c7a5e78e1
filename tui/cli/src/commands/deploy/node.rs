//! `levelhead node`: a tiny HTTP server as a workload, so that the examples need nothing installed.

use std::{
    io::{self, Read as _, Write as _},
    net::{Ipv4Addr, TcpListener, TcpStream},
    time::Duration,
};

use tui_session::output::{
    exit::{Exit, Failure, Outcome},
    print,
};

/// Read and write timeout of a connection.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Serves until it is killed.
pub(crate) fn run(port: u16) -> Outcome {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map_err(|error| {
        Failure::new(Exit::Unavailable, format!("cannot listen on 127.0.0.1:{port}: {error}"))
    })?;
    let name = std::env::var("LEVELHEAD_SLOT").unwrap_or_else(|_unset| "node".to_owned());
    print::line(format!("{name} listens on 127.0.0.1:{port}"));
    for stream in listener.incoming() {
        // A failed request must not stop the server.
        if let Err(error) = stream.and_then(|stream| answer(stream, &name)) {
            print::note(format!("a request failed: {error}"));
        }
    }
    Ok(Exit::Done)
}

fn answer(mut stream: TcpStream, name: &str) -> io::Result<()> {
    // tidy: reads an HTTP request
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.set_write_timeout(Some(TIMEOUT))?;
    let mut head = [0; 1_024];
    let read = stream.read(&mut head)?;
    let get = head.get(..read).is_some_and(|head| head.starts_with(b"GET "));
    let (status, body) = if get {
        ("200 OK", format!("{name}\n"))
    } else {
        ("405 Method Not Allowed", String::new())
    };
    write!(
        stream,
        "HTTP/1.1 {status}\r\nContent-Type: text/plain\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{body}",
        body.len()
    )
}
