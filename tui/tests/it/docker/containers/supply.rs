//! Supply-chain checks, with a real registry and real cosign.

use std::fs;

use serde_json::{Value, json};

use super::support::{down, write};
use crate::{
    docker::support::fleet::Fleet,
    etcd::cluster::tool,
    support::{
        registry,
        world::{free_port, kill, until, until_true},
    },
};

const PAGE: &str = include_str!("../../../../../docs/concepts/supply-chain.md");
const FLAGS: &str = "--yes --use-signing-config=false --tlog-upload=false";

/// A run, a registry, and the key pairs `cosign` and `other`.
struct Rig {
    fleet: Fleet,
    port: u16,
    server: i32,
    /// The images that the engine may have pulled.
    pushed: Vec<String>,
}

impl Rig {
    fn new() -> Option<Self> {
        if std::env::var_os("DOCKER_HOST").is_some() {
            crate::skip::because(
                "DOCKER_HOST is set, so the engine may not reach a local registry",
            );
            return None;
        }
        let mut fleet = Fleet::new("").filter(|_| registry::is_installed())?;
        let port = free_port();
        let (dir, cosign) = (fleet.world.dir().display().to_string(), tool("cosign"));
        let path = std::env::var("PATH").unwrap();
        // With the registry as its proxy, cosign can reach nothing beyond loopback.
        let proxies =
            ["HTTPS_PROXY", "HTTP_PROXY"].map(|it| format!("{it}=http://127.0.0.1:{port}"));
        let settings = [
            "env".to_owned(),
            format!("PATH={}:{path}", cosign.parent().unwrap().display()),
            format!("TUF_ROOT={dir}/tuf"),
            format!("DOCKER_CONFIG={dir}"),
            "COSIGN_PASSWORD=".to_owned(),
            "NO_PROXY=localhost".to_owned(),
        ];
        fleet.world.run_under(settings.into_iter().chain(proxies).collect());
        let server = registry::run(fleet.world.program("sh"), &format!("serve {dir} {port}"));
        let rig = Self { fleet, port, server: server.parse().unwrap(), pushed: Vec::new() };
        rig.sh("cosign generate-key-pair; cosign generate-key-pair --output-key-prefix other");
        Some(rig)
    }

    fn sh(&self, script: &str) {
        let mut sh = self.fleet.world.program("sh");
        let done = sh.current_dir(self.fleet.world.dir()).args(["-ec", script]).output().unwrap();
        assert!(done.status.success(), "{script}: {done:?}");
    }

    fn tag(&self) -> String {
        format!("127.0.0.1:{}/app:1", self.port)
    }

    /// Moves the tag to a new image, and returns the name with its digest.
    fn push(&mut self, text: &str) -> String {
        // Tests share the engine, so one that ends must not remove an image with another's id.
        let words = format!("push {} {}-{text}", self.port, self.fleet.world.uuid());
        let digest = registry::run(self.fleet.world.program("sh"), &words);
        self.pushed.push(format!("127.0.0.1:{}/app@{digest}", self.port));
        self.pushed.last().unwrap().clone()
    }

    fn sign(&self, key: &str, more: &str, image: &str) {
        self.sh(&format!("cosign sign {FLAGS} --key {key}.key {more} {image}"));
    }

    fn save(&self, name: &str, content: &Value) {
        fs::write(self.fleet.world.dir().join(name), content.to_string()).unwrap();
    }

    fn attest(&self, kind: &str, predicate: &Value, image: &str) {
        self.save("predicate.json", predicate);
        let what = format!("--type {kind} --predicate predicate.json");
        self.sh(&format!("cosign attest {FLAGS} --key cosign.key {what} {image}"));
    }

    /// Runs a command that must be refused for the reason `why`.
    #[track_caller]
    fn refused(&self, words: &[&str], why: &str) {
        let done = self.fleet.world.expect(71, words);
        assert!(done.err.contains(why) || done.out.contains(why), "{why}: {done:?}");
    }

    fn until_event(&self, parts: &[&str]) {
        until_true(&format!("an event has {parts:?}"), || {
            let has = |event: &Value| parts.iter().all(|part| event.to_string().contains(part));
            self.fleet.world.events().iter().any(has)
        });
    }
}

