//! Replaces the passwords, keys and settings for development that a Compose project has committed.

use std::collections::BTreeMap;

use driver_project::{
    Facts, Folder, Secret, check, env_files, meaning,
    meaning::{Url, has_word, is_one_of},
    template::Variable,
    yaml::{Content, Node},
};

use super::roles::{self, Reader, Role, has_variable, services_mut};
use crate::variables::Variables;

/// The texts that precede a password in a URL, a command or a connection string.
const BEFORE_PASSWORD: [&str; 7] =
    ["assword=", "ASSWORD=", "assword ", "requirepass ", "masterauth ", "-a ", "-p"];
/// The words in the names of the variables with which the images of stores take a password.
const STORE_VARIABLES: &str =
    "postgres postgresql mysql mariadb redis mongo rabbitmq minio meili couchdb elastic clickhouse";

/// The variable that takes the place of each committed password of a store. `None` if the password stays.
type Replaced = BTreeMap<String, Option<String>>;

pub(super) fn reference(name: &str) -> String {
    format!("${{{name}:?}}")
}

/// Copies the public values of each service's env files that may have to change into its `environment`.
/// The example takes the place of a file that is missing.
pub(super) fn inline_env_files(root: &mut Node, reader: Reader<'_>, facts: &mut Facts) {
    let folder = reader.folder;
    for service in services_mut(root) {
        let mut items = service.children_of("env_file").to_vec();
        let mut seen = Vec::new();
        for item in items.iter_mut().rev() {
            let written = item.peek("path").unwrap_or(item).text_at(&[]).to_owned();
            let path = Reader::path(item, reader.variables.peek(&written).value());
            let is_missing = !folder.has(&path);
            let example = env_files::example_of(folder, &path).filter(|_| is_missing);
            if let Some(example) = example {
                facts.guess(example, check::VARIABLE, format!("its values stand in for {path}"));
            }

            let private = env_files::private(folder, &path);
            for (name, value) in env_files::values(folder, example.unwrap_or(&path)) {
                let has_password = meaning::is_secret(&name, &value)
                    || Url::parse(&value).is_some_and(|url| !url.password.is_empty());
                let is_needed = (has_password && !private.contains_key(&name))
                    || meaning::for_production(&name, &value, &facts.domains).is_some();
                if !seen.contains(&name)
                    && !has_variable(service, &name)
                    && (is_needed || (is_missing && !value.is_empty()))
                {
                    // An example makes no secret mandatory.
                    facts.samples.extend(is_missing.then(|| name.clone()));
                    let text = if value.contains("${") { value } else { value.replace('$', "$$") };
                    service.put_text(&["environment", &name], text);
                }
                seen.push(name);
            }
            if is_missing {
                item.put_text(&["path"], written);
                item.put_text(&["required"], "false");
            }
        }
        service.put(&["env_file"], Content::List(items));
    }
}

/// Gives the variables of the file the site's domain, or else the values of the example.
pub(super) fn fill_variables(
    root: &Node,
    folder: &Folder,
    variables: &mut Variables,
    facts: &Facts,
) {
    let example = env_files::example_of(folder, &Reader::path(root, ".env"));
    let example = env_files::values(folder, example.unwrap_or_default());
    let used: Vec<Variable> =
        root.texts().iter().flat_map(|text| variables.peek(text).variables().to_vec()).collect();
    for variable in used.iter().filter(|variable| !facts.known.contains_key(&variable.name)) {
        let name = &variable.name;
        let is_unset = variable.found.is_none() && variable.has_no_default();
        let sample = example.get(name).filter(|_| is_unset).cloned().unwrap_or(variable.value());
        let has_password = meaning::is_secret(name, &sample)
            || Url::parse(&sample).is_some_and(|url| !url.password.is_empty());
        let as_domain = if name == "HOST" && sample.is_empty() { "DOMAIN" } else { name };
        if let Some(own) = meaning::for_production(as_domain, &sample, &facts.domains) {
            variables.fix(name, &own);
        } else if is_unset
            && !sample.is_empty()
            && !has_password
            && !meaning::names_outside_resource(name, &sample)
        {
            variables.fix(name, &variables.peek(&sample).value());
        }
    }
}

/// True if the Compose file can pass `password` to the service.
fn may_get(service: &Node, password: &str, facts: &Facts) -> bool {
    let mut files = service.children_of("env_file").iter();
    let given = ["environment", "command"].into_iter().filter_map(|key| service.peek(key));
    given.flat_map(Node::texts).any(|text| text.contains(password))
        || files.any(|file| !file.text_at(&["path"]).ends_with(&facts.secrets_file))
}

/// The image `postgres` does not start without a password, which an example may have only in a URL.
fn add_missing_password(root: &mut Node, reader: Reader<'_>, facts: &Facts) {
    const NAME: &str = "POSTGRES_PASSWORD";
    let before = root.clone();
    for store in services_mut(root).iter_mut().filter(|store| reader.image(store) == "postgres") {
        let has_own = store
            .children_of("environment")
            .iter()
            .any(|entry| has_word(&entry.key, "password auth"));
        let mut urls = before.texts().into_iter().filter_map(Url::parse);
        let url = urls.find(|url| url.host == store.key && !url.password.is_empty());
        if let Some(url) = url.filter(|_| !has_own && !facts.known.contains_key(NAME)) {
            store.put_text(&["environment", NAME], url.password);
        }
    }
}

