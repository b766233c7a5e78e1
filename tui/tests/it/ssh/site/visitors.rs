//! A site as its visitors see it: during updates, with the keys of a service, and under load.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    process::{Child, Stdio},
};

use super::support::{app, command, domain, gateways, sh, world, write};
use crate::{
    ssh::support::Rig,
    support::world::{World, until_true},
};

/// Answers a page with the name of its style sheet, which no other release has. `/cart` fails if
/// `BROKEN` is set, or in every release once the file `migrated` exists.
const SHOP: &str = r#"
import os, sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
SHEET = "/%s.css" % os.environ["RELEASE"]
class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        is_missing = self.path.endswith(".css") and self.path != SHEET or os.environ["BROKEN"] == "empty"
        is_broken = os.environ["BROKEN"] or os.path.exists("migrated")
        self.send_response(404 if is_missing else 500 if self.path == "/cart" and is_broken else 200)
        self.end_headers()
        self.wfile.write(SHEET.encode())
ThreadingHTTPServer((os.environ.get("BIND", "127.0.0.1"), int(sys.argv[1])), Handler).serve_forever()
"#;

/// Loads pages until its input ends, and prints each style sheet that was missing.
const VISITOR: &str = r#"
import http.client, select, sys
def get(path):
    connection = http.client.HTTPConnection("127.0.0.1", timeout=60)
    connection.request("GET", path, headers={"Host": "a.test"})
    response = connection.getresponse()
    return response.status, response.read().decode()
while not select.select([sys.stdin], [], [], 0.02)[0]:
    status, sheet = get("/cart")
    answers = [get(sheet)[0], get(sheet)[0]]
    if answers != [200, 200]:
        print(status, sheet, answers)
"#;

fn shop(release: u32, broken: &str, update: &str) -> String {
    format!(
        "[group.web]\ncount = 2\nboot.command = 'python3 shop.py {{port}}'\n\
         boot.env = {{ RELEASE = '{release}', BROKEN = '{broken}' }}\n\
         policy.probes.readiness = {{ tcp = 'main', interval = '500ms', failures = 30 }}\n\
         policy.update = {{ observation = '2s', {update} }}\n\
         [service.web]\ndomains = ['a.test']\ntls = false\n"
    )
}

