//! Turns a boot spec into a program, arguments, an environment and a working directory.
//!
//! A node gets a small, clean environment: a few inherited variables, its user, its identity
//! (`LEVELHEAD_RUN`, `_SLOT`, `_ATTEMPT`, `_ORDINAL`), `PORT` if it has exactly one port, and the
//! variables of its spec. The spec and its secrets may override all but the identity, which is used
//! to recognise the node later. No shell is involved.
//!
//! A node that joins through an agent runs under this program's `agent` command, which gets its
//! join settings from the environment.

use std::{
    collections::BTreeMap,
    env,
    ffi::{CString, OsStr},
    fs,
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
};

use executor_kit::{
    program,
    template::{DATA_VAR, Values},
};
use executor_plugin::{ExecCall, ProviderEnv};
use executor_secret::Missing;
use executor_source::workdir::CACHE_VAR;
use executor_util::placeholder;
use reconciler_model::{
    desired::{BootSpec, HookPoint, JoinMode, NodeSpec},
    effect::NodeRequest,
    id::Fence,
};

use super::launch::Launch;
use crate::{
    context::ProcessContext,
    data,
    error::Problem,
    lease::files::{LeaseDir, Owner, STREAMS, hook_log_name},
    os::{
        identity::{ATTEMPT_VAR, EXEC, HOOK_VAR, LEASE_VAR, PROBES, VERIFY_VAR},
        user::{self, Credentials, User},
    },
    tree::Quota,
    volume,
};

/// The variables that a node inherits from the driver.
const INHERITED: [&str; 8] = [
    "PATH",
    "HOME",
    "LANG",
    "TZ",
    "TMPDIR",
    "PIP_BREAK_SYSTEM_PACKAGES",
    "CUDA_VISIBLE_DEVICES",
    "CUDA_DEVICE_ORDER",
];
/// The variables that not even `inherit_env` passes on.
const OF_SHELL: [&str; 9] =
    ["_", "COLUMNS", "LINES", "OLDPWD", "PAGER", "PORT", "PWD", "SHLVL", "TERM"];
/// The variables that hold the name of the node's user.
const USER_VARS: [&str; 2] = ["USER", "LOGNAME"];
/// The defaults for a workload with a terminal. A pager would wait for a key that nobody presses.
const TERMINAL_VARS: [(&str, &str); 2] = [("TERM", "xterm-256color"), ("PAGER", "cat")];
/// The search path if the driver has no `PATH`.
const PATH_DEFAULT: &str = "/usr/local/bin:/usr/bin:/bin";

type Env = BTreeMap<String, Vec<u8>>;

/// The environment that every node inherits, read once.
#[derive(Clone, Debug)]
pub(crate) struct Inherited(Env);

impl Inherited {
    pub(crate) fn read() -> Self {
        let mut env = Env::from([("PATH".to_owned(), PATH_DEFAULT.as_bytes().to_vec())]);
        for name in INHERITED {
            if let Some(value) = env::var_os(name) {
                env.insert(name.to_owned(), value.as_bytes().to_vec());
            }
        }
        let name = user::own_name().or_else(|| Some(env::var_os("USER")?.as_bytes().to_vec()));
        env.extend(
            name.iter().flat_map(|name| USER_VARS.map(|var| (var.to_owned(), name.clone()))),
        );
        Self(env)
    }

    /// Adds the driver's other variables, apart from those that describe its own terminal or run.
    pub(crate) fn add_all(&mut self) {
        for (name, value) in env::vars_os() {
            let Ok(name) = name.into_string() else { continue };
            if !OF_SHELL.contains(&name.as_str()) && !name.starts_with("LEVELHEAD_") {
                self.0.entry(name).or_insert_with(|| value.as_bytes().to_vec());
            }
        }
    }

    pub(crate) fn variables(&self) -> impl Iterator<Item = (&str, &OsStr)> {
        self.0.iter().map(|(name, value)| (name.as_str(), OsStr::from_bytes(value)))
    }
}

