//! `driver.standby`: `up` installs drivers on further servers, and one of them takes over.

use super::{
    etcd_members,
    support::{Checkout, WEB, assert_has, home},
};
use crate::{
    ssh::support::Rig,
    support::{page::Page, world::until_true},
};

#[test]
fn a_standby_with_etcd_takes_over_with_the_code_and_the_secrets() {
    let Some(mut rig) = Rig::start(3) else { return };
    rig.use_same_home_path();
    let ada = Checkout::new(&rig, "ada");
    etcd_members::start(&rig, &ada);
    ada.write("token", "hush");
    let rest = format!("{}{WEB}boot.secret_env.TOKEN = 'file:token'\n", rig.provider("own"));
    let declare = |standbys: &[usize], store: &str| {
        let names: Vec<_> = standbys.iter().copied().map(Rig::address).collect();
        let standby = if names.is_empty() { String::new() } else { format!("standby = {names:?}") };
        ada.write_file(&format!("[driver]\nhost = '10.77.0.11'\n{standby}\n{store}{rest}"));
    };
    let ready_standbys = || ada.expect(0, "levelhead status").out.matches("can take over").count();

    declare(&[], "");
    ada.expect(0, "levelhead up -d --yes");
    declare(&[2, 3], &etcd_members::store_table());
    ada.write("app/version", "2");
    let mut guide = Page::open("standbys");
    guide.allow_any_order();
    ada.hide_paths(&rig, &mut guide);
    rig.hosts().for_each(|host| guide.alias(&format!("h{host} pid"), &format!("web{host} pid")));
    ada.follow(&mut guide, "levelhead journal move --to etcd");
    ada.follow(&mut guide, "levelhead up --yes");
    until_true("both can take over", || ready_standbys() == 2);
    ada.follow(&mut guide, "levelhead status");
    guide.finish();

    declare(&[2], &etcd_members::store_table());
    ada.expect(0, "levelhead up -d --yes");
    until_true("one is left", || ready_standbys() == 1);
    assert!(!home(&rig, 3).join("ssh/id_ed25519").exists());

    // Without its sets, the standby is like one that was off during the last deploys.
    ada.expect(0, "levelhead env set COLOUR=red --yes");
    let sets = home(&rig, 2).join("project/.levelhead-secret-sets");
    std::fs::rename(&sets, sets.with_extension("lost")).unwrap();
    ada.expect(0, "levelhead scale web=3 --yes");
    until_true("the standby has fetched its sets", || {
        let search = format!("grep -qrs COLOUR {0} && grep -qrs hush {0}", sets.display());
        ada.shell(&search).status().unwrap().success() && ready_standbys() == 1
    });

    rig.power_off(1);
    until_true("the standby leads", || ada.driver_host(&rig) == Some(2));
    ada.expect(0, "levelhead host forget 10.77.0.11 --yes");
    // These nodes go to a host that has never had the first release.
    ada.expect(0, "levelhead rollback --yes && levelhead scale web=4 --yes");
    let printed = ada.expect(0, "levelhead exec web-3 -- sh -c 'cat version; echo $TOKEN'").out;
    assert_has(&printed, &["1hush"]);
    assert_has(&ada.expect(0, "levelhead env list").out, &["COLOUR", "red"]);
}
