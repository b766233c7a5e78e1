//! Generates the table in `docs/reference/providers/README.md` from the built-in providers.

use std::{env, fs, path::Path};

use executor::{
    plugin::{Abilities, Fencing, ProviderFactory, ProviderOptions},
    provider::{
        docker::DockerFactory, exec::ExecFactory, kubernetes::KubernetesFactory,
        process::ProcessFactory, ssh::SshFactory, vast::VastFactory,
    },
};
use executor_testing::{RUN, options, provider_env, spec};
use serde_json::json;

const UPDATE: &str = "LEVELHEAD_UPDATE_DOCS";
const COMMAND: &str = "LEVELHEAD_UPDATE_DOCS=1 cargo test -p executor --all-features --test it";
const END: &str = "<!-- End of the generated table. -->";

type Features = Vec<(&'static str, bool)>;

/// Builds a provider in `dir`, which contacts no backend, and asks it and its factory.
fn features(factory: &dyn ProviderFactory, options: &ProviderOptions, dir: &Path) -> Features {
    let env = provider_env(dir);
    let provider = factory.build(options, &env).unwrap();
    let declared = factory.capabilities(options);
    // Every field is named, so that a new ability must get a row.
    let Abilities {
        logs,
        exec,
        usage,
        warnings,
        images,
        image_store,
        volumes,
        networks,
        services,
        offers,
        hosts,
        tunnels,
        names,
        prepare: _,
        machines: _,
        image_loader: _,
        gpus,
        gateways: _,
        host_name: _,
        non_exhaustive: (),
    } = provider.abilities();
    assert_eq!(factory.has_volumes(), volumes.is_some(), "{}", factory.kind());
    assert_eq!(factory.sites(options).is_empty(), hosts.is_none(), "{}", factory.kind());
    let has_offers = factory.offers(options, &env, &spec()).is_some();
    assert_eq!(has_offers, offers.is_some(), "{}", factory.kind());
    vec![
        ("Images (`shape.image`)", declared.images),
        ("[Container settings](containers.md)", factory.runs_containers()),
        ("Secrets", declared.secrets),
        ("Hooks", declared.hooks),
        ("Command probes", declared.probes),
        ("Agents", declared.agents),
        (
            "Slot data that outlives a node",
            factory.data_store(options, &env, RUN).unwrap().is_some(),
        ),
        ("Declared volumes", volumes.is_some()),
        ("Declared networks", networks.is_some()),
        ("A group's name gives only ready nodes", names.is_some()),
        ("Services of the backend's own", services.is_some()),
        ("Placement on named hosts", hosts.is_some()),
        ("[Assigns GPUs](../../concepts/gpus.md)", gpus.is_some()),
        ("SSH tunnels to nodes", tunnels.is_some()),
        ("Locks a revision to one image", images.is_some()),
        ("`levelhead image list` and `prune`", image_store.is_some()),
        ("`levelhead logs`, without an agent", logs.is_some()),
        ("`levelhead exec`", exec.is_some()),
        ("`levelhead top`", usage.is_some()),
        ("`levelhead offers`", offers.is_some()),
        ("Warnings about running nodes", warnings.is_some()),
        ("Rents machines", factory.rents_machines(options)),
        ("Retries a crash loop without limit", factory.allows_unlimited_retries(options)),
        ("Rejects a superseded driver's effects", declared.fencing == Fencing::Enforced),
    ]
}

/// The heading and the cells of each provider, after those of the features' names.
fn columns(dir: &Path) -> Vec<Vec<String>> {
    let kubeconfig = json!({
        "current-context": "test",
        "contexts": [{"name": "test", "context": {"cluster": "test"}}],
        "clusters": [{"name": "test", "cluster": {"server": "https://cluster.invalid"}}],
    });
    fs::write(dir.join("kubeconfig"), kubeconfig.to_string()).unwrap();
    let socket = format!("unix://{}/none.sock", dir.display());
    let retries = json!({"retry_forever": true});
    let (none, exec_extras) = (
        json!({}),
        json!({"hooks": true, "secrets": true, "logs": true, "agent": "/levelhead", "retry_forever": true}),
    );
    // Each has its required options, and those that add features.
    let providers: [(&dyn ProviderFactory, _, _); 7] = [
        (&ProcessFactory, json!({}), &none),
        (&DockerFactory, json!({"host": socket}), &none),
        (&SshFactory, json!({"hosts": ["host.invalid"]}), &none),
        (&KubernetesFactory, json!({"kubeconfig": "kubeconfig"}), &none),
        (&VastFactory, json!({"api_key": "file:none", "url": "https://vast.invalid"}), &none),
        (&ExecFactory, json!({"program": "none"}), &exec_extras),
        (&ExecFactory, json!({"program": "none", "bootstrap": "ssh"}), &retries),
    ];
    let names =
        features(&ProcessFactory, &ProviderOptions::new(), dir).into_iter().map(|(name, _)| name);
    let mut columns = vec![["Feature"].into_iter().chain(names).map(str::to_owned).collect()];
    for (factory, required, extras) in providers {
        let (kind, mut given) = (factory.kind(), options(&required));
        let mut column = vec![if given.contains_key("bootstrap") {
            format!("[`{kind}` with SSH]({kind}.md#ssh-bootstrap)")
        } else {
            format!("[`{kind}`]({kind}.md)")
        }];
        let least = features(factory, &given, dir);
        given.extend(options(extras));
        for ((_, always), (_, at_most)) in least.into_iter().zip(features(factory, &given, dir)) {
            let cell = match (always, at_most) {
                (true, _) => "yes",
                (false, true) => "option",
                (false, false) => "no",
            };
            column.push(cell.to_owned());
        }
        columns.push(column);
    }
    columns
}

fn table(columns: &[Vec<String>]) -> String {
    let row = |index: usize| {
        let cells: Vec<_> = columns.iter().map(|column| column[index].as_str()).collect();
        format!("| {} |\n", cells.join(" | "))
    };
    let mut rows: Vec<_> = (0..columns[0].len()).map(row).collect();
    rows.insert(1, format!("|{}\n", "---|".repeat(columns.len())));
    rows.concat()
}

#[test]
fn the_docs_say_what_each_provider_supports() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/providers/README.md");
    let (page, dir) = (fs::read_to_string(&path).unwrap(), tempfile::tempdir().unwrap());
    let begin = format!("<!-- Generated by `{COMMAND}`. -->");
    let (before, rest) = page.split_once(&begin).expect("the page marks the table's start");
    let (_, after) = rest.split_once(END).expect("the page marks the table's end");
    let table = table(&columns(dir.path()));
    let current = format!("{before}{begin}\n\n{table}\n{END}{after}");
    if env::var_os(UPDATE).is_some() {
        fs::write(path, current).unwrap();
    } else {
        assert!(
            page == current,
            "docs/reference/providers/README.md is stale; run `{COMMAND}` to get:\n{table}"
        );
    }
}
