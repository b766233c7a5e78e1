//! Reads the manifests of Python, and finds the application object.

use std::path::{Component, Path};

use shell_words::quote;

use super::{
    Facts, Folder, RELEASE, WEB,
    installers::Installers,
    meaning::{ends_in, has_word},
};

pub(super) fn read(folder: &Folder<'_>, found: &mut Installers, facts: &mut Facts) {
    let names = "uv.lock poetry.lock requirements/production.txt requirements/prod.txt requirements.txt Pipfile.lock pyproject.toml setup.py";
    let Some(manifest) = folder.first(names) else { return };
    if manifest == "pyproject.toml" && !folder.mentions(manifest, &["[project]", "[build-system]"])
    {
        return;
    }
    found.packages.insert("python3-venv");
    facts.took(manifest, "the install");
    let pip = install(folder, manifest, found, facts);
    let inputs = found.inputs().into_iter().chain([manifest]);
    let listed = inputs
        .map(|file| folder.statements(file))
        .collect::<Vec<_>>()
        .join("\n")
        .replace("psycopg2-binary", "");
    if has_word(&listed, "psycopg2") {
        found.packages.extend(["build-essential", "libpq-dev", "python3-dev"]);
    }
    if has_word(&listed, "mysqlclient") {
        found.packages.extend([
            "build-essential",
            "default-libmysqlclient-dev",
            "pkg-config",
            "python3-dev",
        ]);
    }
    if facts.command(WEB).is_none()
        && let Some((file, line)) = server(folder)
    {
        let program = line.split(' ').next().unwrap_or_default();
        if program != "python" && !has_word(&listed, program) {
            found.commands.push(format!("{pip} install {program}"));
        }
        facts.add_command(file, WEB, &line);
        if folder.has("migrations/env.py") && listed.to_lowercase().contains("flask-migrate") {
            facts.add_command(
                "migrations",
                RELEASE,
                &format!("flask --app {} db upgrade", quote(file)),
            );
        }
    }
    let mut settings = folder.code().iter().filter(|(path, _)| has_word(path, "settings"));
    if folder.has("manage.py") {
        if settings.any(|(_, text)| text.contains("STATIC_ROOT"))
            && !folder.mentions("Procfile", &["collectstatic"])
            // Committed results may include built assets, which a new manifest would leave out.
            && folder.named("staticfiles.json").next().is_none()
        {
            found.setup.push("python manage.py collectstatic --noinput".to_owned());
        }
        // tidy: reads the settings of Django
        let mut code = folder.code().iter();
        if let Some((path, _)) = code.find(|(_, text)| text.contains("MEDIA_ROOT =")) {
            facts.took(path, "Django serves no uploads in production; a group with `serve-files` can publish them");
        }
        if !has_word(&listed, "whitenoise storages") {
            facts.warn(manifest, "Django serves no static files in production; add WhiteNoise, or a group with `serve-files`");
        }
    }
}

/// Returns the program that installs a further package.
fn install(
    folder: &Folder<'_>,
    manifest: &str,
    found: &mut Installers,
    facts: &mut Facts,
) -> &'static str {
    let (tool, command) = match manifest {
        "uv.lock" => ("uv", "uv sync --frozen --no-dev --link-mode=copy".to_owned()),
        "poetry.lock" => ("poetry", "poetry install --only main --no-root".to_owned()),
        "Pipfile.lock" => ("pipenv", "pipenv sync".to_owned()),
        "pyproject.toml" | "setup.py" => ("", ".venv/bin/pip install .".to_owned()),
        _ => ("", format!(".venv/bin/pip install -r {manifest}")),
    };
    if tool != "uv" {
        found.commands.push("python3 -m venv .venv".to_owned());
    }
    if tool.is_empty() {
        found.add(folder, &command, ".venv", "");
        if ends_in(manifest, "txt") {
            add_requirements(folder, Path::new(manifest), found);
        } else {
            found.add_everything();
        }
        return ".venv/bin/pip";
    }
    found.add_tool(&format!("command -v {tool}"), &format!("python3 -m venv .tools/{tool} && .tools/{tool}/bin/pip install {tool} && ln -s ../{tool}/bin/{tool} .tools/bin"));
    found.add(
        folder,
        &command,
        ".venv",
        &format!("{manifest} pyproject.toml Pipfile uv.toml poetry.toml .python-version"),
    );
    if folder.mentions(
        manifest,
        &["{ editable =", "{ directory =", "{ path =", "\"directory\"", "\"path\":"],
    ) {
        found.add_everything();
    }
    if tool != "uv" {
        return ".venv/bin/pip";
    }
    // `uv run` must not change an environment that releases share.
    facts.set_env(manifest, "UV_NO_SYNC", "1");
    "uv pip"
}

