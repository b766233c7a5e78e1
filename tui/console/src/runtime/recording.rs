//! Recording and playback of console sessions.
//!
//! The screen is a function of the messages received, so replaying them reproduces it. A recording
//! holds no secrets, because it leaves out logs and the text of the cluster file.

use std::{
    fs::File,
    io::{self, BufRead, BufWriter, Write as _},
    sync::Arc,
};

use driver_protocol::{CostView, Difference, ResourceView, RunDelta, RunView, UsageView, diff};
use serde::{Deserialize, Serialize};
use tui_kit::{
    keymap::{Keymap, Remap},
    options::Options,
};
use tui_model::{
    message::Msg,
    model::{Model, external::Finished},
};

use crate::update::{change::tools, show, update};

/// The version of the recording format. Other versions are rejected.
pub const TAPE_VERSION: u32 = 1;

/// One JSON line of a recording.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "line", rename_all = "kebab-case")]
enum Line {
    /// The header.
    Begin {
        version: u32,
        width: u16,
        height: u16,
        /// True if the driver ran in the console's process.
        embedded: bool,
        /// True if the console was read-only.
        read_only: bool,
        /// The key binding overrides.
        #[serde(default)]
        keys: Vec<Remap>,
        /// True if the console had a log pane and the keys of the tools.
        #[serde(default)]
        tools: bool,
    },
    /// The end of a shell or an editor.
    Finished {
        result: Finished,
    },
    Msg {
        msg: Msg,
    },
    /// A whole snapshot. Earlier releases wrote it as a message.
    Snapshot {
        view: Arc<RunView>,
    },
    /// A snapshot, stored as the difference from the previous one.
    Delta {
        delta: Box<RunDelta>,
    },
    Resources {
        resources: Vec<ResourceView>,
    },
    Usage {
        usage: Option<UsageView>,
    },
    Cost {
        cost: Option<CostView>,
    },
}

/// The reason a recording cannot be played.
#[derive(Debug, thiserror::Error)]
pub enum TapeError {
    /// The file cannot be read.
    #[error("cannot read the recording")]
    Read(#[from] io::Error),
    /// A line cannot be parsed.
    #[error("line {line} of the recording is invalid")]
    Line {
        /// The line number, counted from 1.
        line: usize,
        /// The parse error.
        #[source]
        source: serde_json::Error,
    },
    /// The header is missing or has an unsupported version.
    #[error("not a console recording, or recorded by an incompatible version")]
    Unknown,
}

/// Writes a recording.
#[derive(Debug)]
pub struct Recorder {
    file: BufWriter<File>,
    last: Option<Arc<RunView>>,
}

impl Recorder {
    /// Starts a recording by writing its header.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be written.
    pub fn begin(file: File, options: &Options, (width, height): (u16, u16)) -> io::Result<Self> {
        let mut recorder = Self { file: BufWriter::new(file), last: None };
        let Options { embedded, read_only, .. } = *options;
        let (version, keys) = (TAPE_VERSION, options.keys.remaps().to_vec());
        let tools = options.keys.has_tools();
        recorder.write(&Line::Begin {
            version,
            width,
            height,
            embedded,
            read_only,
            keys,
            tools,
        })?;
        Ok(recorder)
    }

    /// Appends a message. Snapshots are stored as differences where possible.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be written.
    pub fn note(&mut self, msg: &Msg) -> io::Result<()> {
        if let Msg::Snapshot(view) = msg {
            return self.note_view(&Arc::new(view.as_ref().clone().into()));
        }
        self.write(&Line::Msg { msg: msg.clone() })
    }

    pub(super) fn note_view(&mut self, view: &Arc<RunView>) -> io::Result<()> {
        self.difference(view).map_or(Ok(()), |line| self.write(&line))
    }

    pub(super) fn note_resources(&mut self, resources: Vec<ResourceView>) -> io::Result<()> {
        self.write(&Line::Resources { resources })
    }

