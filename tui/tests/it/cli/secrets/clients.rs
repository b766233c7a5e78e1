//! Secrets are redacted in streams, the API, the console, journal commands, hooks and exec
//! providers.

use std::{
    fs,
    io::{Read as _, Write as _},
    os::unix::net::UnixStream,
};

use rustix::process::Signal;

use super::delivery::{Case, LEAK_SCRIPT};
use crate::{
    console::tmux::Terminal,
    support::world::{code, ended, node, send, until_true},
};

/// The driver's response to a request for `path`.
fn answered(case: &Case, path: &str) -> String {
    let mut stream = UnixStream::connect(case.world.state().join("control.sock")).unwrap();
    let ask = format!("GET {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
    stream.write_all(ask.as_bytes()).unwrap();
    let mut text = String::new();
    stream.read_to_string(&mut text).unwrap();
    text
}

/// The workload prints its secret in every encoding and fails, while every kind of client follows
/// it.
#[test]
fn secret_is_hidden_from_followers() {
    let mut case = Case::new();
    case.declare(
        "while [ ! -e $WHERE/go ]; do sleep 0.05; done; python3 $WHERE/says.py; sleep 0.3; exit 3",
        "true",
    );
    case.world.drive();
    case.world.until_state("converged");
    let followers: Vec<_> = [
        ("f-watch", vec!["watch", "FILE"]),
        ("f-watch-json", vec!["watch", "FILE", "--json"]),
        ("f-status", vec!["status", "FILE", "--watch", "--json"]),
        ("f-events", vec!["events", "FILE", "--follow"]),
        ("f-logs", vec!["logs", "web-0", "--file", "FILE", "--follow"]),
    ]
    .into_iter()
    .map(|(name, words)| (name, case.world.spawn(name, &words)))
    .collect();
    let terminal = Terminal::open(&case.world, 120, 36);
    if let Some(terminal) = &terminal {
        terminal.enter(&format!(
            "'{}' --state-dir '{}' console cluster.toml",
            env!("CARGO_BIN_EXE_levelhead"),
            case.world.state().display()
        ));
        terminal.shows(&["web-0"]);
    }
    fs::write(case.world.dir().join("go"), "").unwrap();
    until_true("it is held", || {
        node(&case.world.status(), "web-0")["hold"] == "restart.crash-loop"
    });
    for (name, mut child) in followers {
        until_true(&format!("{name} reports it"), || {
            let path = case.world.dir().join(format!("{name}.out"));
            let text = fs::read_to_string(path).unwrap_or_default();
            let word = if name == "f-logs" { "[redacted] indeed" } else { "restart.crash-loop" };
            text.contains(word) || (name == "f-events" && text.contains("[redacted] indeed"))
        });
        send(&child, Signal::INT);
        code(ended(&mut child));
    }
    let mut shown = String::new();
    if let Some(terminal) = &terminal {
        for keys in [&["0"] as &[&str], &["7"], &["Enter"], &["q", "1", "Enter"]] {
            terminal.press(keys);
            shown.push_str(&terminal.screen());
        }
        shown.push_str(&terminal.shows(&["web-0"]));
    }
    for path in ["/v1/snapshot", "/v1/events?limit=1000", "/v1/explain?subject=web", "/metrics"] {
        shown.push_str(&answered(&case, path));
    }
    for n in 1..=3 {
        shown.push_str(&answered(&case, &format!("/v1/operations/{n}")));
    }
    assert!(shown.contains("[redacted] indeed"), "the redacted output is visible: {shown}");
    case.assert_nowhere(&shown);
    case.assert_nowhere(&case.everything_shown());
}

/// The hook prints its secret and fails.
#[test]
fn secret_printed_by_a_hook_is_never_stored() {
    let mut case = Case::new();
    let dir = case.world.dir().display().to_string();
    case.world.write(&format!(
        "[group.web]\ncount = 1\n[group.web.boot]\ncommand = [\"sleep\", \"86397\"]\nsettle = \"50ms\"\n\
         secret_env = {{ API_TOKEN = \"file:key\" }}\n\
         [group.web.policy]\nstable = \"30m\"\nrestart = {{ attempts = 2, initial = \"50ms\" }}\n\
         [group.web.policy.hooks]\n\
         pre_start = {{ command = [\"sh\", \"-c\", \"python3 {dir}/says.py; exit 4\"], timeout = \"30s\" }}\n"
    ));
    case.world.drive();
    until_true("it is held", || !node(&case.world.status(), "web-0")["hold"].is_null());
    let shown = case.everything_shown();
    assert!(shown.contains("[redacted] indeed"), "{shown}");
    case.assert_nowhere(&shown);
}

/// The provider program leaks the secret in its output, its responses and its error messages.
#[test]
fn secret_printed_by_a_provider_is_never_stored() {
    let mut case = Case::new();
    fs::write(case.world.dir().join("cloud.py"), format!("SAYS = '''{LEAK_SCRIPT}'''\n{CLOUD}"))
        .unwrap();
    case.world.write(
        "[provider.cloud]\nkind = \"exec\"\nprogram = [\"python3\", \"cloud.py\"]\nsecrets = true\n\
         timeout_ms = 20000\nvisibility_ms = 100\nlisting_period_ms = 200\n\
         [group.web]\ncount = 1\nprovider = \"cloud\"\n[group.web.boot]\ncommand = [\"serve\"]\n\
         settle = \"50ms\"\nsecret_env = { API_TOKEN = \"file:key\" }\n\
         [group.web.policy]\nstable = \"30m\"\nrestart = { attempts = 2, initial = \"50ms\" }\n",
    );
    case.world.drive();
    until_true("it is held", || !node(&case.world.status(), "web-0")["hold"].is_null());
    assert!(case.world.dir().join("given").exists(), "the program has the secret");
    let shown = case.everything_shown();
    assert!(shown.contains("[redacted]"), "{shown}");
    case.assert_nowhere(&shown);
}

/// A provider that creates dummy leases, and fails each start with the secret in its error.
const CLOUD: &str = r#"
import json, os, sys
ask = json.load(sys.stdin)
here = os.path.join(os.path.dirname(os.path.abspath(sys.argv[0])), "made.json")
made = json.load(open(here)) if os.path.exists(here) else {}
call, attempt = ask["call"], ask.get("attempt")
def keep():
    with open(here + ".new", "w") as file:
        json.dump(made, file)
    os.replace(here + ".new", here)
def owned(key):
    return {"slot": made[key]["slot"], "attempt": key, "fence": made[key]["fence"],
            "lease": {"id": "i-" + key}, "workload": {"state": "absent"}}
if call == "list-owned":
    print(json.dumps({"ok": {"complete": True, "owned": [owned(key) for key in made]}}))
elif call == "create-lease":
    made[attempt] = {"slot": ask["slot"], "fence": ask["fence"]}
    keep()
    print(json.dumps({"ok": {"lease": {"id": "i-" + attempt}}}))
elif call == "lookup-endpoint":
    print(json.dumps({"ok": {"endpoint": {"host": "127.0.0.1", "ports": {}}}}))
elif call == "start-bootstrap":
    os.environ["API_TOKEN"] = ask["secrets"]["API_TOKEN"]
    open(os.path.join(os.path.dirname(here), "given"), "w").close()
    sys.stdout, real = sys.stderr, sys.stdout
    exec(SAYS.replace("(sys.stdout, sys.stderr)", "(sys.stderr,)"))
    sys.stdout = real
    why = "quota of " + ask["secrets"]["API_TOKEN"] + " is used up"
    print(json.dumps({"error": {"definite": True, "class": "quota", "message": why}}))
elif call == "inspect":
    print(json.dumps({"ok": dict(owned(attempt), present=True) if attempt in made else {"present": False}}))
elif call == "destroy-lease":
    made.pop(attempt, None)
    keep()
    print(json.dumps({"ok": {}}))
else:
    print(json.dumps({"ok": {}}))
"#;
