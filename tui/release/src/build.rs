//! Runs the user's `docker` to build, name and push images.
//!
//! An image is tagged with its own id, so a cached build gives the same name and changes nothing.

use std::{
    collections::BTreeSet,
    fs, io,
    path::Path,
    process::{Command, Stdio},
    time::UNIX_EPOCH,
};

use driver_config::BaseImages;
use driver_sections::Build;
use executor_secret::Secrets;
use executor_source::Mode;
use executor_util::watchdog::Watchdog;
use reconciler_core::{
    desired::{BootSpec, NodeSpec, RunNodeGroupSpec},
    id::GroupId,
    release::{BUILT_REGISTRY, ReleaseNote},
};
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure},
        print,
    },
};

use crate::{build_context::BuildContext, machines::Machines, unfit, working_copy::WorkingCopy};

/// The number of digits of an image's id that its tag has.
const TAG_LEN: usize = 32;
/// How often an image is built while other checkouts move the tags of its bases.
const TRIES_MAX: usize = 5;

/// Everything that decides the result of a build.
#[derive(Clone, PartialEq, Eq)]
struct Job {
    build: Build,
    platform: Option<String>,
    /// The options of `docker` that select the engine of a `docker` provider.
    engine: Vec<String>,
}

/// The image of another group, which a Dockerfile uses by its `tag`.
struct Base {
    job: Job,
    tag: String,
    image: String,
}

pub(crate) struct Builder<'a> {
    context: &'a Context,
    copy: &'a WorkingCopy,
    mode: Mode,
    machines: Machines<'a>,
    /// Groups with the same settings share one build.
    done: Vec<(Job, String)>,
    /// The groups that wait for a base. Each needs the next.
    waiting: Vec<GroupId>,
    /// The remarks that were printed. Several builds may share a context.
    remarks: BTreeSet<String>,
}

impl<'a> Builder<'a> {
    pub(crate) fn new(
        context: &'a Context,
        copy: &'a WorkingCopy,
        mode: Mode,
        machines: Machines<'a>,
    ) -> Self {
        let mode = if mode == Mode::Keep { Mode::Index } else { mode };
        Self {
            context,
            copy,
            mode,
            machines,
            done: Vec::new(),
            waiting: Vec::new(),
            remarks: BTreeSet::new(),
        }
    }

    /// The image of `group`, if it was built already, perhaps for another group.
    pub(crate) fn finished(&self, group: &RunNodeGroupSpec, build: &Build) -> Option<String> {
        // If its build would be refused, it has none.
        let job = self.job(group, build).ok()?;
        self.done.iter().find(|(done, _)| *done == job).map(|(_, image)| image.clone())
    }

