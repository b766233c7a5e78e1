//! The variables that a run on a server owns, with checkouts that know less than it does.

use std::fs;

use super::support::{Checkout, assert_has};
use crate::{
    ssh::support::Rig,
    support::world::{kill, until_true},
};

/// Its node fails with a bad secret or a bad version. Its setup builds the secret into a file.
const APP: &str = r#"
[group.web]
provider = "own"
boot.source = "app"
boot.env_file = ".env"
boot.setup = ["sh", "-c", "printenv API_TOKEN >built; echo $COLOUR >colour"]
boot.setup_env = "*"
boot.command = ["sh", "-c", "case $API_TOKEN$(cat version) in *bad*) exit 3 ;; esac; exec sleep 600"]
policy.restart.initial = "10ms"
policy.update = { max_surge = 1, observation = "1s" }
"#;

fn deployed(rig: &Rig) -> Checkout {
    let ada = Checkout::new(rig, "ada");
    ada.declare(rig, Some(1), APP);
    ada.write(".env", "API_TOKEN=first-7f3a\nMODE=live\n");
    ada.expect(0, "levelhead up -d --yes");
    ada
}

/// A variable of the node's process.
fn value(checkout: &Checkout, name: &str) -> Option<String> {
    let pid = *checkout.nodes().get("web-0")?.first()?;
    let all = fs::read_to_string(format!("/proc/{pid}/environ")).ok()?;
    all.split('\0').find_map(|entry| Some(entry.strip_prefix(name)?.strip_prefix('=')?.to_owned()))
}

#[track_caller]
fn assert_restarts_with(checkout: &Checkout, token: &str) {
    let old = checkout.nodes()["web-0"].clone();
    kill(old[0]);
    until_true(token, || {
        checkout.nodes().get("web-0").is_some_and(|new| *new != old)
            && value(checkout, "API_TOKEN").as_deref() == Some(token)
    });
    until_true("it is ready", || checkout.json("levelhead status")["nodes"][0]["ready"] == true);
}

#[test]
fn a_rotation_needs_no_code_and_outlasts_stale_checkouts_and_rollbacks() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = deployed(&rig);
    ada.expect(0, "echo 2 >app/version; levelhead up -d --yes");
    let bob = ada.copy_for("bob");
    let set = bob.expect(0, "rm -r app .env; echo second-9b2e | levelhead env set API_TOKEN --yes");
    assert_has(&set.err, &["The secret API_TOKEN gets a new value."]);
    assert_eq!(value(&ada, "API_TOKEN").unwrap(), "second-9b2e");
    assert_eq!(bob.expect(0, "levelhead exec web -- cat built").out, "second-9b2e\n");
    let shown = bob.expect(
        0,
        "levelhead env list; levelhead env list --json; levelhead history; levelhead status",
    );
    assert_has(&shown.out, &["MODE", "live", "env set API_TOKEN"]);
    assert_has(&shown.err, &["only one machine", "API_TOKEN"]);
    assert!(!format!("{set:?}{shown:?}").contains("second-9b2e"));
    let exported = bob.expect(0, "levelhead env export saved && cat saved && levelhead status");
    assert_has(&exported.out, &["second-9b2e"]);
    assert!(!exported.err.contains("only one machine"));

    assert_has(
        &ada.expect(0, "levelhead up -d --yes").err,
        &["differs from the run", "No changes"],
    );
    assert_eq!(
        bob.expect(0, "levelhead rollback --yes >&2 && levelhead exec web -- cat version").out,
        "1"
    );
    assert_eq!(value(&ada, "API_TOKEN").unwrap(), "second-9b2e");
    bob.expect(0, "levelhead env unset MODE --yes");
    ada.expect(0, "levelhead up -d --yes");
    assert_eq!(value(&ada, "MODE"), None);
    ada.expect(0, "levelhead env set COLOUR=red --yes");
    assert_eq!(ada.expect(0, "levelhead exec web -- cat colour").out, "red\n");
    assert_has(
        &ada.expect(0, "levelhead env export app/saved && levelhead plan").out,
        &["No changes"],
    );
    assert_has(
        &ada.expect(0, "levelhead rollback --to 1 --yes").err,
        &["later changes of `env` stay"],
    );
    assert_eq!(value(&ada, "MODE"), None);
    assert_eq!(value(&ada, "COLOUR").unwrap(), "red");
    assert_eq!(ada.expect(0, "levelhead exec web -- cat version").out, "1");

    // With the same code, only the variables can be meant, although deploys lie between.
    let plan = ada.expect(0, "levelhead rollback --to 1 --dry-run 2>&1").out;
    assert_has(&plan, &["without the later changes of `env`"]);
}

