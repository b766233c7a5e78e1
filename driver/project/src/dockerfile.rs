//! Finds a project's Dockerfile for production, and reads the stage that it builds.

use std::{collections::BTreeMap, path::Path};

use driver_config::instructions;
use driver_sections::Build;
use executor_source::scan::normalized;
use reconciler_core::tree::CollectTree as _;

use crate::{
    Basis::{Declared, Guessed},
    Facts, Folder, check, env_files, languages,
    meaning::{self, DEVELOPMENT, PRODUCTION, has_word, is_one_of},
    shell,
    template::Template,
};

/// This also stops a variable that doubles on every line.
const LINE_BYTES_MAX: usize = 8 << 10;
/// The most scripts that are followed from an image's command.
const SCRIPTS_MAX: usize = 12;
/// The arguments that Docker sets itself.
const PLATFORM_ARGS: &str =
    "BUILDARCH BUILDOS BUILDPLATFORM TARGETARCH TARGETOS TARGETPLATFORM TARGETVARIANT";
const ARM: &str = "arm arm64 armv7 aarch64";
/// The ports of base images and programs that need no setting.
const USUAL_PORTS: [(&str, u16); 3] =
    [("unprivileged aspnet", 8080), ("nginx httpd apache caddy", 80), ("fastapi uvicorn", 8000)];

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
    /// The paths that it or an earlier stage copies from the context.
    pub copied: Vec<String>,
}

#[derive(Clone, Default)]
pub struct Dockerfile {
    pub path: String,
    pub text: String,
    pub context: String,
    pub target: Option<String>,
    pub stages: Vec<Stage>,
    /// Each `ARG`, with its given value or its default.
    pub args: BTreeMap<String, String>,
}

impl Dockerfile {
    /// The project's files for production that are equally good.
    pub fn best(folder: &Folder) -> Vec<Self> {
        let paths = folder.own_files().filter(|path| is_dockerfile(path));
        let paths = paths.filter(|path| !has_word(path, DEVELOPMENT));
        let mut all: Vec<_> = paths.map(|path| Self::read(folder, path)).collect();

        all.retain(|file| {
            let stage = file.stage();
            let is_whole = file.context == "." || languages::manifest(folder).is_none();
            let serves = is_whole && !stage.copied.is_empty() && stage.port().is_some();
            // A file that only runs a buildpack says nothing about the application.
            (file.rank() < 2 || serves) && !file.text.contains("/buildpacks/")
        });
        let best = all.iter().map(Self::rank).min();
        all.retain(|file| Some(file.rank()) == best);
        all
    }

    fn rank(&self) -> u8 {
        let is_usual = is_one_of(meaning::base_name(&self.path), "Dockerfile Containerfile");
        match (self.path.contains('/'), has_word(&self.path, "prod production")) {
            (false, true) => 0,
            (false, false) if is_usual => 1,
            (true, true) => 2,
            _ if is_usual || has_word(&self.path, "default") => 3,
            _ => 4,
        }
    }

    /// Also chooses its context, and a stage if the last one is not for a server.
    pub fn read(folder: &Folder, path: &str) -> Self {
        let mut file = Self::parse(&folder.text(path), BTreeMap::new());
        path.trim_start_matches("./").clone_into(&mut file.path);

        let copied = file.stage().copied;
        let found_in =
            |dir| copied.iter().filter(|path| folder.has(&format!("{dir}/{path}"))).count();
        let own = Folder::parent(&file.path);
        let has_manifest = languages::manifest(&folder.inside(own)).is_some();
        let is_own = found_in(own) + usize::from(has_manifest) > found_in(".");
        file.context = String::from(if is_own { own } else { "." });

        let is_aside = |it: &Stage| has_word(&it.name, DEVELOPMENT) || has_word(&it.name, ARM);
        if is_aside(&file.stage()) {
            let named = file.stages.iter().filter(|it| !it.name.is_empty() && !is_aside(it));
            let usable = named.filter(|it| it.has_command() || has_word(&it.name, PRODUCTION));
            let best = usable.max_by_key(|it| (has_word(&it.name, PRODUCTION), it.has_command()));
            file.target = best.map(|stage| stage.name.clone());
        }
        file
    }