/// Adds a file of pip, and those that it includes.
fn add_requirements(folder: &Folder<'_>, file: &Path, found: &mut Installers) {
    if !found.add_input(&file.to_string_lossy()) {
        return;
    }
    for line in folder.text(file).lines() {
        let line = line.split('#').next().unwrap_or_default().trim();
        let flags = ["--requirement", "--constraint", "-r", "-c"];
        let included = flags.iter().find_map(|flag| line.strip_prefix(flag));
        let included =
            included.map(|path| path.trim_start_matches([' ', '=']).trim_start_matches("./"));
        let is_below = |path: &str| {
            Path::new(path).components().all(|part| matches!(part, Component::Normal(_)))
        };
        let is_remote =
            ["http://", "https://", "ssh://"].iter().any(|scheme| line.contains(scheme));
        let is_local = [".", "-e", "--editable", "-f", "--find-links"]
            .iter()
            .any(|start| line.starts_with(start));
        match included {
            _ if is_remote => {}
            Some(path) if is_below(path) => {
                add_requirements(folder, &file.with_file_name(path), found);
            }
            _ if is_local || line.contains('/') => found.add_everything(),
            Some(_) | None => {}
        }
    }
}

/// The file with the application, and the command that serves it.
fn server<'a>(folder: &'a Folder<'_>) -> Option<(&'a str, String)> {
    // tidy: reads a project's code
    let files: Vec<_> = folder.code().iter().filter(|(path, _)| ends_in(path, "py")).collect();
    let is_asgi = !folder.has("manage.py")
        && files.iter().any(|(_, text)| {
            ["FastAPI(", "Starlette(", "Litestar(", "Quart("].iter().any(|call| text.contains(call))
        });
    let object = |line: &str| {
        let (name, value) = line.split_once('=')?;
        let name = name.split(':').next()?.trim_end();
        let call = value.split_once('(')?.0;
        let is_application =
            ends_in(call, "app application FastAPI Starlette Litestar Quart Flask Bottle")
                && !has_word(call, "asgi");
        (is_application && super::meaning::is_usable(name)).then(|| name.to_owned())
    };
    let assigned =
        files.iter().find_map(|(path, text)| Some((path, text.lines().find_map(object)?)));
    let factory = files.iter().find(|(_, text)| !is_asgi && text.contains("def create_app("));
    let Some((path, object)) =
        assigned.or(factory.map(|(path, _)| (path, "create_app()".to_owned())))
    else {
        let script = folder.first("app.py main.py server.py")?;
        return Some((script, format!("python {script}")));
    };
    let module = path
        .trim_start_matches("src/")
        .trim_end_matches(".py")
        .trim_end_matches("/__init__")
        .replace('/', ".");
    let target = format!("{module}:{object}");
    let (program, options, search) = if is_asgi {
        ("uvicorn", "--port $PORT", " --app-dir src")
    } else {
        ("gunicorn", "--bind 127.0.0.1:$PORT --threads 4", " --pythonpath src")
    };
    Some((
        path,
        format!(
            "{program} {} {options}{}",
            quote(&target),
            if path.starts_with("src/") { search } else { "" }
        ),
    ))
}
