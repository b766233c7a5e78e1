//! An operator runs a site from the console, which runs on the driver's server.

use std::{fmt::Write as _, fs};

use super::support::{Checkout, assert_has};
use crate::{
    console::tmux::Terminal,
    ssh::support::Rig,
    support::world::{World, until, until_true},
};

/// Version 2 fails every request for the cart.
const APP: &str = r#"
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        is_broken = self.path == "/cart" and open("version").read() == "2"
        self.send_response(500 if is_broken else 200)
        self.send_header("Content-Length", "0")
        self.end_headers()
HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"#;

const SITE: &str = r#"
[ingress]
hosts = ["10.77.0.11"]
http = 8080
https = 8443
[service.web]
domains = ["shop.test"]
tls = false
[volume.notes]
host = "10.77.0.11"
[group.web]
provider = "own"
count = 2
boot.source = "app"
boot.command = "python3 app.py {port}"
policy.probes.readiness = { http = "/", interval = "1s", failures = 30 }
policy.update.observation = "0s"
[group.db]
provider = "own"
boot.command = ["sh", "-c", "echo milk > {volume:notes}/list; exec sleep 600"]
boot.volumes = ["notes"]
boot.settle = "50ms"
[group.report]
provider = "own"
kind = "job"
schedule = "manual"
boot.command = "echo the report is done"
"#;

fn open_console(ada: &Checkout, terminal: &Terminal) {
    let command = ada.shell("levelhead console --ascii");
    let mut script = format!("cd {:?} && exec env -i TERM=screen", ada.path(""));
    for (name, value) in command.get_envs() {
        write!(script, " {}={:?}", name.display(), value.unwrap()).unwrap();
    }
    for word in std::iter::once(command.get_program()).chain(command.get_args()) {
        write!(script, " {word:?}").unwrap();
    }
    fs::write(ada.path("console.sh"), script).unwrap();
    terminal.enter(&format!("sh {}", ada.path("console.sh").display()));
}

#[test]
fn a_failing_release_is_seen_and_rolled_back_and_the_other_tables_act() {
    let Some(mut rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    ada.write("app/app.py", APP);
    ada.declare(&rig, Some(1), SITE);
    ada.expect(0, "levelhead up --yes");
    ada.write("app/version", "2");
    let up = ada.expect(0, "levelhead up --yes").err;
    assert!(up.starts_with("Run: shop on 10.77.0.11, 10.77.0.12, with the driver on "), "{up}");
    assert!(up.contains("shop: deployed release 2\nservice web: http://shop.test:8080\n"), "{up}");

    let world = World::new("");
    let Some(terminal) = Terminal::open(&world, 80, 24) else { return };
    open_console(&ada, &terminal);
    terminal.shows(&["CONVERGED", "http://shop.test:8080", "+ - scale", "on 10.77.0.12"]);
    terminal.resize(160, 24);
    let screen = terminal.shows(&["! shell"]);
    assert!(!screen.contains("E edit"), "{screen}");
    terminal.resize(80, 24);
    let visits = "for n in 1 2 3 4 5 6; do for path in cart ''; do \
        curl -s --noproxy '*' -H Host:shop.test http://10.77.0.11:8080/$path; done; done";
    ada.expect(0, visits);
    terminal.shows(&["web: 50% errors", "2:Services!"]);
    // Half of the first few requests have failed too, and the driver may know only those so far.
    let status = until("every request is counted", || {
        Some(ada.expect(0, "levelhead status").out).filter(|out| out.contains(": 12 requests"))
    });
    assert_has(&status, &["warning: traffic of web, release 2: 12 requests", "50% failed"]);
    terminal.press(&["2"]);
    terminal.shows(&["access log of web", " 500 ", "GET shop.test/cart HTTP/1.1", " 50% "]);

    terminal.press(&["6", "j", "Enter"]);
    terminal.confirm(&["Apply plan?"]);
    terminal.shows(&["web: back to release 1"]);
    ada.expect(0, "levelhead wait");

    terminal.press(&["4"]);
    terminal.shows(&["notes", "no schedule"]);
    terminal.press(&["b"]);
    terminal.confirm(&["The nodes of db are stopped"]);
    until_true("the snapshot exists", || {
        ada.expect(0, "levelhead volume list").out.contains("snapshot-1")
    });
    ada.expect(0, "levelhead wait");

    terminal.press(&["5"]);
    terminal.shows(&["not run yet"]);
    terminal.press(&["r"]);
    terminal.confirm(&["Apply plan?", "run report"]);
    terminal.shows(&["succeeded"]);
    // Its node is gone, and its output is read again.
    terminal.press(&["4"]);
    terminal.shows(&["[4:Volumes]"]);
    terminal.press(&["5"]);
    terminal.shows(&["report-0 | the report is done"]);

    terminal.press(&["3", "j", "d"]);
    terminal.confirm(&["drain 10.77.0.12"]);
    terminal.shows(&["drained"]);
    assert_eq!(ada.json("levelhead status")["hosts"][1]["placement"], "drained");

    rig.power_off(1);
    let screen = terminal.shows(&["error: "]);
    assert!(!screen.contains("Hosts"), "{screen}");
}
