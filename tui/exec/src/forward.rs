//! `levelhead port NODE [PORT] --forward`: passes connections through one `levelhead exec`, and so works
//! wherever that does.

use std::{
    ffi::OsString,
    io,
    net::{Ipv4Addr, TcpListener},
    process::{Command, Stdio},
    sync::Arc,
    thread,
};

use driver_protocol::ExecRequest;
use executor_kit::forward::Tunnel;
use serde_json::json;
use tui_session::output::{
    exit::{Exit, Failure},
    print,
};

/// Listens on this machine until the node is gone. `options` select the run. Returns the exit code.
pub fn run(
    node: &str,
    port: Option<u16>,
    options: &[OsString],
    is_json: bool,
) -> Result<u8, Failure> {
    let target = port.map_or_else(|| node.to_owned(), |port| format!("port {port} of {node}"));
    let port = port.unwrap_or(ExecRequest::FIRST_PORT);
    forward(node, port, &target, options, is_json).map_err(|error| {
        Failure::new(Exit::Unavailable, format!("cannot forward {target}: {error}"))
    })
}

/// Prefers `port`. But if the port that the node has `held` is taken here, both ends share one network. The
/// node's end would then connect to this one, and its program could not listen.
fn listen(port: u16, held: u32) -> io::Result<TcpListener> {
    let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    if bind(held.try_into().unwrap_or(0)).is_ok()
        && let Ok(listener) = bind(port)
    {
        return Ok(listener);
    }
    let any = bind(0)?;
    if any.local_addr()?.port() == port { bind(0) } else { Ok(any) }
}

fn forward(
    node: &str,
    port: u16,
    target: &str,
    options: &[OsString],
    is_json: bool,
) -> io::Result<u8> {
    let mut command = Command::new(executor_os::executable::running());
    command.arg("exec").args(options).args(["-T", "--forward-to", &port.to_string(), "--", node]);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let tunnel = Tunnel::new(child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?);
    let mut port_to_use = Some(port);
    let ended = tunnel.receive(child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?, |held| {
        let listener = listen(port_to_use.take().ok_or(io::ErrorKind::InvalidData)?, held)?;
        let address = listener.local_addr()?;
        print::line(if is_json {
            json!({"node": node, "address": address}).to_string()
        } else {
            address.to_string()
        });
        print::note(format!(
            "forwarding it to {target}; Ctrl-C ends that, and a rented machine is kept until then"
        ));
        let tunnel = Arc::clone(&tunnel);
        let accept = move || {
            for (number, socket) in (1..u32::MAX).zip(listener.incoming()) {
                if let Err(error) = socket.and_then(|socket| tunnel.add(number, socket, true)) {
                    return print::note(format!("error: cannot forward a connection: {error}"));
                }
            }
        };
        thread::Builder::new().spawn(accept).map(drop)
    });
    if ended.is_err() {
        child.kill()?;
    }
    let code = child.wait()?.code().and_then(|code| u8::try_from(code).ok());
    ended.map(|()| code.unwrap_or(Exit::Unavailable as u8))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_port_of_a_node_on_the_same_network_is_left_to_its_program() {
        let bind = || TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let held = bind();
        let port = bind().local_addr().unwrap().port();
        let listener = listen(port, held.local_addr().unwrap().port().into()).unwrap();
        assert_ne!(listener.local_addr().unwrap().port(), port);
    }
}
