//! A run without a UUID is found by its name and the path of its file.

use super::site::{IDLE, Site, next_of};

#[test]
fn nothing_is_created_before_the_first_apply_and_its_plan_stays_valid() {
    let site = Site::new();
    site.write("cluster.toml", IDLE);
    for verb in ["", "validate", "status", "events", "recovery", "plan --offline"] {
        site.expect(0, &format!("levelhead {verb}"));
    }
    let plan = site.expect(0, "levelhead plan");
    assert!(site.runs().is_empty(), "{:?}", site.runs());
    site.expect(0, next_of(&plan));
    let uuid = site.status()["uuid"].clone();
    assert_eq!(site.json("mkdir a; cd a; levelhead status ../cluster.toml")["uuid"], uuid);
    site.expect(0, "levelhead journal verify");
    for broken in [format!("{IDLE}count = \"${{UNSET:?}}\"\n"), "[[".to_owned()] {
        site.write("cluster.toml", &broken);
        let view = site.status();
        assert_eq!((&view["uuid"], &view["ready"]), (&uuid, &1.into()), "{broken}");
    }
}

#[test]
fn two_first_ups_make_one_run_and_another_directory_makes_another() {
    let site = Site::new();
    site.write("cluster.toml", IDLE);
    site.write("copy/cluster.toml", IDLE);
    site.expect(0, "levelhead up --once -y & levelhead up --once -y & wait");
    let first = site.pids("levelhead status");
    assert_eq!((site.runs().len(), first["web-0"].len()), (1, 1));
    let copy = site.expect(0, "cd copy; levelhead up --once -y");
    assert!(!copy.err.contains("another run"), "{copy:?}");
    site.expect(0, "cd copy; levelhead down -y");
    assert_eq!((site.runs().len(), site.pids("levelhead status")), (2, first));
}

#[test]
fn switched_link_keeps_the_run() {
    let site = Site::new();
    site.write("1/cluster.toml", IDLE);
    site.write("2/cluster.toml", IDLE);
    site.expect(0, "ln -s 1 current; cd current; levelhead up --once -y");
    site.expect(0, "ln -sfn 2 current");
    assert_eq!(site.json("levelhead status current/cluster.toml")["ready"], 1);
}

#[test]
fn moved_or_renamed_run_is_reported_with_a_command_that_reaches_it() {
    let site = Site::new();
    site.write("old/cluster.toml", IDLE);
    site.expect(0, "cd old; levelhead up --once -y");
    let uuid = site.json("cd old; levelhead status")["uuid"].clone();
    let warning = site.expect(0, "mv old/cluster.toml .; levelhead status").err;
    assert!(warning.contains("old/cluster.toml, which no longer exists"), "{warning}");
    let adopt = warning.split('`').find(|part| part.starts_with("levelhead up")).unwrap();
    site.expect(0, &format!("{adopt} -y"));
    assert_eq!(site.status()["uuid"], uuid);
    site.write("old/cluster.toml", IDLE);
    assert_ne!(site.json("cd old; levelhead status")["uuid"], uuid);
    site.write("cluster.toml", &IDLE.replace("shop", "store"));
    let note = site.expect(0, "levelhead plan").err;
    assert!(note.contains("also has nodes in the run `shop`"), "{note}");
}

#[test]
fn data_of_a_run_that_was_moved_while_down_is_reported() {
    for data in [
        "boot.volumes = ['files']\n[volume.files]\n",
        "boot.workdir = '{data}'\nboot.verify = [{ command = 'touch kept' }]\n",
    ] {
        let site = Site::new();
        site.write("old/cluster.toml", &format!("{IDLE}{data}"));
        site.expect(0, "cd old; levelhead up --once -y && levelhead down -y");
        let uuid = site.json("cd old; levelhead status")["uuid"].clone();
        let warning = site.expect(71, "mv old/cluster.toml .; levelhead plan").err;
        assert!(warning.contains("another run named `shop` still has data"), "{warning}");
        let mut commands = warning.split('`').filter(|part| part.starts_with("levelhead "));
        let (adopt, delete) = (commands.next().unwrap(), commands.next().unwrap());
        site.expect(0, &format!("{adopt} -y"));
        assert_eq!(site.status()["uuid"], uuid);
        site.expect(0, &format!("{delete} -y"));
    }
}
