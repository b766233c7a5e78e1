//! Passes connections through the streams of one command, for `port --forward`.
//!
//! Both directions carry frames: the number of a connection, a length, and that many bytes. A length of
//! zero ends one direction of the connection.

use std::{
    collections::BTreeMap,
    io::{self, Read, Write},
    net::{Ipv4Addr, Ipv6Addr, Shutdown, SocketAddr, TcpListener, TcpStream},
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use executor_util::mutex::locked;

/// The length in a frame that opens a connection. From the node, it says that the node is ready, and
/// its number is a port that the node holds.
const NEW_CONNECTION: u32 = u32::MAX;
const FRAME_MAX: usize = 64 * 1024;
/// A connection that reads nothing for this long is closed, because it holds up the others.
const WRITE_TIME_MAX: Duration = Duration::from_secs(30);

/// One end of the tunnel.
pub struct Tunnel {
    output: Mutex<Box<dyn Write + Send>>,
    /// The connections that may still be written to.
    sockets: Mutex<BTreeMap<u32, Arc<TcpStream>>>,
}

fn read_number(input: &mut impl Read) -> io::Result<u32> {
    let mut bytes = [0; 4];
    input.read_exact(&mut bytes).map(|()| u32::from_be_bytes(bytes))
}

impl Tunnel {
    pub fn new(output: impl Write + Send + 'static) -> Arc<Self> {
        Arc::new(Self { output: Mutex::new(Box::new(output)), sockets: Mutex::default() })
    }

    fn send(&self, number: u32, length: u32, bytes: &[u8]) -> io::Result<()> {
        let frame = [&number.to_be_bytes(), &length.to_be_bytes(), bytes].concat();
        let mut output = locked(&self.output);
        output.write_all(&frame).and_then(|()| output.flush())
    }

    /// Sends what `socket` receives, on a thread of its own.
    pub fn add(self: &Arc<Self>, number: u32, socket: TcpStream, opens: bool) -> io::Result<()> {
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
    pub fn receive(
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
pub fn serve(
    port: u16,
    input: impl Read,
    output: impl Write + Send + 'static,
    on_refusal: impl Fn(),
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
            on_refusal();
            tunnel.send(number, 0, &[])
        })
    })
}
