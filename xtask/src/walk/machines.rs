//! The machines of a walk: this one alone, or three SSH hosts beside it.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;

use crate::rig;

const HOSTS: [&str; 3] = ["10.77.0.11", "10.77.0.12", "10.77.0.13"];

/// The database's host alternates between its own address and this one.
const OTHER_ADDRESS: &str = "10.77.0.22";

/// A driver gives up a silent connection after 15 seconds, and retries more often than that.
const TIME_TO_NOTICE: Duration = Duration::from_secs(20);

/// The mount hides this machine's systemd and Docker Engine. The walk's files go there, so that
/// they disappear however it ends.
const ISOLATE: &str = "mount -t tmpfs -o mode=755 none /run; ip link set lo up";

/// Gives each host a disk of its own.
const MOUNT_HOMES: &str = r#"
    for host in $HOSTS; do mkdir "home-$host"; mount -t tmpfs -o size=4g,mode=700 none "home-$host"; done
"#;

/// Leaves one host no free space. A write that comes in between makes the remount fail.
const SHRINK_HOME: &str = r#"
    until mount -o "remount,size=$(df -B1 --output=used "home-$HOSTS" | tail -n 1 | tr -d ' ')" "home-$HOSTS"
    do [ $((tries += 1)) -lt 100 ]; done
"#;

/// Kills every process of the hosts. One may fork until it is killed.
const POWER_OFF: &str = r#"
    for host in $HOSTS; do
        while pids=$(ip netns pids "$host"); [ -n "$pids" ]; do kill -9 $pids 2>/dev/null || true; done
    done
"#;

/// Copies a host's disk while its processes are frozen.
const TAKE_SNAPSHOT: &str = r#"
    pids=$(ip netns pids "$HOSTS"); kill -STOP $pids 2>/dev/null || true
    rm -rf snapshot; cp -a "home-$HOSTS" snapshot
    kill -CONT $pids 2>/dev/null || true
"#;

const RESTORE_SNAPSHOT: &str = r#"
    find "home-$HOSTS" -mindepth 1 -delete; cp -a snapshot/. "home-$HOSTS"; rm -rf snapshot
"#;

/// Runs the `@reboot` lines of the hosts' crontabs.
const RUN_CRON: &str = r#"
    for host in $HOSTS; do sed -n 's/^@reboot //p' "home-$host/crontab" | ssh -F ssh_config "${ADDRESS:-$host}" sh; done
"#;

