//! Completes suggested commands with the user's file, state directory and driver flags, so that
//! they work when pasted.

use std::path::{Path, PathBuf};

use driver_protocol::{
    CostView, DriftView, ExplainView, FactValue, Plan, ResourceView, RunView,
    released::{self, PlanView},
};
use reconciler_core::redact::shows;

/// The prefix of every suggested command.
const PROGRAM: &str = "levelhead ";
/// Verbs that take the file as a positional argument. The others take `--file`.
const WITH_FILE: [&str; 12] = [
    "apply", "console", "down", "driver", "events", "export", "plan", "status", "up", "validate",
    "wait", "watch",
];
/// Verbs that must be run on the driver's machine, and so never get `--attach`.
const LOCAL_ONLY: [&str; 7] =
    ["driver", "doctor", "logs", "support", "token", "ownership", "provider"];
/// Verbs that read variables from the environment instead of the journal.
const APPLYING: [&str; 3] = ["apply", "plan", "up"];
/// Verbs that do not operate on a run.
const STANDALONE: [&str; 8] =
    ["init", "import", "completions", "config", "man", "help", "version", "--help"];

/// The arguments with which the user selected a run, to be repeated in suggested commands.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CommandHints {
    file: PathBuf,
    /// True if `file` is the Procfile or the Compose file of a project without a cluster file.
    is_converted: bool,
    state_dir: Option<PathBuf>,
    driver: Vec<(&'static str, String)>,
    /// The flags for overlays and env files, each after a space.
    inputs: String,
    /// The text before and after a command that applies the file.
    applying: (String, String),
}

impl CommandHints {
    /// Selects the run declared in `file`, with the user's `--state-dir` if there was one.
    pub fn new(file: &Path, state_dir: Option<&Path>) -> Self {
        let state_dir = state_dir.map(Path::to_owned);
        Self { file: file.to_owned(), state_dir, ..Self::default() }
    }

    /// Names `source` in place of the cluster file, which the project lacks.
    #[doc(hidden)]
    #[must_use]
    pub fn converted_from(self, source: PathBuf) -> Self {
        Self { file: source, is_converted: true, ..self }
    }

    #[doc(hidden)]
    pub const fn is_converted(&self) -> bool {
        self.is_converted
    }

    /// The name to show for the cluster file, which the driver has at `path`.
    #[doc(hidden)]
    pub fn file_name(&self, path: &str) -> String {
        if self.is_converted { self.file.display().to_string() } else { path.to_owned() }
    }

    /// Adds `--overlay` and `--env-file`.
    #[doc(hidden)]
    #[must_use]
    pub fn with_inputs(self, overlays: &[PathBuf], env_files: &[PathBuf]) -> Self {
        let overlays = overlays.iter().map(|file| format!(" --overlay {}", quoted(file)));
        let env_files = env_files.iter().map(|file| format!(" --env-file {}", quoted(file)));
        Self { inputs: overlays.chain(env_files).collect(), ..self }
    }