impl Drop for Rig {
    fn drop(&mut self) {
        drop(self.fleet.world.run(&["down", "FILE", "--yes"]));
        kill(self.server);
        for name in [self.tag()].iter().chain(&self.pushed) {
            let (options, login) = (None::<bollard::query_parameters::RemoveImageOptions>, None);
            // Most were never pulled.
            drop(self.fleet.ask(self.fleet.docker.remove_image(name, options, login)));
        }
    }
}

fn group(name: &str, image: &str, more: &str) -> String {
    format!(
        "[group.{name}]\nshape.image = '{image}'\nboot.command = '/busybox sleep 3600'\n\
         boot.init = true\nboot.networks = ['none']\nboot.settle = '50ms'\n{more}\n"
    )
}

fn trusting(keys: &str) -> String {
    format!("[supply.signature]\nkeys = [{keys}]\ntransparency_log = false\n")
}

fn block(language: &str) -> &'static str {
    PAGE.split_once(&format!("```{language}\n")).unwrap().1.split_once("```").unwrap().0
}

#[test]
fn only_a_signature_of_a_trusted_key_allows_an_image() {
    let Some(mut rig) = Rig::new() else { return };
    let names = ["attested", "current", "older", "unsigned", "wrong"];
    let images = names.map(|name| rig.push(name));
    let [attested, current, older, _unsigned, wrong] = &images;
    rig.attest("vuln", &json!({"matches": []}), attested);
    rig.sign("cosign", "", current);
    rig.sign("cosign", "--new-bundle-format=false", older);
    // An attestation in the newer format hides that signature from a plain `cosign verify`.
    rig.attest("vuln", &json!({"matches": []}), older);
    rig.sign("other", "", wrong);
    let world = &rig.fleet.world;
    let groups: String = names.iter().zip(&images).map(|(name, it)| group(name, it, "")).collect();
    write(world, &(groups + &trusting("'cosign.pub'")));
    let found: Value =
        serde_json::from_str(&world.expect(71, &["supply", "verify", "--json"]).out).unwrap();
    let passed: Vec<_> =
        (0..5).map(|n| found["images"][n]["findings"][0]["passed"] == true).collect();
    assert_eq!(passed, [false, true, true, false, false], "{found}");
    rig.refused(&["up", "--yes"], "attestations, but no signature");
    assert!(rig.fleet.nodes().is_empty());

    let scanned = "[supply.vulnerabilities]\nmax_severity = 'critical'\n";
    write(world, &(group("web", attested, "") + &trusting("'cosign.pub'") + scanned));
    rig.refused(&["supply", "verify"], "not scanned (the report is empty or malformed)");

    rig.sh("cp cosign.pub copy.pub");
    let both = trusting("'cosign.pub', 'copy.pub'") + "threshold = 2\n";
    write(world, &(group("web", current, "") + &both));
    rig.refused(&["plan"], "1 of 2 required signatures");
    let mut bare = std::process::Command::new(env!("CARGO_BIN_EXE_levelhead"));
    bare.current_dir(world.dir()).env("PATH", world.dir()).arg("--state-dir").arg(world.state());
    let done = bare.args(["up", "--yes"]).output().unwrap();
    let is_explained =
        String::from_utf8_lossy(&done.stderr).contains("`cosign` is not on the PATH");
    assert!(done.status.code() == Some(71) && is_explained, "{done:?}");

    write(world, &(group("web", current, "") + &trusting("'cosign.key'") + "[supply.sbom]\n"));
    rig.refused(&["supply", "verify"], "this is a private key");
    rig.refused(&["supply", "verify"], "sbom not checked");

    write(world, &(group("web", &rig.tag(), "") + "[supply]\nimages = 'digests'\n"));
    rig.refused(&["plan"], "allows no tag");
}