    /// The file and the stage that `build` names.
    pub fn of_build(folder: &Folder, build: &Build) -> Self {
        let name = build.dockerfile.as_deref().unwrap_or("Dockerfile");
        let path = normalized(&Path::new(&build.context).join(name)).display().to_string();
        let parsed = Self::parse(&folder.text(&path), build.args.clone());
        Self { path, context: build.context.clone(), target: build.target.clone(), ..parsed }
    }

    /// `args` replace the defaults of its arguments.
    pub fn parse(text: &str, args: BTreeMap<String, String>) -> Self {
        let mut file = Self { text: instructions(text), args, ..Self::default() };
        let mut stage = Stage::default();
        for line in file.text.clone().lines() {
            let Some((verb, rest)) = line.trim().split_once(char::is_whitespace) else { continue };
            let lookup =
                |name: &str| Some(stage.env.get(name).or(file.args.get(name))?.as_str().into());
            let filled =
                Template::parse(rest, &lookup).filter(|text| text.added_bytes() < LINE_BYTES_MAX);
            let filled = filled.map_or_else(|| rest.to_owned(), |text| text.value());
            let words =
                serde_json::from_str(&filled).or_else(|_not_json| shell_words::split(&filled));
            let mut words: Vec<String> = words.unwrap_or_default();
            let is_local = !words.iter().any(|word| word.starts_with("--from"));
            let whole = words.join(" ");
            words.retain(|word| !word.starts_with("--"));
            let Some(first) = words.first() else { continue };

            let paths = words.iter().map(|word| word.trim_matches(['[', ']', ',']).to_owned());
            let ports = words.iter().flat_map(|word| word.trim_end_matches("/tcp").parse::<u16>());
            let workdir = Path::new("/").join(&stage.workdir).join(first);
            match verb.to_ascii_uppercase().as_str() {
                "FROM" => {
                    let copied = stage.copied.clone();
                    file.stages.push(stage);
                    let earlier = file.stages.iter().find(|stage| is_one_of(&stage.name, first));
                    let new = Stage { base: first.clone(), ..Stage::default() };
                    let name = words.get(2).cloned().unwrap_or_default();
                    stage = Stage { name, copied, ..earlier.cloned().unwrap_or(new) };
                }
                "ARG" => file.args = words.iter().map(assignment).chain(file.args).collect_tree(),
                "ENV" if first.contains('=') => stage.env.extend(words.iter().map(assignment)),
                "ENV" => stage.env.extend([(first.clone(), words[1..].join(" "))]),
                "WORKDIR" => stage.workdir = workdir.display().to_string(),
                "EXPOSE" => stage.exposed.extend(ports),
                "VOLUME" => stage.volumes.extend(paths),
                "ENTRYPOINT" => stage.entrypoint = whole,
                "CMD" => stage.command = whole,
                "COPY" | "ADD" if is_local => {
                    // Docker cannot leave the context, so it reads `../Gemfile` as `Gemfile`.
                    stage.copied.extend(paths.rev().skip(1).map(|path| path.replace("../", "")));
                }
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

    /// The folder of the code that it runs. In a monorepo, that may be below its context.
    pub fn application(&self) -> &str {
        let own = Folder::parent(&self.path);
        if Path::new(&self.stage().workdir).ends_with(own) { own } else { &self.context }
    }

    /// True if it copies `path`, which starts at the cluster file, or a folder above or below that.
    pub fn copies(&self, path: &Path) -> bool {
        let path = normalized(path);
        self.stage().copied.iter().any(|copied| {
            let copied =
                normalized(&Path::new(&self.context).join(copied.trim_matches(['/', '*'])));
            path.starts_with(&copied) || (copied.starts_with(&path) && copied.extension().is_none())
        })
    }

    /// Its path from its context, unless it has the usual name.
    pub fn name(&self) -> Option<String> {
        let name = self.path.strip_prefix(&format!("{}/", self.context)).unwrap_or(&self.path);
        (name != "Dockerfile").then(|| name.to_owned())
    }

    pub fn add_facts(&self, facts: &mut Facts) {
        let stage = self.stage();
        facts.is_image = true;
        for path in &stage.volumes {
            facts.add_data(Declared(&self.path), path);
        }

        for (name, _) in self.args.iter().filter(|(_, value)| value.is_empty()) {
            if !is_one_of(name, PLATFORM_ARGS) && !facts.build_args.contains_key(name) {
                facts.guess(
                    &self.path,
                    check::ARGUMENT,
                    format!("no value for the argument {name}"),
                );
            }
        }

        for (name, value) in stage.env.iter().filter(|(_, value)| !value.is_empty()) {
            if meaning::is_random(name)
                || env_files::is_database_file(value)
                || meaning::for_production(name, value, &facts.domains).is_some()
            {
                env_files::read_variable(Guessed(&self.path), name, value, facts);
            } else {
                facts.variables.insert(name.clone());
                facts.settled.insert(name.clone());
            }
        }
    }
}

impl Stage {
    pub fn has_command(&self) -> bool {
        !self.command.is_empty() || !self.entrypoint.is_empty()
    }

    /// The port that it exposes, or that its variable or its command names.
    pub fn declared_port(&self) -> Option<u16> {
        let of_variable = self.env.get("PORT").and_then(|port| meaning::leading_port(port));
        let of_command = shell::own_port(&format!("{} {}", self.entrypoint, self.command));
        meaning::http_port(&self.exposed).or(of_variable).or(of_command.map(|(port, _)| port))
    }

    pub fn port(&self) -> Option<u16> {
        let programs = format!("{} {} {}", self.base, self.entrypoint, self.command);
        let usual = USUAL_PORTS.iter().find(|(words, _)| has_word(&programs, words));
        self.declared_port().or(usual.map(|(_, port)| *port))
    }
}

fn assignment(word: impl AsRef<str>) -> (String, String) {
    let (name, value) = word.as_ref().split_once('=').unwrap_or((word.as_ref(), ""));
    (name.to_owned(), value.to_owned())
}

pub fn is_dockerfile(path: &str) -> bool {
    has_word(meaning::base_name(path), "dockerfile containerfile")
        && !meaning::ends_in(path, "dockerignore sh md tt erb j2 template yml yaml")
}

/// `command`, followed by the project's shell scripts and scripts of `package.json` that it may run.
pub fn with_scripts(folder: &Folder, command: &str) -> String {
    let is_script = |path: &&str| has_word(path, "sh conf ini Procfile bin entrypoint start");
    let mut files: Vec<_> = folder.own_files().filter(is_script).collect();
    let mut package: serde_json::Value = folder.text("package.json").parse().unwrap_or_default();
    let mut text = command.to_owned();
    for _ in 0..SCRIPTS_MAX {
        let words: Vec<_> = text.split([' ', '\n', '/', '"', '\'', ';']).collect();
        let calls = words.windows(2).filter(|pair| is_one_of(pair[0], "run npm pnpm yarn bun"));
        let mut paths = calls.map(|pair| format!("/scripts/{}", pair[1]));
        let script =
            paths.find_map(|path| package.pointer_mut(&path)?.take().as_str().map(str::to_owned));
        let file = files.iter().position(|path| words.contains(&meaning::base_name(path)));
        let next = script.or_else(|| Some(folder.statements(files.remove(file?))));
        let Some(next) = next else { break };
        text = format!("{text}\n{next}");
    }
    text
}
