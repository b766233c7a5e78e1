//! Parses a config file, merges its overlays and templates, and fills its variables.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    path::{Path, PathBuf},
    sync::Arc,
};

use driver_syntax::{
    diagnostics::{
        diagnostic::{Diagnostic, Report},
        render::{ConfigError, Problems},
    },
    parse::{
        files::Files,
        reader::Section,
        source::{self, ReadError, Source},
        spelling, syntax,
        version::{FileVersion, rules},
    },
};
use executor_secret::variables::OwnedVariables;
use reconciler_core::{release::EnvFiles, tree::CollectTree as _};
use sha2::{Digest as _, Sha256};
use toml::de::{DeTable, DeValue};

use super::{env_files::EnvFile, fill::Filler, overlay, templates, tree, wiring::Wiring};
use crate::{applied::absolute_path, inputs::Inputs};

/// The texts that a [`Document`] is made from.
pub(crate) struct Texts<'a> {
    source: &'a Source,
    inputs: &'a Inputs,
    pub(crate) files: Files,
    overlays: Vec<Range<usize>>,
    /// The env files of the inputs.
    env_files: Vec<EnvFile>,
    base_dir: PathBuf,
}

impl<'a> Texts<'a> {
    /// Reads the overlays of `inputs`.
    pub(crate) fn read(source: &'a Source, inputs: &'a Inputs) -> Result<Self, ConfigError> {
        let (mut files, mut overlays, mut out) =
            (Files::new(source), Vec::new(), Report::default());
        for path in &inputs.overlays {
            match source::read(path) {
                Ok(overlay) => overlays.push(files.add(path, &overlay.text)),
                Err(ReadError::Io { source, .. }) => {
                    let message = format!("cannot read the overlay {} ({source})", path.display());
                    let hint = "check the path and its permissions";
                    out.push(Diagnostic::new(files.add(path, ""), message).hint(hint));
                }
                Err(error) => return Err(error.into()),
            }
        }
        if !out.is_empty() {
            return Err(Problems::new(files, out, Vec::new()).into());
        }
        let base_dir = source.path.parent().map(Path::to_owned).unwrap_or_default();
        let env_file = |path: &PathBuf| EnvFile {
            path: relative(path, &source.path),
            is_required: true,
            format: executor_secret::variables::EnvFormat::Strict,
            span: files.add(path, ""),
        };
        let env_files = inputs.env_files.iter().map(env_file).collect();
        Ok(Self { source, inputs, files, overlays, env_files, base_dir })
    }
}

/// `path` from the directory of `file` if it is below that, so that a project can be moved.
fn relative(path: &Path, file: &Path) -> String {
    let (path, file) = (absolute_path(path), absolute_path(file));
    let below = file.parent().and_then(|dir| path.strip_prefix(dir).ok());
    below.unwrap_or(&path).to_string_lossy().into_owned()
}

/// A config file with its overlays and templates merged and its variables filled.
pub(crate) struct Document<'d> {
    pub(crate) root: DeTable<'d>,
    pub(crate) version: FileVersion,
    pub(crate) syntax: Vec<Diagnostic>,
    /// The problems so far.
    pub(crate) report: Report,
    /// False if an `extends` failed, so that a group may only seem to lack a key.
    is_complete: bool,
    filler: Filler,
    /// The variables of a run on a server, with which the env files were read.
    pub(crate) owner: Option<Arc<OwnedVariables>>,
    texts: &'d Texts<'d>,
}

impl<'d> Document<'d> {
    pub(crate) fn new(texts: &'d Texts<'d>) -> Self {
        let (root, mut syntax) = syntax::parse(&texts.source.text);
        let (mut root, mut report) = (root.into_inner(), Report::default());
        for span in &texts.overlays {
            let text = &texts.files.text()[span.clone()];
            syntax.extend(overlay::apply(&mut root, text, span.start, &mut report));
        }
        let version = FileVersion::read(&Section::root(&root, &mut Report::default()), &mut report);
        let Inputs { variables, owned, .. } = texts.inputs;
        let filler =
            Filler::new(variables.clone(), owned.as_ref(), version, texts.base_dir.clone());
        let mut document =
            Self { root, version, syntax, report, is_complete: true, filler, owner: None, texts };
        document.read_env_files();
        let Self { root, filler, report, is_complete, .. } = &mut document;
        *is_complete = templates::apply(root, filler, report);
        filler.count_env_files(root);
        document.drop_groups_if_too_large();
        spelling::normalize(&mut document.root, version, &mut document.report);
        document.fill();
        document.drop_groups_if_too_large();
        document.check_identity();
        let is_seeded = document.owner.as_ref().is_some_and(|owner| owner.seed.is_done);
        document.filler.report_borrowed(is_seeded, &mut document.report);
        document
    }

