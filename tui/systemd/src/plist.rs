//! Renders the property list of a launch agent.

use std::path::Path;

use tui_session::launchd::AGENT_VARIABLE;

/// The start of the file, up to its checksum. The owner's line ends the comment.
pub(super) const PREAMBLE: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n\
                               <!-- Written by `levelhead launchd install`. Checksum: ";
pub(super) const EXIT_TIMEOUT_SECS: u64 = 30;
/// There is no `WorkingDirectory`, because the driver must also start after the project was moved.
pub(super) const SUPERVISION: &str = "
  <key>RunAtLoad</key><true/>
  <key>KeepAlive</key><dict><key>SuccessfulExit</key><false/></dict>
  <key>ThrottleInterval</key><integer>5</integer>
  <!-- Nodes and proxies outlive their driver. -->
  <key>AbandonProcessGroup</key><true/>
  <!-- Otherwise launchd throttles the CPU and I/O of the driver and its nodes. -->
  <key>ProcessType</key><string>Interactive</string>";

/// A kind of launchd session that can have agents.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Session {
    /// A login at the desktop.
    Aqua,
    /// Any other login, such as through SSH.
    Background,
}

impl Session {
    const ALL: [Self; 2] = [Self::Aqua, Self::Background];

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Aqua => "Aqua",
            Self::Background => "Background",
        }
    }

    pub(super) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|session| session.name() == name)
    }

    pub(super) fn of_plist(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|session| text.contains(&session.entry()))
    }

    fn entry(self) -> String {
        entry("LimitLoadToSessionType", self.name())
    }
}

pub(super) fn is_plist(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "plist")
}

pub(super) fn owner_line(state: &Path) -> String {
    // A comment must not contain two hyphens in a row.
    let state = escape(&state.to_string_lossy()).replace("--", "-&#45;");
    format!("     For the run in {state}. Levelhead does not manage an edited file. -->\n")
}

/// The text after the owner's line.
pub(super) fn render(
    label: &str,
    session: Session,
    command: &[String],
    variables: &[(&str, String)],
    stderr: &str,
) -> String {
    let command: Vec<String> = command.iter().map(|word| string(word)).collect();
    let mut environment = vec![entry(AGENT_VARIABLE, "1")];
    environment.extend(variables.iter().map(|(name, value)| entry(name, value)));
    format!(
        r#"<!DOCTYPE plist PUBLIC "-//Apple//DTD PLIST 1.0//EN" "http://www.apple.com/DTDs/PropertyList-1.0.dtd">
<plist version="1.0">
<dict>
  {label}
  {session}
  <key>ProgramArguments</key>
  <array>
    {command}
  </array>
  <key>EnvironmentVariables</key>
  <dict>
    {environment}
  </dict>
  {stderr}{SUPERVISION}
  <key>ExitTimeOut</key><integer>{EXIT_TIMEOUT_SECS}</integer>
</dict>
</plist>
"#,
        label = entry("Label", label),
        session = session.entry(),
        command = command.join("\n    "),
        environment = environment.join("\n    "),
        stderr = entry("StandardErrorPath", stderr),
    )
}

fn entry(key: &str, value: &str) -> String {
    format!("<key>{key}</key>{}", string(value))
}

fn string(value: &str) -> String {
    format!("<string>{}</string>", escape(value))
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}
