//! Compares the declared support of each provider with `validate`, the verbs and the manual.

use std::{collections::BTreeSet, env, fs};

use driver_syntax::keys::{
    self,
    support::{
        Level,
        Level::{Ignored, No, Partly, Yes},
        PROVIDERS, Rule,
    },
};

use crate::support::world::World;

/// The verbs, by how far each of `PROVIDERS` supports them.
const VERBS: [([Level; 6], &str); 9] = [
    ([Yes, Yes, Yes, Yes, Yes, Partly], "logs exec cp top port"),
    ([Yes, Yes, Yes, No, No, No], "attach"),
    ([Yes, Yes, Yes, No, Yes, Partly], "fetch"),
    (
        [Yes, Yes, Yes, Yes, No, No],
        "volume-list volume-snapshot volume-backup volume-restore volume-delete volume-prune",
    ),
    ([No, No, Yes, No, No, No], "volume-move host-setup host-cordon host-uncordon host-drain"),
    ([No, No, Yes, No, Yes, Partly], "host-forget"),
    ([No, Yes, Yes, No, No, No], "image-prune"),
    ([No, No, No, No, Yes, No], "offers"),
    (
        [Yes, Yes, Yes, Yes, Yes, Yes],
        "init import dev up plan status console run scale restart stop start history rollback \
         doctor down env env-set env-unset env-list env-export apply rm update resume migrate \
         volume image image-list budget budget-status budget-clear maintenance \
         maintenance-status maintenance-cancel host host-list metrics explain trace events \
         watch wait file file-render file-schema file-upgrade validate export supply \
         supply-verify release support support-preview support-create support-delete recovery \
         recovery-show recovery-resume recovery-rollback recovery-release journal \
         journal-verify journal-backup journal-restore journal-repair journal-quarantine \
         journal-compact journal-move journal-accept-restore journal-resync journal-forget \
         journal-export journal-inspect ownership ownership-status ownership-handoff orphans \
         orphans-list orphans-destroy orphans-adopt provider provider-confirm driver systemd \
         systemd-install systemd-status systemd-restart systemd-upgrade systemd-rollback \
         systemd-uninstall token token-add token-grant token-list token-revoke config \
         config-path config-show serve-files completions man agent version help",
    ),
];

/// Each rule of support, with the manual's names of its keys.
fn rules() -> Vec<(&'static Rule, Vec<String>)> {
    let mut rules: Vec<(&Rule, Vec<String>)> = Vec::new();
    for (table, key) in keys::all() {
        let Some(rule) = key.support else { continue };
        let name = match table.id {
            "GROUP" => key.name.to_owned(),
            "ATTACHMENT" => format!("networks.{}", key.name),
            table => format!("{}.{}", table.to_lowercase(), key.name),
        };

        match rules.iter_mut().find(|(known, _)| *known == rule) {
            Some((_, names)) => names.push(name),
            None => rules.push((rule, vec![name])),
        }
    }
    rules
}

#[test]
fn every_verb_is_declared() {
    let help = include_str!("../../../text/src/help.txt");
    let verbs: BTreeSet<_> =
        help.lines().filter_map(|line| Some(line.strip_prefix(": ")?.replace(' ', "-"))).collect();
    let declared = VERBS.iter().flat_map(|(_, verbs)| verbs.split(' '));
    assert_eq!(verbs, declared.map(str::to_owned).collect(), "update `VERBS`");
}

#[cfg(all(feature = "docker", feature = "vast"))]
#[test]
fn validate_treats_each_sample_as_declared() {
    let world = World::new("");
    let mut wrong = Vec::new();
    for (rule, _) in rules() {
        let Some(sample) = rule.sample else { continue };
        for (kind, level) in
            PROVIDERS.iter().zip(&rule.levels).filter(|(_, level)| **level != Partly)
        {
            let (options, keys) = match *kind {
                "docker" | "kubernetes" => ("", "shape.image = 'a:1'"),
                "ssh" if sample.starts_with("shape.") => {
                    ("hosts = ['a.invalid']", "shape.image = 'a:1'")
                }
                "ssh" => ("hosts = ['a.invalid']", ""),
                "vast" => ("api_key = 'env:KEY'", "shape.image = 'a:1'\nvast.max_price = 1"),
                "exec" => ("program = '/bin/true'", ""),
                _ => ("", ""),
            };
            let sample = sample.replace("; ", "\n");
            let text = format!(
                "run = 'it'\nuuid = '{}'\n[provider.p]\nkind = '{kind}'\n{options}\n[group.web]\nprovider = 'p'\n\
                 boot.command = 'a'\nboot.ports = ['http']\n{keys}\n{sample}\n",
                world.uuid()
            );
            // The world's own file must name no backend, because it is taken down afterwards.
            let path = world.dir().join("sample.toml");
            fs::write(&path, text).unwrap();
            let done = world.run(&["validate", path.to_str().unwrap()]);
            let found = if done.code != 0 || done.err.contains("is not supported on") {
                No
            } else if done.err.contains(rule.reason) {
                Ignored
            } else {
                Yes
            };
            if found != *level {
                wrong.push(format!("{kind} with {sample}: {found:?} {}", done.err));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_manual_has_the_declarations() {
    const BEGIN: &str = "<!-- Generated by `LEVELHEAD_UPDATE_DOCS=1 cargo test -p tui --test it declarations`. -->\n\n";
    let mut rows = vec![format!(
        "| Key or verb | `{}` |\n|---|{}\n",
        PROVIDERS.join("` | `"),
        "---|".repeat(PROVIDERS.len())
    )];
    let of_keys = rules().into_iter().map(|(rule, names)| (rule.levels, names));
    let of_verbs = VERBS.map(|(levels, verbs)| {
        let commands = verbs.split(' ').map(|verb| format!("levelhead {}", verb.replace('-', " ")));
        (levels, commands.collect())
    });
    for (levels, names) in of_keys.chain(of_verbs).filter(|(levels, _)| *levels != [Yes; 6]) {
        let cells: Vec<_> = levels
            .iter()
            .map(|level| match level {
                Yes => "yes",
                Partly => "partly",
                Ignored => "ignored",
                No => "no",
            })
            .collect();
        rows.push(format!("| `{}` | {} |\n", names.join("`, `"), cells.join(" | ")));
    }
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/providers/README.md");
    let page = fs::read_to_string(path).unwrap();
    let (before, table) = page.split_once(BEGIN).unwrap();
    if env::var_os("LEVELHEAD_UPDATE_DOCS").is_some() {
        return fs::write(path, [before, BEGIN, &rows.concat()].concat()).unwrap();
    }
    assert_eq!(table, rows.concat(), "{BEGIN}");
}
