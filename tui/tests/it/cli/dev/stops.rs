//! The ways in which `dev` ends.

use rustix::process::Signal;

use super::support::Laptop;

const SHOP: &str = "
[volume.files]
reclaim = 'delete'
[group.db]
boot.command = 'sh app.sh db {volume:files}'
boot.volumes = ['files']
[group.cache]
boot.command = '{levelhead} node --port {port}'
[service.cache]
[group.web]
after = { db = 'ready' }
boot.command = 'sh app.sh web {data} {service:cache}'
[group.worker]
boot.command = 'sleep 600'
";

fn shop() -> Laptop {
    let laptop = Laptop::new(SHOP);
    let script = r#"trap 'echo $1 >> order; echo "$1 says bye"; exit' TERM
                    echo >> $2/starts; echo "$1 start $(wc -l < $2/starts)"; sleep 600 & wait"#;
    laptop.write("app.sh", script);
    laptop
}

#[test]
fn interrupt_stops_in_order_and_keeps_data_and_logs() {
    let laptop = shop();
    let dev = laptop.dev("web");
    for text in ["web start 1", "web-0 is running", "cache-0 is running"] {
        dev.says(text);
    }
    assert_eq!(laptop.ready(), "cache-0 db-0 web-0");
    assert!(laptop.expect(71, "levelhead dev").contains("another `dev`"));
    dev.interrupt();
    laptop.until_nothing_runs();
    assert_eq!(laptop.expect(0, "cat order"), "web\ndb\n");
    assert!(laptop.expect(0, "levelhead logs").contains("db says bye"));

    let mut dev = laptop.dev("");
    for text in ["db start 2", "web start 2", "worker-0 is running"] {
        assert!(!dev.says(text).contains("bye"));
    }
    dev.send(Signal::HUP);
    dev.exits_with(143);
    laptop.until_nothing_runs();
    assert!(!laptop.expect(0, "levelhead down --yes; levelhead logs db-0 || true").contains("bye"));
}

#[test]
fn second_interrupt_kills() {
    let laptop = Laptop::new(
        "[group.web]\nboot.command = 'sh app.sh'\nboot.stop_grace = '10m'\npolicy.timeouts.cancel = '11m'",
    );
    laptop.write("app.sh", "trap 'echo staying' TERM; echo up; while :; do sleep 1; done");
    let dev = laptop.dev("");
    dev.says("| up");
    dev.send(Signal::INT);
    dev.says("| staying");
    dev.interrupt();
    laptop.until_nothing_runs();
}

#[test]
fn nodes_of_up_stay() {
    let laptop = shop();
    laptop.expect(0, "levelhead up -d --yes; levelhead stop web --yes");
    let dev = laptop.dev("web");
    dev.says("web start 2");
    dev.interrupt();
    assert_eq!(laptop.ready(), "cache-0 db-0 worker-0");
    let dev = laptop.dev("worker");
    dev.says("worker-0 is running");
    dev.interrupt();
    assert!(laptop.expect(0, "levelhead status web").contains("Stopped"));
    laptop.expect(0, "levelhead up -d --yes");
    let mut dev = laptop.dev("");
    dev.says("web-0 is running");
    laptop.expect(0, "levelhead down --yes");
    assert!(dev.exits_with(0).contains("taken down"));
    laptop.until_nothing_runs();
}

#[test]
fn killed_dev_and_killed_driver_leave_nothing_behind() {
    let laptop = shop();
    laptop.dev("db").says("db-0 is running");
    let dev = laptop.dev("worker");
    dev.says("worker-0 is running");
    let status: serde_json::Value = laptop.expect(0, "levelhead status --json").parse().unwrap();
    laptop.expect(0, &format!("kill -KILL {}", status["driver"]["pid"]));
    dev.says("starting another one");
    dev.interrupt();
    laptop.until_nothing_runs();
}