    /// Builds the image of `group` after those that it is made from, and returns its name.
    pub(crate) fn image(
        &mut self,
        group: &RunNodeGroupSpec,
        build: &Build,
        note: &mut ReleaseNote,
    ) -> Result<String, Failure> {
        if let Some(image) = self.finished(group, build) {
            return Ok(image);
        }
        let job = self.job(group, build)?;
        let name = &group.group;
        let bases = self.bases(name, build, note)?;
        let failed = |doing: &'static str, exit| {
            move |error: io::Error| {
                let message = format!("cannot {doing} the image of `{name}`: {error}");
                Failure::new(exit, message + "; nothing was changed")
            }
        };
        // An edit during the build must count as a difference afterwards.
        let content = match self.copy.context_id(build, self.mode) {
            // Docker would not understand that ignore file either, and copy everything.
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                return Err(failed("build", Exit::Invalid)(error).hint("fix .dockerignore"));
            }
            content => content.ok(),
        };
        let file = self.context.config.resolved.as_ref();
        let examined = BuildContext::new(&self.copy.base, build, file).examine();
        let (found, remarks) = examined.map_err(failed("build", Exit::Invalid))?;
        // The code that runs already is not refused, so that `up` can repair its nodes.
        if content.is_none() || self.deployed_context(name) != content.as_ref() {
            unfit::check(self.context, &format!("build context `{}`", build.context), &found)?;
        }

        let platform = job.platform.as_ref().map(|platform| format!(" for {platform}"));
        print::note(format!("building the image of {name}{}", platform.unwrap_or_default()));
        // With the containerd image store, the id that a build reports may not name the image.
        let temporary = TemporaryTag::new(&job);
        let id = self
            .build_on(&bases, &job, &temporary.name)
            .map_err(failed("build", Exit::Invalid))
            .map_err(|failure| {
                failure.hint("fix the Dockerfile or `shape.build`, and run the command again")
            })?;
        let repository = build.push.clone().unwrap_or_else(|| self.repository());
        let image = format!("{repository}:{:.TAG_LEN$}", id.trim_start_matches("sha256:"));
        output(job.docker().args(["tag", &temporary.name, &image]))
            .map_err(failed("tag", Exit::Unavailable))?;
        if let Some(tag) = &build.tag {
            output(job.docker().args(["tag", &image, tag]))
                .map_err(failed("tag", Exit::Unavailable))?;
        }
        drop(temporary);
        if let Some(wanted) = &job.platform {
            check_platform(&job, &image, wanted).map_err(failed("use", Exit::Refused))?;
        }
        // After the build, whose output would bury them.
        for remark in remarks {
            if self.remarks.insert(remark.clone()) {
                print::note(remark);
            }
        }
        if build.push.is_some() {
            let pushed = show(job.docker().args(["push", &image]));
            pushed.map_err(failed("push", Exit::Unavailable)).map_err(|failure| {
                failure.hint("check `shape.build.push`, and log in with `docker login`")
            })?;
        }
        note.contexts.extend(content.map(|content| (image.clone(), content)));
        self.done.push((job, image.clone()));
        Ok(image)
    }

    /// The id of the context from which the running image of `group` was built.
    fn deployed_context(&self, group: &GroupId) -> Option<&String> {
        let live = self.context.config.applied()?;
        let running = live.group(group).filter(|running| running.count > 0)?;
        live.origin().releases.contexts.get(running.spec.shape.image.as_ref()?)
    }

    /// Builds the images whose `tag` the Dockerfile of `name` uses.
    fn bases(
        &mut self,
        name: &GroupId,
        build: &Build,
        note: &mut ReleaseNote,
    ) -> Result<Vec<Base>, Failure> {
        if let Some(start) = self.waiting.iter().position(|waiting| waiting == name) {
            let cycle: Vec<_> = self.waiting[start..].iter().map(GroupId::as_str).collect();
            let message =
                format!("images are built from each other: {} -> {name}", cycle.join(" -> "));
            return Err(Failure::new(Exit::Invalid, message)
                .hint("change a Dockerfile, or remove a `shape.build.tag`"));
        }
        let context = self.context;
        let used = BaseImages::of(build, &self.copy.base);
        let mut bases: Vec<Base> = Vec::new();
        self.waiting.push(name.clone());
        for (other, base) in context.config.resolved.iter().flat_map(|resolved| &resolved.builds) {
            if let Some(tag) = &base.tag
                && used.contains(tag)
                && bases.iter().all(|known| known.tag != *tag)
                && let Some(group) = context.loaded.shape.group(other)
            {
                let image = self.image(group, base, note)?;
                bases.push(Base { job: self.job(group, base)?, tag: tag.clone(), image });
            }
        }
        self.waiting.pop();
        Ok(bases)
    }

    /// An engine has one set of tags, so another checkout may point a base's tag at its own image
    /// during the build. The build is then repeated, mostly from the cache.
    fn build_on(&self, bases: &[Base], job: &Job, tag: &str) -> io::Result<String> {
        for _ in 0..TRIES_MAX {
            for base in bases {
                output(base.job.docker().args(["tag", &base.image, &base.tag]))?;
            }
            let built = self.build(job, tag);
            let mut has_moved = false;
            for base in bases {
                has_moved |= base.job.id_of(&base.tag)? != base.job.id_of(&base.image)?;
            }
            if !has_moved {
                return built;
            }
        }
        Err(io::Error::other("another build keeps moving the tag of its base image"))
    }

    /// Removes the run's tags from the images that none of the `needed` specs has.
    pub(crate) fn remove_others(&self, needed: &[&NodeSpec]) {
        let Some((job, _)) = self.done.iter().find(|(job, _)| job.build.push.is_none()) else {
            return;
        };
        let list = ["images", "--format", "{{.Repository}}:{{.Tag}}", &self.repository()];
        let names = output(job.docker().args(list)).unwrap_or_default();
        let is_needed = |name: &str| needed.iter().any(|it| it.unpushed_image() == Some(name));
        let others: Vec<_> = names.lines().filter(|name| !is_needed(name)).collect();
        if !others.is_empty() {
            // The engine refuses an image that has a container.
            drop(output(job.docker().arg("rmi").args(others)));
        }
    }

    fn repository(&self) -> String {
        format!("{BUILT_REGISTRY}{}", self.context.loaded.shape.uuid)
    }

    fn job(&self, group: &RunNodeGroupSpec, build: &Build) -> Result<Job, Failure> {
        let provider = self.context.loaded.providers.get(&group.spec.provider);
        let mut engine = Vec::new();
        if let Some(options) = provider.filter(|it| it.kind == "docker").map(|it| &it.options) {
            engine.extend(
                options.get("host").and_then(|it| it.as_str()).map(|it| format!("--host={it}")),
            );
            for (key, flag) in [("ca", "tlscacert"), ("cert", "tlscert"), ("key", "tlskey")] {
                let path = options.get("tls").and_then(|tls| tls.get(key)?.as_str());
                let path = path.map(|path| self.copy.base.join(path));
                engine.extend(path.map(|path| format!("--{flag}={}", path.display())));
            }
            engine.extend(options.contains_key("tls").then(|| "--tlsverify".to_owned()));
        }
        Ok(Job { build: build.clone(), platform: self.machines.platform(group)?, engine })
    }

    /// Returns the id of the image.
    fn build(&self, job: &Job, tag: &str) -> io::Result<String> {
        let build = &job.build;
        let context = self.copy.base.join(&build.context);
        let context = fs::read_dir(&context).and_then(|_| std::path::absolute(&context)).map_err(
            |error| {
                io::Error::other(format!("cannot read the context `{}`: {error}", build.context))
            },
        )?;
        let references = BootSpec { secret_env: build.secrets.clone(), ..BootSpec::default() };
        let secrets = Secrets::new(self.copy.base.clone()).resolve(&references);
        let secrets = secrets
            .map_err(|missing| io::Error::other(executor_secret::Missing::summary(&missing)))?;
        if let Some(mut builder) = job.builder(tag, &context) {
            show(builder.envs(secrets.iter().map(|(name, value)| (name, value.expose()))))?;
            return job.id_of(tag).map_err(|error| {
                io::Error::other(format!(
                    "the builder has left no image `{}` in Docker ({error})",
                    Build::IMAGE
                ))
            });
        }
        let mut docker = job.docker();
        docker.args(["build", "--tag", tag]);
        if let Some(file) = &build.dockerfile {
            docker.arg("--file").arg(context.join(file));
        }
        docker.args(build.target.iter().map(|target| format!("--target={target}")));
        docker.args(job.platform.iter().map(|platform| format!("--platform={platform}")));
        docker.args(build.args.iter().map(|(name, value)| format!("--build-arg={name}={value}")));
        for (nth, (id, value)) in secrets.iter().enumerate() {
            let variable = format!("LEVELHEAD_BUILD_SECRET_{nth}");
            docker.arg(format!("--secret=id={id},env={variable}")).env(variable, value.expose());
        }
        // An attestation has the time of the build, and would give every build another id.
        show(docker.env("BUILDX_NO_DEFAULT_ATTESTATIONS", "1").arg(context))?;
        job.id_of(tag)
    }
}

