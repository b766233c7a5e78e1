//! Owns the terminal modes and restores them on exit, suspension or panic.
//!
//! A panic in console code restores the terminal before it is reported. A panic elsewhere, such as
//! in a provider, does not end the console and is logged instead of printed over the screen.

use std::{
    cell::Cell,
    io::{self, IsTerminal, Stdout, Write},
    panic,
    sync::{
        Once,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use crossterm::{
    cursor::{Hide, Show},
    event::{DisableBracketedPaste, DisableMouseCapture, EnableBracketedPaste, EnableMouseCapture},
    execute, queue,
    style::force_color_output,
    terminal::{
        BeginSynchronizedUpdate, Clear, ClearType, EndSynchronizedUpdate, EnterAlternateScreen,
        LeaveAlternateScreen, disable_raw_mode, enable_raw_mode, size,
    },
};
use ratatui::{Frame, Terminal, backend::CrosstermBackend};

use super::clipboard;

static ACTIVE: AtomicBool = AtomicBool::new(false);
static MOUSE: AtomicBool = AtomicBool::new(false);
/// True if synchronized output is enabled.
static SYNCS: AtomicBool = AtomicBool::new(true);
static SENT: AtomicU64 = AtomicU64::new(0);
static HOOK: Once = Once::new();

thread_local! {
    static IN_CONSOLE: Cell<bool> = const { Cell::new(false) };
}

/// Standard output, counting the bytes written.
struct Counted(Stdout);

impl Write for Counted {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.0.write(bytes)?;
        SENT.fetch_add(u64::try_from(written).unwrap_or(u64::MAX), Ordering::Relaxed);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// The terminal in full-screen mode. Dropping it restores the terminal.
pub(crate) struct Screen {
    terminal: Terminal<CrosstermBackend<Counted>>,
}

impl Screen {
    /// Enters full-screen mode. Fails with `Unsupported` if stdout is not a capable terminal.
    pub(crate) fn take(syncs: bool) -> io::Result<Self> {
        let dumb = std::env::var_os("TERM").is_none_or(|term| term.is_empty() || term == "dumb");
        if dumb || !io::stdout().is_terminal() {
            return Err(io::Error::from(io::ErrorKind::Unsupported));
        }
        HOOK.call_once(install_hook);
        // The palette handles `NO_COLOR`. If crossterm did, it would also reset reverse video.
        force_color_output(true);
        let terminal = Terminal::new(CrosstermBackend::new(Counted(io::stdout())))?;
        let mut screen = Self { terminal };
        SYNCS.store(syncs, Ordering::SeqCst);
        screen.enter()?;
        Ok(screen)
    }

    /// Sets the terminal modes, at startup and after a suspension.
    pub(crate) fn enter(&mut self) -> io::Result<()> {
        ACTIVE.store(true, Ordering::SeqCst);
        enable_raw_mode()?;
        execute!(io::stdout(), EnterAlternateScreen, Hide, EnableBracketedPaste)?;
        self.clear()
    }

    /// Enables or disables mouse capture.
    pub(crate) fn mouse(takes: bool) -> io::Result<()> {
        match (MOUSE.swap(takes, Ordering::SeqCst), takes) {
            (false, true) => execute!(io::stdout(), EnableMouseCapture),
            (true, false) => execute!(io::stdout(), DisableMouseCapture),
            (true, true) | (false, false) => Ok(()),
        }
    }

    /// Restores the terminal. Idempotent.
    pub(crate) fn leave() -> io::Result<()> {
        restore()
    }

    /// The total bytes written for frames.
    pub(crate) fn sent() -> u64 {
        SENT.load(Ordering::Relaxed)
    }

    /// The size in columns and rows.
    pub(crate) fn size() -> io::Result<(u16, u16)> {
        size()
    }

    /// Clears the screen and forces a full redraw.
    ///
    /// Avoids `Terminal::clear`, which queries the cursor position: the input thread would consume
    /// the response.
    pub(crate) fn clear(&mut self) -> io::Result<()> {
        execute!(io::stdout(), Clear(ClearType::All))?;
        self.terminal = Terminal::new(CrosstermBackend::new(Counted(io::stdout())))?;
        Ok(())
    }

    /// Copies text to the clipboard, if the terminal supports it.
    pub(crate) fn copy(text: &str) -> io::Result<()> {
        let in_tmux = std::env::var_os("TMUX").is_some();
        let mut out = io::stdout();
        out.write_all(clipboard::sequence(text, in_tmux).as_bytes())?;
        out.flush()
    }

    /// Draws one frame, writing only the cells that changed.
    pub(crate) fn paint(&mut self, draw: impl FnOnce(&mut Frame<'_>)) -> io::Result<()> {
        // A suspended console runs again before it learns of SIGCONT. A frame would then land on the
        // shell's screen. `enter` has everything drawn again.
        if !ACTIVE.load(Ordering::SeqCst) {
            return Ok(());
        }

        let syncs = SYNCS.load(Ordering::SeqCst);
        if syncs {
            queue!(io::stdout(), BeginSynchronizedUpdate)?;
        }
        let painted = self.terminal.draw(draw).map(|_frame| ());
        if syncs {
            queue!(io::stdout(), EndSynchronizedUpdate)?;
        }
        io::stdout().flush()?;
        painted
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        if let Err(error) = restore() {
            tracing::warn!(%error, "cannot restore the terminal");
        }
    }
}

fn restore() -> io::Result<()> {
    if !ACTIVE.swap(false, Ordering::SeqCst) {
        return Ok(());
    }
    let mouse = Screen::mouse(false);
    let ended = if SYNCS.load(Ordering::SeqCst) {
        queue!(io::stdout(), EndSynchronizedUpdate)
    } else {
        Ok(())
    };
    let shown = execute!(io::stdout(), DisableBracketedPaste, LeaveAlternateScreen, Show);
    disable_raw_mode().and(ended).and(shown).and(mouse)
}

/// Runs console code. If it panics, the terminal is restored before the panic is reported.
pub(crate) fn guarded<T>(work: impl FnOnce() -> T) -> T {
    struct Mark(bool);
    impl Drop for Mark {
        fn drop(&mut self) {
            IN_CONSOLE.set(self.0);
        }
    }
    let _mark = Mark(IN_CONSOLE.replace(true));
    work()
}

fn install_hook() {
    let report = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        let ours = IN_CONSOLE.get();
        if ACTIVE.load(Ordering::SeqCst) && !ours {
            tracing::error!(panic = %info, "a task panicked while the console was open");
            return;
        }
        if let Err(error) = restore() {
            tracing::error!(%error, "cannot restore the terminal");
        }
        report(info);
    }));
}

#[cfg(test)]
mod tests {
    use std::{
        fs::File,
        io::Read as _,
        process::{Command, Stdio},
    };

    use ratatui::widgets::Clear as Blank;
    use rustix::{
        fs::{OFlags, fcntl_setfl},
        pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt},
        termios::{LocalModes, Winsize, tcgetattr, tcsetwinsize},
    };

    use super::*;

    const CHILD: &str = "LEVELHEAD_TEST_ON_A_TERMINAL";
    const NAME: &str = "terminal::guard::tests::a_panic_on_a_terminal";

    /// The child process of the next test. Does nothing when run directly.
    #[test]
    fn a_panic_on_a_terminal() {
        if std::env::var_os(CHILD).is_none() {
            return;
        }
        let mut screen = Screen::take(true).unwrap();
        Screen::mouse(true).unwrap();
        screen.paint(|frame| frame.render_widget(Blank, frame.area())).unwrap();
        guarded(|| panic!("the console broke"));
    }

    /// Every mode is reset before the panic message, so that the message appears on the main
    /// screen.
    #[test]
    fn panic_restores_the_terminal_before_the_message() {
        let master = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap();
        grantpt(&master).unwrap();
        unlockpt(&master).unwrap();
        let size = Winsize { ws_row: 24, ws_col: 80, ws_xpixel: 0, ws_ypixel: 0 };
        tcsetwinsize(&master, size).unwrap();
        let name = ptsname(&master, Vec::new()).unwrap();
        let slave = File::options().read(true).write(true).open(name.to_str().unwrap()).unwrap();
        let end = || Stdio::from(slave.try_clone().unwrap());
        let mut child = Command::new(std::env::current_exe().unwrap());
        child.args(["--exact", NAME, "--nocapture"]).env(CHILD, "1").env("TERM", "xterm");
        let ended = child.stdin(end()).stdout(end()).stderr(end()).status().unwrap();
        assert!(!ended.success());
        let modes = tcgetattr(&slave).unwrap().local_modes;
        assert!(modes.contains(LocalModes::ICANON | LocalModes::ECHO | LocalModes::ISIG));
        fcntl_setfl(&master, OFlags::NONBLOCK).unwrap();
        let mut bytes = Vec::new();
        // The slave stays open, so this ends with `WouldBlock` once the output is drained.
        drop(File::from(master).read_to_end(&mut bytes));
        let text = String::from_utf8_lossy(&bytes);
        let message_at = text.find("the console broke").unwrap();
        for (set, unset) in [
            ("\u{1b}[?1049h", "\u{1b}[?1049l"),
            ("\u{1b}[?25l", "\u{1b}[?25h"),
            ("?1003h", "?1003l"),
            ("?2004h", "?2004l"),
        ] {
            let at =
                |what: &str| text.find(what).unwrap_or_else(|| panic!("no {what:?} in {text}"));
            assert!(at(set) < at(unset) && at(unset) < message_at, "{unset:?}: {text}");
        }
    }
}