#[test]
fn the_example_binds_its_evidence_and_checks_the_locked_digest() {
    let Some(mut rig) = Rig::new() else { return };
    let image = rig.push("one");
    let scan = |id: &str, ago: i64| {
        let at = (jiff::Timestamp::now() - jiff::SignedDuration::from_mins(ago)).to_string();
        let found = json!([{"VulnerabilityID": id, "Severity": "CRITICAL"}]);
        let result = json!({"Results": [{"Target": "app", "Vulnerabilities": found}]});
        json!({"scanner": {"result": result}, "metadata": {"scanFinishedOn": at}})
    };
    rig.save("scan.json", &scan("CVE-2024-3094", 2));
    rig.save("sbom.json", &json!({"spdxVersion": "SPDX-2.3", "packages": [{"name": "busybox"}]}));
    let run = json!({"builder": {"id": "https://ci.example.com/builder@v1"}});
    let definition = json!({"buildType": "test", "externalParameters": {}});
    rig.save("provenance.json", &json!({"buildDefinition": definition, "runDetails": run}));
    rig.sh(&format!("IMAGE={image}\n{}", block("sh")));
    let policy = block("toml").split_once("\n\n").unwrap().1;
    let world = &rig.fleet.world;
    write(world, &(group("web", &rig.tag(), "") + policy));

    let hash = world.json(&["plan"])["hash"].as_str().unwrap().to_owned();
    rig.attest("vuln", &scan("CVE-2024-3094", 1), &image);
    world.expect(70, &["up", "--confirm", &hash]);
    let said = format!("{:?}", world.expect(0, &["up", "--yes"]));
    assert!(said.contains("signed by cosign.pub; spdx SBOM") && said.contains("liblzma"), "{said}");
    let digest = image.split_once('@').unwrap().1;
    rig.until_event(&["for plan", digest, "is allowed"]);
    rig.until_event(&["before starting a node", digest, "is allowed"]);

    // The tag moves to an unsigned image, but new nodes get the locked one.
    rig.push("two");
    let before = rig.fleet.ids();
    let grown = rig.fleet.world.expect(0, &["scale", "web=2", "--dry-run"]);
    assert!(format!("{grown:?}").contains(digest), "{grown:?}");
    rig.fleet.world.drive();
    rig.until_event(&["at the driver's start", "is allowed"]);
    until_true("explain shows the verdict", || {
        rig.fleet
            .world
            .expect(0, &["explain", "web-0"])
            .out
            .contains("passed the checks of signature")
    });
    rig.attest("vuln", &scan("CVE-2030-1", 0), &image);
    rig.refused(&["restart", "web", "--yes"], "CVE-2030-1 (critical)");
    rig.until_event(&["for a refused plan", "CVE-2030-1"]);
    until_true("status shows the refusal", || {
        rig.fleet.world.status()["supply"].to_string().contains("CVE-2030-1")
    });
    assert!(rig.fleet.world.expect(0, &["metrics"]).out.contains("\nlevelhead_images_refused 1\n"));
    assert_eq!(rig.fleet.ids(), before);
    down(&rig.fleet);
}

#[test]
fn a_revoked_key_holds_recovery_repair_and_rollback_and_stops_nothing() {
    let Some(mut rig) = Rig::new() else { return };
    let (old, new) = (rig.push("old"), rig.push("new"));
    rig.sign("cosign", "", &old);
    rig.sign("other", "", &new);
    let policy = trusting("'cosign.pub', 'other.pub'");
    let file = |image: &str, more: &str| {
        let rolling = "count = 3\npolicy.update = { max_surge = 0, max_unavailable = 1 }\n";
        group("web", image, &format!("{rolling}{more}")) + &policy
    };
    write(&rig.fleet.world, &file(&old, ""));
    rig.fleet.world.expect(0, &["up", "--yes"]);
    let first = rig.fleet.ids();

    // The new revision never becomes ready, so its update is open when the driver is killed.
    write(&rig.fleet.world, &file(&new, "").replace("'50ms'", "'4m'"));
    rig.fleet.world.drive();
    rig.until_event(&["before starting a node", &new, "is allowed"]);
    let during = until("one node runs the new image", || {
        let running = rig.fleet.nodes().into_values().flatten().filter(|it| it.runs);
        let ids: Vec<_> = running.map(|it| it.id).collect();
        (ids.len() == 3 && !ids.iter().eq(first.values())).then_some(ids)
    });
    rig.fleet.world.stop_drivers();
    rig.sh("mv other.pub other.revoked");
    rig.fleet.world.drive();
    rig.until_event(&["update.stalled", "is refused"]);
    let world = &rig.fleet.world;
    assert!(world.status()["drift"].to_string().contains("is refused by [supply]"));
    assert_eq!(world.status()["supply"][0]["findings"][0]["passed"], false);
    assert!(rig.fleet.ids().values().eq(&during));

    rig.sh("mv cosign.pub cosign.revoked");
    rig.refused(&["rollback", "web", "--yes"], "cannot read the file");
    let last = rig.fleet.ids();
    rig.fleet.ask(crate::docker::engine::remove(&rig.fleet.docker, &last["web-1"]));
    rig.until_event(&["web-1", "effect.refused", "is refused"]);
    let scaled = world.run(&["scale", "web=1", "--yes", "--timeout", "2s"]);
    assert_ne!(scaled.code, 71, "{scaled:?}");
    until_true("one node is left", || rig.fleet.nodes().len() == 1);
    assert_eq!(rig.fleet.ids()["web-0"], last["web-0"]);
    down(&rig.fleet);
}

