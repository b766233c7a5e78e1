//! Replaces the passwords, keys and settings for development that a Compose project has committed.

use std::collections::BTreeMap;

use driver_project::{
    Engine, Facts, Folder, Secret, env_files, meaning,
    meaning::{Url, ends_in, is_one_of},
    secrets::Secrets,
    template::Variable,
    yaml::{Content, Node},
};

use super::roles::{Reader, Role, services_mut};
use crate::variables::Variables;

/// The texts that precede a password in a URL, a command or a connection string.
const BEFORE_PASSWORD: [&str; 7] =
    ["assword=", "ASSWORD=", "assword ", "requirepass ", "masterauth ", "-a ", "-p"];

pub(super) fn reference(name: &str) -> String {
    format!("${{{name}:?}}")
}

/// Copies the public values of each service's env files that may have to change into its `environment`.
/// The example takes the place of a file that is missing.
pub(super) fn inline_env_files(root: &mut Node, reader: Reader<'_>, facts: &Facts) {
    for service in services_mut(root) {
        let mut items = service.children_of("env_file").to_vec();
        let mut decided: Vec<_> =
            service.children_of("environment").iter().map(|entry| entry.key.clone()).collect();
        for item in items.iter_mut().rev() {
            let written =
                if item.is_map() { item.text_at(&["path"]) } else { item.text_at(&[]) }.to_owned();
            let path = Reader::path(item, reader.variables.peek(&written).value());
            let is_missing = !reader.folder.has(&path);
            let file = if is_missing {
                env_files::example_of(reader.folder, &path).unwrap_or_default()
            } else {
                path.clone()
            };
            let private = env_files::private(reader.folder, &path);
            for (name, value) in env_files::values(reader.folder, &file) {
                let has_password = meaning::is_secret(&name, &value)
                    || Url::parse(&value).is_some_and(|url| !url.password.is_empty());
                let is_needed = (has_password && !private.contains_key(&name))
                    || meaning::for_production(&name, &value, &facts.domains).is_some();
                if !decided.contains(&name) && (is_needed || (is_missing && !value.is_empty())) {
                    let text = if value.contains("${") { value } else { value.replace('$', "$$") };
                    service.put(
                        &["environment", &name],
                        if text.is_empty() { Content::Null } else { Content::Text(text) },
                    );
                }
                decided.push(name);
            }
            if is_missing {
                item.put_text(&["path"], written);
                item.put_text(&["required"], "false");
            }
        }
        if !items.is_empty() {
            service.put(&["env_file"], Content::List(items));
        }
    }
}

/// Gives the variables of the file the site's domain, or else the values of the example.
pub(super) fn fill_variables(
    root: &Node,
    folder: &Folder<'_>,
    variables: &mut Variables,
    secrets: &Secrets<'_>,
    facts: &Facts,
) {
    let file = env_files::example_of(folder, ".env").unwrap_or_default();
    let example = env_files::values(folder, &file);
    let used: Vec<Variable> =
        root.texts().iter().flat_map(|text| variables.peek(text).variables().to_vec()).collect();
    for variable in used.iter().filter(|variable| !secrets.known.contains_key(&variable.name)) {
        let name = &variable.name;
        let is_unset = variable.found.is_none() && variable.has_no_default();
        let sample = if is_unset {
            example.get(name).cloned().unwrap_or_default()
        } else {
            variable.value()
        };
        let as_domain = if name == "HOST" && sample.is_empty() { "DOMAIN" } else { name };
        if let Some(own) = meaning::for_production(as_domain, &sample, &facts.domains) {
            variables.fix(name, &own);
        } else if is_unset
            && !sample.is_empty()
            && !meaning::is_secret(name, &sample)
            && Url::parse(&sample).is_none_or(|url| url.password.is_empty())
        {
            variables.fix(name, &variables.peek(&sample).value());
        }
    }
}