/// Builds the launches of one attempt. The environment holds secrets, so this is never printed.
pub(crate) struct Preparation<'a> {
    values: Values<'a>,
    env: Env,
    workdir: PathBuf,
    program_dirs: Vec<PathBuf>,
    provider_env: &'a ProviderEnv,
    user: Option<Credentials>,
    owner: &'a Owner,
    _volumes: volume::Attached,
}

impl<'a> Preparation<'a> {
    pub(crate) fn new(
        provider: &'a ProcessContext,
        dir: &'a LeaseDir,
        owner: &'a Owner,
        NodeRequest { spec, revision, .. }: &NodeRequest,
    ) -> Result<Self, Problem> {
        let (boot, inherited, provider_env) = (&spec.boot, &provider.inherited, &provider.env);
        let volumes = volume::attach(provider, owner.run, &owner.slot, spec, Some(dir))?;
        let user = spec.settings().user.as_deref().map(User::resolve).transpose()?;
        let data = data::prepare(&provider_env.state_dir, dir, owner, spec)?;
        let values = Values::new(&owner.slot, owner.attempt, boot, &owner.ports);
        let values = values.with_data(data.to_str()).with_volumes(volumes.paths.clone());
        let secrets = provider_env.secrets.of(*revision).resolve(boot);
        let secrets = secrets.map_err(|missing| Problem::Secrets(Missing::summary(&missing)))?;
        let values = values.with_secrets(secrets.clone());
        let mut env = inherited.0.clone();
        if let Some(user) = &user {
            env.extend(USER_VARS.map(|var| (var.to_owned(), user.name.clone())));
            let home = user.home.clone().unwrap_or_else(|| data.as_os_str().as_bytes().to_vec());
            env.insert("HOME".to_owned(), home);
        }
        env.extend(gpu_variables(spec));
        let mut ports = owner.ports.values();
        if let (Some(port), None) = (ports.next(), ports.next()) {
            env.insert("PORT".to_owned(), port.to_string().into_bytes());
        }
        for (name, value) in &boot.env {
            if name.is_empty() || name.contains('=') {
                return Err(Problem::Invalid(format!(
                    "`{name}` is not a valid environment variable name"
                )));
            }
            env.insert(name.clone(), values.fill(value)?.into_bytes());
        }
        env.extend(secrets.iter().map(|(name, value)| (name.clone(), value.expose().into())));
        let identity = [
            ("LEVELHEAD_RUN", owner.run.to_string()),
            ("LEVELHEAD_SLOT", owner.slot.to_string()),
            (ATTEMPT_VAR, owner.attempt.to_string()),
            ("LEVELHEAD_ORDINAL", owner.ordinal.to_string()),
        ];
        env.remove(VERIFY_VAR);
        env.remove(HOOK_VAR);
        env.insert(LEASE_VAR.to_owned(), dir.mark());
        env.extend(identity.map(|(name, value)| (name.to_owned(), value.into_bytes())));
        env.insert(DATA_VAR.to_owned(), data.as_os_str().as_bytes().to_vec());
        let base_dir = spec.base_dir().map_or(provider_env.base_dir.as_path(), Path::new);
        let source = crate::source::directory(provider, spec, &data)?;
        if source.is_some() {
            env.entry(CACHE_VAR.to_owned())
                .or_insert(provider.sources.cache().into_os_string().into_encoded_bytes());
        }
        let base_dir = source.as_deref().unwrap_or(base_dir);
        if source.is_some()
            && let Some(path) = env.get_mut("PATH")
        {
            *path = crate::source::search_path(spec, base_dir, OsStr::from_bytes(path))
                .into_encoded_bytes();
        }
        let (workdir, program_dirs) = directories(base_dir, &data, boot, &values)?;
        let user = user.and_then(|user| user.credentials);
        for dir in volumes.owned.iter().chain([&data]) {
            user.iter().try_for_each(|user| user.take_over(dir, &workdir))?;
        }
        Ok(Self {
            values,
            env,
            workdir,
            program_dirs,
            provider_env,
            user,
            owner,
            _volumes: volumes,
        })
    }