#[test]
fn old_nodes_keep_their_secret_after_a_bad_one_and_ci_deploys_a_fix() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = deployed(&rig);
    let plan = ada.copy_for("new").expect(0, "echo API_TOKEN=laptop-2a6b >.env; levelhead plan");
    assert_has(&plan.out, &["differs from the run in API_TOKEN", "No changes"]);
    let failed = ada.expect(72, "levelhead env set API_TOKEN=bad-5c1d --yes");
    assert_has(&failed.err, &["keeps its earlier values"]);
    assert_eq!(ada.json("levelhead status")["state"], "converged");
    assert_restarts_with(&ada, "first-7f3a");

    ada.declare(&rig, Some(1), &format!("{APP}boot.secret_env.MAIL = 'env:MAIL_PASSWORD'"));
    ada.write(".env", "API_TOKEN=first-7f3a\nMODE=live\nMAIL_PASSWORD=added-4d2c\n");
    ada.expect(0, "sed -i \"1i env_file = '.env'\" cluster.toml");
    ada.expect(72, "echo bad >app/version; levelhead up -d --yes");
    ada.copy_for("ci").expect(0, "rm .env; echo fix >app/version; levelhead up -d --yes");
    assert_eq!(value(&ada, "API_TOKEN").unwrap(), "first-7f3a");
    assert_eq!(value(&ada, "MAIL_PASSWORD").unwrap(), "added-4d2c");
}

#[test]
fn an_edit_of_the_env_file_is_refused_until_it_is_sent_or_allowed() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = deployed(&rig);
    ada.write(".env", "API_TOKEN=second-9b2e\nMODE=test\n");
    let refused = ada.expect(71, "levelhead up -d --yes").err;
    assert_has(&refused, &["env set API_TOKEN", "env set MODE=VALUE", "--allow changed-variable"]);
    assert!(!refused.contains("second-9b2e"), "{refused}");
    assert_has(&ada.expect(71, "levelhead plan --json 2>&1").out, &["\"changed-variable\""]);

    ada.expect(0, "echo second-9b2e | levelhead env set API_TOKEN --yes");
    assert!(!ada.expect(71, "levelhead up -d --yes").err.contains("API_TOKEN"));
    ada.expect(0, "levelhead up -d --yes --allow changed-variable");
    ada.expect(0, "echo 2 >app/version; levelhead up -d --yes");
    assert_eq!(value(&ada, "API_TOKEN").unwrap(), "second-9b2e");
    assert_eq!(value(&ada, "MODE").unwrap(), "live");
}

/// [`APP`] without its setup. Its token comes from a file, which `up` sends.
fn with_token_file() -> String {
    let web = APP.replace("boot.setup", "# boot.setup");
    web.replace("boot.env_file = \".env\"", "boot.secret_env.API_TOKEN = 'file:token'")
}

#[test]
fn old_nodes_keep_their_secret_if_the_deploy_of_a_new_one_fails() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = Checkout::new(&rig, "ada");
    ada.declare(&rig, Some(1), &with_token_file());
    for (token, exit) in [("first-7f3a", 0), ("bad-5c1d", 72)] {
        ada.write("token", token);
        ada.expect(exit, "levelhead up -d --yes");
    }
    kill(ada.driver_pid().unwrap());
    until_true("the driver is gone", || ada.driver_pid().is_none());
    ada.expect(0, "levelhead driver -d");
    assert_restarts_with(&ada, "first-7f3a");
}

#[test]
fn up_gives_a_changed_secret_to_the_nodes_on_a_server() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = Checkout::new(&rig, "ada");
    let web = with_token_file();
    ada.declare(&rig, Some(1), &(web.clone() + &web.replace("group.web", "group.worker")));
    for token in ["first-7f3a", "second-9b2e"] {
        ada.write("token", token);
        ada.expect(0, "levelhead up -d --yes");
    }
    assert_eq!(value(&ada, "API_TOKEN").unwrap(), "second-9b2e");

    let nodes = ada.nodes();
    ada.expect(0, "levelhead up -d --yes");
    assert_eq!(ada.nodes(), nodes);
    assert_restarts_with(&ada, "second-9b2e");
}

