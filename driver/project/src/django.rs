//! Reads the settings of Django, whose defaults are for development.

use crate::{
    Basis::Guessed,
    Engine, Facts, Folder, env_files, frameworks,
    meaning::{DEVELOPMENT, PRODUCTION, ends_in, has_word},
};

const MODULE: &str = "DJANGO_SETTINGS_MODULE";

/// The files with settings, other than those for development.
pub(crate) fn settings(folder: &Folder) -> Vec<&str> {
    let is_django = folder.named("manage.py").next().is_some();
    let files = folder.own_files().filter(|path| is_django && ends_in(path, "py"));
    let is_settings =
        |path: &&str| path.split('/').any(|part| part == "settings" || part == "settings.py");
    let is_aside = |path| has_word(path, DEVELOPMENT) || has_word(path, env_files::EXAMPLE);
    files.filter(is_settings).filter(|path| !is_aside(path)).collect()
}

pub(crate) fn read(folder: &Folder, scripts: &str, facts: &mut Facts) {
    let files = settings(folder);
    let production = files.iter().find(|path| has_word(path, PRODUCTION));
    // Django cannot start unless something names its settings.
    let is_named = folder.named("manage.py").any(|file| folder.mentions(file, &[MODULE]));
    let base = files.iter().find(|path| !is_named && !facts.is_image && has_word(path, "base"));
    if let Some(path) = production.or(base).filter(|_| !facts.settled.contains(MODULE)) {
        let module = path.trim_end_matches(".py").replace('/', ".");
        let is_default = folder.named("wsgi.py").any(|file| folder.mentions(file, &[&module]));
        // An image that was built with other settings lacks the static files of these.
        if is_default || scripts.contains(&module) || !facts.is_image {
            facts.set_env(Guessed(path), MODULE, &module);
        } else if !facts.env.contains_key(MODULE) {
            facts.warn(path, format!("the image does not choose these settings, so it may run with DEBUG; add `ENV {MODULE}={module}` at the top of the Dockerfile, and set what they need"));
        }
    }

    for path in &files {
        frameworks::read_settings(folder, path, facts);
        for line in folder.statements(path).lines() {
            let (name, value) = line.split_once(" = ").unwrap_or_default();
            let mut texts = line.split(['"', '\'']).skip(1).step_by(2);
            let last = texts.clone().last().unwrap_or_default();
            // An image has no place for a file beside the code, which is likely only for development.
            let is_unused = has_word(last, "backends django")
                || (facts.is_image && facts.has(Engine::Postgres));
            let is_database = env_files::is_database_file(last) && !is_unused;
            match (name, texts.next()) {
                ("DEBUG", None) if value == "True" && production.is_none() => facts.warn(path, "`DEBUG = True` shows visitors your settings, and no variable turns it off; change it before you deploy"),
                ("DEBUG", Some(variable)) if ends_in(variable, "debug") => facts.set_env(Guessed(path), variable, debug_off(value)),
                ("SECRET_KEY", _) if value.starts_with(['"', '\'']) && production.is_none_or(|own| own == path) => facts.warn(path, "`SECRET_KEY` is public, and no variable replaces it; change it before you deploy"),
                _ if name == "MEDIA_ROOT" || is_database => facts.add_data(Guessed(path), last.rsplit(":///").next().unwrap_or(last)),
                _ => {}
            }
        }
    }
}

/// The value that makes `expression` false. Python takes any text for true, unless it is parsed.
fn debug_off(expression: &str) -> &'static str {
    if ["int(", "env.bool", "cast="].iter().any(|call| expression.contains(call)) {
        return "0";
    }
    if expression.contains("!=") { "False" } else { "" }
}
