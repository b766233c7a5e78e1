//! A run remembers the overlays, env files and variables of its last `up`.

use super::site::{IDLE, Site, next_of};
use crate::support::world::{until, until_true};

#[test]
fn later_commands_reuse_the_inputs_of_the_last_up() {
    let site = Site::new();
    let env = "boot.env = { MODE = \"${MODE:?}\", API_TOKEN = \"${API_TOKEN:?}\" }\n";
    site.write("cluster.toml", &format!("{IDLE}{env}"));
    site.write("prod.toml", "[group.web]\ncount = 2\n");
    let secret = "export API_TOKEN=hunter2hunter2;";
    let plan = site.expect(0, &format!("{secret} MODE=a levelhead plan --overlay prod.toml"));
    assert!(!plan.out.contains("hunter2"), "{plan:?}");
    site.expect(0, &format!("{secret} {}", next_of(&plan)));
    site.expect(1, "grep -r hunter2 levelhead/*/journal.db*");

    let status = site.expect(0, "MODE=other levelhead status");
    assert!(status.err.is_empty() && !status.out.contains("cluster.toml,"), "{status:?}");
    site.expect(0, &format!("{secret} levelhead logs web-1"));
    let plan = site.expect(0, &format!("{secret} MODE=b levelhead plan"));
    assert!(plan.err.contains("prod.toml from the last `up`"), "{plan:?}");
    assert!(plan.out.contains(r#"~ $MODE: "a" -> "b""#), "{plan:?}");
    assert!(plan.out.contains("2 to replace"), "{plan:?}");
    let bare = site.expect(71, &format!("{secret} MODE=a levelhead up --reset-inputs"));
    assert!(bare.err.contains("- --overlay") && bare.err.contains("1 to destroy"), "{bare:?}");
    site.expect(0, &format!("{secret} {}", bare.next()));
    site.expect(0, "levelhead scale web=0 -y && levelhead down -y");
}

#[test]
fn overlay_that_sets_run_is_a_separate_run() {
    let site = Site::new();
    let uuid = uuid::Uuid::new_v4().to_string();
    site.write("cluster.toml", &format!("uuid = \"{uuid}\"\n{IDLE}"));
    site.write("prod.toml", "run = \"prod\"\n");
    site.expect(0, "levelhead up --once -y");
    let asked = site.expect(71, "levelhead up --overlay prod.toml");
    assert!(asked.next().contains("--overlay prod.toml"), "{asked:?}");
    site.expect(0, "levelhead up --once -y --overlay prod.toml");
    let prod = site.json("levelhead status --overlay prod.toml");
    assert!(prod["run"] == "prod" && prod["uuid"] != *uuid && prod["ready"] == 1, "{prod}");
    site.expect(0, "levelhead down -y");
    assert_eq!(site.pids("levelhead status --overlay prod.toml").len(), 1);
}

#[test]
fn driver_reloads_with_the_inputs_of_the_last_up_and_watches_them() {
    let mut site = Site::new();
    let file = format!("{IDLE}count = \"${{N}}\"\nboot.env.MODE = \"${{MODE:-dev}}\"\n");
    site.write("cluster.toml", &file);
    site.write("prod.env", "N=1\n");
    site.expect(0, "MODE=prod levelhead up --once -y --env-file prod.env");
    let first = site.pids("levelhead status")["web-0"].clone();
    site.drive("MODE=other N=9");
    until_true("the driver warns", || site.expect(0, "cat driver.log").out.contains("(MODE, N)"));
    let until_ready = |n: u32| until_true("the change is applied", || site.status()["ready"] == n);
    site.write("prod.env", "N=2\n");
    until_ready(2);

    site.write("more.toml", "[group.web]\ncount = 3\n");
    site.expect(0, "MODE=prod levelhead up --once -y --overlay more.toml");
    site.write("more.toml", "[group.web]\ncount = 4\n");
    until_ready(4);
    let remote = "MODE=prod N=1 levelhead up --once -y --attach levelhead/*/control.sock";
    let refused = site.expect(65, remote).err;
    assert!(refused.contains("last applied with --overlay"), "{refused}");
    site.expect(0, &format!("{remote} --overlay more.toml --env-file prod.env"));

    site.write("cluster.toml", &format!("{file}boot.env.NEW = \"${{NEW}}\"\n"));
    let problem =
        until("it is refused", || site.status()["file"]["problem"].as_str().map(String::from));
    assert!(problem.contains("NEW"), "{problem}");
    assert_eq!(site.pids("levelhead status")["web-0"], first);
    site.expect(0, "rm prod.env; NEW=1 levelhead down -y");
}