    pub(super) fn note_usage(&mut self, usage: Option<UsageView>) -> io::Result<()> {
        self.write(&Line::Usage { usage })
    }

    pub(super) fn note_cost(&mut self, cost: Option<CostView>) -> io::Result<()> {
        self.write(&Line::Cost { cost })
    }

    pub(super) fn note_finished(&mut self, result: Finished) -> io::Result<()> {
        self.write(&Line::Finished { result })
    }

    fn difference(&mut self, view: &Arc<RunView>) -> Option<Line> {
        let whole = || Some(Line::Snapshot { view: Arc::clone(view) });
        let last = self.last.replace(Arc::clone(view));
        match last.map(|last| diff((*last).clone(), view)) {
            None | Some(Difference::Unrelated) => whole(),
            Some(Difference::Still) => None,
            Some(Difference::Changed(delta)) => Some(Line::Delta { delta }),
        }
    }

    /// Flushes after every line, so that the recording survives a crash of the console.
    fn write(&mut self, line: &Line) -> io::Result<()> {
        serde_json::to_writer(&mut self.file, line)?;
        self.file.write_all(b"\n")?;
        self.file.flush()
    }
}

/// Plays a recording.
#[derive(Debug)]
pub struct Player {
    lines: Vec<Line>,
    options: Options,
    screen: (u16, u16),
    at: usize,
    /// True if the last line is incomplete, for example because the console was killed.
    cut: bool,
    last: Option<RunView>,
    model: Model,
}

impl Player {
    /// Reads a recording for playback on a screen of the given size. An incomplete last line is
    /// ignored.
    ///
    /// # Errors
    ///
    /// Fails if the input cannot be read or is not a valid recording.
    pub fn read(
        mut record: impl BufRead,
        options: Options,
        screen: (u16, u16),
    ) -> Result<Self, TapeError> {
        let (mut lines, mut cut) = (Vec::new(), false);
        let mut text = Vec::new();
        while record.read_until(b'\n', &mut text)? > 0 {
            match serde_json::from_slice(&text) {
                Ok(line) => lines.push(line),
                Err(_) if lines.is_empty() => return Err(TapeError::Unknown),
                Err(_) if !text.ends_with(b"\n") => cut = true,
                Err(source) => {
                    return Err(TapeError::Line { line: lines.len().saturating_add(1), source });
                }
            }
            text.clear();
        }
        let Some(Line::Begin { version: TAPE_VERSION, embedded, read_only, keys, tools, .. }) =
            lines.first()
        else {
            return Err(TapeError::Unknown);
        };
        let keys = Keymap::with(keys).map_err(|_foreign| TapeError::Unknown)?;
        let keys = if *tools { keys } else { keys.without_tools() };
        // These options affect how keys are handled, so they must match the recording.
        let options = Options { embedded: *embedded, read_only: *read_only, keys, ..options };
        let model = Model::new(options.clone(), screen.0, screen.1);
        Ok(Self { lines, options, screen, at: 1, cut, last: None, model })
    }

    /// The console's state at the current position.
    pub const fn model(&self) -> &Model {
        &self.model
    }

    /// True if synchronized output is enabled.
    pub const fn syncs(&self) -> bool {
        self.options.sync
    }

    /// The current position and the total length, in lines.
    pub const fn place(&self) -> (usize, usize) {
        (self.at, self.lines.len())
    }

    /// True if the recording's last line is incomplete and was ignored.
    pub const fn is_cut(&self) -> bool {
        self.cut
    }

    /// Changes the screen size.
    pub fn resize(&mut self, width: u16, height: u16) {
        self.screen = (width, height);
        self.fold(Msg::Resize { width, height });
    }

