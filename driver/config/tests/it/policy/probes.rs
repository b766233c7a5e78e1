//! The `probes` table of a group's policy.

use reconciler_core::{
    desired::{JoinMode, Probe, ProbeCheck, Probes},
    limits,
    time::Millis,
};

use crate::support::{HEAD, WEB, checked, problems};

fn text(lines: &str) -> String {
    format!("{HEAD}{WEB}[group.web.policy.probes]\n{lines}")
}

fn read(lines: &str) -> Probes {
    let loaded = checked(&text(lines)).unwrap_or_else(|error| panic!("{}", error.render(false)));
    let group = loaded.shape.groups().next().expect("a group").clone();
    group.policy.probes.clone()
}

#[test]
fn every_probe_is_read_with_defaults_for_omitted_keys() {
    assert!(read("").is_empty());
    let probes = read(
        "startup = { exec = [\"./up\", \"{port:http}\"], interval = \"100ms\", failures = 100 }\n\
         liveness = { tcp = \"http\" }\n\
         readiness = { http = \"/ready?deep=1\", initial_delay = \"24h\", interval = \"30s\", timeout = \"30s\", successes = 2 }\n\
         liveness_restarts = 0\nliveness_window = \"10m\"\n\
         [group.web.policy.update]\nprogress_deadline = \"25h\"\n",
    );
    let exec = ProbeCheck::Exec { argv: vec!["./up".to_owned(), "{port:http}".to_owned()] };
    let startup = probes.startup.expect("a probe");
    assert_eq!(
        (&startup.check, startup.interval, startup.failures),
        (&exec, Millis::new(100), 100)
    );
    let tcp = Probe::new(ProbeCheck::Tcp { port: "http".to_owned() });
    assert_eq!(probes.liveness.as_deref(), Some(&tcp), "the timings have defaults");
    assert_eq!(tcp.interval, Millis::from_secs(10));
    let readiness = probes.readiness.expect("a probe");
    let http = ProbeCheck::Http { port: "http".to_owned(), path: "/ready?deep=1".to_owned() };
    assert_eq!((&readiness.check, readiness.successes), (&http, 2), "the only port is the default");
    assert_eq!(readiness.initial_delay, limits::PROBE_PERIOD_MAX);
    assert_eq!((probes.budget.restarts, probes.budget.window), (0, Millis::from_secs(600)));
}

#[test]
fn probes_keep_the_revision() {
    let revision = |text: &str| {
        let loaded = checked(text).expect("a valid file");
        loaded.shape.groups().next().expect("a group").revision
    };
    let plain = revision(&format!("{HEAD}{WEB}"));
    for probe in ["startup", "liveness", "readiness"] {
        assert_eq!(revision(&text(&format!("{probe} = {{ tcp = \"http\" }}\n"))), plain);
    }
}

/// Asserts that there is exactly one problem, at this position and with a hint.
fn refused(lines: &str, message: &str, position: (usize, usize)) {
    let found = problems(&text(lines));
    let [problem] = found.as_slice() else {
        panic!("{} problems instead of one for {lines}: {found:#?}", found.len());
    };
    assert!(problem.message.contains(message), "{lines}: {}", problem.message);
    assert_eq!((problem.line, problem.column), position, "{lines}: {problem:?}");
    assert!(problem.hint.is_some(), "{lines} gives no hint");
}

