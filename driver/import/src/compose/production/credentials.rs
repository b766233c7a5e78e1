//! Replaces the passwords, keys and settings for development that a Compose project has committed.

use std::collections::BTreeMap;

use driver_project::{
    Facts, Folder, Secret, check, env_files,
    meaning::{self, Url, has_word, is_one_of},
    template::{Template, Variable},
    yaml::{Content, Node},
};

use super::roles::{self, Role, Service};
use crate::names;

/// The texts that precede a password in a URL, a command or a connection string.
const BEFORE_PASSWORD: [&str; 7] =
    ["assword=", "ASSWORD=", "assword ", "requirepass ", "masterauth ", " -a ", " -p"];
/// The words in the names of the variables with which the images of stores take a password.
const STORE_VARIABLES: &str =
    "postgres postgresql mysql mariadb redis mongo rabbitmq minio meili couchdb elastic clickhouse";

/// The variable that takes the place of each committed password of a store. `None` if the password stays.
type Replaced = BTreeMap<String, Option<String>>;

pub(super) fn reference(name: &str) -> String {
    format!("${{{name}:?}}")
}

/// Copies the public values of the service's env files that may have to change into its `environment`.
/// The example takes the place of a file that is missing.
pub(super) fn inline_env_files(service: &mut Node, folder: &Folder, facts: &mut Facts) {
    let mut items = service.children_of("env_file").to_vec();
    let mut seen: Vec<_> =
        service.children_of("environment").iter().map(|it| it.key.clone()).collect();
    for item in items.iter_mut().rev() {
        let written = item.peek("path").unwrap_or(item).clone();
        let path = item.path(&written.value_at(&[]));
        let is_missing = !folder.has(&path);
        let example = env_files::example_of(folder, &path).filter(|_| is_missing);
        // If Compose starts without the file, the example's values are likely for development.
        let needs_values = is_missing && item.text_at(&["required"]) != "false";
        match example {
            Some(example) if needs_values => facts.guess(example, check::INSTRUCTIONS, format!("{path} is missing, so the site gets the values of this example")),
            Some(example) => facts.guess(example, check::EXAMPLE, format!("{path} is optional, so the site runs without the settings of this example")),
            None if needs_values => facts.warn(&path, "the Compose file needs this env file, which is missing and has no example; create it before you deploy"),
            None => {}
        }
        if is_missing {
            item.put(&["path"], written.content);
            item.put_text(&["required"], "false");
        }

        let private = env_files::private(folder, &path);
        for (name, value) in env_files::values(folder, example.unwrap_or(&path)) {
            let is_needed = (meaning::has_password(&name, &value) && !private.contains_key(&name))
                || meaning::for_production(&name, &value, &facts.domains).is_some()
                || (needs_values && !value.is_empty());
            if is_needed && !seen.contains(&name) {
                // An example makes no secret mandatory.
                facts.samples.extend(is_missing.then(|| name.clone()));
                let text = if value.contains("${") { value } else { value.replace('$', "$$") };
                service.put_text(&["environment", &name], text);
            }
            seen.push(name);
        }
    }
    service.put(&["env_file"], Content::List(items));
}

/// Gives the variables of the file the site's domain, or else the values of the example.
pub(super) fn fill_variables(root: &Node, folder: &Folder, facts: &Facts) {
    let variables = &root.origin.variables;
    let example = env_files::example_of(folder, &root.path(".env"));
    let example = env_files::values(folder, example.unwrap_or_default());
    let texts: Vec<_> = root.texts().iter().map(|text| variables.peek(text)).collect();
    for variable in texts.iter().flat_map(Template::variables) {
        let name = &variable.name;
        let is_unset = variable.found.is_none() && variable.has_no_default();
        let sample = example.get(name).filter(|_| is_unset).cloned().unwrap_or(variable.value());
        let is_private =
            meaning::has_password(name, &sample) || meaning::names_outside_resource(name, &sample);
        let as_domain = if name == "HOST" && sample.is_empty() { "DOMAIN" } else { name };
        match meaning::for_production(as_domain, &sample, &facts.domains) {
            _ if facts.known.contains_key(name) => {}
            Some(own) => variables.fix(name, &own),
            None if !is_unset || sample.is_empty() || is_private => {}
            None => variables.fix(name, &variables.peek(&sample).value()),
        }
    }
}