    /// The rest of the file still identifies the run.
    fn drop_groups_if_too_large(&mut self) {
        if self.filler.expansion.refusal.is_some() {
            self.root.remove("group");
        }
    }

    fn read_env_files(&mut self) {
        let (filler, out) = (&mut self.filler, &mut self.report);
        let own = self.root.remove("env_file").map_or_else(Vec::new, |mut value| {
            filler.walk(&mut value, &["env_file"], out);
            if filler.failed.is_empty() { EnvFile::list(&value, out) } else { Vec::new() }
        });
        let all = || own.iter().chain(&self.texts.env_files);
        let base_len = self.texts.source.text.len();
        let environment = &mut filler.environment;
        environment.kept.clone_from(&self.texts.inputs.kept_env_files);
        environment.of_project = own.iter().map(|file| file.path.clone()).collect();
        environment.own = all().filter(|file| file.span.start >= base_len).cloned().collect();
        if let Some(run) = self.root.get("run") {
            let is_variable = run.get_ref().as_str().is_some_and(|text| text.contains("${"));
            if run.span().start >= base_len || (is_variable && !environment.own.is_empty()) {
                environment.base_len = Some(base_len);
            }
        }
        if let Inputs { owned: Some(owner), variables, .. } = self.texts.inputs {
            let owner = OwnedVariables::clone(owner);
            self.owner = Some(filler.seed(&mut self.root, owner, variables, out));
        }
        for file in all() {
            let file = filler.as_needed(file.clone());
            filler.read_env_file(&file, out);
            filler.environment.wiring.project.push(file);
        }
    }

    fn fill(&mut self) {
        const RULES: [&str; 2] = ["credentials", "placeholders"];
        for key in RULES {
            if let Some(value) = self.root.get_mut(key) {
                self.filler.walk(value, &[key], &mut self.report);
            }
        }
        let root = Section::root(&self.root, &mut Report::default());
        self.report.rules = rules(&root, self.version, &mut self.report);
        let pass = |(mut root, mut filler, mut out): (DeTable<'d>, Filler, Report)| {
            for (key, value) in root.iter_mut().filter(|(it, _)| !RULES.contains(&&**it.get_ref()))
            {
                filler.walk(value, &[key.get_ref()], &mut out);
            }
            (root, filler, out)
        };
        let mut result = pass((self.root.clone(), self.filler.clone(), self.report.clone()));
        // A variable that turned out to be a credential is one in the strings before that, too.
        if !result.1.scope.used_as_credentials.is_empty() {
            self.filler.scope.used_as_credentials = result.1.scope.used_as_credentials;
            result = pass((self.root.clone(), self.filler.clone(), self.report.clone()));
        }
        (self.root, self.filler, self.report) = result;
    }

    /// Refuses one UUID for a run whose name varies: its runs would claim each other's nodes.
    fn check_identity(&mut self) {
        let (Some(run), Some(uuid)) = (self.root.get("run"), self.root.get("uuid")) else { return };
        if self.is_filled(&run.span()) && !self.is_filled(&uuid.span()) {
            let message = "`run` comes from a variable, so `uuid` cannot be fixed";
            let hint = "remove `uuid`, or take it from a variable too";
            self.report.push(Diagnostic::new(uuid.span(), message).hint(hint));
        }
    }

    /// True if the value at `span` had a variable.
    pub(crate) fn is_filled(&self, span: &Range<usize>) -> bool {
        self.filler.filled.iter().any(|(filled, _)| filled == span)
    }