    /// Plays one line. Returns false at the end.
    pub fn forward(&mut self) -> bool {
        let Some(line) = self.lines.get(self.at).cloned() else { return false };
        self.at = self.at.saturating_add(1);
        match line {
            // The viewer's screen size applies, not the recorded one.
            Line::Begin { .. } | Line::Msg { msg: Msg::Resize { .. } } => {}
            Line::Msg { msg: Msg::Snapshot(view) } => self.show(Arc::unwrap_or_clone(view).into()),
            Line::Snapshot { view } => self.show(Arc::unwrap_or_clone(view)),
            Line::Msg { msg } => self.fold(msg),
            Line::Finished { result } => drop(tools::finished(&mut self.model, result)),
            Line::Resources { resources } => {
                self.model.show_resources(&resources);
            }
            Line::Usage { usage } => self.model.show_usage(usage.as_ref()),
            Line::Cost { cost } => {
                self.model.show_cost(cost);
            }
            Line::Delta { delta } => {
                if let Some(mut view) = self.last.take() {
                    delta.apply(&mut view);
                    self.show(view);
                }
            }
        }
        true
    }

    /// Plays up to the next event, passing over ticks and redraws. Returns false at the end.
    pub fn advance(&mut self) -> bool {
        let before = self.at;
        while self.forward() {
            if self.at.checked_sub(1).and_then(|at| self.lines.get(at)).is_some_and(is_event) {
                return true;
            }
        }
        self.at > before
    }

    /// Rewinds to the previous event.
    pub fn back(&mut self) {
        let played = self.lines.get(..self.at.saturating_sub(1)).unwrap_or_default();
        let to = played.iter().rposition(is_event).map_or(1, |at| at.saturating_add(1));
        self.seek(to);
    }

    /// Moves to position `to`. Moving backwards replays from the start.
    pub fn seek(&mut self, to: usize) {
        if to < self.at {
            self.at = 1;
            self.last = None;
            self.model = Model::new(self.options.clone(), self.screen.0, self.screen.1);
        }
        while self.at < to && self.forward() {}
    }

    fn show(&mut self, view: RunView) {
        self.last = Some(view.clone());
        drop(show(&mut self.model, Arc::new(view)));
    }

    /// Applies a message and discards its commands, so that playback has no side effects.
    fn fold(&mut self, msg: Msg) {
        drop(update(&mut self.model, msg));
    }

    /// A short description of the last event played.
    pub fn last_event(&self) -> String {
        match self.at.checked_sub(1).and_then(|at| self.lines.get(at)) {
            Some(Line::Msg { msg: Msg::Key(key, _) }) => format!("key {key}"),
            Some(
                Line::Msg { msg: Msg::Snapshot(_) }
                | Line::Snapshot { .. }
                | Line::Delta { .. }
                | Line::Resources { .. }
                | Line::Finished { result: Finished::Fact(_) },
            ) => "snapshot".to_owned(),
            Some(Line::Finished { .. }) => "program ended".to_owned(),
            Some(Line::Msg { msg: Msg::Reply(_) }) => "reply".to_owned(),
            Some(Line::Msg { msg: Msg::LinkLost(_) }) => "disconnected".to_owned(),
            Some(Line::Msg { msg: Msg::Lagging(_) }) => "lagging".to_owned(),
            Some(
                Line::Msg { .. } | Line::Begin { .. } | Line::Usage { .. } | Line::Cost { .. },
            )
            | None => String::new(),
        }
    }
}

const fn is_event(line: &Line) -> bool {
    match line {
        Line::Begin { .. }
        | Line::Usage { .. }
        | Line::Cost { .. }
        | Line::Finished { result: Finished::Fact(_) } => false,
        Line::Finished { .. }
        | Line::Snapshot { .. }
        | Line::Delta { .. }
        | Line::Resources { .. } => true,
        Line::Msg { msg } => !matches!(
            msg,
            Msg::Tick(_) | Msg::Painted(_) | Msg::Perf(_) | Msg::Resize { .. } | Msg::Connecting
        ),
    }
}
