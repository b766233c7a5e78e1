//! The options of an `exec` provider.

use std::{
    collections::BTreeSet,
    ffi::OsString,
    path::{Path, PathBuf},
    time::Duration,
};

use executor_kit::options::OptionReader;
use executor_plugin::{OptionProblem, ProviderOptions, Rate};
use executor_remote::link::SshOptions;
use reconciler_model::{cost::Money, redact::is_secret_key};
use serde_json::Value;

use super::fields;

const KEYS: [&str; 16] = [
    "program",
    "bootstrap",
    "timeout_ms",
    "env",
    "visibility_ms",
    "list_interval",
    "listing_period_ms",
    "rate_per_second",
    "rate_burst",
    "hooks",
    "secrets",
    "logs",
    "agent",
    "retry_forever",
    "max_price",
    "stop_after",
];

/// The upper limit for durations: one hour. A larger value is probably a typo.
const TIME_MS_MAX: u64 = 3_600_000;

/// The parsed options, with defaults applied.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent options")]
pub(crate) struct Options {
    /// The program and its first arguments.
    pub(super) program: Argv,
    /// Set if the program only rents machines, and workloads are started through SSH.
    pub(super) ssh: Option<SshOptions>,
    /// The timeout of one call.
    pub(super) timeout: Duration,
    /// The names of the driver's environment variables that the program gets.
    pub(super) env: Vec<String>,
    /// How long a new lease may be invisible to inspections and listings.
    pub(super) visibility: Duration,
    pub(super) listing_period: Duration,
    pub(super) rate: Rate,
    /// True if the program implements `run-hook`.
    pub(super) hooks: bool,
    pub(super) secrets: bool,
    /// True if the program implements `logs`.
    pub(super) logs: bool,
    /// The path of the agent on the nodes.
    pub(super) agent: Option<String>,
    /// Whether a service in a crash loop is retried without limit, although each retry may rent a
    /// machine.
    pub(super) retry_forever: bool,
    /// The highest hourly price of a lease.
    pub(super) max_price: Option<Money>,
    /// How long a machine may be idle.
    pub(super) stop_after: Option<Duration>,
}

/// The value of the option `program`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Argv {
    /// One path.
    Path(String),
    /// Program and arguments; a program without a slash is searched in `PATH`.
    List(Vec<String>),
}

impl Argv {
    /// The words as written, with one spelling for a relative path.
    pub(super) fn words(&self) -> Vec<String> {
        let mut words = match self {
            Self::Path(path) if !path.contains('/') => vec![format!("./{path}")],
            Self::Path(path) => vec![path.clone()],
            Self::List(words) => words.clone(),
        };
        if let Some(program) = words.first_mut().filter(|program| program.contains('/')) {
            let path: PathBuf = Path::new(".").join(&*program).components().collect();
            *program = path.display().to_string();
        }
        words
    }

    /// The command to run, with a relative path resolved against `base`.
    pub(super) fn resolved(&self, base: &Path) -> Vec<OsString> {
        match self {
            Self::Path(path) => vec![base.join(path).into_os_string()],
            Self::List(words) => words
                .iter()
                .enumerate()
                .map(|(at, word)| match at {
                    0 if word.contains('/') => base.join(word).into_os_string(),
                    _ => OsString::from(word),
                })
                .collect(),
        }
    }
}

/// Reads `options`. An invalid option is reported and gets its default.
pub(super) fn read(options: &ProviderOptions) -> (Options, Vec<OptionProblem>) {
    let mut reader = OptionReader::new(options);
    let found = Options {
        program: program(&mut reader),
        ssh: bootstrap(&mut reader),
        timeout: millis(&mut reader, "timeout_ms", 1, 30_000),
        env: env(&mut reader),
        visibility: millis(&mut reader, "visibility_ms", 0, 60_000),
        listing_period: listing_period(&mut reader),
        rate: Rate {
            per_second: calls(&mut reader, "rate_per_second", 10_000, 20),
            burst: calls(&mut reader, "rate_burst", 100_000, 40),
        },
        hooks: reader.flag("hooks"),
        secrets: reader.flag("secrets"),
        logs: reader.flag("logs"),
        agent: agent(&mut reader),
        retry_forever: reader.flag("retry_forever"),
        max_price: reader.value(
            "max_price",
            fields::AMOUNT,
            "give the price of one hour",
            fields::amount,
        ),
        stop_after: reader.duration("stop_after", "for example, stop_after = \"15m\""),
    };
    if found.stop_after.is_some() && found.ssh.is_none() {
        reader.report("stop_after", "is an option of the SSH bootstrap", "add bootstrap = \"ssh\"");
    }
    if found.agent.is_some() && !found.secrets && found.ssh.is_none() {
        let hint = "set `secrets` to true; the agent's join token is passed as a secret";
        reader.report("agent", "an agent needs a program that passes secrets to nodes", hint);
    }
    (found, reader.finish(&[KEYS.as_slice(), &SshOptions::RENTED_KEYS].concat(), |key| key))
}

