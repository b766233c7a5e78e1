//! Deploys to a server by several people, to staging and from CI.

use std::fs;

use super::support::{Checkout, assert_has, lines};
use crate::{
    cli::guides::blocks,
    ssh::support::Rig,
    support::world::{code, ended, kill, until_true},
};

const CI: &str = include_str!("../../../../../docs/guides/deploy-from-ci.md");
const STAGING: &str = include_str!("../../../../../docs/guides/staging.md");
const COMMIT: &str = "git add -A && git -c user.name=a -c user.email=a@a.invalid commit -qm change";

/// Deploys a project as `init` writes it. Its programs note their values on the host.
fn deployed(rig: &Rig) -> Checkout {
    let ada = Checkout::new(rig, "ada");
    let notes = rig.home(1).display().to_string();
    ada.write("Procfile", "web: sh app.sh web $PORT\nrelease: sh app.sh release\n");
    ada.write("app.sh", &format!(
        "echo $(cat app/version) $MODE $API_TOKEN $MAIL_PASSWORD >> {notes}/$1
         while [ -e {notes}/wait ]; do sleep 0.1; done
         [ $1 = release ] || {{ [ $API_TOKEN != mistyped ] && exec busybox httpd -f -p 127.0.0.1:$2; }}"
    ));
    ada.write(".env", "MODE=live\nAPI_TOKEN=first-token\nMAIL_PASSWORD=for-${MODE}-mail\n");
    ada.write(".gitignore", "*.env\n");
    ada.expect(0, &format!("levelhead init --host {} --domain shop.example.com", Rig::target(1)));
    let file = fs::read_to_string(ada.path("cluster.toml")).unwrap();
    let file = file.replace("kind = \"ssh\"", &format!("kind = \"ssh\"\n{}", rig.options()));
    ada.write(
        "cluster.toml",
        &file.replace("\"5s\"", "\"0s\"").replace("domains =", "tls = false\ndomains ="),
    );
    ada.expect(0, &format!("git init -q && {COMMIT} && levelhead up --yes"));
    ada
}

fn last(rig: &Rig, name: &str) -> String {
    lines(rig, 1, name).pop().unwrap_or_default()
}

#[test]
fn a_secret_belongs_to_its_release_and_ci_keeps_the_servers_values() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = deployed(&rig);
    ada.expect(72, "levelhead env set API_TOKEN=mistyped --yes");
    assert_eq!(last(&rig, "web"), "1 live mistyped for-live-mail");
    kill(ada.driver_pid().unwrap());
    until_true("the driver is gone", || ada.driver_pid().is_none());
    ada.expect(0, "levelhead driver -d && levelhead restart web --yes --detach");
    until_true("the old node starts", || last(&rig, "web") == "1 live first-token for-live-mail");

    let ci = ada.copy_for("ci");
    ci.write("app/version", "3");
    let variables = format!(
        "DEPLOY_KEY=$(cat {}) KNOWN_HOSTS=$(cat {})",
        rig.identity_file().display(),
        rig.known_hosts().display()
    );
    let job = blocks(CI, "sh file=deploy.sh")[0];
    ci.expect(0, &format!("set -e; rm .env; {variables}\n{job}"));
    assert_eq!(last(&rig, "web"), "3 live first-token for-live-mail");
    ada.write("app/version", "3");
    ada.expect(0, "levelhead plan --detailed-exitcode");

    ada.write("app/version", "4");
    ada.expect(
        0,
        "levelhead up --yes && levelhead env set API_TOKEN=second-token --yes && levelhead rollback --yes",
    );
    assert_eq!(last(&rig, "web"), "3 live second-token for-live-mail");
    ada.expect(0, "levelhead down --yes");
}

#[test]
fn staging_gets_its_own_values_and_names_those_of_production() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = deployed(&rig);
    let deploy = "levelhead up -d --yes --overlay staging.toml --env-file staging.env";
    ada.write("staging.toml", &format!("run = 'shop-staging'\n{}", blocks(STAGING, "toml")[0]));
    ada.write("staging.env", "MODE=test\nAPI_TOKEN=staging-token\n");
    assert_has(
        &ada.expect(71, deploy).err,
        &["takes MAIL_PASSWORD from .env", "--allow borrowed-secrets"],
    );
    let search = format!("grep -rl staging-token {} || true", rig.home(1).display());
    assert_eq!(rig.on_host(1, &search).trim(), "", "a refused deploy has sent its values");
    let up = ada.expect(0, &format!("{deploy} --allow borrowed-secrets"));
    assert_has(&up.err, &["deployed release 1"]);
    assert_eq!(last(&rig, "release"), "1 test staging-token for-live-mail");
    ada.expect(0, "rm .env staging.env; levelhead plan --overlay staging.toml --detailed-exitcode");
    ada.expect(0, "levelhead down --yes --overlay staging.toml && levelhead down --yes");
}

#[test]
fn a_deploy_that_has_waited_does_not_replace_a_newer_commit() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = deployed(&rig);
    ada.expect(0, &format!("echo older > app/version && {COMMIT}"));
    let bob = ada.copy_for("bob");
    fs::write(rig.home(1).join("wait"), "").unwrap();
    bob.expect(0, &format!("echo newer > app/version && {COMMIT} && levelhead up --yes --detach"));
    until_true("the migration runs", || last(&rig, "release").starts_with("newer"));
    let mut older = ada.shell("exec levelhead up --yes 2> ../errors").spawn().unwrap();
    let errors = || fs::read_to_string(ada.path("../errors")).unwrap_or_default();
    until_true("it waits", || errors().contains("waiting: release 2 by bob@hub"));
    fs::remove_file(rig.home(1).join("wait")).unwrap();
    assert_eq!(code(ended(&mut older)), 71, "{}", errors());
    assert_has(&errors(), &["the newer commit"]);
    ada.expect(0, "levelhead wait && levelhead down --yes");
    assert!(last(&rig, "web").starts_with("newer"));
}
