//! Writes lines of output to stdout, as text or JSON.

use std::{
    borrow::Cow,
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use driver_protocol::{LogBatch, LogOrigin, LogRun};
use executor_logs::without_colours;
use executor_output::SETUP_LOG;
use executor_util::task::spawn_blocking;
use reconciler_core::id::LogicalNodeId;
use tui_session::output::{exit::Failure, print, style};

/// The colours of prefixes. Red is left for errors.
const COLOURS: [u8; 10] = [36, 33, 32, 35, 34, 96, 93, 92, 95, 94];
/// The number of logs whose prefix and heading are remembered.
const REMEMBERED_MAX: usize = 16_384;

/// What says where a line comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Label {
    /// A heading on stderr before the first line of each log, for a single node.
    Heading,
    /// The node's name before each line.
    Prefix,
    None,
}

#[derive(Debug)]
pub(super) struct Printer {
    label: Label,
    json: bool,
    timestamps: bool,
    colours: bool,
    /// The width of the longest name so far.
    width: usize,
    /// By the address of their origin, which is kept so that the address stays its own.
    prefixes: HashMap<usize, (Arc<LogOrigin>, String)>,
    headed: BTreeSet<(u32, String)>,
    last_heading: String,
    out: String,
}

impl Printer {
    pub(super) fn new(label: Label, json: bool, timestamps: bool) -> Self {
        Self {
            label,
            json,
            timestamps,
            colours: !json && style::stdout_is_styled(),
            width: 0,
            prefixes: HashMap::new(),
            headed: BTreeSet::new(),
            last_heading: String::new(),
            out: String::new(),
        }
    }

    /// Makes prefixes wide enough for `slot`.
    pub(super) fn make_room(&mut self, slot: &LogicalNodeId) {
        let width = slot.to_string().len();
        if width > self.width {
            self.width = width;
            self.prefixes.clear();
        }
    }

    /// Prints on a blocking thread, because a full pipe must not stop a driver in this process.
    pub(super) async fn print(mut self, batch: LogBatch) -> Result<Self, Failure> {
        let printed = spawn_blocking(move || {
            batch.runs().iter().for_each(|run| self.add(run));
            self.flush();
            batch.notices().iter().for_each(|notice| print::note(format!("== {}", notice.text)));
            self
        });
        printed.await.map_err(|error| Failure::internal("cannot print the output", &error))
    }

    fn flush(&mut self) {
        print::raw(self.out.as_bytes());
        self.out.clear();
    }

    fn add(&mut self, run: &LogRun) {
        let text =
            if self.colours { Cow::Borrowed(run.text()) } else { without_colours(run.text()) };
        if self.json {
            return self.add_json(run, &text);
        }
        let address = Arc::as_ptr(run.origin()).addr();
        let prefix = if let Some((_, prefix)) = self.prefixes.get(&address) {
            prefix
        } else {
            let prefix = self.introduce(run.origin());
            &self.prefixes.entry(address).or_insert((Arc::clone(run.origin()), prefix)).1
        };
        let prefix = if self.timestamps {
            Cow::Owned(format!("{prefix}{} ", time(run)))
        } else {
            Cow::from(prefix)
        };
        let mut from = 0;
        for newline in memchr::memchr_iter(b'\n', text.as_bytes()) {
            self.out.push_str(&prefix);
            self.out.push_str(text.get(from..=newline).unwrap_or_default());
            from = newline + 1;
        }
    }

    /// Prints the heading of a log if it needs one, and returns its prefix.
    fn introduce(&mut self, origin: &LogOrigin) -> String {
        if self.prefixes.len() > REMEMBERED_MAX {
            self.prefixes.clear();
        }
        let slot = &origin.slot;
        match self.label {
            Label::Prefix => {
                self.make_room(slot);
                let is_setup = SETUP_LOG.strip_suffix(".log") == Some(&origin.stream);
                let name = if is_setup { format!("{slot} (setup)") } else { slot.to_string() };
                let prefix = format!("{name:0$} |", self.width);
                let group: usize = slot.group.as_str().bytes().map(usize::from).sum();
                let colour = COLOURS[(group + slot.index as usize) % COLOURS.len()];
                return if self.colours {
                    format!("\u{1b}[{colour}m{prefix}\u{1b}[0m ")
                } else {
                    prefix + " "
                };
            }
            Label::Heading => {
                let is_new = self.headed.insert((origin.attempt, origin.stream.clone()));
                if is_new && self.last_heading != origin.place {
                    self.flush();
                    print::note(format!("== {}", origin.place));
                    self.last_heading.clone_from(&origin.place);
                }
                if self.headed.len() > REMEMBERED_MAX {
                    self.headed.pop_first();
                }
            }
            Label::None => {}
        }
        String::new()
    }

    fn add_json(&mut self, run: &LogRun, text: &str) {
        let LogOrigin { slot, attempt, stream, place, .. } = run.origin().as_ref();
        let mut object = if self.label == Label::Heading && !self.timestamps {
            serde_json::json!({"file": place})
        } else {
            serde_json::json!({
                "time": time(run), "slot": slot, "attempt": attempt, "stream": stream, "file": place
            })
        };
        for line in text.lines() {
            object["line"] = line.into();
            self.out.push_str(&object.to_string());
            self.out.push('\n');
        }
    }
}

fn time(run: &LogRun) -> String {
    style::instant(jiff::Timestamp::from_microsecond(run.time()).unwrap_or_default())
}
