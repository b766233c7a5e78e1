//! Sends the messages of `dev` to the console, which has the terminal meanwhile.
//!
//! Only the thread of `dev` is diverted. The console's own notes must still reach the terminal when it
//! lends that to a shell or a build.

use std::{
    cell::RefCell,
    io::{self, BufRead as _, BufReader, PipeWriter},
    thread,
};

use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// A message of `dev` for the console.
#[derive(Debug, PartialEq, Eq)]
pub enum Diverted {
    /// Text that was meant for stderr.
    Text(String),
    /// A save is about to be loaded.
    Saved,
    /// The text since the last save says why that was not loaded.
    NotLoaded,
    /// `dev` is ending, and needs the terminal back.
    End,
}

thread_local! {
    static SINK: RefCell<Option<UnboundedSender<Diverted>>> = const { RefCell::new(None) };
}

/// Diverts this thread's stderr until the result is dropped.
pub fn start() -> UnboundedReceiver<Diverted> {
    let (sink, messages) = unbounded_channel();
    SINK.set(Some(sink));
    messages
}

fn sink() -> Option<UnboundedSender<Diverted>> {
    SINK.with_borrow(Clone::clone).filter(|sink| !sink.is_closed())
}

/// True if this thread must neither write to the terminal nor read from it.
pub fn is_active() -> bool {
    sink().is_some()
}

/// Does nothing without a console.
pub fn send(message: Diverted) {
    if let Some(sink) = sink() {
        // The console may just have ended.
        drop(sink.send(message));
    }
}

/// A pipe for the output of a child process, if that must not go to stderr.
pub fn pipe() -> io::Result<Option<PipeWriter>> {
    let Some(sink) = sink() else { return Ok(None) };
    let (reader, writer) = io::pipe()?;

    // Nobody joins it, because a builder may leave a daemon behind that keeps the pipe open.
    thread::Builder::new().name("diverted-output".to_owned()).spawn(move || {
        SINK.set(Some(sink));
        for line in BufReader::new(reader).split(b'\n').map_while(Result::ok) {
            super::print::relay(&String::from_utf8_lossy(&line));
        }
    })?;
    Ok(Some(writer))
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::output::print;

    #[test]
    fn notes_and_the_output_of_a_child_are_diverted_while_somebody_receives_them() {
        let mut messages = start();
        print::note("saved");
        let output = pipe().unwrap().unwrap();
        assert!(Command::new("echo").arg("built").stdout(output).status().unwrap().success());

        for text in ["saved", "built"] {
            assert_eq!(messages.blocking_recv(), Some(Diverted::Text(text.to_owned())));
        }
        assert!(is_active() && !thread::spawn(is_active).join().unwrap());

        drop(messages);
        assert!(!is_active() && pipe().unwrap().is_none());
    }
}
