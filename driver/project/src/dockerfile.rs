//! Finds a project's Dockerfile for production, and reads the stage that it builds.

use std::{collections::BTreeMap, path::Path};

use driver_config::instructions;
use driver_sections::Build;

use super::{
    Facts, Folder,
    meaning::{self, DEVELOPMENT, PRODUCTION, has_word, is_one_of},
};
use crate::template::Template;

/// This also stops a variable that doubles on every line.
const LINE_BYTES_MAX: usize = 8 << 10;
/// The most scripts that are followed from an image's command.
const SCRIPTS_MAX: usize = 12;

#[derive(Clone, Default)]
pub struct Stage {
    pub name: String,
    /// The image that its first `FROM` names.
    pub base: String,
    pub workdir: String,
    pub env: BTreeMap<String, String>,
    pub exposed: Vec<u16>,
    pub volumes: Vec<String>,
    pub entrypoint: String,
    pub command: String,
}

#[derive(Clone, Default)]
pub struct Dockerfile {
    pub path: String,
    pub context: String,
    pub target: Option<String>,
    pub stages: Vec<Stage>,
    /// Each `ARG`, with its default.
    pub args: BTreeMap<String, String>,
    /// The paths that it copies from its context.
    pub copied: Vec<String>,
}

impl Dockerfile {
    /// The project's files for production, the best first.
    pub fn all(folder: &Folder<'_>) -> Vec<Self> {
        let paths =
            folder.own_files().filter(|path| is_dockerfile(path) && !has_word(path, DEVELOPMENT));
        let mut all: Vec<_> = paths.map(|path| Self::read(folder, path)).collect();
        all.retain(|file| {
            let is_usual = file.rank().0 < 2;
            let is_application =
                file.context == "." && !file.copied.is_empty() && file.stage().port().is_some();
            // Heroku's samples only download its builder.
            (is_usual || is_application) && !folder.mentions(&file.path, &["/buildpacks/"])
        });
        all.sort_by_key(Self::rank);
        all
    }

    pub fn rank(&self) -> (u8, bool) {
        let place = match (self.path.contains('/'), has_word(&self.path, "prod production")) {
            (false, true) => 0,
            (false, false) if is_one_of(&self.path, "Dockerfile Containerfile") => 1,
            (true, true) => 2,
            _ => 3,
        };
        (place, !(has_word(&self.path, "default") || Path::new(&self.path).ends_with("Dockerfile")))
    }

    pub fn read(folder: &Folder<'_>, path: &str) -> Self {
        let mut file = Self::parse(&folder.text(path));
        path.trim_start_matches("./").clone_into(&mut file.path);
        let own = file.path.rsplit_once('/').map_or(".", |(own, _)| own);
        let found_in = |dir: &str| {
            file.copied.iter().filter(|path| folder.has(&format!("{dir}/{path}"))).count()
        };
        let has_manifest =
            ["package.json", "go.mod", "Gemfile", "requirements.txt", "pyproject.toml"]
                .iter()
                .any(|name| folder.has(&format!("{own}/{name}")));
        let is_own = found_in(own) + usize::from(has_manifest) > found_in(".");
        file.context = if is_own { own } else { "." }.to_owned();
        if has_word(&file.stage().name, DEVELOPMENT) {
            let runnable = file
                .stages
                .iter()
                .filter(|stage| !has_word(&stage.name, DEVELOPMENT) && !stage.name.is_empty());
            let runnable =
                runnable.filter(|stage| stage.has_command() || has_word(&stage.name, PRODUCTION));
            file.target = runnable
                .max_by_key(|stage| has_word(&stage.name, PRODUCTION))
                .map(|stage| stage.name.clone());
        }
        file
    }

