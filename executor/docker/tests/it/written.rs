//! The files that a container wrote are archived before it is removed.

use std::{fs, path::PathBuf};

use executor_docker::DockerFactory;
use executor_plugin::{ProviderFactory as _, Replaced, Written};
use reconciler_core::{effect::Inspection, observed::LeaseFacts};

use crate::support::fixture::{Fixture, options};

async fn run_to_end(fx: &mut Fixture, script: &str) -> LeaseFacts {
    fx.spec.boot.command = ["sh", "-c", script].map(String::from).to_vec();
    let leased = fx.create().await.unwrap();
    let workload = fx.start(&leased, 1).await.unwrap();
    fx.provider.watch(&leased.lease, &workload).unwrap().await;
    leased.lease
}

fn slot_dir(fx: &Fixture) -> PathBuf {
    fx.provider_env.state_dir.join("written/web-0")
}

/// The path, owner and mode of each archived file.
fn archived(fx: &Fixture) -> Vec<String> {
    let mut files = Vec::new();
    let paths = fs::read_dir(slot_dir(fx)).unwrap().map(|entry| entry.unwrap().path());
    for path in paths.filter(|path| !path.ends_with("index.json")) {
        for entry in tar::Archive::new(fs::File::open(path).unwrap()).entries().unwrap() {
            let header = entry.unwrap().header().clone();
            if header.entry_type().is_file() {
                let path = header.path().unwrap();
                let owner = header.uid().unwrap();
                files.push(format!("{} {owner} {:o}", path.display(), header.mode().unwrap()));
            }
        }
    }
    files.sort();
    files
}

#[tokio::test]
async fn data_is_named_and_archived_and_caches_are_not() {
    let Some(mut fx) = Fixture::new(&[]).await else { return };
    let script = "umask 077; mkdir -p /data/cache /app/.cache; cd /data; echo 1 > /etc/image; \
                  for f in rows 3.log cache/a /app/.cache/b /tmp/c /out.log; do echo 1 > $f; done; \
                  chmod 640 /etc/image; chown 7 rows /etc/image";
    let lease = run_to_end(&mut fx, script).await;
    let node = Replaced {
        request: fx.request(),
        lease: Some(lease.clone()),
        volumes: Vec::new(),
        scratch: Vec::new(),
    };
    let reports = fx.provider.abilities().warnings.unwrap().written(vec![node]).await;
    let Some(Written::InContainer(files)) = &reports[0].written else { panic!("{reports:?}") };
    assert_eq!(files.folders.to_string(), "/data (4 B)");
    assert_eq!(files.beside_code.to_string(), "/etc/image (2 B)");

    let store = DockerFactory.data_store(&options(&[]), &fx.provider_env, fx.run).unwrap().unwrap();
    let planned = store.list().await.unwrap();
    fx.destroy(&lease).await.unwrap();
    assert_eq!(archived(&fx), ["data/3.log 0 600", "data/rows 7 600", "etc/image 7 640"]);
    // `down --volumes` makes its list before the archive exists.
    store.delete(&planned).await.unwrap();
    assert!(!slot_dir(&fx).exists());
    fx.clean().await;
}

#[tokio::test]
async fn a_failed_save_keeps_the_container_and_a_file_over_the_limit_is_reported() {
    let Some(mut fx) = Fixture::new(&[]).await else { return };
    let lease = run_to_end(&mut fx, "umask 077; echo 1 > /rows; truncate -s 2G /huge").await;
    let partial = slot_dir(&fx).join("partial");
    fs::create_dir_all(&partial).unwrap();
    let failure = fx.destroy(&lease).await.unwrap_err();
    assert!(failure.message.as_str().contains("so it stays"), "{failure:?}");
    assert!(matches!(fx.inspect(Some(&lease)).await, Inspection::Present { .. }));

    fs::remove_dir(&partial).unwrap();
    fs::write(&partial, "the rest of an interrupted save").unwrap();
    fx.destroy(&lease).await.unwrap();
    assert_eq!(archived(&fx), ["rows 0 600"]);
    let reports = fx.provider.warnings(fx.run).await.unwrap();
    assert_eq!(reports[0].written, Some(Written::LeftBehind { bytes: 2 }));
    let Some(Written::Missing(files)) = &reports[1].written else { panic!("{reports:?}") };
    assert_eq!(files.deleted.to_string(), "/huge (2.0 GiB)");
    fx.clean().await;
}
