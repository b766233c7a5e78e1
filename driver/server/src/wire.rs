//! Blocking calls on [`executor_remote::wire`], the channel that a driver has to each host too.
//!
//! A call is a request, the messages and files that belong to it, and its result. Frames move only
//! while a method here waits. Silence has no limit, since a person may suspend a command.

use std::{
    fs::File,
    io::{self, Read, Write},
    os::fd::AsFd,
    path::Path,
    rc::Rc,
    sync::Arc,
};

use executor_remote::wire::{
    frame::Refusal,
    peer::{Ends, Incoming, Peer, Receiver, Sender, parse},
    pipes::{self, Pipes},
    transfer::{self, TransferError},
};
use executor_util::atomic_file;
use executor_volume::create_private_dir;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::Value;
use tokio::{
    runtime::{Builder, Runtime},
    sync::mpsc,
};
use tracing::debug;

use crate::{
    error::{Outcome, ServerError, cannot},
    failure::{Exit, Failure},
    mark::MARK,
};

/// The checkout's first byte. A server of 0.1.2 waits for a line of JSON, and exits at this one.
const OPENING: [u8; 1] = *b"\n";

/// One side of a connection. Dropping it closes the pipes.
pub(crate) struct Wire {
    channel: Rc<Channel>,
    peer: Arc<Peer>,
    incoming: mpsc::UnboundedReceiver<Ends>,
}

/// One side of a call.
pub(crate) struct Call {
    ends: Ends,
    channel: Rc<Channel>,
}

struct Channel {
    runtime: Runtime,
    /// The other side, for messages.
    peer_name: String,
}

/// A [`Failure`] on its way to the checkout.
#[derive(Serialize, Deserialize)]
struct Fault {
    exit: u8,
    message: String,
    details: Vec<String>,
    hint: Option<String>,
}

impl From<Failure> for Fault {
    fn from(failure: Failure) -> Self {
        let Failure { exit, message, details, hint, .. } = failure;
        Self { exit: exit as u8, message, details, hint }
    }
}

impl From<Fault> for Failure {
    fn from(fault: Fault) -> Self {
        let exit = Exit::of_code(fault.exit);
        let failure = Self::new(exit.unwrap_or(Exit::Unavailable), fault.message);
        Self { details: fault.details, hint: fault.hint, ..failure }
    }
}

impl Channel {
    fn lost(&self, source: io::Error) -> Failure {
        ServerError::ConnectionLost { peer: self.peer_name.clone(), source }.into()
    }

    fn wait<T>(&self, step: impl Future<Output = io::Result<T>>) -> Outcome<T> {
        self.runtime.block_on(step).map_err(|error| self.lost(error))
    }

    /// The result that the server has sent.
    fn outcome(&self, end: Result<Value, Refusal>) -> Outcome {
        let result: io::Result<Result<(), Fault>> = match end {
            Ok(value) => parse(value),
            Err(Refusal::Failed(reason)) => Err(io::Error::other(reason)),
            Err(Refusal::NeedsFiles) => Err(io::ErrorKind::InvalidData.into()),
        };
        result.map_err(|error| self.lost(error))?.map_err(Failure::from)
    }
}

impl Wire {
    /// Opens the checkout's side.
    pub(crate) fn connect(
        from: impl AsFd,
        mut to: impl AsFd + Write,
        server: String,
    ) -> Outcome<Self> {
        let channel = Channel { runtime: new_runtime()?, peer_name: server.clone() };
        to.write_all(&OPENING).map_err(|error| channel.lost(error))?;
        match channel.runtime.block_on(pipes::connect(from, to)) {
            Ok(pipes) => Ok(Self::start(channel, pipes)),
            Err(source) => Err(ServerError::NoGreeting { server, source }.into()),
        }
    }

    /// Opens the server's side.
    pub(crate) fn accept(mut from: impl AsFd + Read, mut to: impl AsFd + Write) -> Outcome<Self> {
        let channel = Channel { runtime: new_runtime()?, peer_name: "the checkout".to_owned() };
        // A checkout of 0.1.2 would wait for this mark for ever.
        to.write_all(MARK).and_then(|()| to.flush()).map_err(|error| channel.lost(error))?;
        // Nothing follows this byte before the greeting, so `from` may have a buffer.
        let mut opening = [0];
        from.read_exact(&mut opening).map_err(|error| channel.lost(error))?;
        if opening != OPENING {
            return Err(ServerError::OlderCheckout.into());
        }
        let pipes = channel.wait(pipes::accept(from, to))?;
        Ok(Self::start(channel, pipes))
    }

