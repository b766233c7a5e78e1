//! Runs the commands of the SSH guide on two hosts.

use super::support::running_on;
use crate::{cli::guides::follow, ssh::support::Rig};

const GUIDE: &str = include_str!("../../../../../docs/reference/providers/ssh.md");

#[test]
fn ssh_guide_works() {
    let Some(rig) = Rig::start(2) else { return };
    let world = rig.world("");
    let file = GUIDE.split("```toml\n").nth(1).unwrap().split("```").next().unwrap();
    let file = file
        .replace("deploy@web1.example.com", &Rig::target(1))
        .replace("deploy@web2.example.com", &Rig::target(2))
        .replace("replace_after", &format!("{}replace_after", rig.options()));
    world.write_raw(&format!("uuid = \"{}\"\n{file}", world.uuid()));
    let counts = || [1, 2].map(|host| running_on(&rig, &world, host).len());
    follow(&world, GUIDE, |line, text| match line {
        "levelhead host list" => assert_eq!(text.matches("Ready").count(), 2, "{text}"),
        "levelhead up --yes" => assert_eq!(counts(), [1, 1], "{text}"),
        "levelhead plan --without web1" => assert!(text.contains("moves to web2 after"), "{text}"),
        "levelhead logs web" => assert!(text.contains("GET /"), "{text}"),
        "levelhead exec web-0 -- hostname" => assert_eq!(text, "h1\n"),
        "levelhead host drain web1 --yes" => assert_eq!(counts(), [0, 2], "{text}"),
        "levelhead scale web=4 --yes" => assert_eq!(counts(), [2, 2], "{text}"),
        "levelhead down --yes" => assert_eq!(counts(), [0, 0], "{text}"),
        _ => assert!(!line.starts_with("curl") || text == "hello\n", "{text}"),
    });
}