/// Two env files as `init --host` names them, and a value that only `boot.env` has.
fn seeded(rig: &Rig, more: &str) -> Checkout {
    let ada = Checkout::new(rig, "ada");
    declare_seeded(rig, &ada, more);
    ada.write(".env", "MODE=live\n");
    ada.write("cluster.env", "API_TOKEN=first-7f3a\nMAIL_PASSWORD=unused-4d2c\n");
    ada.expect(0, "levelhead up -d --yes");
    ada
}

fn declare_seeded(rig: &Rig, checkout: &Checkout, more: &str) {
    let files = "['.env', { path = 'cluster.env', required = false }]";
    let head = format!("env_file = {files}\ndriver.host = '10.77.0.11'");
    let web = APP.replace("\".env\"", files);
    checkout.write_file(&format!("{head}\n{}{web}{more}", rig.provider("own")));
}

#[test]
fn env_files_seed_the_run_once_and_then_add_only_what_the_file_requires() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = seeded(&rig, "boot.env.SHOWN = '${MODE}-${DEBUG:-off}'\n");
    let bob = ada.copy_for("bob");
    bob.write(".env", "MODE=dev\nDEBUG=on\nAPI_TOKEN=laptop-2a6b\nREGION=eu\n");
    let up = bob.expect(0, "rm cluster.env; cp .env b.env; MODE=shell levelhead up -d --yes");
    assert_has(&up.err, &["differs from the run in API_TOKEN, DEBUG, MODE, REGION", "No changes"]);
    assert_has(&up.err, &["ignores that of your shell"]);
    bob.expect(0, "levelhead up -d --yes --env-file b.env");
    assert_eq!(value(&ada, "API_TOKEN").unwrap(), "first-7f3a");
    assert_eq!(value(&ada, "MODE").unwrap(), "live");

    declare_seeded(&rig, &bob, "boot.env.SHOWN = '${REGION}-${DEBUG:-off}'\n");
    bob.expect(0, "levelhead up -d --yes --reset-inputs");
    assert_eq!(value(&ada, "SHOWN").unwrap(), "eu-off");
    assert_eq!(value(&ada, "API_TOKEN").unwrap(), "first-7f3a");
    assert_eq!(value(&ada, "DEBUG"), None);

    let down = bob.expect(0, "levelhead down --volumes --dry-run");
    assert_has(&down.out, &["API_TOKEN, MAIL_PASSWORD, which an env file may no longer have"]);
}

#[test]
fn env_set_wins_over_the_file_until_it_is_undone() {
    let Some(rig) = Rig::start(1) else { return };
    let more = "boot.ports = ['http']\nboot.env.DATABASE_URL = 'db://{service:web}'\n\
                policy.probes.readiness.exec = ['true']\n[service.web]";
    let ada = seeded(&rig, more);
    let managed = "postgres://app:managed-8a4f@db.test/shop";
    let set = ada.expect(0, &format!("levelhead env set DATABASE_URL={managed} --yes"));
    assert_has(&set.err, &["overrides boot.env.DATABASE_URL in web"]);
    assert!(!set.err.contains("managed-8a4f"), "{set:?}");
    assert_has(&ada.expect(0, "levelhead plan").out, &["No changes"]);

    ada.expect(0, "levelhead env set API_TOKEN=second-9b2e --yes");
    ada.expect(0, "echo 2 >app/version; levelhead up -d --yes");
    ada.expect(0, "levelhead rollback --env --yes");
    assert_eq!(value(&ada, "API_TOKEN").unwrap(), "first-7f3a");
    assert_eq!(value(&ada, "DATABASE_URL").unwrap(), managed);

    ada.expect(0, "levelhead rollback --env --yes");
    assert!(value(&ada, "DATABASE_URL").unwrap().starts_with("db://127.0.0.1:"));
    assert_has(&ada.expect(0, "levelhead plan").out, &["No changes"]);
    assert_has(&ada.expect(71, "levelhead rollback --env --yes").err, &["no change of `env`"]);
}