    /// Adds the `variables` and `flags` that `plan`, `apply` and `up` need to make the same plan.
    #[doc(hidden)]
    #[must_use]
    pub fn applying<'a>(
        self,
        variables: impl Iterator<Item = (&'a String, &'a String)>,
        flags: String,
    ) -> Self {
        let set =
            variables.map(|(name, value)| [name, "=", &quoted(Path::new(value)), " "].concat());
        Self { applying: (set.collect(), flags), ..self }
    }

    /// Adds `--attach` and its related flags, as pairs of flag and value.
    #[must_use]
    pub fn attached(self, driver: Vec<(&'static str, String)>) -> Self {
        Self { driver, ..self }
    }

    /// Returns the complete command line for `words`, a verb with its arguments.
    pub fn command(&self, words: &str) -> String {
        // tidy: reads suggested commands, to complete them for display
        let words = words.trim_start_matches(PROGRAM);
        let verb = words.split(' ').next().unwrap_or_default();
        let is_local_only =
            LOCAL_ONLY.contains(&verb) || words == "recovery" || words.starts_with("recovery show");
        if STANDALONE.contains(&verb) || (is_local_only && !self.driver.is_empty()) {
            return format!("{PROGRAM}{words}");
        }
        let flag = if WITH_FILE.contains(&verb) { "" } else { "--file " };
        let state = self.state_dir.as_deref().map(|dir| format!(" --state-dir {}", quoted(dir)));
        let driver = self.driver.iter().map(|(flag, value)| {
            let value = quoted(Path::new(value));
            format!(" {flag} {value}")
        });
        let (state, driver) = (state.unwrap_or_default(), driver.collect::<String>());
        let line =
            format!("{PROGRAM}{words} {flag}{}{}{state}{driver}", quoted(&self.file), self.inputs);
        let (variables, flags) = &self.applying;
        if APPLYING.contains(&verb) { format!("{variables}{line}{flags}") } else { line }
    }

    /// Completes the commands in `text`: the whole text if it is a command, and otherwise those in
    /// backticks.
    pub fn text(&self, text: &str) -> String {
        // tidy: reads suggested commands, to complete them for display
        if text.starts_with(PROGRAM) && !text.contains(" --file ") {
            return self.command(text);
        }
        let parts = text.split('`').enumerate().map(|(nth, part)| {
            // The text of a failure may have been completed before.
            let command = nth % 2 == 1 && part.starts_with(PROGRAM) && !part.contains(" --file ");
            if command { self.command(part) } else { part.to_owned() }
        });
        parts.collect::<Vec<_>>().join("`")
    }

    /// Completes every command in a run's view.
    #[must_use]
    pub fn run(&self, view: released::RunView) -> released::RunView {
        self.run_view(view.into()).into()
    }

    #[doc(hidden)]
    #[must_use]
    pub fn run_view(&self, mut view: RunView) -> RunView {
        for hold in &mut view.holds {
            hold.way_out = self.command(&hold.way_out);
            self.rewrite(&mut hold.text);
        }
        for one in &mut view.outstanding {
            one.way_out = one.way_out.as_deref().map(|command| self.command(command));
            self.rewrite(&mut one.why);
        }
        view.nodes.iter_mut().for_each(|node| self.rewrite(&mut node.reason));
        view.events.iter_mut().for_each(|event| self.rewrite(&mut event.text));
        if let Some(problem) = view.file.as_mut().and_then(|file| file.problem.as_mut()) {
            *problem = self.text(problem);
        }
        self.drifts(&mut view.drift);
        view
    }

    /// Completes every command in the views of resources.
    #[doc(hidden)]
    pub fn resources(&self, mut views: Vec<ResourceView>) -> Vec<ResourceView> {
        for view in &mut views {
            view.next = view.next.as_deref().map(|command| self.command(command));
            self.rewrite(&mut view.reason);
        }
        views
    }

    /// Completes the command that clears an expiry.
    #[doc(hidden)]
    pub fn cost(&self, mut cost: CostView) -> CostView {
        cost.next = cost.next.map(|words| self.command(&words));
        cost
    }

    /// Completes every command in a plan.
    #[must_use]
    pub fn plan(&self, mut view: PlanView) -> PlanView {
        self.drifts(&mut view.drift);
        view
    }

    /// Like [`Self::plan`], for the internal type.
    #[doc(hidden)]
    #[must_use]
    pub fn proposed(&self, mut plan: Plan) -> Plan {
        self.drifts(&mut plan.drift);
        plan
    }

    /// Completes every command in an explanation.
    #[must_use]
    pub fn explained(&self, view: released::ExplainView) -> released::ExplainView {
        self.explanation(view.into()).into()
    }

    #[doc(hidden)]
    #[must_use]
    pub fn explanation(&self, mut view: ExplainView) -> ExplainView {
        for blocker in &mut view.blockers {
            blocker.way_out = blocker.way_out.as_deref().map(|command| self.command(command));
            self.rewrite(&mut blocker.what);
        }
        for fact in &mut view.facts {
            if let FactValue::Text(text) = &mut fact.value {
                self.rewrite(text);
            }
        }
        self.rewrite(&mut view.node.reason);
        self.drifts(&mut view.drift);
        view
    }

    /// Like [`Self::text`], in place. Most texts contain no command and are not copied.
    fn rewrite(&self, text: &mut String) {
        // tidy: reads suggested commands, to complete them for display
        if text.contains(PROGRAM) {
            *text = self.text(text);
        }
    }

    fn drifts(&self, drifts: &mut [DriftView]) {
        for drift in drifts {
            self.rewrite(&mut drift.reason);
            drift.way_out = drift.way_out.as_deref().map(|command| self.command(command));
        }
    }
}