/// Timings that only just fit are accepted.
#[test]
fn contradictory_timings_are_refused() {
    let update =
        |deadline: &str| format!("[group.web.policy.update]\nprogress_deadline = \"{deadline}\"\n");
    let timeouts =
        |bootstrap: &str| format!("[group.web.policy.timeouts]\nbootstrap = \"{bootstrap}\"\n");
    let late = "cannot pass within the `bootstrap` timeout";
    let slow = "cannot pass within the update's `progress_deadline`";
    let rows = [
        // The timeout is longer than the interval.
        (
            "liveness = { tcp = \"http\", timeout = \"11s\" }\n".to_owned(),
            "longer than its `interval`",
            (10, 38),
        ),
        (
            "liveness = { tcp = \"http\", interval = \"2s\", timeout = \"3s\" }\n".to_owned(),
            "longer than its `interval`",
            (10, 39),
        ),
        // The startup probe outlasts the bootstrap timeout, through its delay, interval or
        // successes.
        (
            format!("startup = {{ tcp = \"http\", initial_delay = \"50s\" }}\n{}", timeouts("1m")),
            late,
            (10, 43),
        ),
        ("startup = { tcp = \"http\", interval = \"1h\" }\n".to_owned(), late, (10, 38)),
        (
            format!("startup = {{ tcp = \"http\", successes = 8 }}\n{}", timeouts("70s")),
            late,
            (10, 11),
        ),
        // The probe cannot pass before the update's deadline.
        (
            format!("readiness = {{ tcp = \"http\", interval = \"1m\" }}\n{}", update("1m")),
            slow,
            (10, 40),
        ),
        ("liveness = { tcp = \"http\", initial_delay = \"5m\" }\n".to_owned(), slow, (10, 44)),
        // The restart window is shorter than the interval.
        (
            "liveness = { tcp = \"http\" }\nliveness_window = \"9s\"\n".to_owned(),
            "shorter than the probe's `interval`",
            (11, 19),
        ),
    ];
    for (lines, message, position) in rows {
        refused(&lines, message, position);
    }
    let valid = [
        "liveness = { tcp = \"http\", timeout = \"10s\" }\nliveness_window = \"10s\"\n".to_owned(),
        // The default timeout may exceed the interval.
        "readiness = { tcp = \"http\", interval = \"100ms\" }\n".to_owned(),
        format!("startup = {{ tcp = \"http\", successes = 8 }}\n{}", timeouts("71s")),
        format!("readiness = {{ tcp = \"http\", interval = \"1m\" }}\n{}", update("61s")),
        // Without restarts the window does not matter.
        "liveness = { tcp = \"http\" }\nliveness_restarts = 0\nliveness_window = \"9s\"\n"
            .to_owned(),
    ];
    for lines in valid {
        let _probes = read(&lines);
    }
}

#[test]
fn invalid_probe_is_refused_at_its_position() {
    let rows = [
        ("alive = { tcp = \"http\" }\n", "alive", 10, 1),
        ("startup = {}\n", "the probe has no check", 10, 11),
        ("startup = { tcp = \"http\", http = \"/\" }\n", "more than one check", 10, 11),
        ("startup = { tcp = \"sql\" }\n", "the node has no port `sql`", 10, 19),
        ("startup = { http = \"/\", port = \"sql\" }\n", "the node has no port `sql`", 10, 32),
        ("startup = { http = \"ready\" }\n", "invalid HTTP path", 10, 20),
        ("startup = { http = \"/a b\" }\n", "invalid HTTP path", 10, 20),
        ("startup = { exec = [] }\n", "the command is empty", 10, 20),
        ("startup = { exec = [\"a\", \"{solt}\"] }\n", "not a placeholder", 10, 26),
        (
            "startup = { exec = [\"a\"], port = \"http\" }\n",
            "an exec probe does not use `port`",
            10,
            34,
        ),
        ("startup = { tcp = \"http\", port = \"http\" }\n", "its port from `tcp`", 10, 34),
        ("startup = { tcp = \"http\", timeout = \"0s\" }\n", "would time out", 10, 37),
        (
            "startup = { tcp = \"http\", interval = \"40s\", timeout = \"31s\" }\n",
            "at most 30s",
            10,
            55,
        ),
        ("startup = { tcp = \"http\", interval = \"99ms\" }\n", "at least 100ms", 10, 38),
        ("startup = { tcp = \"http\", failures = 0 }\n", "failures", 10, 38),
        ("startup = { tcp = \"http\", successes = 101 }\n", "successes", 10, 39),
        ("startup = { tcp = \"http\", shell = true }\n", "shell", 10, 27),
        ("liveness_restarts = 1\n", "no liveness probe", 10, 21),
        (
            "liveness = { tcp = \"http\" }\nliveness_window = \"0s\"\n",
            "no restart would count",
            11,
            19,
        ),
    ];
    for (lines, message, line, column) in rows {
        refused(lines, message, (line, column));
    }
    let timely = "[group.web.policy.update]\nprogress_deadline = \"30h\"\n";
    for key in ["interval", "initial_delay"] {
        let lines = format!("readiness = {{ tcp = \"http\", {key} = \"25h\" }}\n{timely}");
        refused(&lines, "at most 1d", (10, 32 + key.len()));
    }
    let long = format!("startup = {{ exec = [{}] }}\n", "\"a\", ".repeat(129));
    assert!(problems(&text(&long))[0].message.contains("128 arguments"));
    let long = format!("startup = {{ http = \"/{}\" }}\n", "a".repeat(2_048));
    assert!(problems(&text(&long))[0].message.contains("2048 bytes"));
}