#[test]
fn a_group_that_a_rollback_brings_back_follows_env_set() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = seeded(&rig, "boot.env = { DB_HOST = 'old', QUEUE = 'old' }\n");
    ada.expect(0, "sed -i 's/group.web/group.app/; s/, QUEUE = .old.//' cluster.toml");
    ada.expect(0, "levelhead up -d --yes && levelhead env set DB_HOST=new --yes");

    let rollback = ada.expect(0, "levelhead rollback --yes");
    assert_has(&rollback.err, &["Repeat `env set` for the others."]);
    assert_eq!(value(&ada, "DB_HOST").unwrap(), "new");

    ada.expect(0, "levelhead env set QUEUE=new --yes");
    assert_eq!(value(&ada, "QUEUE").unwrap(), "new");
    ada.expect(0, "levelhead rollback --env --yes");
    assert_eq!(value(&ada, "QUEUE").unwrap(), "old");
}

#[test]
fn an_env_set_that_is_lost_with_a_failed_deploy_is_not_called_deployed() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = seeded(&rig, "");
    ada.expect(0, r#"sed -i 's/"1s"/"1h", progress_deadline = "2h"/' cluster.toml"#);
    ada.expect(0, "levelhead up -d --yes && levelhead env set MODE=other --yes --detach");
    ada.expect(72, "echo bad >app/version; levelhead up -d --yes");

    let history = ada.json("levelhead history");
    let releases = history["releases"].as_array().unwrap();
    let serving = releases.iter().find(|release| release["serving"] == true).unwrap();
    assert_eq!(value(&ada, "MODE").unwrap(), "live");
    assert_eq!(serving["number"], 1, "{history}");
    assert_eq!(releases[1]["result"], "superseded", "{history}");
}

#[test]
fn a_new_run_takes_all_its_values_from_an_export() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = seeded(&rig, "boot.env.DB_HOST = 'old'\n");
    ada.expect(0, "levelhead env set API_TOKEN=second-9b2e DB_HOST=new --yes");
    ada.expect(0, "levelhead env unset MAIL_PASSWORD --yes && levelhead env export ../saved");
    ada.expect(0, "levelhead down --volumes --yes && cp ../saved .env");

    // The second deploy reads the outdated cluster.env again.
    ada.expect(0, "levelhead up -d --yes");
    assert_has(&ada.expect(0, "levelhead up -d --yes").err, &["No changes"]);
    assert_eq!(value(&ada, "API_TOKEN").unwrap(), "second-9b2e");
    assert_eq!(value(&ada, "DB_HOST").unwrap(), "new");
    assert_eq!(value(&ada, "MAIL_PASSWORD"), None);
}

#[test]
fn a_late_job_with_a_shallow_clone_cannot_ship_an_older_commit() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = Checkout::new(&rig, "ada");
    ada.declare(&rig, Some(1), APP);
    ada.write(".env", "API_TOKEN=first-7f3a\n");
    ada.expect(
        0,
        "git init -q; for n in 1 2; do echo $n >app/version; git add -A; \
         GIT_COMMITTER_DATE=2020-01-0${n}T00:00:00Z git -c user.name=a -c user.email=a@a.invalid commit -qm $n; \
         git clone -q --depth 1 file://$PWD ../job$n; done",
    );
    ada.expect(0, "cd ../job1 && levelhead up -d --yes");
    assert!(!ada.expect(0, "cd ../job2 && levelhead up -d --yes").err.contains("behind"));
    let commit = value(&ada, "LEVELHEAD_COMMIT").unwrap();
    assert!(ada.expect(0, "git rev-parse HEAD").out.starts_with(&commit), "{commit}");
    assert_has(
        &ada.expect(71, "cd ../job1 && levelhead up -d --yes").err,
        &["newer commit", "--allow newer-release"],
    );
    ada.expect(0, "cd ../job1 && levelhead up -d --yes --allow newer-release");
}

