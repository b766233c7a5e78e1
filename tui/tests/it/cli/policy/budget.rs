//! Prices, budgets and `ttl`, with an `exec` provider that reports prices.

use std::{
    fs,
    io::{Read as _, Write as _},
    os::unix::net::UnixStream,
};

use serde_json::{Value, json};

use crate::{
    cli::backend::account::{Account, DOWN, UP, file},
    support::world::{World, group, until, until_true},
};

/// Two nodes of `gpu` at a provider with a `max_price`. Keys in `more` belong to that group.
fn priced(max_price: &str, more: &str) -> String {
    let option = format!("max_price = {max_price}\nsecrets = true");
    format!("{}{more}", file("cloud", "gpu").replace("secrets = true", &option))
}

fn cost(world: &World) -> Value {
    world.json(&["budget", "status", "--file", "FILE"])["cost"].clone()
}

fn spent(world: &World) -> f64 {
    cost(world)["spent"].as_f64().unwrap()
}

fn metrics(world: &World) -> String {
    let mut socket = UnixStream::connect(world.state().join("control.sock")).unwrap();
    socket.write_all(b"GET /metrics HTTP/1.0\r\nhost: x\r\n\r\n").unwrap();
    let mut text = String::new();
    socket.read_to_string(&mut text).unwrap();
    text
}

fn assert_has(text: &str, wanted: &str) {
    assert!(text.contains(wanted), "no {wanted:?} in:\n{text}");
}

#[test]
fn max_per_hour_refuses_plans_and_holds_back_a_repair() {
    let limit = "[budget]\nmax_per_hour = 2.5\n";
    let mut world = World::new(&file("cloud", "gpu"));
    let account = Account::new(&world, "cloud");
    account.set("price", "0.9");
    assert!(!world.expect(0, &["plan", "FILE"]).out.contains("Cost"));
    assert_eq!(world.status().get("cost"), None);
    world.write(&format!("{}[budget]\nmax_per_hour = \"lots\"\n", file("cloud", "gpu")));
    assert_has(&world.expect(65, &UP).err, "`lots` is not an amount of money");
    world.write(&format!("{}{limit}", file("cloud", "gpu")));
    assert_has(&world.expect(71, &UP).err, "set `max_price` in [provider.cloud]");

    world.write(&priced("1", limit));
    let up = world.expect(0, &UP).err;
    assert_has(&up, "Cost: $0.00/h -> up to $2.00/h (limit $2.50); $0.00 spent.");
    assert_has(&up, "warning: the budget is not enforced without a driver");
    assert_has(&world.expect(0, &["status", "FILE"]).out, "cost: $1.80/h (limit $2.50); $0.");
    let scale = world.expect(71, &["scale", "gpu=3", "--file", "FILE", "--yes"]);
    assert_has(&scale.err, "up to $2.80/h, and budget.max_per_hour is $2.50");
    let surge = format!("policy.update = {{ max_surge = 1, max_unavailable = 0 }}\n{limit}");
    world.write(&priced("1", &surge).replace("\"serve\"", "\"serve\", \"v2\""));
    assert_has(&world.expect(71, &UP).err, "while old and new nodes overlap");
    world.write(&priced("1", &limit.replace("2.5", "1")));
    assert_has(&world.expect(71, &UP).err, "up to $1.80/h, and budget.max_per_hour is $1.00");

    world.write(&priced("1", limit));
    world.drive();
    let orphan = json!([{
        "slot": "old-0", "attempt": uuid::Uuid::new_v4().to_string(), "fence": 1,
        "lease": { "id": "stray", "price_per_hour": 0.7 },
    }]);
    account.set("extra", &orphan.to_string());
    until_true("the orphan is counted", || cost(&world)["per_hour"] == 2.5);
    assert_has(&metrics(&world), "levelhead_cost_dollars_per_hour 2.5\n");
    let path = &account.machines()[0];
    let mut machine: Value = serde_json::from_slice(&fs::read(path).unwrap()).unwrap();
    machine["workload"] = json!({ "state": "exited", "code": 1 });
    account.set(path.file_name().unwrap().to_str().unwrap(), &machine.to_string());
    let status = until("the repair waits", || {
        Some(world.status()).filter(|it| it["nodes"].to_string().contains("room in the budget"))
    });
    assert_eq!(status["cost"]["per_hour"], 1.6);
    world.until_state("held");
    assert_eq!(account.requests("create-lease").len(), 2);
    account.set("extra", "[]");
    world.until_state("converged");
    assert_eq!(account.machines().len(), 2);
    world.expect(0, &DOWN);
    assert_eq!(cost(&world)["per_hour"], 0.0);
}

