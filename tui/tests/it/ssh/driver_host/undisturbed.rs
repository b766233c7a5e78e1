//! The things that a change of secrets leaves alone, and those that `down` names before it deletes them.

use std::{fs, process::Stdio};

use super::support::{Checkout, assert_has};
use crate::{
    ssh::support::Rig,
    support::world::{code, ended, until_true},
};

/// Its setup fails for a bad version, and counts its runs in the login's home.
const APP: &str = r#"
[group.web]
provider = "own"
boot.source = "app"
boot.env_file = ".env"
boot.setup = ["sh", "-c", "echo >>~/setups; ! grep -q bad version"]
boot.setup_env = "*"
boot.command = ["sleep", "600"]
policy.update.observation = "0s"
"#;

fn declared(rig: &Rig) -> Checkout {
    let ada = Checkout::new(rig, "ada");
    ada.declare(rig, Some(1), APP);
    ada.write(".env", "API_TOKEN=first-7f3a\n");
    ada
}

#[test]
fn new_secrets_of_nodes_neither_restart_the_driver_nor_end_a_command() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = declared(&rig);
    ada.expect(0, "levelhead up -d --yes");
    let import = "exec levelhead run web -- sh -c 'echo begun; until [ -e ~/go ]; do sleep 0.1; done' >import";
    let mut import = ada.shell(import).stderr(Stdio::null()).spawn().unwrap();
    until_true("the import has begun", || {
        fs::read_to_string(ada.path("import")).is_ok_and(|printed| printed.contains("begun"))
    });

    // The run takes a variable that its file newly requires.
    let add = |name: &str, value: &str| {
        format!(
            "echo {name}={value} >>.env; echo \"boot.env.{name} = '\\${{{name}}}'\" >>cluster.toml"
        )
    };
    ada.expect(0, "sed -i \"1i env_file = '.env'\" cluster.toml");
    let (pay, sms) = (add("PAY_TOKEN", "pay-5c1d"), add("SMS_TOKEN", "sms-4e8a"));
    for (exit, line) in [
        (0, "echo mail-9b2e | levelhead env set MAIL_TOKEN --yes"),
        (0, "echo 2 >app/version; levelhead up -d --yes"),
        // The server keeps the secret of the failed deploy, so the fix brings no new set.
        (71, format!("{pay}; echo bad >app/version; levelhead up -d --yes").as_str()),
        (0, "echo 3 >app/version; levelhead up -d --yes"),
        (
            0,
            format!("{sms}; levelhead up -d --confirm $(levelhead plan | sed -n 's/^plan //p')")
                .as_str(),
        ),
    ] {
        let done = ada.expect(exit, line);
        assert!(!done.err.contains("renewed the driver"), "{line}: {done:?}");
    }
    let has_all = "test $MAIL_TOKEN,$PAY_TOKEN,$SMS_TOKEN = mail-9b2e,pay-5c1d,sms-4e8a";
    ada.expect(0, &format!("levelhead exec web -- sh -c '{has_all}'"));

    fs::write(rig.home(1).join("go"), "").unwrap();
    assert_eq!(code(ended(&mut import)), 0);
}

#[test]
fn a_restart_repeats_no_setup_although_the_secrets_came_with_a_failed_deploy() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = declared(&rig);
    ada.expect(71, "echo bad >app/version; levelhead up -d --yes");
    ada.expect(0, "echo 2 >app/version; levelhead up -d --yes");
    ada.expect(0, "levelhead restart --rolling web --yes");
    assert_eq!(fs::read_to_string(rig.home(1).join("setups")).unwrap(), "\n\n");
}

#[test]
fn down_with_volumes_names_a_value_until_it_is_exported() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = declared(&rig);
    ada.expect(0, "levelhead up -d --yes && echo mail-9b2e | levelhead env set MAIL_TOKEN --yes");
    let refused = ada.expect(71, "levelhead down --volumes").err;
    assert_has(&refused, &["the only copy of MAIL_TOKEN"]);
    assert!(!refused.contains("the only copy of API_TOKEN"), "{refused}");

    let deleted = ada.expect(0, "levelhead env export saved && levelhead down --volumes --yes").err;
    assert!(!deleted.contains("the only copy of MAIL_TOKEN"), "{deleted}");
}