#[test]
fn env_set_keeps_the_probes_and_returns_once_a_new_login_counts() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = Checkout::new(&rig, "ada");
    let site = "[ingress]
                http = 8080
                [service.web]
                domains = ['shop.test']
                tls = false
                basic_auth = 'env:SITE_PASSWORD'
                [group.web]
                provider = 'own'
                boot.source = 'app'
                boot.env_file = '.env'
                boot.ports = ['http']
                boot.command = 'busybox httpd -f -p 127.0.0.1:{port}'
                policy.probes.startup = { http = '/absent', statuses = [404] }
                policy.update.observation = '1s'";
    ada.write_file(&format!(
        "env_file = '.env'\ndriver.host = '10.77.0.11'\n{}{site}",
        rig.provider("own")
    ));
    ada.write(".env", "SITE_PASSWORD=team:first-7f3a\n");
    ada.expect(
        0,
        "levelhead up -d --yes && levelhead env set MODE=live SITE_PASSWORD=team:second-9b2e --yes",
    );
    let get = "curl -sf --noproxy '*' -H 'Host: shop.test' 10.77.0.11:8080/version -u team";
    ada.expect(22, &format!("{get}:first-7f3a"));
    ada.expect(0, &format!("{get}:second-9b2e"));
}

#[test]
fn a_secret_stays_hidden_and_a_rotation_does_not_spread_it() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = Checkout::new(&rig, "ada");
    let file = |more: &str| {
        let head = "env_file = ['.env', 'gate.env']\ndriver.host = '10.77.0.11'";
        ada.write_file(&format!("{head}\n{}{APP}{more}", rig.provider("own")));
    };
    file("boot.secret_env.CODE = 'env:DOOR'");
    ada.write(".env", "API_TOKEN=first-7f3a\nDOOR=open-6c0d\nSITE_LOGIN=team:open-6c0d\n");
    ada.write("gate.env", "GATE_PASSWORD=first-3b1e\n");
    ada.expect(0, "levelhead up -d --yes && levelhead env set GATE_PASSWORD=second-8a4f --yes");
    file("");
    let shown = ada.expect(0, "levelhead up -d --yes && levelhead env list");
    assert!(!format!("{shown:?}").contains("open-6c0d"), "{shown:?}");
    assert_eq!(value(&ada, "DOOR").unwrap(), "open-6c0d");
    assert_eq!(value(&ada, "GATE_PASSWORD"), None);
}

#[test]
fn commands_warn_of_a_rotation_that_waits_with_a_canary() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = Checkout::new(&rig, "ada");
    ada.declare(&rig, Some(1), &(APP.replace("max_surge", "canary = 1, max_surge") + "count = 2"));
    ada.write(".env", "API_TOKEN=first-7f3a\n");
    ada.expect(0, "levelhead up -d --yes");
    ada.expect(72, "echo 2 >app/version; levelhead up -d --yes");
    ada.expect(72, "levelhead env set API_TOKEN=second-9b2e --yes");
    let exported = ada.expect(0, "levelhead env export saved && cat saved");
    assert_has(&exported.err, &["API_TOKEN has not finished"]);
    assert_has(&exported.out, &["first-7f3a", "second-9b2e"]);
    assert_has(&ada.expect(0, "levelhead rollback --yes").err, &["undoes the unfinished change"]);
}

#[test]
fn the_secret_of_a_failed_migration_does_not_reach_the_next_deploy() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = Checkout::new(&rig, "ada");
    let migration = "after.migrate = 'completed'
                     [group.migrate]
                     provider = 'own'
                     boot.source = 'app'
                     boot.env_file = '.env'
                     boot.command = ['sh', '-c', '! printenv API_TOKEN | grep -q bad']
                     kind = 'job'
                     policy.restart.attempts = 1";
    let both = format!("{APP}{migration}").replace("'.env'", "\".env\"");
    let from_file = "boot.secret_env.API_TOKEN = 'file:token'";
    ada.declare(&rig, Some(1), &both.replace("boot.env_file = \".env\"", from_file));
    ada.write("token", "first-7f3a");
    ada.expect(0, "levelhead up -d --yes");
    let bob = ada.copy_for("bob");
    ada.expect(72, "echo bad-5c1d >token; echo 2 >app/version; levelhead up -d --yes");
    bob.expect(0, "rm token; echo 3 >app/version; levelhead up -d --yes");
    assert_eq!(value(&ada, "API_TOKEN").unwrap(), "first-7f3a");

    let eve = bob.copy_for("eve");
    eve.write("token", "dev-9b2e");
    assert_has(
        &eve.expect(71, "levelhead up --yes").err,
        &["file:token", "--allow replaced-secret"],
    );
    eve.expect(0, "echo 4 >app/version; levelhead up --yes --allow changed-variable");
    assert_eq!(value(&ada, "API_TOKEN").unwrap(), "first-7f3a");
}
