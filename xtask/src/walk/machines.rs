//! The machines of a walk: this one alone, or three SSH hosts beside it.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread,
    time::Duration,
};

use anyhow::{Context, Result, ensure};

use crate::rig;

const DRIVER_HOST: &str = "10.77.0.11";
const DATABASE_HOST: &str = "10.77.0.12";
const SPARE_HOST: &str = "10.77.0.13";

/// A driver gives up a silent connection after 15 seconds, and retries more often than that.
const TIME_TO_NOTICE: Duration = Duration::from_secs(20);

/// The mount hides this machine's systemd and Docker Engine. The walk's files go there, so that
/// they disappear however it ends.
const ISOLATE: &str = "mount -t tmpfs -o mode=755 none /run; ip link set lo up";

/// Replaces the programs with which a login would change this machine, and saves the upload.
const PREPARE_HOSTS: &str = r#"
    umask 077; mkdir bin
    printf '#!/bin/sh\nexit 1\n' | tee bin/loginctl >bin/systemctl
    printf '#!/bin/sh\n[ "$1" = -l ] || exec cat >~/crontab\ncat ~/crontab\n' >bin/crontab
    chmod +x bin/*
    digest=$(sha256sum <"$LEVELHEAD" | cut -c1-16)
    for home in home-*; do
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

pub(super) struct Machines {
    pub(super) place: Place,
    /// Holds all files of the walk.
    pub(super) dir: PathBuf,
    pub(super) is_partitioned: bool,
}

impl Machines {
    pub(super) fn start(place: Place, binary: &Path) -> Result<Self> {
        ensure!(rig::is_isolated(), "a walk runs only in namespaces of its own");
        run(&mut script(ISOLATE))?;
        let dir = PathBuf::from(format!("/run/walk-{:08x}", fastrand::u32(..)));
        fs::create_dir(&dir)?;
        if place == Place::Hosts {
            let mut start = script(&[rig::NETWORK, rig::START_HOSTS, PREPARE_HOSTS].concat());
            start.env("HOSTS", [DRIVER_HOST, DATABASE_HOST, SPARE_HOST].join(" "));
            // The default key exchange costs more than most commands.
            start.env("SSHD_OPTIONS", "-o KexAlgorithms=curve25519-sha256");
            run(start.env("LEVELHEAD", binary).current_dir(&dir))?;
        }
        Ok(Self { place, dir, is_partitioned: false })
    }

    pub(super) const fn provider(&self) -> &'static str {
        match self.place {
            Place::Local => "process",
            Place::Hosts => "own",
        }
    }

    /// The tables of the cluster file that depend on the place.
    pub(super) fn tables(&self) -> String {
        match self.place {
            Place::Local => "[volume.data]".to_owned(),
            Place::Hosts => format!(
                "[driver]
                 host = '{DRIVER_HOST}'
                 [provider.own]
                 kind = 'ssh'
                 hosts = ['{DRIVER_HOST}', '{DATABASE_HOST}', '{SPARE_HOST}']
                 ssh_config = '{}/ssh_config'
                 [volume.data]
                 host = '{DATABASE_HOST}'",
                self.dir.display()
            ),
        }
    }

    /// Requests `path` from a port of the driver's machine. Returns `None` if the request fails.
    pub(super) fn get(&self, port: u16, path: &str) -> Result<Option<String>> {
        let mut curl = Command::new("env");
        if self.place == Place::Hosts {
            curl.args(["ip", "netns", "exec", DRIVER_HOST]);
        }
        curl.args(["curl", "-q", "--fail", "--max-time", "5", "--noproxy", "*"]);
        let output = curl.arg(format!("http://127.0.0.1:{port}{path}")).output()?;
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
        ensure!(self.place == Place::Hosts, "the step `partition` needs --hosts");
        let state = if is_partitioned { "down" } else { "up" };
        run(&mut script(&format!("ip link set {SPARE_HOST} {state}")))?;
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
