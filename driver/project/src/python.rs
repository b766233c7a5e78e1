//! Reads the manifests of Python, and finds the application object.

use std::path::Path;

use executor_source::scan::normalized;
use shell_words::quote;

use crate::{
    Basis::Guessed,
    Facts, Folder, WEB, django,
    frameworks::Dependencies,
    languages::{EVERYTHING, Installers},
    meaning::{self, ends_in, has_word},
    runtimes::{self, Runtime},
};

/// The files that an installer reads, in order of preference.
const MANIFESTS: &str = "uv.lock poetry.lock requirements/production.txt requirements/prod.txt requirements.txt Pipfile.lock Pipfile setup.py";
const REQUIREMENTS: &str = "requirements/production.txt requirements/prod.txt requirements.txt";
/// The most files of pip that are followed.
const INCLUDES_MAX: usize = 32;

/// The file of pip, and those that it includes.
pub(crate) fn requirements(folder: &Folder) -> Vec<String> {
    let mut files = Vec::from_iter(folder.first(REQUIREMENTS).map(str::to_owned));
    for next in 0..INCLUDES_MAX {
        let Some(file) = files.get(next).cloned() else { break };
        for line in folder.text(&file).lines() {
            let flags = ["--requirement", "--constraint", "-r", "-c"];
            let rest = flags.iter().find_map(|flag| line.trim().strip_prefix(flag));
            let Some(rest) = rest else { continue };
            let name = rest.trim_start_matches([' ', '=']).split(' ').next().unwrap_or_default();
            let path = normalized(&Path::new(&file).with_file_name(name)).display().to_string();
            if folder.has(&path) && !files.contains(&path) {
                files.push(path);
            }
        }
    }
    files
}

pub(super) fn read(folder: &Folder, found: &mut Installers, facts: &mut Facts) {
    // tidy: reads the manifests of Python
    let dependencies = &Dependencies::read(folder);
    let is_package = folder.mentions("pyproject.toml", &["[project]", "[build-system]"]);
    let manifest = folder.first(MANIFESTS).or(is_package.then_some("pyproject.toml"));
    let Some(manifest) = manifest else { return };
    found.add_packages("python3-venv");
    if found.packages.contains("build-essential") {
        found.add_packages("python3-dev");
    }
    install(folder, manifest, found, facts);

    if facts.command(WEB).is_none()
        && let Some((file, line)) = server(folder, dependencies)
    {
        let program = line.split(' ').next().unwrap_or_default();
        if program != "python" && dependencies.find(program).is_none() {
            let pip = if manifest == "uv.lock" { "uv pip" } else { ".venv/bin/pip" };
            found.commands.push(format!("{pip} install {program}"));
        }
        facts.add_command(Guessed(file), WEB, &line);
    }

    let Some(manage) = folder.named("manage.py").next() else { return };
    let settings = django::settings(folder);
    let sets = |name| settings.iter().any(|path| folder.mentions(path, &[name]));
    if sets("STATIC_ROOT") {
        found.setup.push(format!("python {} collectstatic --noinput", quote(manage)));
    }
    if sets("MEDIA_ROOT") {
        let message =
            "Django serves no uploads in production; a group with `serve-files` can publish them";
        facts.took(manage, message);
    }
    if sets("STATIC_URL") && dependencies.find("whitenoise django-storages").is_none() {
        facts.warn(manifest, "Django serves no static files in production; add WhiteNoise, or a group with `serve-files`");
    }
}

