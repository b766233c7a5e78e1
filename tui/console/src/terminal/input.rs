//! The thread that reads keyboard and mouse input.
//!
//! It calls poll(2) on the terminal itself and uses crossterm only when input is ready, because
//! crossterm's own wait misses a hangup and then spins. After a hangup it never calls crossterm
//! again.

use std::{
    fs::File,
    io,
    os::fd::{AsFd, BorrowedFd, OwnedFd},
    thread::JoinHandle,
    time::{Duration, Instant},
};

use crossterm::event::{
    self, Event, KeyCode, KeyEventKind, KeyModifiers, MouseButton, MouseEventKind,
};
use rustix::{
    event::{PollFd, PollFlags, poll},
    io::Errno,
    termios::isatty,
};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tui_model::message::Key;

use super::guard::guarded;

/// An event from the input thread.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum KeyEvent {
    /// A key press, and the time it was read.
    Key(Key, Instant),
    Paste(String),
    /// A click, as column and row.
    Click(u16, u16),
    /// The terminal was closed. This is the last event.
    Hangup,
}

/// The timeout for polling crossterm for more events.
///
/// With a zero timeout crossterm never reads, and if the thread is descheduled for the whole
/// timeout it reports no events even when it has some buffered. So the timeout is generous and the
/// poll is repeated. This adds no latency, because the poll returns as soon as there is an event.
const DRAIN: Duration = Duration::from_millis(20);
const DRAIN_TIMES: u8 = 2;

/// A handle to the input thread. Dropping it stops the thread.
pub(crate) struct Input {
    events: UnboundedReceiver<KeyEvent>,
    stop: Option<OwnedFd>,
    thread: Option<JoinHandle<()>>,
}

impl Input {
    pub(crate) fn start() -> io::Result<Self> {
        let tty = Tty::open()?;
        let (stopped, stop) = io::pipe()?;
        let (sender, events) = unbounded_channel();
        let thread = std::thread::Builder::new()
            .name("console-input".to_owned())
            .spawn(move || guarded(|| read_all(&tty, &stopped.into(), &sender)))?;
        Ok(Self { events, stop: Some(stop.into()), thread: Some(thread) })
    }

    /// Waits for the next event. Returns `None` once the thread has exited.
    pub(crate) async fn next(&mut self) -> Option<KeyEvent> {
        self.events.recv().await
    }

    /// The number of queued events.
    pub(crate) fn len(&self) -> usize {
        self.events.len()
    }

    /// Takes a queued event without waiting.
    pub(crate) fn waiting(&mut self) -> Option<KeyEvent> {
        self.events.try_recv().ok()
    }

    /// Stops reading the terminal, and waits until the thread has exited.
    pub(crate) fn stop(&mut self) {
        self.events.close();
        drop(self.stop.take());
        if let Some(Err(_panic)) = self.thread.take().map(JoinHandle::join) {
            tracing::error!("the input thread panicked");
        }
    }
}

impl Drop for Input {
    fn drop(&mut self) {
        self.stop();
    }
}

/// The terminal that crossterm reads: stdin if that is a terminal, otherwise `/dev/tty`.
enum Tty {
    Stdin(io::Stdin),
    Opened(File),
}

impl Tty {
    fn open() -> io::Result<Self> {
        let stdin = io::stdin();
        if isatty(&stdin) {
            return Ok(Self::Stdin(stdin));
        }
        File::options().read(true).write(true).open("/dev/tty").map(Self::Opened)
    }

    fn fd(&self) -> BorrowedFd<'_> {
        match self {
            Self::Stdin(stdin) => stdin.as_fd(),
            Self::Opened(file) => file.as_fd(),
        }
    }
}

fn read_all(tty: &Tty, stopped: &OwnedFd, sender: &UnboundedSender<KeyEvent>) {
    loop {
        let report = match wait(tty, stopped) {
            Wake::Stopped => return,
            Wake::Gone => Err(io::Error::from(io::ErrorKind::ConnectionAborted)),
            Wake::Ready => drain(sender),
        };
        match report {
            Ok(true) => {}
            Ok(false) => return,
            Err(error) => {
                tracing::debug!(%error, "terminal input closed");
                if sender.send(KeyEvent::Hangup).is_err() {
                    tracing::debug!("the console ended before its terminal did");
                }
                return;
            }
        }
    }
}

enum Wake {
    Ready,
    Gone,
    Stopped,
}