    /// The launch of the workload, wrapped in the agent if the node joins through one.
    pub(crate) fn workload(&self, spec: &NodeSpec, fence: Fence) -> Result<Launch, Problem> {
        let logs = STREAMS.map(str::to_owned).to_vec();
        let quotas = Quota::find(&spec.shape).map_err(Problem::Invalid)?;
        match spec.join {
            JoinMode::None | JoinMode::Probe if spec.has_terminal() => {
                let mut defaults = TERMINAL_VARS.to_vec();
                defaults.retain(|(name, _)| !self.env.contains_key(*name));
                let launch = self.launch(&spec.boot.command, logs, &defaults)?;
                Ok(Launch { terminal: true, quotas, ..launch })
            }
            JoinMode::None | JoinMode::Probe => {
                let launch = self.launch(&spec.boot.command, logs, &[])?;
                Ok(Launch { open_stdin: spec.settings().open_stdin, quotas, ..launch })
            }
            JoinMode::Agent => {
                let grants = self.provider_env.secrets.grants().ok_or(Problem::NoAgents)?;
                let owner = self.owner;
                let mut agent_env =
                    grants.env(&owner.slot, owner.attempt, fence, (&spec.boot, &owner.ports));
                let dirs = serde_json::to_string(&self.program_dirs).ok();
                agent_env.extend(dirs.map(|dirs| (program::DIRS_VAR, dirs)));
                agent_env.extend(executor_agent_api::workload_env::settings_env(
                    spec,
                    &self.values.volumes,
                ));
                let agent_env: Vec<_> =
                    agent_env.iter().map(|(name, value)| (*name, value.as_str())).collect();
                let (program, argv) = self.resolve(&spec.boot.command)?;
                let agent = executor_kit::executable::local_path()
                    .map_err(Problem::io("find", "this program"))?;
                let program = program.to_string_lossy().into_owned();
                let wrapped =
                    [agent.to_string_lossy().into_owned(), "agent".into(), "--".into(), program];
                let wrapped: Vec<_> = wrapped.into_iter().chain(argv.into_iter().skip(1)).collect();
                Ok(Launch { quotas, ..self.build(&agent, &wrapped, logs, &agent_env)? })
            }
        }
    }

    /// The launch of a verify command.
    pub(crate) fn verify(&self, argv: &[String]) -> Result<Launch, Problem> {
        self.launch(argv, vec!["verify.log".to_owned()], &[(VERIFY_VAR, "1")])
    }

    /// The launch of a hook. It is marked like a verify command, so that it is never mistaken for a
    /// workload.
    pub(crate) fn hook(&self, argv: &[String], point: HookPoint) -> Result<Launch, Problem> {
        let markers = [(VERIFY_VAR, "1"), (HOOK_VAR, point.as_str())];
        self.launch(argv, vec![hook_log_name(point)], &markers)
    }

    /// The launch of a probe that writes to `log`.
    pub(crate) fn probe(&self, argv: &[String], log: String) -> Result<Launch, Problem> {
        self.launch(argv, vec![log], &[(VERIFY_VAR, PROBES)])
    }

    /// The launch of a person's command. Its arguments have no placeholders.
    pub(crate) fn exec(&self, program: &Path, call: &ExecCall) -> Result<Launch, Problem> {
        let added = call.env.iter().filter(|(name, _)| !self.env.contains_key(name));
        let added = added.map(|(name, value)| (name.as_str(), value.as_str()));
        let markers: Vec<_> = added.chain([(VERIFY_VAR, EXEC)]).collect();
        let quotas = Quota::find(&call.node.request.spec.shape).map_err(Problem::Invalid)?;
        Ok(Launch { quotas, ..self.build(program, &call.argv, Vec::new(), &markers)? })
    }

    /// Finds a program that a person named. As in a shell, `./name` starts in the workdir.
    pub(crate) fn find_from_workdir(&self, name: &str) -> Result<PathBuf, program::LookupError> {
        let first = name.contains('/').then(|| self.workdir.clone());
        let dirs: Vec<_> = first.into_iter().chain(self.program_dirs.iter().cloned()).collect();
        let path = self.env.get("PATH").map_or(PATH_DEFAULT.as_bytes(), Vec::as_slice);
        program::find(name, &dirs, OsStr::from_bytes(path))
    }

