//! The signal that asks a workload to shut down.

use core::fmt;

/// Linux's standard signals; the first is number 1.
const NAMES: [&str; 31] = [
    "HUP", "INT", "QUIT", "ILL", "TRAP", "ABRT", "BUS", "FPE", "KILL", "USR1", "SEGV", "USR2",
    "PIPE", "ALRM", "TERM", "STKFLT", "CHLD", "CONT", "STOP", "TSTP", "TTIN", "TTOU", "URG",
    "XCPU", "XFSZ", "VTALRM", "PROF", "WINCH", "IO", "PWR", "SYS",
];

/// SIGSTOP, which no program can handle and which never ends one.
const STOP: u8 = 19;

/// The real-time signals, as glibc and Docker number them.
const RTMIN: u8 = 34;
const RTMAX: u8 = 64;

/// A Linux signal that can ask a workload to shut down. Displays as `SIGINT`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StopSignal(u8);

impl StopSignal {
    /// SIGTERM.
    pub const TERM: Self = Self(15);

    /// Reads `INT`, `SIGINT`, `sigint`, `2` or `SIGRTMIN+3`.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim().to_ascii_uppercase();
        let name = text.strip_prefix("SIG").unwrap_or(&text);
        let number = if let Some(offset) = name.strip_prefix("RTMIN+") {
            RTMIN.checked_add(offset.parse().ok()?)?
        } else if name == "RTMIN" {
            RTMIN
        } else {
            let named = (1..=RTMAX).zip(NAMES).find(|(_, known)| *known == name);
            named.map(|(number, _)| number).or_else(|| text.parse().ok())?
        };
        (matches!(number, 1..=31 | RTMIN..=RTMAX) && number != STOP).then_some(Self(number))
    }

    /// The number to pass to `kill`.
    pub const fn number(self) -> i32 {
        self.0 as i32
    }
}

impl fmt::Display for StopSignal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (NAMES.get(usize::from(self.0.saturating_sub(1))), self.0.saturating_sub(RTMIN)) {
            (Some(name), _) => write!(f, "SIG{name}"),
            (None, 0) => f.write_str("SIGRTMIN"),
            (None, offset) => write!(f, "SIGRTMIN+{offset}"),
        }
    }
}
