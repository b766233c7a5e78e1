//! The user's checkout: a cluster file and an application, and the edits made to them so far.
//!
//! It has a database on a volume, a migration, a web group behind a service, a worker and a
//! scheduled job. It may also get a job with a `matrix`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

use anyhow::Result;
use clap::ValueEnum;

use super::{
    machines::{Machines, Place},
    oracle::{Content, Groups},
};

/// Notes in `rows` if another copy has the volume open.
const DATABASE: &str = "cd {volume:data}; exec 9>lock; flock -n 9 || echo two writers >>rows; \
                        export WALK_SLOT={slot}; exec sleep 86400";

/// Each version has a secret of its own: this and its number.
pub(super) const TOKEN_PREFIX: &str = "secret-of-";

/// Each trial adds its value to this file of the walk.
pub(super) const TRIALS_FILE: &str = "trials";

pub(super) const FIRST_WEB_PORT: u16 = 8000;
pub(super) const DOMAIN: &str = "walk.test";
pub(super) const INGRESS_PORT: u16 = 8800;

/// The number of an edit of the application. It is also the message of its deploys.
pub(super) type Version = usize;

/// A group, whatever its present name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(super) enum Role {
    Db,
    Migrate,
    Web,
    Worker,
    Tick,
    Sweep,
}

impl Role {
    /// The role of a group or a slot.
    pub(super) fn of(name: &str) -> Option<Self> {
        Self::value_variants().iter().copied().find(|role| name.starts_with(&word(role)))
    }

    pub(super) const fn is_job(self) -> bool {
        matches!(self, Self::Migrate | Self::Tick | Self::Sweep)
    }

    const fn count(self) -> u32 {
        if matches!(self, Self::Web) { 2 } else { 1 }
    }
}

/// The flaw of a version. A part that is only named exits at once, a late one crashes after some
/// seconds, a slow one takes that long to start, and a deaf one never listens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Fault {
    None,
    Setup,
    Migrate,
    Web,
    Worker,
    LateWeb,
    LateWorker,
    SlowSetup,
    SlowMigrate,
    SlowWeb,
    DeafWeb,
}

/// The way from the domain to the web group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Route {
    Absent,
    Open,
    Login,
}

/// How much the file says about probes, restarts, updates and saves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Keys {
    /// It has an HTTP probe and short waits, and a driver follows it.
    Tuned,
    /// The defaults decide.
    Minimal,
}

/// The version whose secret a run on hosts keeps. The user's env file stays at it.
pub(super) const SEEDED: Version = 1;

pub(super) fn env_file(version: Version) -> String {
    format!("WALK_TOKEN={TOKEN_PREFIX}{version}\nSITE_PASSWORD=team:long-password\n")
}

/// The spelling of `value` in a step, which `app.sh` uses too.
fn word(value: &impl ValueEnum) -> String {
    value.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
}

#[expect(clippy::struct_excessive_bools, reason = "each is a separate fact")]
pub(super) struct Project {
    pub(super) dir: PathBuf,
    uuid: String,
    /// The version in the working copy.
    pub(super) version: Version,
    faults: BTreeMap<Version, Fault>,
    pub(super) renamed: BTreeSet<Role>,
    /// The groups that the file leaves out.
    pub(super) absent: BTreeSet<Role>,
    /// The value of a variable of each group.
    pub(super) edits: BTreeMap<Role, u32>,
    pub(super) has_canary: bool,
    pub(super) is_atomic: bool,
    /// The number of values in the `matrix`.
    pub(super) trials: u32,
    /// True if a driver must not apply the file when it is saved.
    pub(super) waits_for_up: bool,
    /// True once the user has started a driver, which follows the file unless that forbids it.
    pub(super) has_own_driver: bool,
    pub(super) keys: Keys,
    pub(super) route: Route,
    pub(super) web_port: u16,
    pub(super) db_port: u16,
    pub(super) port_name: &'static str,
}