#[test]
fn max_total_counts_time_without_a_driver_and_destroys_only_rented_nodes() {
    let body = |total: f64| {
        let local = group("local", 1, r#"["sleep", "600"]"#);
        let guardrail = "[[guardrail]]\ngroup = \"gpu\"\ndeny = [\"destroy\"]\nreason = \"dear\"\n";
        priced("3600", &format!("{local}{guardrail}[budget]\nmax_total = {total}\n"))
    };
    let mut world = World::new(&body(1e6));
    let account = Account::new(&world, "cloud");
    world.expect(0, &UP);
    let before = spent(&world);
    until_true("the spend grows without a driver", || spent(&world) > before + 0.5);
    let (pids, limit) = (world.pids(), spent(&world) + 3.0);
    world.write(&body(limit));
    world.run(&UP);
    until_true("the limit is passed", || spent(&world) > limit);

    world.use_config_copy();
    let valid = fs::read_to_string(world.file()).unwrap();
    world.write_raw(&valid.replace("count = 1", "count = \"broken\""));
    let broken = world.file().display().to_string();
    world.expect(0, &["driver", "-d", &broken]);
    until_true("the machines are gone", || cost(&world)["per_hour"] == 0.0);
    assert!(account.machines().is_empty());
    assert_eq!(world.pids(), pids);
    assert_eq!(world.events_of("budget", "group/gpu").len(), 1);
    world.expect(0, &["driver", "--stop", "FILE"]);
    world.write_raw(&valid);

    let (total, created) = (spent(&world), account.requests("create-lease").len());
    let up = world.expect(72, &UP);
    assert_has(&up.err, "gpu: expired: the run reached budget.max_total");
    assert_has(&up.err, "and has no nodes until `levelhead budget clear");
    let scale = world.expect(71, &["scale", "gpu=2", "--file", "FILE", "--yes"]);
    assert_has(&scale.err, "group `gpu` is expired");
    let fewer = world.expect(72, &["scale", "gpu=1", "--file", "FILE", "--yes"]);
    assert_has(&fewer.err, "and has no nodes until `levelhead budget clear");
    world.expect(71, &["budget", "clear", "--file", "FILE", "--yes"]);
    world.write(&body(1e6).replace("count = 2", "count = 3"));
    fs::copy(world.file(), world.dir().join("copy.toml")).unwrap();
    world.expect(72, &UP);
    assert_eq!(account.requests("create-lease").len(), created);
    assert!((spent(&world) - total).abs() < 1e-9);

    let cleared = world.paste(&format!("{} --yes", up.next()));
    assert_eq!((cleared.code, account.machines().len()), (0, 3), "{cleared:?}");
    assert_has(&cleared.err, "budget.resets");
    assert_eq!(cost(&world)["next"], Value::Null);
}

#[test]
fn a_ttl_keeps_volumes_and_outlasts_reloads_and_restarts() {
    let body = |ttl: &str| {
        format!(
            "[volume.data]\nreclaim = \"delete\"\n\
             [group.db]\ncount = 1\nttl = \"{ttl}\"\nboot.volumes = [\"data\"]\nboot.settle = \"10ms\"\n\
             boot.command = [\"sleep\", \"600\"]\n"
        )
    };
    let mut world = World::new(&body("1h"));
    let up = world.expect(0, &UP).err;
    assert_has(&up, "warning: the ttl is not enforced");
    assert!(!up.contains("Cost"), "{up}");
    let volume = world.status()["resources"][0]["location"].as_str().unwrap().to_owned();
    fs::write(format!("{volume}/kept"), "").unwrap();

    world.drive();
    world.write(&body("1ms"));
    until_true("the node is gone", || world.pids().is_empty());
    world.write(&body("2h"));
    until_true("the file is applied", || cost(&world)["groups"][0]["ttl_ms"] == 7_200_000);
    world.stop_drivers();
    world.drive();
    let status = world.until_state("held");
    assert_eq!(status["cost"]["groups"][0]["expired"]["cause"], "ttl");
    assert_eq!(status["nodes"], json!([]));
    assert!(fs::exists(format!("{volume}/kept")).unwrap());

    world.expect(0, &["budget", "clear", "db", "--file", "FILE", "--yes"]);
    assert_eq!(world.pids().len(), 1);
    assert_has(&world.expect(0, &["status", "FILE"]).out, "db: ttl is reached in 1h5");
}