fn bootstrap(reader: &mut OptionReader<'_>) -> Option<SshOptions> {
    let hint = "use \"ssh\" if the program only rents machines";
    let is_ssh = reader.value("bootstrap", "\"program\" or \"ssh\"", hint, |value| {
        value.as_str().filter(|it| ["program", "ssh"].contains(it)).map(|it| it == "ssh")
    });
    let (unused, message, hint): (&[&str], _, _) = if is_ssh == Some(true) {
        let hint = "remove it; the SSH bootstrap has this feature";
        (&["hooks", "secrets", "logs", "agent"], "has no effect with bootstrap = \"ssh\"", hint)
    } else {
        (&SshOptions::RENTED_KEYS, "is an option of the SSH bootstrap", "add bootstrap = \"ssh\"")
    };
    let options = reader.options;
    for key in unused.iter().filter(|key| options.contains_key(**key)) {
        reader.report(key, message, hint);
    }
    is_ssh?.then(|| SshOptions::read_rented(reader))
}

fn program(reader: &mut OptionReader<'_>) -> Argv {
    let hint = "for example, program = \"./provider.py\" or [\"python3\", \"provider.py\"]";
    let found = match reader.options.get("program") {
        None => {
            reader.report("", "`program` is missing", hint);
            return Argv::Path(String::new());
        }
        Some(Value::String(path)) => Some(Argv::Path(path.clone())),
        Some(value) => texts(value).map(Argv::List),
    };
    let first = match &found {
        Some(Argv::Path(path)) => Some(path),
        Some(Argv::List(words)) => words.first(),
        None => None,
    };
    if first.is_none_or(String::is_empty) {
        reader.report("program", "must be a path, or a list of a program and its arguments", hint);
    } else if matches!(&found, Some(Argv::List(words)) if words.iter().any(has_nul))
        || first.is_some_and(has_nul)
    {
        reader.report("program", "must not contain a null character", hint);
    }
    found.unwrap_or_else(|| Argv::Path(String::new()))
}

fn env(reader: &mut OptionReader<'_>) -> Vec<String> {
    let hint = "list names only, such as [\"CLOUD_TOKEN\"]; the values come from your environment";
    let names = reader.value("env", "a list of variable names", hint, texts).unwrap_or_default();
    let mut seen = BTreeSet::new();
    for name in &names {
        if let Some((left, _)) = name.split_once('=') {
            // The value may be a secret, so only the name is repeated.
            let shown = if is_secret_key(left) { "a name" } else { left };
            reader.report("env", format!("{shown} must be listed without a value"), hint);
        } else if name.is_empty() || has_nul(name) {
            reader.report("env", "a name must not be empty", hint);
        } else if !seen.insert(name) {
            reader.report("env", format!("{name} is listed twice"), hint);
        }
    }
    names
}

fn agent(reader: &mut OptionReader<'_>) -> Option<String> {
    let hint = "give its path on the nodes, such as agent = \"/usr/local/bin/levelhead\"";
    reader.value("agent", "a path", hint, |value| {
        value.as_str().filter(|path| !path.is_empty() && !has_nul(path)).map(str::to_owned)
    })
}

/// `listing_period_ms` wins, because `list_interval` may be the default of version 2.
fn listing_period(reader: &mut OptionReader<'_>) -> Duration {
    let period = millis(reader, "listing_period_ms", 100, 15_000);
    let interval = reader.list_interval();
    interval.filter(|_| !reader.options.contains_key("listing_period_ms")).unwrap_or(period)
}

fn millis(reader: &mut OptionReader<'_>, key: &str, min: u64, default: u64) -> Duration {
    let hint = format!("give milliseconds, such as {default}");
    Duration::from_millis(reader.integer(key, min..=TIME_MS_MAX, &hint).unwrap_or(default))
}

fn calls(reader: &mut OptionReader<'_>, key: &str, max: u64, default: u32) -> u32 {
    let calls = reader.integer(key, 1..=max, &format!("give a number of calls, such as {default}"));
    calls.and_then(|calls| u32::try_from(calls).ok()).unwrap_or(default)
}

fn texts(value: &Value) -> Option<Vec<String>> {
    let words = value.as_array()?;
    words.iter().map(|word| word.as_str().map(ToOwned::to_owned)).collect()
}

fn has_nul(text: impl AsRef<str>) -> bool {
    text.as_ref().contains('\0')
}