#[test]
fn an_automatic_rollback_waits_for_its_image_to_pass() {
    let Some(mut rig) = Rig::new() else { return };
    let (old, new) = (rig.push("old"), rig.push("new"));
    rig.sign("cosign", "", &old);
    rig.sign("other", "", &new);
    let update = "policy.update = { max_surge = 0, max_unavailable = 1, on_failure = 'rollback' }";
    let file = |image| group("web", image, update) + &trusting("'cosign.pub', 'other.pub'");
    let world = &rig.fleet.world;
    write(world, &file(&old));
    world.expect(0, &["up", "--yes"]);
    rig.sh("mv cosign.pub cosign.revoked");
    write(world, &file(&new).replace("sleep 3600", "false").replace("'50ms'", "'20s'"));
    world.expect(72, &["up", "--yes"]);
    rig.until_event(&["update.stalled", &old, "is refused"]);

    rig.sh("mv cosign.revoked cosign.pub");
    rig.fleet.world.drive();
    let world = &rig.fleet.world;
    world.run(&["release", "web", "--yes"]);
    until_true("web-0 runs again", || {
        world.run(&["exec", "web-0", "--", "/busybox", "true"]).code == 0
    });
    assert_eq!(
        world.expect(0, &["exec", "web-0", "--", "/busybox", "cat", "/index.html"]).out,
        format!("{}-old", world.uuid())
    );
    down(&rig.fleet);
}

#[test]
fn a_recovered_restart_stops_no_node_until_its_image_passes() {
    let Some(mut rig) = Rig::new() else { return };
    let image = rig.push("one");
    rig.sign("cosign", "", &image);
    let file = group("web", &image, "count = 2").replace("'50ms'", "'6s'");
    write(&rig.fleet.world, &(file + &trusting("'cosign.pub'")));
    rig.fleet.world.drive();
    rig.fleet.world.until_state("converged");
    let stops = |rig: &Rig| {
        let steps = rig.fleet.world.json(&["trace", "web"])["steps"].take();
        steps.as_array().unwrap().iter().filter(|it| it["action"] == "CancelBootstrap").count()
    };

    // The driver ends while web-0 settles, before it is the turn of web-1.
    rig.fleet.world.expect(0, &["restart", "web", "--yes", "--detach"]);
    until_true("web-0 starts again", || {
        rig.fleet.world.status()["nodes"][0]["stage"] == "bootstrap-running"
    });
    rig.fleet.world.stop_drivers();
    rig.sh("mv cosign.pub cosign.revoked");
    rig.fleet.world.drive();
    rig.until_event(&["before restarting nodes", "is refused"]);
    until_true("both are ready", || rig.fleet.world.status()["ready"] == 2);
    let refusals = |rig: &Rig| {
        let events = rig.fleet.world.events();
        let is_refusal = |it: &&Value| {
            ["before restarting", "is refused"].iter().all(|part| it.to_string().contains(part))
        };
        events.iter().filter(is_refusal).map(|it| it["count"].as_u64().unwrap()).sum::<u64>()
    };
    let seen = refusals(&rig);
    until_true("the image is checked again", || refusals(&rig) > seen);
    assert_eq!((stops(&rig), &rig.fleet.world.status()["ready"]), (1, &json!(2)));

    rig.sh("mv cosign.revoked cosign.pub");
    rig.fleet.world.until_state("converged");
    assert_eq!(stops(&rig), 2);
    down(&rig.fleet);
}