pub(super) struct Rewrite<'a, 'f> {
    pub(super) folder: &'a Folder<'f>,
    pub(super) variables: &'a mut Variables,
    pub(super) secrets: &'a mut Secrets<'f>,
    pub(super) facts: &'a mut Facts,
    /// The variable that takes the place of each committed password of a database.
    pub(super) replaced: BTreeMap<String, String>,
}

impl Rewrite<'_, '_> {
    pub(super) fn run(&mut self, root: &mut Node) {
        let before = root.children_of("services").to_vec();
        for service in services_mut(root) {
            if self.reader().role(service) == Role::Store {
                self.store(service, &before);
            }
        }
        for service in services_mut(root) {
            for entry in service
                .children_mut()
                .iter_mut()
                .filter(|entry| is_one_of(&entry.key, "environment command entrypoint healthcheck"))
            {
                self.replace_in(entry, "");
            }
            for entry in service.peek_mut("environment").map(Node::children_mut).unwrap_or_default()
            {
                self.setting(entry);
            }
        }
    }

    fn reader(&self) -> Reader<'_> {
        Reader { folder: self.folder, variables: self.variables }
    }

    fn want(&mut self, name: &str, kind: &Secret) {
        self.secrets.want(name, kind, self.facts);
        if *kind != Secret::Optional {
            self.variables.expect_secret(name);
        }
    }

    /// Chooses the passwords of a database.
    fn store(&mut self, service: &mut Node, all: &[Node]) {
        let is_client = |url: &Url<'_>| url.host == service.key && !url.password.is_empty();
        let of_client = all
            .iter()
            .flat_map(Node::texts)
            .filter_map(Url::parse)
            .find(is_client)
            .map(|url| url.password.to_owned());
        let has_own = self.secrets.known.contains_key("POSTGRES_PASSWORD")
            || service
                .children_of("environment")
                .iter()
                .any(|entry| meaning::has_word(&entry.key, "password auth"));
        if self.reader().image(service) == "postgres"
            && !has_own
            && let Some(password) = of_client
        {
            service.put_text(&["environment", "POSTGRES_PASSWORD"], password);
        }
        let command = super::roles::command_of(service);
        if let Some(password) =
            command.split_whitespace().skip_while(|word| *word != "--requirepass").nth(1)
        {
            self.password("REDIS_PASSWORD", password.trim_matches(['"', '\'']), service);
        }
        for entry in service.children_of("environment") {
            let text = entry.peek_text().map_or_else(|| reference(&entry.key), str::to_owned);
            let is_of_store = Engine::named(&entry.key).is_some()
                || meaning::has_word(
                    &entry.key,
                    "mongo rabbitmq minio meili couchdb elastic clickhouse influxdb",
                );
            if is_of_store && meaning::is_secret(&entry.key, &text) && !text.is_empty() {
                self.password(&entry.key, &text, service);
            }
        }
    }

    fn password(&mut self, name: &str, text: &str, service: &Node) {
        let template = self.variables.peek(text);
        let public = template.value();
        let name = match template.as_variable() {
            Some(variable) if self.secrets.known.contains_key(&variable.name) => return,
            Some(variable) => variable.name.clone(),
            None if self.replaced.contains_key(&public) => return,
            None if self.replaced.values().any(|taken| taken == name) => format!(
                "{}_{name}",
                meaning::words(&service.key).collect::<String>().to_uppercase()
            ),
            None => name.to_owned(),
        };
        let forms = [format!(":{public}@{}", service.key), format!("assword={public};")];
        let has_it = |code: &str| {
            code.lines().any(|line| {
                forms.iter().any(|form| line.contains(form))
                    && !meaning::has_word(line, "env getenv environ")
            })
        };
        if template.as_literal().is_some()
            && let Some((path, _)) = self.folder.code().iter().find(|(_, code)| has_it(code))
        {
            self.facts.warn(path, format!("it has the password of {} in its code, so that stays; no other machine can connect", service.key));
            self.replaced.insert(public, String::new());
            return;
        }
        self.want(&name, &Secret::Random);
        if !public.is_empty() {
            self.replaced.entry(public).or_insert(name);
        }
    }

    /// Puts variables in place of the databases' passwords. `previous` is the word before `node` in a list.
    fn replace_in(&self, node: &mut Node, previous: &str) {
        let mut before = String::new();
        for child in node.children_mut() {
            self.replace_in(child, &before);
            before = format!("{} ", child.text_at(&[]));
        }
        let Content::Text(text) = &mut node.content else { return };
        for variable in self.variables.peek(text).variables() {
            if self.secrets.generated.contains(&variable.name) && variable.operator.ends_with('-') {
                *text = text.replace(
                    &format!(
                        "${{{}{}{}}}",
                        variable.name,
                        variable.operator,
                        variable.argument.written()
                    ),
                    &reference(&variable.name),
                );
            }
        }
        for (public, name) in self.replaced.iter().filter(|(_, name)| !name.is_empty()) {
            let public = public.replace('$', "$$");
            let is_password = meaning::is_secret(&node.key, text)
                && !meaning::is_random(&node.key)
                && !meaning::has_word(&node.key, "admin superuser smtp mail api");
            if *text == public
                && (is_password || BEFORE_PASSWORD.iter().any(|start| previous.ends_with(start)))
            {
                *text = reference(name);
            }
            *text = text.replace(&format!(":{public}@"), &format!(":{}@", reference(name)));
            for start in BEFORE_PASSWORD
                .iter()
                .flat_map(|start| ["", "\"", "'"].map(|quote| format!("{start}{quote}")))
            {
                if let Some((head, tail)) = text.split_once(&format!("{start}{public}"))
                    && (tail.is_empty() || tail.starts_with([' ', ';', '&', '"', '\'', '\n']))
                    && !(start.starts_with('-') && head.ends_with(|c| c != ' '))
                {
                    *text = format!("{head}{start}{}{tail}", reference(name));
                }
            }
        }
    }

    /// Rewrites one entry of `environment`.
    fn setting(&mut self, entry: &mut Node) {
        let key = entry.key.clone();
        let template = self
            .variables
            .peek(&entry.peek_text().map_or_else(|| format!("${key}"), str::to_owned));
        let value = template.value();
        let variable = template.as_variable();
        let name = variable.map_or(&key, |variable| &variable.name);
        if !meaning::is_secret(&key, &value) {
            if let Some(own) = meaning::for_production(&key, &value, &self.facts.domains) {
                self.facts.took(&entry.origin.path.display().to_string(), format!("{key}={own}"));
                entry.put_text(&[], own);
            } else if variable.is_some()
                && Url::parse(&value).is_some_and(|url| self.replaced.contains_key(url.password))
            {
                entry.put_text(&[], value.replace('$', "$$"));
                self.replace_in(entry, "");
            }
            return;
        }
        let is_in_code = self.replaced.get(&value).is_some_and(String::is_empty);
        if is_in_code
            || !meaning::is_usable(name)
            || (variable.is_none() && template.as_literal().is_none())
        {
            return;
        }
        let is_needed = !(value.is_empty() || is_one_of(&value, "null none"))
            || variable.is_some_and(Variable::is_required);
        let is_ours = meaning::is_own_password(&key)
            || (ends_in(&key, "secret")
                && template.as_literal().is_some()
                && meaning::has_word(&value, "random"));
        let kind = match (is_needed, is_ours) {
            _ if meaning::is_random(&key) => Secret::Random,
            (true, true) => Secret::Random,
            (true, false) => Secret::Required,
            (false, _) => Secret::Optional,
        };
        self.want(name, &kind);
        if kind != Secret::Optional {
            entry.put_text(&[], reference(name));
        } else if variable.is_none() {
            entry.put_text(&[], format!("${{{name}:-{value}}}"));
        }
    }
}