pub(super) fn rewrite(root: &mut Node, folder: &Folder, facts: &mut Facts) {
    let all = roles::services(root, folder);
    let replaced = passwords_of_stores(&all, facts);

    // A store takes any password, also from a file.
    let stores = all.iter().filter(|service| service.role == Role::Store);
    let of_stores: Vec<_> =
        stores.filter_map(|store| store.peek("secrets")).flat_map(Node::texts).collect();
    for secret in root.children_of("secrets") {
        let name = secret.value_at(&["environment"]);
        let is_ours = of_stores.contains(&secret.key.as_str()) && has_word(&name, "password");
        facts.add_secret(&name, if is_ours { Secret::Random } else { Secret::Required });
    }

    let has_own_storage = all.iter().any(|service| has_word(&service.image, "minio localstack"));
    for service in root.children_of_mut("services") {
        for entry in service.children_mut() {
            if is_one_of(&entry.key, "environment command entrypoint healthcheck") {
                replace_in(entry, "", &replaced, facts);
            }
        }
        for entry in service.children_of_mut("environment") {
            let value = entry.value_at(&[]);
            let is_literal = !value.is_empty() && entry.text_at(&[]) == value;
            if is_literal && !has_own_storage && has_word(&entry.key, "bucket sentry") {
                facts.warn(&entry.key, format!("left out, because it may name something of the project's author; set your own in {}", facts.secrets_file));
                entry.put_text(&[], format!("${{{}:-}}", entry.key));
            } else if replaced.get(&value) != Some(&None) {
                setting(entry, facts);
            }
        }

        // An address or a mode may be built into the image. A secret here is mostly a placeholder.
        let args = service.peek_mut("build").map(|build| build.children_of_mut("args"));
        for entry in args.into_iter().flatten().filter(|arg| !meaning::is_secret(&arg.key, "")) {
            setting(entry, facts);
        }
    }
}

/// Chooses a variable for each password, and has it generated.
fn passwords_of_stores(all: &[Service], facts: &mut Facts) -> Replaced {
    let mut replaced = Replaced::new();
    for store in all.iter().filter(|service| service.role == Role::Store) {
        for (key, template) in passwords(store) {
            let public = template.value();
            let mut clients = all.iter().filter(|client| client.key != store.key);
            let is_given = clients.any(|client| may_get(client, &public, facts));
            let name = match template.as_variable() {
                Some(variable) if facts.known.contains_key(&variable.name) => continue,
                Some(variable) => variable.name.clone(),
                None if public.is_empty() || replaced.contains_key(&public) => continue,
                // Its clients get it from somewhere else, such as their code.
                None if !has_word(key, "root") && !is_given => {
                    facts.warn(&store.key, format!("{key} stays as committed, because no other service is given it; no other machine can connect"));
                    replaced.insert(public, None);
                    continue;
                }
                None => names::unused(key, |name| replaced.values().flatten().any(|it| it == name)),
            };
            facts.add_secret(&name, Secret::Random);
            replaced.entry(public).or_insert(Some(name));
        }
    }
    replaced.remove("");
    replaced
}

/// The passwords in the variables and the command of a store, each with the name of its variable.
fn passwords(store: &Service) -> Vec<(&str, Template)> {
    let mut all = Vec::new();
    for entry in store.children_of("environment") {
        let is_secret = meaning::is_secret(&entry.key, entry.text_at(&[]));
        if is_secret && has_word(&entry.key, STORE_VARIABLES) {
            all.push((entry.key.as_str(), entry.peek_assigned()));
        }
    }

    let command = store.command();
    let of_redis = command.split_whitespace().skip_while(|word| *word != "--requirepass").nth(1);
    let of_redis = of_redis.map(|text| store.origin.variables.peek(text.trim_matches(['"', '\''])));
    all.extend(of_redis.map(|password| ("REDIS_PASSWORD", password)));
    all
}