    fn start(channel: Channel, pipes: Pipes) -> Self {
        let (peer, outbox) = Peer::new();
        let (arrived, incoming) = mpsc::unbounded_channel();
        let running = Arc::clone(&peer);
        channel.runtime.spawn(async move {
            let reason = running.run(pipes, outbox, None, |_, ends| drop(arrived.send(ends))).await;
            debug!(%reason, "the connection has ended");
        });
        Self { channel: Rc::new(channel), peer, incoming }
    }

    /// Sends `request`, runs this side's part of the call, and waits for the server's result.
    pub(crate) fn call<T>(
        &self,
        request: &impl Serialize,
        exchange: impl FnOnce(&mut Call) -> Outcome<T>,
    ) -> Outcome<T> {
        // The request follows as a message, because it may be larger than a frame.
        let ends = self.peer.call(&()).map_err(|error| self.channel.lost(error))?;
        let mut call = Call { ends, channel: Rc::clone(&self.channel) };
        call.send(request)?;
        let exchanged = exchange(&mut call);
        if let Some(end) = call.ends.receiver.take_early_end() {
            // The server's failure says why the exchange broke off.
            self.channel.outcome(end)?;
            return exchanged;
        }
        let value = exchanged?;
        match self.channel.wait(call.ends.receiver.next())? {
            Incoming::End(end) => self.channel.outcome(end)?,
            Incoming::Item(..) => return Err(self.channel.lost(io::ErrorKind::InvalidData.into())),
        }
        Ok(value)
    }

    /// Sends the result of the last call, and waits for another. Returns `None` once the checkout
    /// is gone.
    pub(crate) fn next_call(&mut self) -> Option<Call> {
        let ends = self.channel.runtime.block_on(self.incoming.recv())?;
        Some(Call { ends, channel: Rc::clone(&self.channel) })
    }
}

impl Call {
    pub(crate) fn send(&self, message: &impl Serialize) -> Outcome {
        self.channel.wait(transfer::send_json(&self.ends.sender, message))
    }

    pub(crate) fn receive<T: DeserializeOwned>(&mut self) -> Outcome<T> {
        self.channel.wait(transfer::receive_json(&mut self.ends.receiver))
    }

    /// Runs a transfer. `action` follows "cannot" in its failure.
    pub(crate) fn transfer(
        &mut self,
        action: &str,
        run: impl AsyncFnOnce(&Sender, &mut Receiver) -> Result<(), TransferError>,
    ) -> Outcome {
        let result = self.channel.runtime.block_on(run(&self.ends.sender, &mut self.ends.receiver));
        result.map_err(|(TransferError::Peer(error) | TransferError::Local(error))| {
            cannot(action)(error)
        })
    }

    /// Sends the content of a file that has been read already.
    pub(crate) fn send_content(&self, content: &[u8]) -> Outcome {
        self.channel.wait(transfer::send(content, &self.ends.sender))
    }

    /// The other end of [`Self::send_content`].
    pub(crate) fn receive_content(&mut self) -> Outcome<Vec<u8>> {
        let mut content = Vec::new();
        self.channel.wait(transfer::receive(&mut self.ends.receiver, &mut content))?;
        Ok(content)
    }

    pub(crate) fn send_file(&mut self, path: &Path) -> Outcome {
        let action = format!("send {}", path.display());
        let path = path.to_owned();
        let copy = move |out: &mut dyn Write| io::copy(&mut File::open(path)?, out).map(drop);
        self.transfer(&action, async |to, _| transfer::send_from(to, copy).await)
    }

    /// Writes a file to `path`, which exists only once it is complete.
    pub(crate) fn receive_file(&mut self, path: &Path, mode: u32) -> Outcome {
        let action = format!("write {}", path.display());
        let path = path.to_owned();
        let store = move |content: &mut dyn Read| {
            if let Some(dir) = path.parent() {
                create_private_dir(dir)?;
            }
            atomic_file::replace(&path, content, mode)
        };
        self.transfer(&action, async |_, from| transfer::receive_into(from, store).await)
    }

    /// Ends the server's side. The result leaves with [`Wire::next_call`].
    pub(crate) fn end(self, outcome: Outcome) {
        let Ends { sender, mut receiver, .. } = self.ends;
        if let Err(failure) = &outcome {
            debug!(error = failure.message, "a request has failed");
            // The checkout reads the result only after it has sent all that it has begun to send.
            self.channel.runtime.spawn(async move { while receiver.next().await.is_ok() {} });
        }
        let result = serde_json::to_value(outcome.map_err(Fault::from)).map_err(Refusal::from);
        if let Err(failure) = self.channel.wait(sender.end(result)) {
            debug!(error = failure.message, "cannot send the result of a request");
        }
    }
}