    pub fn parse(text: &str) -> Self {
        let mut file = Self::default();
        let mut stage = Stage::default();
        for line in instructions(text).lines() {
            let Some((verb, rest)) = line.trim().split_once(char::is_whitespace) else { continue };
            let lookup =
                |name: &str| Some(stage.env.get(name).or(file.args.get(name))?.as_str().into());
            let filled =
                Template::parse(rest, &lookup).filter(|text| text.added_bytes() < LINE_BYTES_MAX);
            let filled = filled.map_or_else(|| rest.to_owned(), |text| text.value());
            let mut words: Vec<String> = serde_json::from_str(&filled)
                .or_else(|_not_json| shell_words::split(&filled))
                .unwrap_or_default();
            let is_local = !words.iter().any(|word| word.starts_with("--from"));
            let whole = words.join(" ");
            words.retain(|word| !word.starts_with("--"));
            let Some(first) = words.first() else { continue };
            match verb.to_ascii_uppercase().as_str() {
                "FROM" => {
                    file.stages.push(stage);
                    let earlier =
                        file.stages.iter().find(|stage| stage.name.eq_ignore_ascii_case(first));
                    stage = earlier
                        .cloned()
                        .unwrap_or_else(|| Stage { base: first.clone(), ..Stage::default() });
                    stage.name = words.get(2).cloned().unwrap_or_default();
                }
                "ARG" => {
                    for (name, default) in words.iter().map(|word| assignment(word)) {
                        file.args.entry(name).or_insert(default);
                    }
                }
                "ENV" if first.contains('=') => {
                    stage.env.extend(words.iter().map(|word| assignment(word)));
                }
                "ENV" => stage.env.extend([(first.clone(), words[1..].join(" "))]),
                "WORKDIR" => {
                    stage.workdir =
                        Path::new("/").join(&stage.workdir).join(first).display().to_string();
                }
                "EXPOSE" => stage.exposed.extend(
                    words.iter().flat_map(|word| word.trim_end_matches("/tcp").parse::<u16>()),
                ),
                "VOLUME" => stage
                    .volumes
                    .extend(words.iter().map(|word| word.trim_matches(['[', ']', ',']).to_owned())),
                "ENTRYPOINT" => stage.entrypoint = whole,
                "CMD" => stage.command = whole,
                "COPY" | "ADD" if is_local => file.copied.extend(words.into_iter().rev().skip(1)),
                _ => {}
            }
        }
        file.stages.push(stage);
        file
    }

    pub fn stage(&self) -> Stage {
        let named = self.stages.iter().find(|stage| Some(&stage.name) == self.target.as_ref());
        named.or(self.stages.last()).cloned().unwrap_or_default()
    }

    /// True if the image has the whole project, and so its tools for migrations.
    pub fn copies_everything(&self) -> bool {
        self.copied.iter().any(|path| is_one_of(path, ". ./"))
    }

    pub fn build(&self) -> Build {
        let name = self.path.strip_prefix(&format!("{}/", self.context)).unwrap_or(&self.path);
        let dockerfile = (name != "Dockerfile").then(|| name.to_owned());
        Build {
            context: self.context.clone(),
            dockerfile,
            target: self.target.clone(),
            ..Build::default()
        }
    }

    pub fn add_facts(&self, facts: &mut Facts) {
        let stage = self.stage();
        for path in &stage.volumes {
            facts.add_data(&self.path, path);
        }
        for (name, value) in stage.env.iter().filter(|(_, value)| !value.is_empty()) {
            if meaning::ends_in(name, "ipv6") {
                facts.warn(&self.path, format!("it sets {name}, but containers reach each other over IPv4; remove that line"));
            }
            if meaning::is_random(name)
                || super::env_files::is_database_file(value)
                || meaning::for_production(name, value, &facts.domains).is_some()
            {
                super::env_files::read_sample(&self.path, name, value, facts);
            }
        }
    }
}

impl Stage {
    pub fn has_command(&self) -> bool {
        !self.command.is_empty() || !self.entrypoint.is_empty()
    }

    pub fn port(&self) -> Option<u16> {
        let of_variable = self.env.get("PORT").and_then(|port| meaning::leading_port(port));
        let start = format!("{} {}", self.entrypoint, self.command);
        let of_program = || {
            let rows = [
                ("unprivileged aspnet", 8080),
                ("nginx httpd apache caddy", 80),
                ("fastapi uvicorn", 8000),
            ];
            rows.iter()
                .find(|(words, _)| has_word(&self.base, words) || has_word(&start, words))
                .map(|(_, port)| *port)
        };
        let of_command = crate::shell::own_port(&start).map(|(port, _)| port);
        meaning::http_port(&self.exposed).or(of_variable).or(of_command).or_else(of_program)
    }
}

fn assignment(word: &str) -> (String, String) {
    let (name, value) = word.split_once('=').unwrap_or((word, ""));
    (name.to_owned(), value.to_owned())
}

pub fn is_dockerfile(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    has_word(name, "dockerfile containerfile")
        && !meaning::ends_in(name, "dockerignore sh md tt erb j2 template")
}

/// `command`, followed by the project's scripts that it may run.
pub fn with_scripts(folder: &Folder<'_>, command: &str) -> String {
    let mut text = command.to_owned();
    let mut scripts: Vec<_> = folder
        .own_files()
        .filter(|path| {
            meaning::ends_in(path, "sh conf Procfile")
                || path.starts_with("bin/")
                || has_word(path, "entrypoint start")
        })
        .collect();
    for _ in 0..SCRIPTS_MAX {
        let names: Vec<_> =
            text.split(|c: char| c.is_whitespace() || "/\"';".contains(c)).collect();
        let is_named =
            |path: &&str| path.rsplit('/').next().is_some_and(|name| names.contains(&name));
        let Some(next) = scripts.iter().position(is_named) else { break };
        text = format!("{text}\n{}", folder.statements(scripts.remove(next)));
    }
    text
}