impl Project {
    pub(super) fn new(dir: PathBuf) -> Result<Self> {
        Ok(Self {
            dir,
            uuid: fs::read_to_string("/proc/sys/kernel/random/uuid")?.trim().to_owned(),
            version: 0,
            faults: BTreeMap::new(),
            renamed: BTreeSet::new(),
            absent: BTreeSet::from([Role::Sweep]),
            edits: BTreeMap::new(),
            has_canary: false,
            is_atomic: true,
            trials: 0,
            waits_for_up: false,
            has_own_driver: false,
            keys: Keys::Tuned,
            route: Route::Absent,
            web_port: FIRST_WEB_PORT,
            db_port: 5000,
            port_name: "http",
        })
    }

    pub(super) fn new_version(&mut self, fault: Fault) {
        self.version = self.faults.len() + 1;
        self.faults.insert(self.version, fault);
    }

    pub(super) fn fault(&self, version: Version) -> Fault {
        self.faults.get(&version).copied().unwrap_or(Fault::None)
    }

    pub(super) fn ever_had(&self, fault: Fault) -> bool {
        self.faults.values().any(|had| *had == fault)
    }

    pub(super) fn versions(&self) -> impl Iterator<Item = Version> {
        self.faults.keys().copied()
    }

    pub(super) fn has(&self, role: Role) -> bool {
        !self.absent.contains(&role)
    }

    pub(super) fn name(&self, role: Role) -> String {
        word(&role) + if self.renamed.contains(&role) { "b" } else { "" }
    }

    fn roles(&self) -> impl Iterator<Item = Role> {
        Role::value_variants().iter().copied().filter(|role| self.has(*role))
    }

    /// The sorted slots that the file declares, without those of jobs.
    pub(super) fn slots(&self) -> Vec<String> {
        let mut slots = Vec::new();
        for role in self.roles().filter(|role| !role.is_job()) {
            slots.extend((0..role.count()).map(|index| format!("{}-{index}", self.name(role))));
        }
        slots.sort();
        slots
    }

    /// The long-running groups, as `up` deploys them now.
    pub(super) fn contents(&self) -> Groups {
        let mut groups = Groups::new();
        for role in self.roles().filter(|role| !role.is_job()) {
            let version = (role != Role::Db).then_some(self.version);
            let edit = self.edits.get(&role).copied().unwrap_or(0);
            groups.insert(self.name(role), Content { version, edit });
        }
        groups
    }

    /// Writes the application and the cluster file to `checkout`. Only the user's own gets the env file.
    pub(super) fn save(&self, checkout: &Path, machines: &Machines) -> Result<()> {
        if !checkout.join("app").exists() {
            fs::create_dir_all(checkout.join("app"))?;
            fs::write(checkout.join("app/app.sh"), include_str!("app.sh"))?;
        }
        let release = format!("{} {}\n", self.version, word(&self.fault(self.version)));
        fs::write(checkout.join("app/release"), release)?;
        if checkout == self.dir {
            let secret = if machines.place == Place::Hosts { SEEDED } else { self.version };
            fs::write(checkout.join("next.env"), env_file(secret))?;
            fs::rename(checkout.join("next.env"), checkout.join(".env"))?;
        }
        let mut tables = vec![format!(
            "run = 'walk'
             uuid = '{uuid}'
             env_file = '.env'
             {confirm}
             {atomic}
             {machines}
             [template.base]
             provider = '{provider}'
             {waits}
             [template.app]
             extends = 'base'
             boot.source = 'app'
             boot.env_file = '.env'
             boot.setup = 'sh app.sh setup'
             boot.env.WALK_DB = '{{service:db}}'",
            uuid = self.uuid,
            confirm = self.confirm(),
            waits = self.tuning("policy.restart.initial = '200ms'\npolicy.stable = '2s'"),
            atomic = if self.is_atomic { "" } else { "deploy.atomic = false" },
            machines = machines.tables(),
            provider = machines.provider(),
        )];
        tables.extend(self.roles().map(|role| self.group(role, machines)));
        for (role, port) in [(Role::Db, self.db_port), (Role::Web, self.web_port)] {
            let group = self.name(role);
            tables.push(format!("[service.{}]\ngroup = '{group}'\nlisten = {port}\n", word(&role)));
        }
        if self.route == Route::Login {
            tables.push("basic_auth = 'env:SITE_PASSWORD'".to_owned());
        }
        if self.route != Route::Absent {
            tables.push(format!(
                "domains = ['{DOMAIN}']\ntls = false\n[ingress]\nhttp = {INGRESS_PORT}"
            ));
        }
        // A driver watches the file, and must not see half of it.
        let next = checkout.join("next.toml");
        fs::write(&next, tables.join("\n"))?;
        Ok(fs::rename(next, checkout.join("cluster.toml"))?)
    }