/// A runtime on the calling thread.
pub(crate) fn new_runtime() -> Outcome<Runtime> {
    Builder::new_current_thread().enable_all().build().map_err(cannot("start the runtime"))
}

#[cfg(test)]
pub(crate) mod tests {
    use std::{fs, io::BufRead as _, os::unix::net::UnixStream, thread};

    use super::*;

    /// Runs `checkout` against a server that prints a banner, and gives each call to `answer`.
    pub(crate) fn connected(
        mut answer: impl FnMut(&str, &mut Call) -> Outcome + Send,
        checkout: impl FnOnce(&Wire),
    ) {
        let (from_checkout, to_server) = io::pipe().unwrap();
        let (from_server, mut to_checkout) = io::pipe().unwrap();
        to_checkout.write_all(b"Welcome!\nno newline").unwrap();
        thread::scope(|scope| {
            scope.spawn(move || {
                let mut wire = Wire::accept(from_checkout, to_checkout).unwrap();
                while let Some(mut call) = wire.next_call() {
                    let request: Outcome<String> = call.receive();
                    let outcome = request.and_then(|request| answer(&request, &mut call));
                    call.end(outcome);
                }
            });
            checkout(&Wire::connect(from_server, to_server, "the test".to_owned()).unwrap());
        });
    }

    #[test]
    fn a_refusal_arrives_in_place_of_a_response_and_after_a_file_that_was_not_read() {
        let answer = |request: &str, call: &mut Call| match request {
            "number" => call.send(&5),
            _ => Err(Failure::new(Exit::Refused, "no").hint("wait")),
        };
        connected(answer, |wire| {
            let unread = wire.call(&"put", |call| call.send_content(&vec![7; 4 << 20]));
            let unanswered = wire.call(&"get", Call::receive::<()>);
            for failure in [unread.unwrap_err(), unanswered.unwrap_err()] {
                assert_eq!((failure.exit, failure.hint.as_deref()), (Exit::Refused, Some("wait")));
            }
            assert_eq!(wire.call(&"number", Call::receive::<u8>).unwrap(), 5);
        });
    }

    #[test]
    fn a_peer_that_speaks_lines_of_json_is_refused_on_either_side() {
        let old_server = |mut stream: &UnixStream| {
            stream.write_all(MARK).unwrap();
            io::BufReader::new(stream).read_line(&mut String::new()).unwrap();
        };
        let old_checkout = |mut stream: &UnixStream| {
            crate::mark::skip_to_mark(&mut io::BufReader::new(stream)).unwrap();
            stream.write_all(b"{}\n").unwrap();
        };
        let start = |old: fn(&UnixStream)| {
            let (near, far) = UnixStream::pair().unwrap();
            thread::spawn(move || old(&far));
            near
        };
        let server = start(old_server);
        let checkout = start(old_checkout);
        for opened in
            [Wire::connect(&server, &server, "web1".into()), Wire::accept(&checkout, &checkout)]
        {
            assert!(opened.err().unwrap().hint.unwrap().contains("`binary`"));
        }
    }

    #[test]
    fn only_a_complete_transfer_leaves_a_file() {
        let dir = tempfile::tempdir().unwrap();
        let mut stored = Vec::new();
        let answer = |name: &str, call: &mut Call| {
            call.send(&())?;
            let received = call.receive_file(&dir.path().join(name), 0o600);
            stored.push(received.is_ok());
            received
        };
        connected(answer, |wire| {
            let put = |name: &str, send: fn(&mut Call) -> Outcome| {
                wire.call(&name, |call| call.receive().and_then(|()| send(call)))
            };
            let half = |call: &mut Call| {
                let write = |out: &mut dyn Write| {
                    out.write_all(b"half")?;
                    Err(io::Error::other("disk"))
                };
                call.transfer("send it", async |to, _| transfer::send_from(to, write).await)
            };
            assert_eq!(put("broken", half).unwrap_err().message, "cannot send it: disk");
            put("whole", |call| call.send_content(b"all")).unwrap();
            put("cut-off", |_| Err(Failure::new(Exit::Other, "gone"))).unwrap_err();
        });
        assert_eq!(stored, [false, true, false]);
        assert_eq!(fs::read(dir.path().join("whole")).unwrap(), b"all");
        assert_eq!(dir.path().read_dir().unwrap().count(), 1);
    }
}
