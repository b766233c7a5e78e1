//! `levelhead port NODE PORT --forward`: passes connections through one `levelhead exec`, and so works
//! wherever that does.
//!
//! Both directions carry frames: the number of a connection, a length, and that many bytes. A length of
//! zero ends one direction of the connection.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    io::{self, Read, Write},
    net::{Ipv4Addr, Ipv6Addr, Shutdown, SocketAddr, TcpListener, TcpStream},
    process::{Command, Stdio},
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use executor_util::mutex::locked;
use serde_json::json;
use tui_session::output::{
    exit::{Exit, Failure},
    print,
};

/// The length in a frame that opens a connection. From the node, it says that the node is ready, and
/// its number is a port that the node holds.
const NEW_CONNECTION: u32 = u32::MAX;
const FRAME_MAX: usize = 64 * 1024;
/// A connection that reads nothing for this long is closed, because it holds up the others.
const WRITE_TIME_MAX: Duration = Duration::from_secs(30);

/// One end of the tunnel.
struct Tunnel {
    output: Mutex<Box<dyn Write + Send>>,
    /// The connections that may still be written to.
    sockets: Mutex<BTreeMap<u32, Arc<TcpStream>>>,
}

fn read_number(input: &mut impl Read) -> io::Result<u32> {
    let mut bytes = [0; 4];
    input.read_exact(&mut bytes).map(|()| u32::from_be_bytes(bytes))
}

impl Tunnel {
    fn new(output: impl Write + Send + 'static) -> Arc<Self> {
        Arc::new(Self { output: Mutex::new(Box::new(output)), sockets: Mutex::default() })
    }

    fn send(&self, number: u32, length: u32, bytes: &[u8]) -> io::Result<()> {
        let frame = [&number.to_be_bytes(), &length.to_be_bytes(), bytes].concat();
        let mut output = locked(&self.output);
        output.write_all(&frame).and_then(|()| output.flush())
    }

    /// Sends what `socket` receives, on a thread of its own.
    fn add(self: &Arc<Self>, number: u32, socket: TcpStream, opens: bool) -> io::Result<()> {
        socket.set_nodelay(true)?;
        socket.set_write_timeout(Some(WRITE_TIME_MAX))?;
        let socket = Arc::new(socket);
        locked(&self.sockets).insert(number, Arc::clone(&socket));
        if opens {
            self.send(number, NEW_CONNECTION, &[])?;
        }
        let tunnel = Arc::clone(self);
        let pass_on = move || {
            let mut buffer = vec![0; FRAME_MAX];
            loop {
                // A reset ends the connection like a close.
                let count = (&*socket).read(&mut buffer).unwrap_or(0);
                let length = u32::try_from(count).unwrap_or(0);
                if tunnel.send(number, length, &buffer[..count]).is_err() || count == 0 {
                    return;
                }
            }
        };
        thread::Builder::new().spawn(pass_on).map(drop)
    }

    /// Delivers the frames of `input` until that ends.
    fn receive(
        &self,
        mut input: impl Read,
        mut open: impl FnMut(u32) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut buffer = vec![0; FRAME_MAX];
        while let Ok(number) = read_number(&mut input) {
            let length = read_number(&mut input)?;
            if length == NEW_CONNECTION {
                open(number)?;
                continue;
            }
            let bytes = buffer.get_mut(..length as usize).ok_or(io::ErrorKind::InvalidData)?;
            input.read_exact(bytes)?;
            let Some(socket) = locked(&self.sockets).get(&number).cloned() else { continue };
            if bytes.is_empty() || (&*socket).write_all(bytes).is_err() {
                // This fails only if the peer has closed it already.
                drop(socket.shutdown(if bytes.is_empty() {
                    Shutdown::Write
                } else {
                    Shutdown::Both
                }));
                locked(&self.sockets).remove(&number);
            }
        }
        Ok(())
    }
}

/// The node's end.
pub(super) fn serve(
    port: u16,
    input: impl Read,
    output: impl Write + Send + 'static,
) -> io::Result<()> {
    let tunnel = Tunnel::new(output);
    let held = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    tunnel.send(held.local_addr()?.port().into(), NEW_CONNECTION, &[])?;
    let addresses: [SocketAddr; 2] =
        [(Ipv4Addr::LOCALHOST, port).into(), (Ipv6Addr::LOCALHOST, port).into()];
    tunnel.receive(input, |number| {
        let added =
            TcpStream::connect(&addresses[..]).and_then(|socket| tunnel.add(number, socket, false));
        added.or_else(|_refused| {
            print::note(format!("warning: nothing accepts connections on port {port} of the node"));
            tunnel.send(number, 0, &[])
        })
    })
}

/// Listens on this machine until the node is gone. `options` select the run. Returns the exit code.
pub(crate) fn run(
    node: &str,
    port: u16,
    options: &[OsString],
    is_json: bool,
) -> Result<u8, Failure> {
    forward(node, port, options, is_json).map_err(|error| {
        Failure::new(Exit::Unavailable, format!("cannot forward port {port} of {node}: {error}"))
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

fn forward(node: &str, port: u16, options: &[OsString], is_json: bool) -> io::Result<u8> {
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
        print::note(format!("forwarding it to port {port} of {node}; Ctrl-C ends that, and a rented machine is kept until then"));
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