#[test]
fn port_is_required_unless_the_node_has_exactly_one() {
    let probe = "[group.a.policy.probes]\nreadiness = { http = \"/\" }\n";
    let group = |boot: &str| format!("{HEAD}[group.a]\ncount = 1\n[group.a.boot]\n{boot}{probe}");
    let implicit = checked(&group("command = [\"true\", \"{port}\"]\n"))
        .expect("the node has an implicit port");
    let check = &implicit.shape.groups().next().expect("a group").policy.probes.readiness;
    let check = check.as_ref().map(|probe| probe.check.clone());
    assert_eq!(check, Some(ProbeCheck::Http { port: "main".to_owned(), path: "/".to_owned() }));
    let rows = [
        ("command = [\"true\"]\n", "the node has no port to probe"),
        ("command = [\"true\"]\nports = [\"a\", \"b\"]\n", "the node has several ports to probe"),
    ];
    for (boot, message) in rows {
        let found = problems(&group(boot));
        assert!(found.len() == 1 && found[0].message == message, "{found:?}");
    }
}

/// Network probes still work, and so do exec probes that an agent runs.
#[test]
fn provider_without_exec_probes_is_a_capability_gap() {
    let exec = |probe: &str| {
        format!(
            "{HEAD}[provider.mine]\nkind = \"exec\"\nprogram = \"./p\"\n[group.a]\ncount = 1\nprovider = \"mine\"\n\
             [group.a.boot]\ncommand = [\"true\"]\nports = [\"p\"]\n[group.a.policy.probes]\nliveness = {probe}\n"
        )
    };
    let found = problems(&exec("{ exec = [\"x\"] }"));
    assert!(found.len() == 1, "{found:?}");
    assert!(found[0].message.contains("capability gap: this `exec` provider"), "{found:?}");
    assert!(checked(&exec("{ tcp = \"p\" }")).is_ok());
    let by_agent =
        exec("{ exec = [\"x\"] }").replace("count = 1", "count = 1\njoin = { mode = \"agent\" }");
    assert!(checked(&by_agent).is_ok(), "{:?}", problems(&by_agent));
}

#[test]
fn joining_by_probe_needs_a_probe() {
    let join = "[group.web.join]\nmode = \"probe\"\n";
    let with = |probes: &str| format!("{HEAD}{WEB}{join}[group.web.policy.probes]\n{probes}");
    for probe in ["startup", "readiness"] {
        let loaded =
            checked(&with(&format!("{probe} = {{ tcp = \"http\" }}\n"))).expect("a valid file");
        let join = loaded.shape.groups().next().expect("a group").spec.join;
        assert_eq!(join, JoinMode::Probe);
    }
    for lines in ["", "liveness = { tcp = \"http\" }\n"] {
        let found = problems(&with(lines));
        assert!(found.len() == 1, "{found:?}");
        assert!(found[0].message.contains("needs a startup or a readiness probe"), "{found:?}");
        assert_eq!((found[0].line, found[0].column), (10, 8));
    }
}
