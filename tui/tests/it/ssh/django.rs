//! Runs the deploys of the Django example under load: from source and from a Dockerfile, locally and on hosts.
//!
//! Every variant runs in a network namespace, where the guide's fixed port is free. Packages come from a
//! folder of wheels, and the base image is made from this machine's Python.

use std::{
    fs,
    io::{BufRead as _, BufReader},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use super::support::Rig;
use crate::{
    cli::guides::{follow, shell},
    support::world::{World, until_true},
};

const GUIDE: &str = include_str!("../../../../examples/django/README.md");
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// Adds notes until its input ends. Then it prints their number, and any errors.
const LOAD: &str = r#"
import select, sys, urllib.request
added, errors = 0, []
while not select.select([sys.stdin], [], [], 0.2)[0]:
    try:
        urllib.request.urlopen("http://127.0.0.1:8000/", b"two words", timeout=60).read()
        added += 1
    except Exception as error:
        errors.append(repr(error))
print(added, *errors)
"#;

pub(super) struct Site {
    pub(super) world: World,
    /// The folder with `uv` and `wheels`.
    tools: PathBuf,
    rig: Rig,
}

fn sh(mut command: Command, script: &str) {
    let output = command.args(["-ec", script]).output().unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
}

impl Site {
    fn new(hosts: usize) -> Option<Self> {
        let site = Self::with_file(hosts, "deploy.toml")?;
        site.edit("run = ", &format!("uuid = '{}'\nrun = ", site.world.uuid()));
        Some(site)
    }

    /// A copy of the example, whose file `name` becomes the cluster file.
    pub(super) fn with_file(hosts: usize, name: &str) -> Option<Self> {
        let found = Command::new(format!("{ROOT}/xtask/tools.sh")).args(["path", "uv"]).output();
        let uv = PathBuf::from(String::from_utf8(found.unwrap().stdout).unwrap().trim());
        if !uv.is_file() || !Path::new("/usr/lib/postgresql").exists() {
            crate::skip::missing("uv and PostgreSQL");
            return None;
        }
        let (rig, tools) = (Rig::start(hosts)?, uv.ancestors().nth(2)?.to_owned());
        let (dir, state) = (tempfile::tempdir().unwrap(), rig.dir().join("state"));
        let world = World::at(dir, state, "");
        let profile = format!("export PATH={}/uv/bin:/usr/bin:/bin\n", tools.display());
        (1..=hosts).for_each(|host| fs::write(rig.home(host).join(".bashrc"), &profile).unwrap());
        let (here, rig_dir) = (world.dir().display(), rig.dir().display());
        sh(
            Command::new("sh"),
            &format!("cp -r {ROOT}/examples/django/. {here}; chmod 755 {here} {rig_dir}"),
        );
        let offline = format!(
            "no-index = true\nfind-links = ['{}/wheels']\npython-preference = 'only-system'\n",
            tools.display()
        );
        fs::write(world.dir().join("uv.toml"), offline).unwrap();
        let mut site = Self { world, tools, rig };
        site.work_on(None, None);
        fs::rename(site.world.dir().join(name), site.world.file()).unwrap();
        site.edit("# boot.user", "boot.user");
        Some(site)
    }

    /// Runs the guide's commands on `host`, or else in the hub, with a further variable.
    fn work_on(&mut self, host: Option<usize>, variable: Option<String>) {
        let binary = Path::new(env!("CARGO_BIN_EXE_levelhead")).parent().unwrap().display();
        let (tools, rest) = (self.tools.display(), std::env::var("PATH").unwrap());
        // The wheels are for the system's Python.
        let path = format!("PATH={binary}:{tools}/uv/bin:/usr/bin:{rest}");
        let env = ["env".to_owned(), path, "no_proxy=*".to_owned()];
        self.world
            .run_under(self.rig.prefix(host).into_iter().chain(env).chain(variable).collect());
    }

    fn edit(&self, old: &str, new: &str) {
        let text = fs::read_to_string(self.world.file()).unwrap();
        assert!(text.contains(old), "{old}");
        self.world.write_raw(&text.replacen(old, new, 1));
    }

    fn use_hosts(&self, options: &str) {
        let provider = self.rig.provider("own");
        self.edit(
            "[template.app]",
            &format!("{provider}{options}\n[template.app]\nprovider = 'own'"),
        );
    }

    fn follow_guide(&self) {
        let (world, mut load, mut pages) = (&self.world, None, Vec::new());
        follow(world, GUIDE, |line, text| {
            if line.starts_with("curl") {
                pages.push(text.split(':').next().unwrap().to_owned());
                let mut python = world.program("python3");
                python.args(["-c", LOAD]).stdin(Stdio::piped()).stdout(Stdio::piped());
                load.get_or_insert_with(|| python.spawn().unwrap());
            } else if line == "levelhead status" {
                assert!(text.contains("the working copy differs"), "{text}");
                let secret =
                    world.expect(0, &["exec", "web", "--", "sh", "-c", "echo $SECRET_KEY"]);
                assert_eq!(secret.out, "only-for-development\n");
            } else if line == "levelhead logs web" {
                assert!(text.contains("Listening at"), "{text}");
            } else if line == "levelhead history" {
                assert!(
                    text.contains("rolled back") && text.contains("back to release 3"),
                    "{text}"
                );
                let (mut client, mut result) = (load.take().unwrap(), String::new());
                drop(client.stdin.take());
                BufReader::new(client.stdout.take().unwrap()).read_line(&mut result).unwrap();
                client.wait().unwrap();
                let added: u32 = result.trim().parse().unwrap_or_else(|_| panic!("{result}"));
                assert!(added > 0);
                until_true("the worker has handled every note", || {
                    let digest = "levelhead exec worker -- .venv/bin/python manage.py digest";
                    let output = shell(world, digest).output().unwrap().stdout;
                    output == format!("{added} notes, 0 waiting\n").as_bytes()
                });
            } else if line.contains("showmigrations") {
                assert!(text.contains("[X] 0002_starred"), "{text}");
                let check =
                    "levelhead run web -- .venv/bin/python manage.py makemigrations --check";
                let checked = shell(world, check).output().unwrap();
                assert!(checked.status.success(), "{checked:?}");
            } else if line == "levelhead logs digest" {
                assert!(text.contains("notes, 0 waiting"), "{text}");
            }
        });
        world.expect(0, &["down", "--volumes", "--yes"]);
        assert_eq!(pages, ["Notes", "Your notes", "Yuor notes", "Your notes"]);
    }
}

#[test]
fn the_guide_works_from_source() {
    Site::new(0).inspect(Site::follow_guide);
}

#[test]
fn the_guide_works_from_source_on_hosts() {
    let Some(site) = Site::new(2) else { return };
    site.use_hosts("");
    site.follow_guide();
}

#[cfg(feature = "docker")]
mod images {
    use super::{Site, fs, sh};
    use crate::{docker::builds::Builds, ssh::containers::start_engine};

    /// The rig's usual storage driver would copy the whole image for each layer and container.
    const LAYERED: &str = "--storage-driver overlay2";

    impl Site {
        /// Switches to the Dockerfile, with a base image that is made from this machine's files.
        fn use_dockerfile(&self) -> Option<Builds> {
            let builds = Builds::of(&self.world)?;
            let (root, tools) = (self.rig.dir().join("base"), self.tools.display());
            let base = builds.name("base");
            fs::create_dir(&root).unwrap();
            let root = root.display();
            sh(self.world.program("sh"), &format!(
                "cd {root}
                 lib=$(/usr/bin/python3 -c 'import os; print(os.path.dirname(os.__file__))')
                 libs=$(ldd /usr/bin/python3 $lib/lib-dynload/*.so {tools}/uv/bin/uv | grep -o '/[^ :]*lib[^ :]*\\.so\\.[^ :]*' | sort -u)
                 mkdir -p bin etc/uv tmp
                 cp /bin/busybox {tools}/uv/bin/uv bin/
                 for name in sh sleep; do ln -s busybox bin/$name; done
                 cp -r {tools}/wheels .
                 cp -L --parents $libs /usr/bin/python3 /usr/share/zoneinfo/America/Chicago .
                 tar -c --exclude='config-*' --exclude=test --exclude=sitecustomize.py $lib 2>/dev/null | tar -x
                 printf 'no-index = true\\nfind-links = [\"/wheels\"]\\n' > etc/uv/uv.toml
                 tar -c . | docker import - {base}"
            ));
            let file = self.world.dir().join("Dockerfile");
            let text = fs::read_to_string(&file).unwrap();
            fs::write(file, format!("FROM {base}\n{}", text.split_once('\n')?.1)).unwrap();
            self.edit("boot.source = \".\"\nboot.setup", "shape.build = '.'\n# boot.setup");
            Some(builds)
        }
    }

    #[test]
    fn the_guide_works_with_a_dockerfile_on_a_host() {
        let Some(site) = Site::new(1) else { return };
        let Some(_builds) = site.use_dockerfile() else { return };
        site.use_hosts(&format!("docker.host = '{}'", start_engine(&site.rig, LAYERED)));
        site.follow_guide();
    }

    #[test]
    fn the_guide_works_with_a_dockerfile() {
        let Some(mut site) = Site::new(1) else { return };
        // An engine and its client must share a network, so the host stands for the user's machine.
        site.work_on(Some(1), Some(format!("DOCKER_HOST={}", start_engine(&site.rig, LAYERED))));
        let Some(_builds) = site.use_dockerfile() else { return };
        site.follow_guide();
    }
}