/// Replaces the programs with which a login would change this machine, and saves the upload.
const PREPARE_HOSTS: &str = r#"
    umask 077; mkdir -p bin
    printf '#!/bin/sh\nexit 1\n' | tee bin/loginctl >bin/systemctl
    printf '#!/bin/sh\n[ "$1" = -l ] || exec cat >~/crontab\ncat ~/crontab\n' >bin/crontab
    chmod +x bin/*
    digest=$(sha256sum <"$LEVELHEAD" | cut -c1-16)
    for host in $HOSTS; do
        home=home-$host
        touch "$home/crontab"
        mkdir -p "$home/.levelhead/bin/$digest"
        ln -s "$LEVELHEAD" "$home/.levelhead/bin/$digest/levelhead"
    done
"#;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    Local,
    Hosts,
}

/// A host, by what it has at present.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Host {
    Driver,
    Database,
    Spare,
}

pub(super) struct Machines {
    pub(super) place: Place,
    /// Holds all files of the walk.
    pub(super) dir: PathBuf,
    pub(super) is_partitioned: bool,
    /// False while the cluster file leaves out the spare host.
    pub(super) has_spare: bool,
    /// True if the driver has moved from the first host to the third.
    is_swapped: bool,
    /// The address of the database's host, which keeps its first one as its name.
    database_address: &'static str,
    binary: PathBuf,
}

impl Machines {
    pub(super) fn start(place: Place, binary: &Path) -> Result<Self> {
        ensure!(rig::is_isolated(), "a walk runs only in namespaces of its own");
        run(&mut script(ISOLATE))?;
        let dir = PathBuf::from(format!("/run/walk-{:08x}", fastrand::u32(..)));
        fs::create_dir(&dir)?;
        let machines = Self {
            place,
            dir,
            is_partitioned: false,
            has_spare: true,
            is_swapped: false,
            database_address: HOSTS[1],
            binary: binary.to_owned(),
        };
        if place == Place::Hosts {
            let scripts = [rig::NETWORK, MOUNT_HOMES, rig::KEYS, rig::START_HOSTS, PREPARE_HOSTS];
            machines.run_for(&HOSTS.join(" "), &scripts)?;
        }
        Ok(machines)
    }

    fn run_for(&self, hosts: &str, scripts: &[&str]) -> Result<()> {
        ensure!(self.place == Place::Hosts, "this step needs --hosts");
        let mut sh = script(&scripts.concat());
        // The default key exchange costs more than most commands.
        sh.env("SSHD_OPTIONS", "-o KexAlgorithms=curve25519-sha256").env("APART", "1");
        if hosts == self.address(Host::Database) {
            sh.env("ADDRESS", self.database_address);
        }
        run(sh.env("HOSTS", hosts).env("LEVELHEAD", &self.binary).current_dir(&self.dir))
    }

    pub(super) const fn address(&self, host: Host) -> &'static str {
        match (host, self.is_swapped) {
            (Host::Driver, false) | (Host::Spare, true) => HOSTS[0],
            (Host::Database, _) => HOSTS[1],
            (Host::Spare, false) | (Host::Driver, true) => HOSTS[2],
        }
    }

    /// Kills every process of a host, and boots it.
    pub(super) fn cut_power(&self, host: Host) -> Result<()> {
        self.run_for(self.address(host), &[POWER_OFF, rig::START_HOSTS, RUN_CRON])
    }

    pub(super) fn take_snapshot(&self, host: Host) -> Result<()> {
        ensure!(host != Host::Database, "the walk has no backup of the database");
        self.run_for(self.address(host), &[TAKE_SNAPSHOT])
    }

    /// Boots a host from the last snapshot.
    pub(super) fn rewind(&self, host: Host) -> Result<()> {
        self.run_for(self.address(host), &[POWER_OFF, RESTORE_SNAPSHOT, rig::START_HOSTS, RUN_CRON])
    }

    pub(super) fn readdress_database(&mut self) -> Result<()> {
        let name = self.address(Host::Database);
        self.database_address = if self.database_address == name { OTHER_ADDRESS } else { name };
        let change = r#"ip -n "$HOSTS" address flush dev eth0; ip -n "$HOSTS" address add "$ADDRESS/24" dev eth0"#;
        self.run_for(name, &[POWER_OFF, change, rig::START_HOSTS, RUN_CRON])
    }

    /// Kills every process of a host, and deletes its files. The spare host takes the driver's role.
    pub(super) fn destroy(&mut self, host: Host) -> Result<()> {
        ensure!(host != Host::Database, "the walk has no backup of the database");
        let wipe = r#"find "home-$HOSTS" -mindepth 1 -delete"#;
        self.run_for(self.address(host), &[POWER_OFF, wipe])?;
        self.is_swapped ^= host == Host::Driver;
        Ok(())
    }

    /// Boots the spare host after it was destroyed.
    pub(super) fn install_spare(&self) -> Result<()> {
        self.run_for(self.address(Host::Spare), &[rig::START_HOSTS, PREPARE_HOSTS])
    }

    pub(super) fn fill_disk(&self, host: Host) -> Result<()> {
        self.run_for(self.address(host), &[SHRINK_HOME])
    }

    pub(super) fn free_disk(&self, host: Host) -> Result<()> {
        self.run_for(self.address(host), &[r#"mount -o remount,size=4g "home-$HOSTS""#])
    }

    pub(super) const fn provider(&self) -> &'static str {
        match self.place {
            Place::Local => "process",
            Place::Hosts => "own",
        }
    }

    /// The tables of the cluster file that depend on the place.
    pub(super) fn tables(&self) -> String {
        let mut hosts = HOSTS.to_vec();
        hosts.retain(|host| self.has_spare || *host != self.address(Host::Spare));
        let entry = |name: &str| {
            let is_database = name == self.address(Host::Database);
            let address = if is_database { self.database_address } else { name };
            format!("{{ name = '{name}', address = '{address}' }}")
        };
        let hosts = hosts.into_iter().map(entry).collect::<Vec<_>>().join(", ");

        match self.place {
            Place::Local => "[volume.data]".to_owned(),
            Place::Hosts => format!(
                "[driver]
                 host = '{driver}'
                 [provider.own]
                 kind = 'ssh'
                 hosts = [{hosts}]
                 ssh_config = '{dir}/ssh_config'
                 [volume.data]
                 host = '{database}'",
                driver = self.address(Host::Driver),
                database = self.address(Host::Database),
                dir = self.dir.display()
            ),
        }
    }

    /// A `curl` on the driver's machine.
    pub(super) fn curl(&self) -> Command {
        let mut curl = Command::new("env");
        if self.place == Place::Hosts {
            curl.args(["ip", "netns", "exec", self.address(Host::Driver)]);
        }
        curl.args(["curl", "-q", "--fail", "--max-time", "5", "--noproxy", "*"]);
        curl
    }

    /// Requests `path` from a port of the driver's machine. Returns `None` if the request fails.
    pub(super) fn get(&self, port: u16, path: &str) -> Result<Option<String>> {
        let output = self.curl().arg(format!("http://127.0.0.1:{port}{path}")).output()?;
        if !output.status.success() {
            return Ok(None);
        }
        Ok(Some(String::from_utf8(output.stdout)?))
    }

    /// Cuts off the spare host or reconnects it, and gives a driver time to notice.
    pub(super) fn set_partitioned(&mut self, is_partitioned: bool) -> Result<()> {
        if is_partitioned == self.is_partitioned {
            return Ok(());
        }
        let state = if is_partitioned { "down" } else { "up" };
        self.run_for(self.address(Host::Spare), &[&format!("ip link set $HOSTS {state}")])?;
        self.is_partitioned = is_partitioned;
        thread::sleep(TIME_TO_NOTICE);
        Ok(())
    }
}

fn script(text: &str) -> Command {
    let mut sh = Command::new("sh");
    sh.args(["-ec", text]).stdin(Stdio::null()).stdout(Stdio::null());
    sh
}

fn run(script: &mut Command) -> Result<()> {
    let status = script.status().context("could not start sh")?;
    ensure!(status.success(), "could not set up the machines: {status}");
    Ok(())
}