/// True if the Compose file can pass `password` to the service.
fn may_get(service: &Node, password: &str, facts: &Facts) -> bool {
    let mut files = service.children_of("env_file").iter();
    let given = ["environment", "command"].into_iter().filter_map(|key| service.peek(key));
    given.flat_map(Node::texts).any(|text| text.contains(password))
        || files.any(|file| !file.text_at(&["path"]).ends_with(&facts.secrets_file))
}

/// Puts variables in place of the stores' passwords. `previous` is the word before `node` in a list.
fn replace_in(node: &mut Node, previous: &str, replaced: &Replaced, facts: &Facts) {
    let mut before = String::new();
    for child in node.children_mut() {
        replace_in(child, &before, replaced, facts);
        before = format!(" {} ", child.text_at(&[]));
    }
    let value = node.value_at(&[]);
    let Content::Text(text) = &mut node.content else { return };
    let is_password = meaning::is_secret(&node.key, text)
        && !meaning::is_random(&node.key)
        && !has_word(&node.key, "admin superuser smtp mail api");
    let follows_flag = BEFORE_PASSWORD.iter().any(|start| previous.ends_with(start));
    let template = node.origin.variables.peek(text);
    let generated = template.as_variable().and_then(|variable| facts.secrets.get(&variable.name));

    for (public, name) in replaced {
        let Some(name) = name else { continue };
        let secret = reference(name);
        // A client may have the store's password as the default of another variable.
        let is_same = value == *public && generated != Some(&Secret::Random);
        // A variable may have a whole URL as its value.
        if text.starts_with('$') && Url::parse(&value).is_some_and(|url| url.password == public) {
            *text = value.replace('$', "$$");
        }
        let public = public.replace('$', "$$");
        if is_same && (is_password || follows_flag) {
            text.clone_from(&secret);
        }
        *text = text.replace(&format!("${{{name}:-{public}}}"), &secret);
        *text = text.replace(&format!(":{public}@"), &format!(":{secret}@"));

        let mut places = text.match_indices(&public).map(|(at, _)| at..at + public.len());
        if let Some(at) = places.find(|at| is_argument(&text[..at.start], &text[at.end..])) {
            text.replace_range(at, &secret);
        }
    }
}

/// True if the text between `head` and `tail` is a password in a command or a connection string.
fn is_argument(head: &str, tail: &str) -> bool {
    let head = format!(" {}", head.strip_suffix(['"', '\'']).unwrap_or(head));
    BEFORE_PASSWORD.iter().any(|start| head.ends_with(start))
        && (tail.is_empty() || tail.starts_with([' ', ';', '&', '"', '\'', '\n']))
}

/// Rewrites one entry of `environment`, or of a build's `args`.
fn setting(entry: &mut Node, facts: &mut Facts) {
    let key = entry.key.clone();
    let template = entry.peek_assigned();
    let value = template.value();
    if !meaning::is_secret(&key, &value) {
        let own = meaning::for_production(&key, &value, &facts.domains).or(facts.own_url(&value));
        if let Some(own) = own.filter(|own| *own != value) {
            let file = entry.origin.path.display().to_string();
            facts.guess(&file, check::INSTRUCTIONS, format!("{key}={own}"));
            entry.put_text(&[], own);
        }
        return;
    }

    let variable = template.as_variable();
    let name = variable.map_or(&key, |variable| &variable.name);
    if !meaning::is_usable(name) || (variable.is_none() && template.as_literal().is_none()) {
        return;
    }
    let is_needed = !is_one_of(&value, " null none") || variable.is_some_and(Variable::is_required);
    let is_random = meaning::is_random(&key) || facts.secrets.get(name) == Some(&Secret::Random);
    let kind = match is_needed {
        _ if is_random => Secret::Random,
        true if meaning::is_own_password(&key) => Secret::Random,
        true if !facts.samples.contains(&key) => Secret::Required,
        true | false => Secret::Optional,
    };
    if kind != Secret::Optional {
        entry.put_text(&[], reference(name));
    } else if variable.is_none() {
        entry.put_text(&[], format!("${{{name}:-}}"));
    }
    facts.add_secret(name, kind);
}