/// The name of an image until its id is known.
struct TemporaryTag<'a> {
    job: &'a Job,
    name: String,
}

impl<'a> TemporaryTag<'a> {
    fn new(job: &'a Job) -> Self {
        let time = UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos();
        Self { job, name: format!("{BUILT_REGISTRY}building:{}-{time}", std::process::id()) }
    }
}

impl Drop for TemporaryTag<'_> {
    fn drop(&mut self) {
        // A build that has failed has no such tag.
        drop(output(self.job.docker().args(["rmi", "--no-prune", &self.name])));
    }
}

impl Job {
    /// The user's own builder, if the group has one.
    fn builder(&self, tag: &str, context: &Path) -> Option<Command> {
        let (program, arguments) = self.build.command.split_first()?;
        let mut builder = Command::new(if program.contains('/') {
            context.join(program)
        } else {
            program.into()
        });
        builder.args(arguments.iter().map(|word| word.replace(Build::IMAGE, tag)));
        builder.current_dir(context).stdin(Stdio::null()).envs(&self.build.args);
        builder.envs(self.platform.iter().map(|platform| ("DOCKER_DEFAULT_PLATFORM", platform)));
        builder.envs(
            self.engine
                .iter()
                .filter_map(|option| Some(("DOCKER_HOST", option.strip_prefix("--host=")?))),
        );
        Some(builder)
    }

    fn id_of(&self, image: &str) -> io::Result<String> {
        let id = output(self.docker().args(["image", "inspect", "--format", "{{.Id}}", image]))?;
        Ok(id.trim().to_owned())
    }

    fn docker(&self) -> Command {
        let mut docker = Command::new("docker");
        docker.args(&self.engine).stdin(Stdio::null());
        docker
    }
}

/// Some builders accept `--platform`, and build for their own machine all the same.
fn check_platform(job: &Job, image: &str, wanted: &str) -> io::Result<()> {
    let inspect = ["image", "inspect", "--format", "{{.Os}}/{{.Architecture}}", image];
    let built = output(job.docker().args(inspect))?;
    if wanted.split('/').take(2).eq(built.trim().split('/')) {
        return Ok(());
    }
    Err(io::Error::other(format!("it was built for {}, and its nodes need {wanted}", built.trim())))
}

/// Runs `command` with all its output on standard error.
fn show(command: &mut Command) -> io::Result<()> {
    match tui_session::output::divert::pipe()? {
        Some(pipe) => command.stdout(pipe.try_clone()?).stderr(pipe),
        None => command.stdout(io::stderr()),
    };

    let mut child = command.spawn().map_err(|error| not_started(command, &error))?;
    let _watchdog = Watchdog::of_process(child.id());
    let status = child.wait()?;
    if status.success() {
        Ok(())
    } else {
        Err(io::Error::other(format!("`{}` failed ({status})", command.get_program().display())))
    }
}

fn output(docker: &mut Command) -> io::Result<String> {
    let output = docker.output().map_err(|error| not_started(docker, &error))?;
    if !output.status.success() {
        return Err(io::Error::other(String::from_utf8_lossy(&output.stderr).trim().to_owned()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn not_started(command: &Command, error: &io::Error) -> io::Error {
    let program = command.get_program().display();
    io::Error::other(format!("cannot run `{program}`, which `shape.build` needs: {error}"))
}