/// Quotes a path as one shell word.
pub fn quoted(path: &Path) -> String {
    let text = path.display().to_string();
    let plain = |c: char| c.is_ascii_alphanumeric() || "/._-+=:@%".contains(c);
    if !text.is_empty() && text.chars().all(plain) {
        return text;
    }
    if text.chars().all(|c| c == ' ' || shows(c)) {
        return format!("'{}'", text.replace('\'', "'\\''"));
    }
    // Control and invisible characters need `$'...'` quoting.
    let mut quoted = String::from("$'");
    for c in text.chars() {
        match c {
            '\\' | '\'' => quoted.extend(['\\', c]),
            c if c == ' ' || shows(c) => quoted.push(c),
            c => {
                let mut bytes = [0; 4];
                let bytes = c.encode_utf8(&mut bytes).bytes();
                quoted.extend(bytes.map(|byte| format!("\\{byte:03o}")));
            }
        }
    }
    quoted.push('\'');
    quoted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_names_its_file_and_its_state() {
        let plain = CommandHints::new(Path::new("cluster.toml"), None);
        assert_eq!(plain.command("status"), "levelhead status cluster.toml");
        assert_eq!(
            plain.command("levelhead release web-0 --confirm 5f"),
            "levelhead release web-0 --confirm 5f --file cluster.toml"
        );
        let custom = CommandHints::new(Path::new("my run.toml"), Some(Path::new("/var/it's")));
        assert_eq!(custom.command("up"), "levelhead up 'my run.toml' --state-dir '/var/it'\\''s'");
        assert_eq!(custom.command("levelhead init --uuid"), "levelhead init --uuid");
        let odd = CommandHints::new(Path::new("a\u{1b}[2J'\u{202e}.toml"), None);
        let shown = "levelhead up $'a\\033[2J\\'\\342\\200\\256.toml'";
        assert_eq!(odd.command("up"), shown);
    }

    /// Commands for the driver's machine get no flags, because the paths are local to this one.
    #[test]
    fn a_command_repeats_the_attach_flags() {
        let driver = vec![
            ("--attach", "https://far:7700".to_owned()),
            ("--ca", "my ca.pem".to_owned()),
            ("--token-file", "token".to_owned()),
        ];
        let hints = CommandHints::new(Path::new("a.toml"), None).attached(driver);
        assert_eq!(
            hints.command("release web-0"),
            "levelhead release web-0 --file a.toml --attach https://far:7700 --ca 'my ca.pem' \
             --token-file token"
        );
        assert_eq!(
            hints.text("`levelhead token add` makes a token"),
            "`levelhead token add` makes a token"
        );
        assert_eq!(hints.command("recovery show 7"), "levelhead recovery show 7");
        assert!(hints.command("recovery resume 7").contains("--attach"));
    }

    #[test]
    fn commands_in_a_hold_text_get_the_file() {
        let hints = CommandHints::new(Path::new("a.toml"), None);
        let mut text = "handed over; see `levelhead recovery show 2`".to_owned();
        hints.rewrite(&mut text);
        assert_eq!(text, "handed over; see `levelhead recovery show 2 --file a.toml`");
    }

    #[test]
    fn commands_in_backticks_are_completed() {
        let hints = CommandHints::new(Path::new("a.toml"), None);
        assert_eq!(hints.text("levelhead explain web-0"), "levelhead explain web-0 --file a.toml");
        assert_eq!(
            hints.text("`levelhead status` lists them; `web` does not"),
            "`levelhead status a.toml` lists them; `web` does not"
        );
    }
}