    fn launch(
        &self,
        argv: &[String],
        logs: Vec<String>,
        markers: &[(&str, &str)],
    ) -> Result<Launch, Problem> {
        let (program, argv) = self.resolve(argv)?;
        self.build(&program, &argv, logs, markers)
    }

    /// Fills the placeholders of a command and finds its program.
    pub(super) fn resolve(&self, argv: &[String]) -> Result<(PathBuf, Vec<String>), Problem> {
        let argv: Vec<String> =
            argv.iter().map(|text| self.values.fill(text)).collect::<Result<_, _>>()?;
        let Some(name) = argv.first().filter(|name| !name.is_empty()) else {
            return Err(Problem::Invalid("the command is empty".to_owned()));
        };
        Ok((self.find(name)?, argv))
    }

    fn build(
        &self,
        program: &Path,
        argv: &[String],
        logs: Vec<String>,
        markers: &[(&str, &str)],
    ) -> Result<Launch, Problem> {
        let markers = markers.iter().map(|(name, value)| (*name, value.as_bytes()));
        let env = self.env.iter().map(|(name, value)| (name.as_str(), value.as_slice()));
        let env = env
            .chain(markers)
            .map(|(name, value)| c_string(&[name.as_bytes(), b"=", value].concat(), "a variable"));
        Ok(Launch {
            program: c_string(program.as_os_str().as_bytes(), "the program")?,
            env: env.collect::<Result<_, _>>()?,
            argv: argv
                .iter()
                .map(|text| c_string(text.as_bytes(), "an argument"))
                .collect::<Result<_, _>>()?,
            workdir: c_string(self.workdir.as_os_str().as_bytes(), "the workdir")?,
            logs,
            open_stdin: false,
            terminal: false,
            user: self.user.clone(),
            quotas: Vec::new(),
            streams: None,
        })
    }

    fn find(&self, name: &str) -> Result<PathBuf, Problem> {
        let path = self.env.get("PATH").map_or(PATH_DEFAULT.as_bytes(), Vec::as_slice);
        program::find(name, &self.program_dirs, OsStr::from_bytes(path))
            .map_err(|error| Problem::Workload(error.to_string()))
    }
}

/// The working directory, and the directories in which `./program` is looked for.
///
/// The data directory and volumes are never searched: a workload must not be able to replace its own program.
fn directories(
    base_dir: &Path,
    data: &Path,
    boot: &BootSpec,
    values: &Values<'_>,
) -> Result<(PathBuf, Vec<PathBuf>), Problem> {
    let mut program_dirs = vec![base_dir.to_owned()];
    let Some(written) = &boot.workdir else { return Ok((data.to_owned(), program_dirs)) };
    let workdir = base_dir.join(values.workdir(written)?);
    if placeholder::below_data(written).is_some() || placeholder::below_volume(written).is_some() {
        fs::create_dir_all(&workdir).map_err(Problem::io("create", &workdir))?;
    } else if workdir.is_dir() {
        program_dirs.push(workdir.clone());
    } else {
        let text = format!("the workdir {} is not a directory", workdir.display());
        return Err(Problem::Workload(text));
    }
    Ok((workdir, program_dirs))
}

/// The variables that limit a process to its GPUs, if it was assigned any.
fn gpu_variables(spec: &NodeSpec) -> Env {
    let indices: Vec<_> = spec.assigned_gpus().iter().map(u32::to_string).collect();
    if indices.is_empty() {
        return Env::new();
    }
    Env::from([
        ("CUDA_VISIBLE_DEVICES".to_owned(), indices.join(",").into_bytes()),
        // By default CUDA numbers the fastest device first, unlike `nvidia-smi`.
        ("CUDA_DEVICE_ORDER".to_owned(), b"PCI_BUS_ID".to_vec()),
    ])
}

fn c_string(bytes: &[u8], what: &str) -> Result<CString, Problem> {
    CString::new(bytes)
        .map_err(|_nul| Problem::Invalid(format!("{what} contains a null character")))
}
