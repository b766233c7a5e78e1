//! The driver runs, reads and contacts nothing that only the file of a read-only caller names.

use std::{
    fs,
    net::TcpListener,
    os::unix::{fs::PermissionsExt as _, net::UnixStream},
    process::Child,
};

use rustix::process::Signal;

use crate::{
    cli::exec::grants::write_certificates,
    support::world::{Done, World, ended, free_port, send, until_true},
};

/// The engine fails each lookup of an image.
const LIVE: &str = r#"
version = 2
run = "review"
uuid = "UUID"
[provider.engine]
kind = "docker"
host = "unix://DIR/engine.sock"
[group.box]
provider = "engine"
count = 0
shape.image = "known:1"
boot.networks = "none"
[group.web]
boot.command = "sleep 3600"
boot.ports = ["http"]
boot.secret_env.KNOWN = "file:known"
"#;

struct Review {
    world: World,
    driver: Child,
    engine: Child,
    attach: String,
    live: String,
}

impl Review {
    fn start() -> Self {
        let world = World::new("");
        let live = LIVE.replace("UUID", world.uuid()).replace("DIR", world.dir().to_str().unwrap());
        world.write_raw(&live);
        let socket = world.dir().join("engine.sock");
        let mut engine = world.program("python3");
        let engine =
            engine.args(["-ISc", include_str!("empty_engine.py")]).arg(&socket).spawn().unwrap();
        until_true("the engine listens", || UnixStream::connect(&socket).is_ok());

        write_certificates(&world);
        let known = world.dir().join("known");
        fs::write(&known, "made-up-value").unwrap();
        fs::set_permissions(known, fs::Permissions::from_mode(0o600)).unwrap();
        for line in ["writer", "reader --read-only", "logger --read-only --allow logs"] {
            let words: Vec<_> = ["token", "add"].into_iter().chain(line.split(' ')).collect();
            fs::write(world.dir().join(words[2]), world.expect(0, &words).out).unwrap();
        }
        world.expect(0, &["up", "--yes"]);
        let address = format!("127.0.0.1:{}", free_port());
        let serve = format!("driver --listen {address} --tls-cert server.pem --tls-key server.key");
        let driver = world.spawn("driver", &serve.split(' ').collect::<Vec<_>>());
        let attach = format!("--attach https://{address} --ca ca.pem");
        let review = Self { world, driver, engine, attach, live };
        until_true("the driver listens", || review.run("reader", "status").code == 0);
        review
    }

    fn run(&self, token: &str, verb: &str) -> Done {
        let line = format!("{} --token-file {token} {verb}", self.attach);
        self.world.run(&line.split(' ').collect::<Vec<_>>())
    }

    fn propose(&self, addition: &str) {
        fs::write(self.world.dir().join("new.toml"), format!("{}{addition}\n", self.live)).unwrap();
    }
}

impl Drop for Review {
    fn drop(&mut self) {
        send(&self.driver, Signal::TERM);
        ended(&mut self.driver);
        send(&self.engine, Signal::KILL);
        ended(&mut self.engine);
    }
}

/// Each addition fails its check, so a plan succeeds only if the check is not made.
#[test]
fn checks_of_new_names_are_left_out_and_listed() {
    let review = Review::start();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = listener.local_addr().unwrap().port();
    let container = "[group.new]\nprovider = 'engine'\nshape.image";
    let site = "[service.web]\ndomains = 'a.localhost'";
    let cases = [
        ("boot.secret_env.A = 'file:absent'".to_owned(), "the secret for A"),
        ("boot.secret_env.A = 'env:ABSENT_4711'".to_owned(), "the secret for A"),
        (format!("{container} = 'known:1'\nboot.secret_files.a = 'file:absent'"), "/run/secrets/a"),
        (format!("{container} = 'known:1'\n[supply.signature]\nkeys = ['ca.pem']"), "[supply]"),
        (format!("{container} = 'other:1'\n[supply]\nimages = 'digests'"), "the image of"),
        (format!("[service.web]\nlisten = {taken}"), "of service `web`"),
        (format!("{site}\ntls = {{ cert = 'known', key = 'known' }}"), "the ingress"),
        ("boot.secret_env.A = 'cmd:touch ran'".to_owned(), "the secret for A"),
    ];
    let has_run = || review.world.dir().join("ran").exists();
    for (addition, check) in cases {
        review.propose(&addition);
        for token in ["reader", "logger"] {
            let Done { out, err, .. } = review.run(token, "plan -f new.toml");
            let mut notes = out.lines().filter(|line| line.starts_with("not checked"));
            assert!(notes.any(|note| note.contains(check)), "{addition}\n{out}{err}");
            assert_eq!(review.run(token, "up --yes -f new.toml").code, 71, "{addition}");
        }
        assert!(!has_run());
        assert_ne!(review.run("writer", "plan -f new.toml").code, 0, "{addition}");
    }
    assert!(has_run());

    review.propose(site);
    assert_eq!(review.run("reader", "logs --access --file new.toml").code, 71);
}

#[test]
fn live_secrets_are_checked_and_a_writer_can_confirm_the_plan() {
    let review = Review::start();
    review.propose("boot.secret_env.A = 'cmd:echo another-value'");
    let [read, written] = ["reader", "writer"].map(|token| {
        let plan = review.run(token, "plan --json -f new.toml").out;
        serde_json::from_str::<driver_protocol::Plan>(&plan).unwrap()
    });
    assert_eq!(read.not_checked, ["the secret for A of group `web`"]);
    assert!(written.not_checked.is_empty());
    assert!(read.is_shown_as(&written));
    fs::remove_file(review.world.dir().join("known")).unwrap();
    let refused = review.run("reader", "plan -f new.toml").err;
    assert!(refused.contains("file:known for KNOWN cannot be read"), "{refused}");
}
