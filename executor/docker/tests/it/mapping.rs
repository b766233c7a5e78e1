//! How provider options and node specs map to container settings.

use std::time::Instant;

use bollard::models::NetworkCreateRequest;
use reconciler_core::effect::WorkloadState;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::support::fixture::{Fixture, TIMEOUT, fresh_run};

#[tokio::test]
async fn options_and_resources_reach_the_container() {
    let more = [
        ("networks", json!(["bridge"])),
        ("user", json!("1000:1000")),
        ("read_only", json!(true)),
        ("init", json!(true)),
        ("labels.team", json!("red")),
        ("ports.http", json!(80)),
        ("binds", json!(["/etc:/host:ro"])),
        ("volumes", json!([{ "name": "cache", "path": "/cache" }])),
        ("log_max_bytes", json!(65_536)),
    ];
    let Some(mut fx) = Fixture::new(&more).await else {
        return;
    };
    fx.spec.shape.cpu_millis = Some(500);
    fx.spec.shape.memory_mib = Some(64);
    fx.spec.shape.labels.insert("tier".to_owned(), "front".to_owned());
    fx.spec.boot.ports = vec!["http".to_owned()];
    fx.spec.boot.workdir = Some("/tmp".to_owned());
    fx.spec.boot.env.insert("WHO".to_owned(), "{slot} on {port}".to_owned());
    let leased = fx.create().await.unwrap();
    let found = fx.docker.inspect_container(leased.lease.id.as_str(), None).await.unwrap();
    let (config, host) = (found.config.unwrap(), found.host_config.unwrap());
    let outside = leased.endpoint.unwrap().ports["http"];
    assert_eq!(found.name.unwrap(), format!("/{}", fx.name()));
    assert_eq!(config.user.as_deref(), Some("1000:1000"));
    assert_eq!(config.working_dir.as_deref(), Some("/tmp"));
    assert_eq!(config.hostname.as_deref(), Some("web-0"));
    let env = config.env.unwrap();
    for line in ["WHO=web-0 on 80", "PORT=80", "LEVELHEAD_SLOT=web-0", "LEVELHEAD_ORDINAL=1"] {
        assert!(env.contains(&line.to_owned()), "{line}: {env:?}");
    }
    let labels = config.labels.unwrap();
    let attempt = fx.attempt().uuid.to_string();
    let revision = fx.spec.revision().to_string();
    let wanted = [
        ("team", "red"),
        ("tier", "front"),
        ("levelhead.fence", "5"),
        ("levelhead.attempt", attempt.as_str()),
        ("levelhead.revision", revision.as_str()),
    ];
    for (name, value) in wanted {
        assert_eq!(labels.get(name).map(String::as_str), Some(value), "{name}");
    }
    assert_eq!((host.nano_cpus, host.memory), (Some(500_000_000), Some(64 << 20)));
    assert_eq!((host.readonly_rootfs, host.init), (Some(true), Some(true)));
    let policy = serde_json::to_value(host.restart_policy).unwrap();
    assert_eq!(policy["Name"], "no");
    let bound = &host.port_bindings.unwrap()["80/tcp"].clone().unwrap()[0];
    assert_eq!(bound.host_ip.as_deref(), Some("127.0.0.1"));
    assert_eq!(bound.host_port.as_deref(), Some(outside.to_string().as_str()));
    assert_eq!(host.log_config.unwrap().config.unwrap()["max-size"], "65536");
    let mounts = host.mounts.unwrap();
    let at = |path: &str| mounts.iter().find(|one| one.target.as_deref() == Some(path)).unwrap();
    assert_eq!((at("/host").read_only, at("/host").source.as_deref()), (Some(true), Some("/etc")));
    let cache = at("/cache").source.clone().unwrap();
    assert_eq!(cache, format!("levelhead-{attempt}-cache"));
    fx.destroy(&leased.lease).await.unwrap();
    fx.clean().await;
}

