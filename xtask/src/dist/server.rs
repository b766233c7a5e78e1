//! Serves the files of a release on the loopback address, for the install script.

use std::{
    fs,
    io::{self, BufRead as _, BufReader, Write as _},
    net::{Ipv4Addr, TcpListener, TcpStream},
    path::Path,
    thread,
};

use anyhow::{Context, Result};

/// Serves `folder` until this process ends, and returns its URL. `send` writes each body.
pub(super) fn start(
    folder: &Path,
    send: impl Fn(&TcpStream, &[u8]) -> io::Result<()> + Send + 'static,
) -> Result<String> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).context("could not open a port")?;
    let url = format!("http://{}", listener.local_addr()?);
    let folder = folder.to_owned();
    thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            // The client reports a transfer that fails.
            drop(begin_response(&stream, &folder).and_then(|body| send(&stream, &body)));
        }
    });
    Ok(url)
}

pub(super) fn send_whole(mut stream: &TcpStream, body: &[u8]) -> io::Result<()> {
    stream.write_all(body)
}

/// Reads a request, writes the head of the response, and returns its body.
fn begin_response(mut stream: &TcpStream, folder: &Path) -> io::Result<Vec<u8>> {
    let lines = BufReader::new(stream).lines().map_while(Result::ok);
    let request: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    let path = request.first().and_then(|line| line.split(' ').nth(1)).unwrap_or_default();
    let name = Path::new(path).file_name().unwrap_or_default();
    let (status, body) = match fs::read(folder.join(name)) {
        Ok(body) => ("200 OK", body),
        Err(error) => ("404 Not Found", error.to_string().into_bytes()),
    };
    write!(stream, "HTTP/1.0 {status}\r\nContent-Length: {}\r\n\r\n", body.len())?;
    Ok(body)
}