pub(super) fn rewrite(root: &mut Node, reader: Reader<'_>, facts: &mut Facts) {
    add_missing_password(root, reader, facts);
    let all = root.children_of("services").to_vec();
    let mut replaced = Replaced::new();
    for store in all.iter().filter(|service| reader.role(service) == Role::Store) {
        let command = roles::command_of(store);
        let of_redis =
            command.split_whitespace().skip_while(|word| *word != "--requirepass").nth(1);
        let of_redis =
            of_redis.map(|text| ("REDIS_PASSWORD", text.trim_matches(['"', '\'']).to_owned()));
        let entries = store
            .children_of("environment")
            .iter()
            .filter(|entry| has_word(&entry.key, STORE_VARIABLES));
        let entries = entries.map(|entry| {
            (
                entry.key.as_str(),
                entry.peek_text().map_or_else(|| reference(&entry.key), str::to_owned),
            )
        });

        for (key, text) in entries
            .chain(of_redis)
            .filter(|(key, text)| meaning::is_secret(key, text) && !text.is_empty())
        {
            let template = reader.variables.peek(&text);
            let public = template.value();
            let is_given =
                |client: &Node| client.key != store.key && may_get(client, &public, facts);
            let name = match template.as_variable() {
                Some(variable) if facts.known.contains_key(&variable.name) => continue,
                Some(variable) => variable.name.clone(),
                None if replaced.contains_key(&public) => continue,
                // Its clients get it from somewhere else, such as their code.
                None if !has_word(key, "root") && !all.iter().any(is_given) => {
                    facts.warn(&store.key, format!("{key} stays as committed, because no other service is given it; no other machine can connect"));
                    replaced.insert(public, None);
                    continue;
                }
                None if replaced.values().flatten().any(|taken| taken == key) => format!(
                    "{}_{key}",
                    meaning::words(&store.key).collect::<String>().to_uppercase()
                ),
                None => key.to_owned(),
            };
            facts.add_secret(&name, Secret::Random);
            replaced.entry(public).or_insert(Some(name));
        }
    }
    replaced.remove("");

    let has_own_storage =
        all.iter().any(|service| has_word(&reader.image(service), "minio localstack"));
    for entry in services_mut(root).iter_mut().flat_map(Node::children_mut) {
        if is_one_of(&entry.key, "environment command entrypoint healthcheck") {
            replace_in(entry, "", &replaced, reader);
        }
        if entry.key != "environment" {
            continue;
        }
        for entry in entry.children_mut() {
            let value = reader.value(entry, &[]);
            let is_literal = entry.text_at(&[]) == value;
            if is_literal
                && !has_own_storage
                && has_word(&entry.key, "bucket sentry")
                && !value.is_empty()
            {
                facts.warn(&entry.key, format!("left out, because it may name something of the project's author; set your own in {}", facts.secrets_file));
                entry.put_text(&[], format!("${{{}:-}}", entry.key));
            } else if replaced.get(&value) != Some(&None) {
                setting(entry, reader, facts);
            }
        }
    }
}

/// Puts variables in place of the stores' passwords. `previous` is the word before `node` in a list.
fn replace_in(node: &mut Node, previous: &str, replaced: &Replaced, reader: Reader<'_>) {
    let mut before = String::new();
    for child in node.children_mut() {
        replace_in(child, &before, replaced, reader);
        before = format!("{} ", child.text_at(&[]));
    }
    let Content::Text(text) = &mut node.content else { return };

    for (public, name) in replaced
        .iter()
        .filter_map(|(public, name)| Some((public.replace('$', "$$"), name.as_ref()?)))
    {
        let secret = reference(name);
        // A variable may have a whole URL as its value.
        let value = reader.variables.peek(text).value();
        if text.starts_with('$') && Url::parse(&value).is_some_and(|url| url.password == public) {
            *text = value.replace('$', "$$");
        }
        let is_password = meaning::is_secret(&node.key, text)
            && !meaning::is_random(&node.key)
            && !has_word(&node.key, "admin superuser smtp mail api");
        if *text == public
            && (is_password || BEFORE_PASSWORD.iter().any(|start| previous.ends_with(start)))
        {
            text.clone_from(&secret);
        }
        *text = text.replace(&format!("${{{name}:-{public}}}"), &secret);
        *text = text.replace(&format!(":{public}@"), &format!(":{secret}@"));
        for start in BEFORE_PASSWORD
            .iter()
            .flat_map(|start| ["", "\"", "'"].map(|quote| format!("{start}{quote}")))
        {
            if let Some((head, tail)) = text.split_once(&format!("{start}{public}"))
                && (tail.is_empty() || tail.starts_with([' ', ';', '&', '"', '\'', '\n']))
                && !(start.starts_with('-') && head.ends_with(|c| c != ' '))
            {
                *text = format!("{head}{start}{secret}{tail}");
            }
        }
    }
}

/// Rewrites one entry of `environment`.
fn setting(entry: &mut Node, reader: Reader<'_>, facts: &mut Facts) {
    let key = entry.key.clone();
    let template =
        reader.variables.peek(&entry.peek_text().map_or_else(|| format!("${key}"), str::to_owned));
    let value = template.value();
    let variable = template.as_variable();
    let name = variable.map_or(&key, |variable| &variable.name);

    if !meaning::is_secret(&key, &value) {
        if let Some(own) =
            meaning::for_production(&key, &value, &facts.domains).filter(|own| *own != value)
        {
            facts.guess(
                &entry.origin.path.display().to_string(),
                check::VARIABLE,
                format!("{key}={own}"),
            );
            entry.put_text(&[], own);
        }
        return;
    }
    if !meaning::is_usable(name) || (variable.is_none() && template.as_literal().is_none()) {
        return;
    }

    let is_needed = !is_one_of(&value, " null none") || variable.is_some_and(Variable::is_required);
    let kind = match is_needed {
        _ if meaning::is_random(&key) || facts.secrets.get(name) == Some(&Secret::Random) => {
            Secret::Random
        }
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