#[tokio::test]
async fn node_is_reachable_at_its_endpoint() {
    let more = [("networks", json!(["bridge"])), ("init", json!(true))];
    let Some(mut fx) = Fixture::new(&more).await else {
        return;
    };
    fx.spec.boot.command = ["httpd", "-f", "-p", "{port}", "-h", "/etc"].map(String::from).to_vec();
    let leased = fx.create().await.unwrap();
    let endpoint = leased.endpoint.clone().unwrap();
    let workload = fx.start(&leased, 1).await.unwrap();
    let page = async {
        loop {
            if let Ok(page) = get(&endpoint.host, endpoint.ports["main"]).await
                && page.contains("levelhead-test/busybox:1")
            {
                break;
            }
            assert_eq!(
                fx.workload(&leased.lease).await,
                WorkloadState::Running { workload: workload.clone() }
            );
        }
    };
    tokio::time::timeout_at((Instant::now() + TIMEOUT).into(), page).await.unwrap();
    fx.clean().await;
}

async fn get(host: &str, port: u16) -> std::io::Result<String> {
    let mut stream = tokio::net::TcpStream::connect((host, port)).await?;
    stream.write_all(b"GET /image HTTP/1.0\r\n\r\n").await?;
    let mut page = String::new();
    stream.read_to_string(&mut page).await?;
    Ok(page)
}

#[tokio::test]
async fn assigned_gpus_are_requested_by_their_indices() {
    let Some(mut fx) = Fixture::new(&[]).await else { return };
    fx.spec.shape.gpus = Some(2);
    fx.spec = fx.spec.clone().with_gpus(&[1, 3]);
    let leased = fx.create().await.unwrap();
    let found = fx.docker.inspect_container(leased.lease.id.as_str(), None).await.unwrap();
    let request = found.host_config.unwrap().device_requests.unwrap().remove(0);
    assert_eq!(request.count.unwrap_or(0), 0);
    assert_eq!(request.device_ids.unwrap(), ["1", "3"]);
    fx.destroy(&leased.lease).await.unwrap();
    fx.clean().await;
}

/// The engine looks for GPUs only when the container starts, so this test needs none.
#[tokio::test]
async fn gpus_are_requested() {
    let more = [("gpu_driver", json!("nvidia"))];
    let Some(mut fx) = Fixture::new(&more).await else { return };
    fx.spec.shape.gpus = Some(2);
    let leased = fx.create().await.unwrap();
    let found = fx.docker.inspect_container(leased.lease.id.as_str(), None).await.unwrap();
    let devices = found.host_config.unwrap().device_requests.unwrap();
    assert_eq!((devices[0].count, devices.len()), (Some(2), 1));
    assert_eq!(devices[0].driver.as_deref(), Some("nvidia"));
    assert_eq!(devices[0].capabilities.clone().unwrap(), [["gpu".to_owned()]]);
    fx.destroy(&leased.lease).await.unwrap();
    fx.clean().await;
}

#[tokio::test]
async fn node_has_slot_and_group_aliases_on_every_network() {
    let names = [0, 1].map(|nth| format!("levelhead-test-{}-{nth}", fresh_run()));
    let Some(fx) = Fixture::new(&[("networks", json!(names))]).await else { return };
    for name in &names {
        let request = NetworkCreateRequest { name: name.clone(), ..Default::default() };
        fx.docker.create_network(request).await.unwrap();
    }
    let leased = fx.create().await.unwrap();
    let found = fx.docker.inspect_container(leased.lease.id.as_str(), None).await.unwrap();
    let networks = found.network_settings.unwrap().networks.unwrap();
    for name in &names {
        let known = networks[name].aliases.clone().unwrap_or_default();
        for wanted in ["web-0", "web"] {
            assert!(known.iter().any(|one| one == wanted), "{name}: {known:?}");
        }
    }
    fx.destroy(&leased.lease).await.unwrap();
    let docker = fx.docker.clone();
    fx.clean().await;
    for name in &names {
        docker.remove_network(name).await.unwrap();
    }
}
