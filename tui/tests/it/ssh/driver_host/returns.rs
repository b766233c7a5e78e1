//! Servers that come back, a recovery without a deploy, and what a site depends on.

use std::fs;

use super::{
    ledger::{Ledger, Nodes, Return, Store},
    support::{Checkout, WEB, assert_has, home, lines},
};
use crate::{
    cli::guides::blocks, etcd::cluster::tool, ssh::support::Rig, support::world::until_true,
};

const MANUAL: &str = include_str!("../../../../../docs/concepts/high-availability.md");

fn on(host: usize) -> String {
    format!("provider = 'own'\nplacement.require.host = '{}'\n", Rig::address(host))
}

#[test]
fn a_server_that_boots_again_takes_no_write_and_joins() {
    let Some(mut site) = Ledger::start(Store::Sqlite, Nodes::Processes) else { return };
    site.lose_and_return(1, Return::AfterRecovery);
}

#[test]
fn a_driver_that_was_cut_off_stands_down_and_its_wanted_nodes_stay() {
    let Some(rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    let body =
        format!("replace_after = '10s'\n{WEB}[group.kept]\n{}boot.command = 'sleep 600'\n", on(1));
    ada.declare(&rig, Some(1), &body);
    ada.expect(0, "levelhead up --yes");
    let before = ada.nodes();
    rig.cut(1);
    ada.declare(&rig, Some(2), &body);
    ada.expect(0, "levelhead driver -d");
    until_true("it is missed", || ada.expect(0, "levelhead status").out.contains("is unreachable"));
    // Each driver replaces the web node that it cannot reach, and either may be first.
    let running_on = |host| {
        ada.nodes().into_values().flatten().filter(|pid| rig.host_of(*pid) == Some(host)).count()
    };
    until_true("its web node is replaced", || running_on(2) == 2);
    rig.reconnect(1);
    until_true("the old driver has stood down", || home(&rig, 1).join("state/moved.json").exists());
    // The old driver may have read the list of expelled nodes before the replacement was in it.
    until_true("only the wanted node is left there", || running_on(1) == 1);
    assert_eq!((running_on(2), &ada.nodes()["kept-0"]), (2, &before["kept-0"]));
    until_true("it is reported", || ada.expect(0, "levelhead status").out.contains("is back"));
    ada.expect(0, "levelhead driver -d");
    until_true("it has joined", || !ada.expect(0, "levelhead status").out.contains("problem"));
    assert_eq!(ada.nodes()["kept-0"], before["kept-0"]);
}

#[test]
fn gateways_expel_a_host_without_ssh_but_a_serving_database_is_not_forgotten() {
    let Some(site) = Ledger::start(Store::Sqlite, Nodes::Processes) else { return };
    let Ledger { checkout: ada, rig, .. } = &site;
    ada.expect(0, &format!("levelhead volume move data {} --yes", Rig::address(2)));
    let order =
        format!("curl -sm 3 -H 'Host: shop.test' {}:8080/cgi-bin/order?1 || true", Rig::address(1));
    for host in 1..=3 {
        fs::remove_dir_all(rig.home(host).join(".levelhead/tunnels")).unwrap_or_default();
    }
    until_true("the relay is started again", || rig.home(1).join(".levelhead/tunnels").exists());
    until_true("the site reaches its database", || ada.expect(0, &order).out.trim() == "ok");

    rig.stop_sshd(2);
    let forget = format!("levelhead host forget {}", Rig::address(2));
    until_true("it is refused", || {
        ada.expect(71, &forget).err.contains("db-0 may still take writes")
    });
    ada.expect(72, &format!("{forget} --abandon-data --yes"));
    until_true("its nodes have stopped", || {
        ada.nodes().into_values().flatten().all(|pid| rig.host_of(pid) != Some(2))
    });
    ada.expect(7, &format!("curl -s {}:8080", Rig::address(2)));
}

#[test]
fn a_host_that_only_the_driver_cannot_reach_is_stopped_through_another() {
    let Some(rig) = Rig::start(3) else { return };
    let ada = Checkout::new(&rig, "ada");
    ada.declare(
        &rig,
        Some(1),
        "[group.worker]\nprovider = 'own'\ncount = 3\nboot.command = 'sleep 600'",
    );
    ada.expect(0, "levelhead up --yes");
    let runs_there = || ada.nodes().into_values().flatten().any(|pid| rig.host_of(pid) == Some(2));
    assert!(runs_there());
    rig.on_host(2, &format!("ip route add blackhole {}", Rig::address(1)));
    until_true("it is missed", || ada.expect(0, "levelhead status").out.contains("is unreachable"));
    ada.expect(0, &format!("levelhead host forget {} --yes", Rig::address(2)));
    until_true("its worker has stopped", || !runs_there());
}

#[test]
fn a_replaced_server_takes_the_run_again_once_every_copy_is_heard() {
    let Some(mut rig) = Rig::start(3) else { return };
    let ada = Checkout::new(&rig, "ada");
    let body = format!("[group.worker]\n{}boot.command = 'sleep 600'", on(3));
    ada.declare(&rig, Some(1), &body);
    ada.expect(0, "levelhead up --yes");
    rig.power_off(1);
    rig.stop_sshd(3);
    ada.declare(&rig, Some(2), &body);
    for command in ["levelhead driver -d", "levelhead up --yes"] {
        assert_has(&ada.expect(71, command).err, &["may have a newer copy"]);
    }
    rig.start_sshd(3);
    ada.expect(0, "levelhead driver -d && levelhead restart worker --yes");
    rig.reboot(1);
    until_true("the old driver has stood down", || home(&rig, 1).join("state/moved.json").exists());
    rig.power_off(2);
    ada.declare(&rig, Some(1), &body);
    ada.expect(0, "levelhead driver -d && levelhead restart worker --yes");
}

#[test]
fn a_lost_server_does_not_start_a_run_that_is_down() {
    let Some(mut rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    ada.declare(&rig, Some(1), WEB);
    ada.expect(0, "levelhead up --yes");
    rig.power_off(1);
    ada.declare(&rig, Some(2), WEB);
    ada.expect(
        0,
        &format!("levelhead driver -d && levelhead host forget {} --yes", Rig::address(1)),
    );
    ada.expect(0, "levelhead down --yes");
    rig.reboot(1);
    assert!(home(&rig, 1).join("state/moved.json").exists() && ada.nodes().is_empty());
}

#[test]
fn a_recovery_needs_neither_the_lost_host_in_the_file_nor_the_env_file() {
    let Some(mut rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    let body = format!("{WEB}boot.env_file = '.env'\n");
    ada.declare(&rig, Some(1), &body);
    ada.write(".env", "API_TOKEN=made-up-token\nMODE=production\n");
    ada.expect(0, "levelhead up --yes && levelhead env export ../export.env && rm .env");
    rig.power_off(1);
    ada.write_file(&format!(
        "driver.host = '{}'\n[provider.own]\nkind = 'ssh'\nhosts = ['{}']\n{}{body}",
        Rig::address(2),
        Rig::target(2),
        rig.options()
    ));
    ada.expect(0, "levelhead driver -d --env-file ../export.env");
    ada.expect(
        0,
        &format!("levelhead host forget {} --yes && levelhead up --yes", Rig::address(1)),
    );
    ada.expect(0, "levelhead env set COLOR=blue --yes");
    assert_has(&ada.expect(0, "levelhead env list").out, &["MODE", "API_TOKEN"]);
    rig.reboot(1);
    until_true("it is reported", || ada.expect(0, "levelhead status").out.contains("is back"));
}

#[test]
fn a_dead_member_of_etcd_and_a_lost_quorum_are_notified() {
    let Some(mut site) = Ledger::start(Store::Etcd, Nodes::Processes) else { return };
    site.rig.power_off(2);
    let member = format!("etcd at https://{}:2379 does not answer", Rig::address(2));
    until_true(&member, || site.read("shared/pages").contains(&member));
    let plan = site.checkout.json(&format!("levelhead plan --without {}", Rig::address(3)));
    assert_eq!(plan["loses_quorum"], true);
    site.rig.power_off(3);
    until_true("the last driver notifies", || site.read("shared/pages").contains("the journal on"));
}

#[test]
fn a_recovery_deploys_nothing_repeats_no_job_and_names_outdated_secrets() {
    let Some(mut rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    let body = format!(
        "{WEB}boot.env_file = '.env'\nplacement.require.host = '{}'\n[group.charge]\n{}kind = 'job'\n\
         schedule = 'manual'\nboot.command = ['sh', '-c', 'echo once >> charged']",
        Rig::address(2),
        on(2)
    );
    ada.declare(&rig, Some(1), &body);
    ada.write(".env", "API_TOKEN=first-made-up\n");
    ada.expect(0, "levelhead up --yes && levelhead env set API_TOKEN=second-made-up MODE=x --yes");
    ada.expect(0, "levelhead env export ../export.env");
    let nodes = ada.nodes();
    let mut run = ada.shell("exec levelhead run charge --yes").spawn().unwrap();
    until_true("the job has run", || !lines(&rig, 2, "charged").is_empty());
    rig.power_off(1);
    run.wait().unwrap();

    ada.write("app/version", "undeployed");
    ada.declare(&rig, Some(2), &body);
    assert_has(
        &ada.expect(0, "levelhead driver -d").err,
        &["API_TOKEN (outdated)", "MODE (missing)"],
    );
    assert!(
        !ada.expect(0, "levelhead driver -d --env-file ../export.env").err.contains("API_TOKEN")
    );
    until_true("the run has ended", || {
        ada.json("levelhead status")["schedules"].to_string().contains("succeeded")
    });
    assert_eq!((ada.nodes(), lines(&rig, 2, "charged").len()), (nodes, 1));
    let check =
        "levelhead exec web-0 -- sh -c 'test $API_TOKEN$MODE = second-made-upx && cat version'";
    ada.expect(0, "levelhead restart web --yes");
    assert_eq!(ada.expect(0, check).out, "1");
    ada.expect(0, "levelhead up --yes");
    assert_eq!(ada.expect(0, check).out, "undeployed");
}

#[test]
fn a_service_that_keeps_crashing_is_a_problem_and_a_removed_host_does_not_block_down() {
    let Some(rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    let flaky = format!(
        "[group.db]\n{}boot.command = ['sh', '-c', 'sleep 4; exit 1']\npolicy.stable = '1s'\n",
        on(1)
    );
    ada.declare(&rig, Some(1), &format!("{flaky}[volume.old]\nhost = '{}'", Rig::address(2)));
    ada.expect(0, "levelhead up --yes");
    ada.write_file(&format!(
        "driver.host = '{}'\n[provider.own]\nkind = 'ssh'\nhosts = ['{}']\n{}{flaky}",
        Rig::address(1),
        Rig::target(1),
        rig.options()
    ));
    ada.expect(0, "levelhead up --yes");
    until_true("it is reported", || {
        ada.expect(0, "levelhead status").out.contains("db keeps crashing")
    });
    assert_has(&ada.expect(0, "levelhead down --volumes --yes 2>&1").out, &["it stays on"]);
}

#[test]
fn the_manual_brings_a_site_back_from_s3_and_an_export() {
    let Some(mut rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    let section = MANUAL.split_once("## If every server is lost").unwrap().1;
    ada.write(
        "../rclone.conf",
        "[offsite]\ntype = s3\nprovider = SeaweedFS\nendpoint = http://10.77.0.1:8333\n\
         access_key_id = made-up\nsecret_access_key = made-up\n",
    );
    let rclone =
        format!("{} --config {}", tool("rclone").display(), ada.path("../rclone.conf").display());
    rig.set_program("rclone", &format!("exec {rclone} \"$@\""));
    let keys = "AWS_ACCESS_KEY_ID=made-up AWS_SECRET_ACCESS_KEY=made-up";
    let server = "server -s3 -ip=10.77.0.1 -dir=. -master.volumeSizeLimitMB=8 -volume.max=50";
    ada.expect(
        0,
        &format!(
            "mkdir ../s3; cd ../s3; {keys} setsid -f {} {server} >log 2>&1",
            tool("weed").display()
        ),
    );
    let file = |host| {
        format!(
            "run = 'shop{host}'\ndriver.host = '{}'\n[provider.own]\nkind = 'ssh'\nhosts = ['{}']\n{}{}\n[group.db]\nprovider = 'own'\n\
             boot = {{ command = 'sleep 600', volumes = ['data'], workdir = '{{volume:data}}', env_file = '.env' }}",
            Rig::address(host),
            Rig::target(host),
            rig.options(),
            blocks(section, "toml")[0]
        )
    };
    let second = file(2);
    ada.write("cluster.toml", &file(1));
    ada.write(".env", "API_TOKEN=first-made-up\n");
    ada.expect(0, "levelhead up --yes && levelhead env set API_TOKEN=second-made-up --yes && levelhead env export ../shop.env");
    until_true("S3 answers", || {
        ada.shell(&format!("{rclone} mkdir offsite:shop")).status().unwrap().success()
    });
    ada.expect(
        0,
        "levelhead exec db -- sh -c 'echo $API_TOKEN > row' && levelhead volume backup data",
    );
    rig.destroy(1);

    ada.write("cluster.toml", &second);
    for number in 1..=5 {
        let step = section.lines().find(|line| line.starts_with(&format!("{number}. "))).unwrap();
        let command = step.split('`').skip(1).step_by(2).find(|part| part.contains(' ')).unwrap();
        let yes = if command.starts_with("levelhead") { " --yes" } else { "" };
        ada.expect(0, &(command.replace("rclone", &rclone).replace("NEWEST", "*") + yes));
    }
    ada.expect(0, "levelhead exec db -- sh -c 'grep -qx $API_TOKEN row'");
}

#[test]
fn down_names_a_forgotten_host_and_stops_its_nodes_once_it_is_back() {
    let Some(rig) = Rig::start(2) else { return };
    let ada = Checkout::new(&rig, "ada");
    ada.declare(
        &rig,
        Some(1),
        "[group.worker]\nprovider = 'own'\ncount = 2\nboot.command = 'sleep 600'",
    );
    ada.expect(0, "levelhead up --yes");
    rig.stop_sshd(2);
    until_true("it is missed", || ada.expect(0, "levelhead status").out.contains("is unreachable"));
    ada.expect(0, &format!("levelhead host forget {} --yes", Rig::address(2)));
    assert_has(&ada.expect(0, "levelhead down --yes").err, &["repeat `down` once it is back"]);
    assert!(!ada.nodes().is_empty());
    rig.start_sshd(2);
    // The file still lists the host, so its lease shows as an orphan.
    let down = ada.expect(72, "levelhead down --yes").err;
    assert!(ada.nodes().is_empty(), "{down}");

    // The command stops them only if its driver has not done so while it waited for the listing.
    if !down.contains("given up there are stopped now") {
        assert_has(&ada.expect(0, "levelhead events").out, &["runs no node that was given up"]);
    }
}