fn visitor(rig: &Rig) -> Child {
    let mut python = command(rig, None, "python3");
    python.args(["-c", VISITOR]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap()
}

#[test]
fn errors_judge_a_release_and_no_page_loses_its_style_sheet() {
    let Some(rig) = Rig::start(0) else { return };
    let world = world(&rig, &shop(1, "", ""));
    fs::write(world.dir().join("shop.py"), SHOP).unwrap();
    world.expect(0, &["up", "--yes"]);
    let visitor = visitor(&rig);
    let served = || sh(&rig, None, "curl -sS -H 'Host: a.test' 127.0.0.1");

    write(&world, &shop(2, "yes", ""));
    let up = world.expect(72, &["up", "--yes"]).err;
    for words in ["new nodes failed", "max_errors is 5%", "failing paths: /cart"] {
        assert!(up.contains(words), "{up}");
    }
    assert_eq!([served(), served()], ["/1.css"; 2]);
    assert!(up.contains("the output of the new nodes: levelhead logs web --previous"), "{up}");
    let output = world.expect(0, &["logs", "web", "--previous"]).out;
    assert!(output.contains("\"GET /cart HTTP/1.1\" 500"), "{output}");

    write(&world, &shop(3, "", "max_errors = '5%', canary = 1"));
    let up = world.expect(72, &["up", "--yes"]).err;
    assert!(up.contains("update of web: new nodes failed 0 of "), "{up}");
    world.expect(0, &["update", "web", "--resume", "--yes"]);

    // The restored release is still being judged this time, and has counts of its own.
    write(&world, &shop(5, "yes", "max_errors = '5%'"));
    let up = world.expect(72, &["up", "--yes"]).err;
    assert!(up.contains("failing paths: /cart"), "{up}");

    let visited = visitor.wait_with_output().unwrap();
    assert!(visited.status.success() && visited.stdout.is_empty(), "{visited:?}");
}

#[test]
fn another_group_keeps_the_style_sheets_through_after_a_canary_and_no_surge() {
    let Some(rig) = Rig::start(0) else { return };
    let file = |release, update, [of_pages, of_files]: [&str; 2]| {
        let pages = shop(release, "", update).replace("count = 2", of_pages);
        let files = shop(release, "", "").replace("web", "files").replace("count = 2", of_files);
        pages + &files.replace("RELEASE =", "DELAY = '3', RELEASE =") + "path = '/static'"
    };
    let world = world(&rig, &file(1, "", ["count = 1"; 2]));
    let delay = "import os, time\ntime.sleep(int(os.environ.get('DELAY', 0)))";
    fs::write(world.dir().join("shop.py"), delay.to_owned() + &SHOP.replace("/%s", "/static/%s"))
        .unwrap();
    world.expect(0, &["up", "--yes"]);
    let visitor = visitor(&rig);
    for (release, update, keys) in [
        (2, "", ["after.files = 'ready'", ""]),
        (3, "", ["", "after.web = 'ready'"]),
        (4, "max_surge = 0", ["", ""]),
        (4, "", ["count = 2", ""]),
    ] {
        write(&world, &file(release, update, keys));
        world.expect(0, &["up", "--yes"]);
    }
    write(&world, &file(5, "canary = 1", ["count = 2", ""]));
    world.expect(72, &["up", "--yes"]);
    assert_eq!(
        sh(&rig, None, "curl -fsS -H 'Host: a.test' 127.0.0.1/static/4.css"),
        "/static/4.css"
    );
    world.expect(0, &["update", "web", "--resume", "--yes"]);
    let visited = visitor.wait_with_output().unwrap();
    assert!(visited.status.success() && visited.stdout.is_empty(), "{visited:?}");
}

#[test]
fn style_sheets_stay_while_new_pages_are_slow_to_pass_their_probe() {
    let Some(rig) = Rig::start(0) else { return };
    let file = |release| {
        let slow =
            "policy.probes.liveness = { exec = ['sleep', '8'], timeout = '30s', interval = '30s' }";
        let pages = shop(release, "", "").replace("count = 2", slow);
        let files = shop(release, "", "").replace("web", "files").replace("count = 2", "");
        pages + &files + "path = '/static'"
    };
    let world = world(&rig, &file(1));
    fs::write(world.dir().join("shop.py"), SHOP.replace("/%s", "/static/%s")).unwrap();
    world.expect(0, &["up", "--yes"]);
    let visitor = visitor(&rig);

    write(&world, &file(2));
    world.expect(0, &["up", "--yes"]);

    let visited = visitor.wait_with_output().unwrap();
    assert!(visited.status.success() && visited.stdout.is_empty(), "{visited:?}");
}

#[test]
fn release_that_fails_later_visitors_is_undone_with_its_route_or_is_a_problem() {
    let Some(rig) = Rig::start(1) else { return };
    let judged = "max_errors = '5%', judge_for = '1h'";
    let mut world = world(&rig, &(shop(1, "", judged) + "basic_auth = 'cmd:echo ada:made-up'"));
    fs::write(world.dir().join("shop.py"), SHOP).unwrap();
    world.expect(0, &["up", "--yes"]);
    let cart = |login: &str| {
        sh(
            &rig,
            None,
            &format!(
                "curl -so page -w '%{{http_code}}' -u {login} -H 'Host: a.test' 127.0.0.1/cart"
            ),
        )
    };
    assert_eq!([cart("ada:made-up"), cart("ada:made-up")], ["200"; 2]);

    write(&world, &shop(2, "yes", judged));
    let up = world.expect(0, &["up", "--yes"]).err;
    assert!(up.contains("a running driver rolls it back"), "{up}");
    assert_eq!(cart("no:login"), "500");
    world.drive();
    until_true("the old release is back", || cart("ada:made-up") == "200");
    assert_eq!(cart("no:login"), "401");
    assert!(world.run(&["history"]).out.contains("failed"));
    assert!(!world.run(&["events"]).out.contains("/cart"));
    world.expect(72, &["wait"]);
    assert_eq!(cart("ada:made-up"), "200");
    world.stop_drivers();

    write(&world, &shop(3, "yes", "max_errors = '5%'"));
    world.expect(0, &["up", "--yes"]);
    let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let pem = world.dir().join("api.pem").display().to_string();
    fs::write(&pem, made.cert.pem() + &made.signing_key.serialize_pem()).unwrap();
    fs::set_permissions(&pem, fs::Permissions::from_mode(0o600)).unwrap();
    let token = world.expect(0, &["token", "add", "bot"]).out;
    let mut driver = world.spawn(
        "api",
        &["driver", "--listen", "127.0.0.1:7000", "--tls-cert", &pem, "--tls-key", &pem],
    );
    let request = format!(
        "curl -sk -H 'Authorization: Bearer {}' https://127.0.0.1:7000/v1/status",
        token.trim()
    );
    let status = || sh(&rig, None, &request);
    until_true("it is reported", || {
        cart("ada:made-up") == "500" && status().contains("release-failing")
    });
    assert!(!status().contains("/cart"));
    world.expect(0, &["token", "grant", "bot", "--allow", "logs"]);
    assert!(status().contains("/cart"));
    until_true("it is journaled", || world.run(&["events"]).out.contains("has been failing"));
    let restart = world.expect(0, &["restart", "--rolling", "web", "--yes"]).err;
    assert!(restart.contains("problem: web has been failing"), "{restart}");
    driver.kill().and_then(|()| driver.wait()).unwrap();
}

#[test]
fn a_new_node_that_can_be_reached_without_its_login_is_stopped() {
    let Some(rig) = Rig::start(1) else { return };
    let file = |release, address: &str| {
        let web =
            shop(release, "", "").replace("BROKEN =", &format!("BIND = '{address}', BROKEN ="));
        web + "basic_auth = 'cmd:echo ada:made-up'\n"
    };
    let world = world(&rig, &file(1, "0.0.0.0"));
    fs::write(world.dir().join("shop.py"), SHOP).unwrap();
    let served = || sh(&rig, None, "curl -sS -u ada:made-up -H 'Host: a.test' 127.0.0.1");

    // A first release has nothing to go back to.
    for _ in 0..2 {
        world.expect(72, &["up", "--yes"]);
        until_true("no node runs", || world.pids().is_empty());
    }

    write(&world, &file(2, "127.0.0.1"));
    world.expect(0, &["up", "--yes"]);
    write(&world, &file(3, "0.0.0.0"));
    let up = world.expect(72, &["up", "--yes"]).err;
    assert!(up.contains("without `basic_auth`"), "{up}");
    assert_eq!([served(), served()], ["/2.css"; 2]);

    write(&world, &(file(3, "0.0.0.0") + "[ingress]\nfirewall = true\n"));
    world.expect(0, &["up", "--yes"]);
    assert_eq!(served(), "/3.css");
}

#[test]
fn alerts_name_the_release_and_a_migration_rules_out_a_late_rollback() {
    let Some(rig) = Rig::start(0) else { return };
    let file = |release, broken| {
        let web = shop(release, broken, "max_errors = '5%', judge_for = '1h'");
        web.replace("count = 2", "after.migrate = 'completed'")
            + &format!("[group.migrate]\nboot.command = 'echo {release}'\nkind = 'job'\n")
            + "[notify]\ncommand = ['sh', '-c', 'cat >> alerts']\n"
    };
    let mut world = world(&rig, &file(1, ""));
    fs::write(world.dir().join("shop.py"), SHOP).unwrap();
    world.expect(0, &["up", "--yes"]);
    let carts = || sh(&rig, None, "curl -sS -H 'Host: a.test' $(yes 127.0.0.1/cart | head -30)");
    carts();
    let path = world.dir().join("alerts");
    let alerts = || fs::read_to_string(&path).unwrap_or_default();

    write(&world, &file(2, "yes"));
    let up = world.expect(0, &["up", "--yes"]).err;
    assert!(!up.contains("update of web"), "{up}");
    world.drive();
    carts();
    until_true("it is reported", || alerts().contains("release-failing"));
    for words in [
        "migrate-0 finished (the migration of release 2)",
        "web has been failing since its update (in release 2, new nodes failed",
        "or run `levelhead rollback`)",
    ] {
        assert!(alerts().contains(words), "{}", alerts());
    }
    assert!(world.run(&["status"]).out.contains("failing paths: /cart"));
    assert_eq!(carts(), "/2.css".repeat(30));
    for command in [&["up", "--yes"][..], &["wait"]] {
        let failed = world.expect(72, command).err;
        assert!(failed.contains("their release is failing"), "{failed}");
    }

    write(&world, &file(3, "empty"));
    world.expect(72, &["up", "--yes"]);
    let rollback = "is being rolled back (release 3 failed in web: new nodes answer the front page";
    until_true("the rollback is reported", || alerts().contains(rollback));
    assert!(!alerts().contains("/cart"), "{}", alerts());
}

#[test]
fn a_rollback_ends_the_problem_only_if_it_helps() {
    let Some(rig) = Rig::start(0) else { return };
    let file = |release| shop(release, "", "max_errors = '5%'").replace("count = 2", "");
    let mut world = world(&rig, &file(1));
    fs::write(world.dir().join("shop.py"), SHOP).unwrap();
    world.expect(0, &["up", "--yes"]);
    let carts = || sh(&rig, None, "curl -sS -H 'Host: a.test' $(yes 127.0.0.1/cart | head -30)");
    carts();

    write(&world, &file(2));
    world.expect(0, &["up", "--yes"]);
    world.drive();
    let migrated = world.dir().join("migrated");
    fs::write(&migrated, "").unwrap();
    let status_after_carts = || {
        carts();
        world.run(&["status"]).out
    };
    until_true("it is reported", || status_after_carts().contains("in release 2, new nodes"));

    world.expect(0, &["rollback", "--yes"]);
    until_true("it stays", || status_after_carts().contains("this code has worked before"));

    // Nor does a detour through another release end it.
    for release in [3, 1] {
        write(&world, &file(release));
        world.expect(0, &["up", "--yes"]);
    }
    until_true("it stays", || status_after_carts().contains("in release 5, new nodes"));

    fs::remove_file(migrated).unwrap();
    until_true("it ends", || !status_after_carts().contains("problem:"));
}

#[test]
fn worker_that_dies_after_its_update_is_a_failing_release() {
    let Some(rig) = Rig::start(0) else { return };
    let file = |command| format!("[group.worker]\nboot.command = ['sh', '-c', '{command}']\n");
    let mut world = world(&rig, &file("exec sleep 600"));
    world.expect(0, &["up", "--yes"]);
    let trigger = world.dir().join("die");
    let dies = format!("until test -e {}; do sleep 0.1; done; exit 3", trigger.display());
    write(&world, &file(&dies));
    world.expect(0, &["up", "--yes"]);

    world.drive();
    fs::write(trigger, "").unwrap();
    let problem = "worker has been failing since its update: in release 2, its nodes keep dying";
    until_true("it is reported", || world.run(&["status"]).out.contains(problem));
    world.expect(0, &["rollback", "--yes"]);
    until_true("it has ended", || !world.run(&["status"]).out.contains(problem));
}

#[test]
fn failing_release_is_found_after_sleep_a_bad_fix_a_rollback_and_down() {
    let Some(rig) = Rig::start(0) else { return };
    let file = |release, broken, count| {
        shop(release, broken, "max_errors = '5%'").replace("count = 2", count)
    };
    let mut world = world(&rig, &file(1, "", "count = 1"));
    fs::write(world.dir().join("shop.py"), SHOP).unwrap();
    world.expect(0, &["up", "--yes"]);
    world.drive();
    let visit =
        || sh(&rig, None, &format!("curl -s -H 'Host: a.test'{}", " 127.0.0.1/cart".repeat(20)));
    visit();
    let reported = |world: &World, words: &str| {
        until_true(words, || {
            visit();
            world.run(&["status"]).out.contains(words)
        });
    };
    for text in [file(1, "", "count = 0"), file(2, "yes", "count = 0"), file(2, "yes", "count = 1")]
    {
        write(&world, &text);
        world.expect(0, &["up", "--yes"]);
    }
    reported(&world, "has been failing");
    write(&world, &file(3, "yes", "count = 1"));
    world.expect(0, &["up", "--yes"]);
    reported(&world, "rollback --to 1");
    world.expect(0, &["rollback", "--yes"]);
    reported(&world, "rollback --to 1");
    world.stop_drivers();
    world.expect(0, &["down", "--yes"]);
    write(&world, &file(2, "yes", "count = 1"));
    world.expect(0, &["up", "--yes"]);
    world.drive();
    reported(&world, "has been failing");
}

/// Answers with `STATUS`, and makes a database for its first visitor.
const NEW_SITE: &str = r#"
import os, sqlite3, sys
from http.server import BaseHTTPRequestHandler, HTTPServer
class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        sqlite3.connect("site.db").execute("create table if not exists t (n)")
        print("asked for", self.headers["Host"], flush=True)
        self.send_response(int(os.environ["STATUS"]))
        self.end_headers()
HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"#;

#[test]
fn a_first_deploy_is_judged_by_its_front_page_and_lists_written_files() {
    let Some(rig) = Rig::start(0) else { return };
    let site = |domain: &str, status: u16, probe: &str| {
        format!(
            "[group.web]\nboot.source = 'app'\nboot.command = 'python3 site.py {{port}}'\n\
             boot.env.STATUS = {status}\npolicy.update.observation = '0s'\n\
             policy.probes.readiness = {{ tcp = 'main', interval = '500ms', failures = 30 }}\n{probe}\n\
             [service.web]\ndomains = ['{domain}']\ntls = false\n"
        )
    };
    let strict = "policy.restart.attempts = 1\n\
                  policy.probes.startup = { http = '/', interval = '500ms', failures = 10 }";
    let world = world(&rig, &site("a.test", 500, strict));
    fs::create_dir(world.dir().join("app")).unwrap();
    fs::write(world.dir().join("app/site.py"), NEW_SITE).unwrap();

    let up = world.expect(72, &["up", "--yes"]).err;
    assert!(up.contains("web-0 | asked for 127.0.0.1"), "{up}");

    write(&world, &site("a.test", 400, ""));
    let up = world.expect(72, &["up", "--yes"]).err;
    for part in ["a.test does not work", "web-0 | asked for a.test", "\"site-db:site.db\""] {
        assert!(up.contains(part), "{part}: {up}");
    }

    // It has still never served, whatever it answered before this deploy.
    write(&world, &site("a.test", 500, ""));
    world.expect(72, &["up", "--yes"]);
    write(&world, &site("a.test", 404, ""));
    assert!(world.expect(0, &["up", "--yes"]).err.contains("a.test has no front page"));

    let meant = "policy.probes.startup = { http = '/', statuses = '400', interval = '500ms', failures = 60 }";
    write(&world, &site("b.test", 400, meant));
    world.expect(0, &["up", "--yes"]);
}

#[test]
fn a_repeated_first_deploy_lists_written_files_too() {
    let Some(rig) = Rig::start(0) else { return };
    let site = "[group.web]\nboot.source = 'app'\nboot.command = 'python3 site.py {port}'\n\
        boot.env.STATUS = 200\npolicy.probes.readiness = { http = '/', interval = '500ms', failures = 30 }\n\
        [service.web]\ndomains = ['a.test']\ntls = false\n";
    let world = world(&rig, site);
    fs::create_dir(world.dir().join("app")).unwrap();
    fs::write(world.dir().join("app/site.py"), NEW_SITE).unwrap();

    for _ in 0..2 {
        let up = world.expect(0, &["up", "--yes"]).err;
        assert!(up.contains("\"site-db:site.db\""), "{up}");
    }
}

#[test]
fn release_without_a_front_page_fails_with_no_visitor() {
    let Some(rig) = Rig::start(0) else { return };
    let world = world(&rig, &shop(1, "", ""));
    fs::write(world.dir().join("shop.py"), SHOP).unwrap();
    world.expect(0, &["up", "--yes"]);
    write(&world, &shop(2, "empty", ""));
    let up = world.expect(72, &["up", "--yes"]).err;
    assert!(up.contains("the front page with 404, and old nodes with 200"), "{up}");
    write(&world, &shop(2, "empty", "max_errors = '100%'"));
    let up = world.expect(72, &["up", "--yes"]).err;
    assert!(
        up.contains("a.test is no longer served on the driver's machine: it answers with 404"),
        "{up}"
    );
    world.expect(72, &["up", "--yes"]);
    world.expect(0, &["restart", "--rolling", "web", "--yes"]);
}

#[test]
fn keys_of_a_service_reach_the_gateway() {
    let Some(rig) = Rig::start(0) else { return };
    let service = "[service.web]\ndomains = ['shop.localhost']\nredirect_from = 'www.shop.localhost'\n\
                   basic_auth = 'file:login'\nerror_pages = 'errors'\nsticky = true\nbuffer = true\nmax_body = '5B'\n\
                   [ingress]\ntrusted_proxies = '127.0.0.5'\n";
    let mut world = world(&rig, &format!("{}{service}", app("web", 2, "")));
    fs::create_dir(world.dir().join("errors")).unwrap();
    fs::write(world.dir().join("errors/503.html"), "Back soon").unwrap();
    fs::write(world.dir().join("login"), "made-up-password\n").unwrap();
    fs::set_permissions(world.dir().join("login"), fs::Permissions::from_mode(0o600)).unwrap();
    let refused = world.run(&["up", "--yes"]);
    assert!(refused.code != 0 && refused.err.contains("is not USER:PASSWORD"), "{refused:?}");
    fs::write(world.dir().join("login"), "ada:made-up-password\n").unwrap();
    let up = world.expect(0, &["up", "--yes"]).err;
    assert!(
        up.contains("https://www.shop.localhost (redirects to shop.localhost, certificate"),
        "{up}"
    );

    let curl = "curl -4sS -m 30 --cacert .levelhead/gateway/localhost-ca.pem";
    let code = |rest: &str| {
        sh(&rig, None, &format!("{curl} -o page -w '%{{http_code}} %{{redirect_url}}' {rest}"))
    };
    let get = |rest: &str| sh(&rig, None, &format!("{curl} -u ada:made-up-password {rest}"));
    assert_eq!(code("https://www.shop.localhost/a"), "308 https://shop.localhost/a");
    assert_eq!(code("https://shop.localhost/"), "401");
    assert_eq!(code("-u ada:made-up-password -d 123456 https://shop.localhost/"), "413");
    let sticky = "-b jar -c jar https://shop.localhost/";
    assert_eq!(get(sticky), get(sticky));
    let proxied =
        "--interface 127.0.0.5 -H 'X-Forwarded-Proto: https' -H 'X-Forwarded-For: 203.0.113.7'";
    let seen = get(&format!("{proxied} http://shop.localhost/headers"));
    assert!(seen.contains(r#""x-forwarded-for": ["203.0.113.7"]"#), "{seen}");
    assert_eq!(sh(&rig, None, "curl -4ksS https://127.0.0.1/.levelhead/health"), "ok");
    assert_eq!(sh(&rig, None, "grep -rl made-up-password .levelhead"), "");

    world.drive();
    fs::write(world.dir().join("login"), "ada:other\n").unwrap();
    world.expect(0, &["up", "--yes"]);
    assert_eq!(code("-u ada:other https://shop.localhost/"), "200");
    fs::write(world.dir().join("login"), "ada:made-up-password\n").unwrap();
    world.expect(0, &["up", "--yes"]);
    world.stop_drivers();

    // A command that cannot read the secret locks nobody out.
    fs::remove_file(world.dir().join("login")).unwrap();
    world.expect(0, &["stop", "web", "--yes"]);
    until_true("the maintenance page is shown", || get("https://shop.localhost/") == "Back soon");
}

#[test]
fn expired_certificate_replaces_no_good_one_and_a_lack_of_descriptors_is_reported() {
    let Some(rig) = Rig::start(0) else { return };
    let service =
        "[service.web]\ndomains = ['a.test']\ntls = { cert = 'site.pem', key = 'site.pem' }\n";
    let mut world = world(&rig, &format!("{}{service}", app("web", 1, "")));
    let [good, expired] = [2999, 2020].map(|year| {
        let key = rcgen::KeyPair::generate().unwrap();
        let mut params = rcgen::CertificateParams::new(["a.test".into()]).unwrap();
        params.not_after = rcgen::date_time_ymd(year, 1, 1);
        params.self_signed(&key).unwrap().pem() + &key.serialize_pem()
    });
    let site = world.dir().join("site.pem");
    fs::write(&site, &expired).unwrap();
    assert!(world.run(&["up", "--yes"]).err.contains("the certificate has expired"));
    fs::write(&site, &good).unwrap();
    fs::write(rig.dir().join("good.pem"), &good).unwrap();
    world.expect(0, &["up", "--yes"]);
    let get = || {
        sh(
            &rig,
            None,
            "curl -sS -m 60 --cacert good.pem --resolve a.test:443:127.0.0.1 https://a.test/",
        )
    };

    fs::write(&site, &expired).unwrap();
    world.drive();
    until_true("the file is reported", || domain(&world)["problem"].is_string());
    assert_eq!(get(), "web-0 hello");

    sh(&rig, None, &format!("prlimit --nofile=64:64 --pid {}", gateways(&rig, None)[0]));
    let hold = "import socket, sys\nheld = [socket.create_connection(('127.0.0.1', 80)) for _ in range(80)]\nsys.stdin.read()";
    let mut idle =
        command(&rig, None, "python3").args(["-c", hold]).stdin(Stdio::piped()).spawn().unwrap();
    until_true("the lack is reported", || world.run(&["status"]).out.contains("file descriptors"));
    assert_eq!(get(), "web-0 hello");
    idle.wait().unwrap();
}

#[test]
fn the_visitors_of_nginx_judge_the_application_behind_it() {
    const NGINX: &str = r#"
echo "user root; daemon off; pid $LEVELHEAD_DATA/pid; events {} http { access_log off;
  server { listen $1; location / { proxy_pass http://$2; } } }" > "$LEVELHEAD_DATA/conf"
exec /usr/sbin/nginx -e stderr -c "$LEVELHEAD_DATA/conf"
"#;
    let site = |release, broken| {
        shop(release, broken, "max_errors = '5%', judge_for = '15m'").replace(
            "[service.web]",
            "[service.web]\n[group.front]\nafter.web = 'ready'\n\
             boot.command = 'sh nginx.sh {port} {service:web}'\n\
             policy.probes.readiness.tcp = 'main'\n[service.front]",
        )
    };
    let Some(rig) = Rig::start(0) else { return };
    let mut world = world(&rig, &site(1, ""));
    fs::write(world.dir().join("shop.py"), SHOP).unwrap();
    fs::write(world.dir().join("nginx.sh"), NGINX).unwrap();
    world.expect(0, &["up", "--yes"]);
    let carts = || sh(&rig, None, "curl -sS -H 'Host: a.test' $(yes 127.0.0.1/cart | head -30)");
    assert_eq!(carts(), "/1.css".repeat(30));

    write(&world, &site(2, "yes"));
    let up = world.expect(0, &["up", "--yes"]);
    assert!((up.out + &up.err).contains("a running driver rolls it back"));
    world.drive();
    until_true("it is rolled back", || carts() == "/1.css".repeat(30));
}