fn wait(tty: &Tty, stopped: &OwnedFd) -> Wake {
    let mut fds =
        [PollFd::from_borrowed_fd(tty.fd(), PollFlags::IN), PollFd::new(stopped, PollFlags::IN)];
    match poll(&mut fds, None) {
        Ok(_ready) => {}
        Err(Errno::INTR) => return Wake::Ready,
        Err(_error) => return Wake::Gone,
    }
    let [tty, stopped] = fds.map(|fd| fd.revents());
    let gone = PollFlags::HUP | PollFlags::ERR | PollFlags::NVAL;
    if !stopped.is_empty() {
        Wake::Stopped
    } else if tty.intersects(gone) {
        Wake::Gone
    } else {
        Wake::Ready
    }
}

/// Forwards all available events. Returns false if the receiver is gone.
fn drain(sender: &UnboundedSender<KeyEvent>) -> io::Result<bool> {
    let mut quiet = 0_u8;
    while quiet < DRAIN_TIMES {
        if !event::poll(DRAIN)? {
            quiet = quiet.saturating_add(1);
            continue;
        }
        quiet = 0;
        if let Some(event) = convert(&event::read()?)
            && sender.send(event).is_err()
        {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Converts a crossterm event. The mouse wheel acts as the arrow keys.
fn convert(event: &Event) -> Option<KeyEvent> {
    if let Event::Paste(text) = event {
        return Some(KeyEvent::Paste(text.clone()));
    }

    let pressed = |key| KeyEvent::Key(key, Instant::now());
    let Event::Mouse(mouse) = event else { return key(event).map(pressed) };
    match mouse.kind {
        MouseEventKind::Down(MouseButton::Left) => Some(KeyEvent::Click(mouse.column, mouse.row)),
        MouseEventKind::ScrollUp => Some(pressed(Key::Up)),
        MouseEventKind::ScrollDown => Some(pressed(Key::Down)),
        MouseEventKind::Down(_)
        | MouseEventKind::Up(_)
        | MouseEventKind::Drag(_)
        | MouseEventKind::Moved
        | MouseEventKind::ScrollLeft
        | MouseEventKind::ScrollRight => None,
    }
}

/// Converts a crossterm key event. Resize events are ignored, because SIGWINCH reports them.
fn key(event: &Event) -> Option<Key> {
    let Event::Key(event) = event else { return None };
    if event.kind == KeyEventKind::Release {
        return None;
    }
    let modifiers = event.modifiers.difference(KeyModifiers::SHIFT);
    if modifiers == KeyModifiers::CONTROL {
        let KeyCode::Char(letter) = event.code else { return None };
        return Some(Key::Ctrl(letter.to_ascii_lowercase()));
    }
    if !modifiers.is_empty() {
        return None;
    }
    plain(event.code)
}

fn plain(code: KeyCode) -> Option<Key> {
    match code {
        KeyCode::Char(c) => Some(Key::Char(c)),
        KeyCode::Enter => Some(Key::Enter),
        KeyCode::Esc => Some(Key::Esc),
        KeyCode::Tab => Some(Key::Tab),
        KeyCode::BackTab => Some(Key::BackTab),
        KeyCode::Backspace => Some(Key::Backspace),
        KeyCode::Up => Some(Key::Up),
        KeyCode::Down => Some(Key::Down),
        KeyCode::Left => Some(Key::Left),
        KeyCode::Right => Some(Key::Right),
        KeyCode::Home => Some(Key::Home),
        KeyCode::End => Some(Key::End),
        KeyCode::PageUp => Some(Key::PageUp),
        KeyCode::PageDown => Some(Key::PageDown),
        KeyCode::Delete
        | KeyCode::Insert
        | KeyCode::F(_)
        | KeyCode::Null
        | KeyCode::CapsLock
        | KeyCode::ScrollLock
        | KeyCode::NumLock
        | KeyCode::PrintScreen
        | KeyCode::Pause
        | KeyCode::Menu
        | KeyCode::KeypadBegin
        | KeyCode::Media(_)
        | KeyCode::Modifier(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use crossterm::event::KeyEvent as Raw;

    use super::*;

    #[test]
    fn keys_with_alt_and_releases_are_not_used() {
        let press = |code, modifiers| key(&Event::Key(Raw::new(code, modifiers)));
        assert_eq!(press(KeyCode::Char('G'), KeyModifiers::SHIFT), Some(Key::Char('G')));
        assert_eq!(press(KeyCode::Char('c'), KeyModifiers::CONTROL), Some(Key::Ctrl('c')));
        assert_eq!(press(KeyCode::Char('y'), KeyModifiers::ALT), None);
        assert_eq!(press(KeyCode::Delete, KeyModifiers::NONE), None);
        let release = Raw::new_with_kind(KeyCode::Enter, KeyModifiers::NONE, KeyEventKind::Release);
        assert_eq!(key(&Event::Key(release)), None);
    }
}