    const fn confirm(&self) -> &'static str {
        match self.keys {
            Keys::Tuned if self.waits_for_up => "confirm = 'manual'",
            Keys::Tuned => "confirm = 'auto'",
            Keys::Minimal if self.waits_for_up && self.has_own_driver => "confirm = 'manual'",
            Keys::Minimal => "",
        }
    }

    /// `lines`, unless the file is minimal.
    const fn tuning(&self, lines: &'static str) -> &'static str {
        match self.keys {
            Keys::Tuned => lines,
            Keys::Minimal => "",
        }
    }

    fn group(&self, role: Role, machines: &Machines) -> String {
        // A new value of the `matrix` comes before the others.
        let size = if role == Role::Sweep {
            format!("matrix.SEED = {:?}", (0..self.trials).rev().collect::<Vec<_>>())
        } else {
            format!("count = {}", role.count())
        };
        let mut lines = vec![
            format!("[group.{}]", self.name(role)),
            size,
            format!("boot.env.EDIT = {}", self.edits.get(&role).unwrap_or(&0)),
        ];
        if !matches!(role, Role::Db | Role::Sweep) {
            let port = if role == Role::Web { " {port}" } else { "" };
            lines.push("extends = 'app'".to_owned());
            lines.push(format!("boot.command = 'sh app.sh {} {{slot}}{port}'", word(&role)));
            lines.push(format!("after.{} = 'ready'", self.name(Role::Db)));
            if role != Role::Migrate && self.has(Role::Migrate) {
                lines.push(format!("after.{} = 'completed'", self.name(Role::Migrate)));
            }
        }
        lines.push(match role {
            // It never listens, so the default probe of its port would fail.
            Role::Db => format!(
                "extends = 'base'
                 boot.command = ['sh', '-c', '{DATABASE}']
                 boot.volumes = ['data']
                 boot.ports = ['sql']
                 policy.probes.readiness.exec = ['true']
                 {}",
                self.tuning("policy.update.observation = '500ms'")
            ),
            Role::Migrate => {
                format!("kind = 'job'\n{}", self.tuning("policy.restart.attempts = 2"))
            }
            Role::Web => self.web_keys(),
            Role::Worker => self.tuning("policy.update.observation = '1s'").to_owned(),
            Role::Tick => "kind = 'job'\nschedule = '*/5 * * * * *'".to_owned(),
            Role::Sweep => format!(
                "extends = 'base'
                 kind = 'job'
                 boot.command = ['sh', '-c', 'echo $SEED >>{}']",
                machines.dir.join(TRIALS_FILE).display()
            ),
        });
        lines.join("\n")
    }

    fn web_keys(&self) -> String {
        // Only a deaf version needs a short deadline. On a busy machine, good code would miss it.
        let deadline = if self.ever_had(Fault::DeafWeb) {
            "policy.update.progress_deadline = '15s'"
        } else {
            self.tuning("policy.update.progress_deadline = '5m'")
        };
        let canary = if self.has_canary { "policy.update.canary = 1" } else { "" };
        let proof = self.tuning(
            "policy.probes.readiness = { http = '/release', interval = '3s' }
             policy.update.observation = '500ms'",
        );
        format!("boot.ports = ['{}']\n{proof}\n{deadline}\n{canary}", self.port_name)
    }
}
