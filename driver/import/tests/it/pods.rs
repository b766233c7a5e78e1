//! The databases that `init --with` adds for an application on Kubernetes.

use driver_import::{Imported, add_databases};
use driver_project::{Engine, Folder};
use toml::Table;

const WEB: &str = r#"
[provider.k8s]
kind = "kubernetes"
[provider.servers]
kind = "ssh"
hosts = ["me@a.test"]
[group.web]
provider = "k8s"
shape.image = "shop:1"
"#;

fn add(text: &str, engine: Engine) -> Imported {
    let dir = tempfile::tempdir().unwrap();
    add_databases(text, &Folder::open(dir.path(), &[]), &[engine], "cluster.env").unwrap()
}

fn parse(text: &str) -> Table {
    text.parse().unwrap()
}

#[test]
fn a_database_has_only_keys_that_a_pod_can_have() {
    for engine in [Engine::Postgres, Engine::Mariadb, Engine::Redis] {
        let file = parse(&add(WEB, engine).text);
        let group = &file["group"][engine.name()];
        let boot = &group["boot"];

        assert_eq!(group["provider"].as_str(), Some("k8s"));
        assert!(boot.get("configs").is_none(), "{boot}");
        assert!(boot.get("stop_signal").is_none_or(|signal| signal.as_str() == Some("TERM")));
        assert_eq!(file["group"]["web"]["after"][engine.name()].as_str(), Some("ready"));
    }
}

#[test]
fn postgres_keeps_its_data_below_the_top_of_the_disk_and_is_not_process_1() {
    let file = parse(&add(WEB, Engine::Postgres).text);
    let boot = &file["group"]["postgres"]["boot"];
    let (_, disk) = boot["volumes"][0].as_str().unwrap().split_once(':').unwrap();

    assert_eq!(boot["env"]["PGDATA"].as_str().unwrap(), format!("{disk}/data"));
    assert_eq!(boot["init"].as_bool(), Some(true));
}

#[test]
fn a_database_that_stayed_on_a_server_gets_an_unused_successor_once() {
    for engine in [Engine::Postgres, Engine::Mariadb, Engine::Redis] {
        let on_server = add(&WEB.replace("provider = \"k8s\"", "provider = \"servers\""), engine);
        assert_eq!(add(&on_server.text, engine).text, on_server.text);

        let moved = on_server.text.replacen("provider = \"servers\"", "provider = \"k8s\"", 1);
        let Imported { text, notes, .. } = add(&moved, engine);
        assert!(notes.iter().any(|note| note.message.contains("starts empty")));

        let (file, name) = (parse(&text), format!("{}2", engine.name()));
        for old in ["web", engine.name()] {
            assert_eq!(file["group"][old], parse(&moved)["group"][old]);
        }

        let group = &file["group"][&name];
        assert_eq!(group["provider"].as_str(), Some("k8s"));
        assert!(group["boot"]["volumes"][0].as_str().unwrap().starts_with(&format!("{name}:")));
        assert!(file["volume"].get(&name).is_some() && file["service"].get(&name).is_some());

        assert_eq!(add(&text, engine).text, text);
    }
}