fn install(folder: &Folder, manifest: &str, found: &mut Installers, facts: &mut Facts) {
    let (tool, command) = match manifest {
        "uv.lock" => ("uv", "uv sync --frozen --no-dev --link-mode=copy".to_owned()),
        "poetry.lock" => ("poetry", "poetry install --only main --no-root".to_owned()),
        "Pipfile.lock" => ("pipenv", "pipenv sync".to_owned()),
        "Pipfile" => ("pipenv", "pipenv install".to_owned()),
        "pyproject.toml" | "setup.py" => ("", ".venv/bin/pip install .".to_owned()),
        _ => ("", format!(".venv/bin/pip install -r {manifest}")),
    };
    facts.took(manifest, "the install");

    let version = version(folder, facts);
    let tools = [tool, if version.is_some() && tool != "uv" { "uv" } else { "" }];
    for tool in tools.into_iter().filter(|tool| !tool.is_empty()) {
        found.add_tool(&format!("command -v {tool}"), &format!("python3 -m venv .tools/{tool} && .tools/{tool}/bin/pip install {tool} && ln -s ../{tool}/bin/{tool} .tools/bin"));
    }
    match version {
        // `uv run` must not change an environment that releases share.
        _ if tool == "uv" => facts.env.extend([("UV_NO_SYNC".to_owned(), "1".to_owned())]),
        Some(version) => {
            found.commands.push(format!("uv venv --seed --python {} .venv", quote(&version)));
        }
        None => found.commands.push("python3 -m venv .venv".to_owned()),
    }

    let inputs = match tool {
        "" => requirements(folder).join(" "),
        _ => format!("{manifest} pyproject.toml Pipfile uv.toml poetry.toml .python-version"),
    };
    found.add(folder, &command, ".venv", &inputs);

    // A dependency in the project's own folder is installed with its code.
    let starts = [".", "-e .", "--editable .", "-f ", "--find-links"];
    let is_local = |line: &str| starts.iter().any(|start| line.starts_with(start));
    let has_local = |file| ends_in(file, "txt") && folder.text(file).lines().any(is_local);
    let paths = ["{ editable =", "{ directory =", "{ path =", "\"directory\"", "\"path\":"];
    let needs_code = command.ends_with('.') || folder.mentions(manifest, &paths);
    if needs_code || inputs.split(' ').any(has_local) {
        found.inputs.insert(EVERYTHING.to_owned());
    }
}

/// The declared version as a request to uv, which uses the server's Python if it fits, or downloads one.
fn version(folder: &Folder, facts: &mut Facts) -> Option<String> {
    let all = runtimes::declared(&folder.dir);
    let declared = all.iter().find(|declared| declared.runtime == Runtime::Python)?;

    // uv reads the ranges of pip, but not those of Poetry. For a pin, any release of its series will do.
    let is_range = declared.wanted.starts_with(['>', '<', '=']) && !declared.wanted.contains('|');
    let series = || Some(declared.example()?.split('.').take(2).collect::<Vec<_>>().join("."));
    let request = if is_range { declared.wanted.clone() } else { series()? };
    let message = format!("Python {request}, which uv fetches if the server lacks it");
    facts.took(declared.source, message);
    Some(request)
}

/// The file with the application, and the command that serves it.
fn server<'a>(folder: &'a Folder, dependencies: &Dependencies) -> Option<(&'a str, String)> {
    // tidy: reads a project's code
    let manage = folder.named("manage.py").next();
    let is_asgi =
        manage.is_none() && dependencies.find("fastapi starlette litestar quart").is_some();
    let is_code = |path: &&str| ends_in(path, "py") && !has_word(path, "test conftest");
    let files = || folder.own_files().filter(is_code);
    let assigned =
        files().find_map(|path| Some((path, folder.text(path).lines().find_map(application)?)));
    let factory = || files().find(|path| !is_asgi && folder.mentions(path, &["def create_app("]));
    let Some((path, object)) = assigned.or_else(|| Some((factory()?, "create_app()".to_owned())))
    else {
        let script = folder.first("app.py main.py server.py")?;
        return Some((script, format!("python {script}")));
    };

    let root = manage.map_or("src", Folder::parent);
    let inner = path.strip_prefix(&format!("{root}/"));
    let module = inner.unwrap_or(path).trim_end_matches(".py").trim_end_matches("/__init__");
    let target = quote(&format!("{}:{object}", module.replace('/', "."))).into_owned();
    let (line, search) = if is_asgi {
        (format!("uvicorn {target} --port $PORT"), "--app-dir")
    } else {
        (format!("gunicorn {target} --bind 127.0.0.1:$PORT --threads 4"), "--pythonpath")
    };
    Some((path, if inner.is_some() { format!("{line} {search} {}", quote(root)) } else { line }))
}

/// The name in a line such as `app = Flask(__name__)`.
fn application(line: &str) -> Option<String> {
    let (name, value) = line.split_once('=')?;
    let name = name.split(':').next()?.trim_end();
    let call = value.split_once('(')?.0;
    let is_application =
        ends_in(call, "app application FastAPI Starlette Litestar Quart Flask Bottle");
    (is_application && !has_word(call, "asgi") && meaning::is_usable(name)).then(|| name.to_owned())
}