    /// Runs `read` on the tree, and returns its result, the tree that it read and all problems.
    ///
    /// A variable gives text. Where `read` refuses such a text and it is also a number or a boolean,
    /// `read` runs again with that. This works for every key, including the options of providers.
    pub(crate) fn read<T>(
        &self,
        read: impl Fn(&DeTable<'_>, &mut Report) -> T,
    ) -> (T, DeTable<'_>, Report) {
        /// One wrong value can hide another, but not this many times.
        const ROUNDS_MAX: usize = 4;
        // A problem with a provider's option starts at its key, so values are identified by their ends.
        let filled: BTreeMap<_, _> =
            self.filler.filled.iter().map(|(span, text)| (span.end, text.as_str())).collect_tree();
        let (mut root, mut rounds): (DeTable<'_>, _) = (self.root.clone(), 0);
        loop {
            let mut found = Report::with_rules(self.report.rules);
            let result = read(&root, &mut found);
            let refused = found.iter().filter_map(|it| filled.get_key_value(&it.span.end));
            let refused = refused.map(|(end, text)| (*end, *text)).collect_tree();
            rounds += 1;
            if rounds == ROUNDS_MAX || !retype(&mut root, &refused) {
                return (result, root, self.merged(found, &filled));
            }
        }
    }

    /// Adds the readers' problems, without those about strings that could not be filled.
    fn merged(&self, found: Report, filled: &BTreeMap<usize, &str>) -> Report {
        if let Some(refusal) = &self.filler.expansion.refusal {
            let mut only = Report::default();
            only.push(refusal.clone());
            return only;
        }
        let failed: BTreeSet<_> = self.filler.failed.iter().map(|span| span.end).collect_tree();
        let mut all = self.report.clone();
        all.absorb(found, |problem| match filled.get(&problem.span.end) {
            _ if failed.contains(&problem.span.end) => None,
            _ if problem.doubtful && !self.is_complete => None,
            Some(text) if problem.label.is_none() => {
                Some(problem.label(format!("this is {text:?}")))
            }
            Some(_) | None => Some(problem),
        });
        all
    }

    /// The variables of the inputs that were used, in a form that is safe to store.
    pub(crate) fn variables(&self) -> BTreeMap<String, String> {
        self.filler.scope.used()
    }

    /// The env files that were read, without their secrets.
    pub(crate) fn env_files(&self) -> EnvFiles {
        self.filler.environment.read.clone()
    }

    /// The ways in which variables reach the groups.
    pub(crate) fn wiring(&self) -> Wiring {
        self.filler.wiring(self.report.rules)
    }

    /// Every file that the document depends on, including optional ones that do not exist.
    pub(crate) fn files(&self) -> Vec<PathBuf> {
        let Texts { source, inputs, .. } = self.texts;
        let all = [&source.path].into_iter().chain(&inputs.overlays).chain(&self.filler.files);
        let mut seen = BTreeSet::new();
        all.filter(|path| seen.insert(*path)).cloned().collect()
    }

    /// A digest that changes whenever the content does. It covers no credential from a variable.
    pub(crate) fn digest(&self) -> String {
        let own = &self.texts.source.digest;
        if self.files().len() == 1 && self.variables().is_empty() {
            return own.clone();
        }
        hex::encode(Sha256::digest(format!("{own}{}", tree::plain_table(&self.root))))
    }
}

/// Turns the strings that end at the offsets of `texts` into numbers and booleans, if they are.
/// Returns true if it changed any.
fn retype<'d>(root: &mut DeTable<'d>, texts: &BTreeMap<usize, &'d str>) -> bool {
    let mut changed = false;
    for (_, member) in root.iter_mut() {
        tree::each_leaf(member, &mut |value| {
            let text = texts.get(&value.span().end).filter(|_| value.get_ref().is_str());
            let typed = text
                .and_then(|text| DeValue::parse(text.trim()).ok())
                .map(toml::Spanned::into_inner);
            if let Some(typed) = typed.filter(|it| it.is_integer() || it.is_float() || it.is_bool())
            {
                (*value.get_mut(), changed) = (typed, true);
            }
        });
    }
    changed
}
