//! Access to a run whose journal is in etcd.

use checkpoint::{
    etcd::{self, Cluster, EtcdError, Leadership, Location, Member},
    local::paths::StatePaths,
};
use driver_config::{Resolved, StoreConfig, StoreKind};
use driver_controller::system_clock;

use crate::output::{
    exit::{Exit, Failure},
    print,
};

/// The cluster that the file names, whatever its kind of store.
pub(super) fn configured(file: &Resolved, paths: &StatePaths) -> Result<Option<Cluster>, Failure> {
    // With `[driver] host`, only the servers connect to etcd.
    if file.store.endpoints.is_empty() || (file.driver.host.is_some() && !paths.journal().exists())
    {
        return Ok(None);
    }
    let settings = file.store.settings_with(&crate::remote_command::secrets(&file.store.base_dir));
    let open = |settings| Cluster::new(settings, file.loaded.shape.uuid, paths.dir());
    Ok(settings.map(open).transpose()?)
}

/// The cluster of the run's journal. Fails if the file names another store than the journal's.
pub(super) fn cluster(
    file: Option<&Resolved>,
    paths: &StatePaths,
) -> Result<Option<Cluster>, Failure> {
    // Opening the journal reports why it cannot be read.
    let location = etcd::location(paths.dir()).unwrap_or(Location::Nowhere);
    let Some(file) = file else {
        let text =
            "the run's journal is in etcd, and the file that says how to reach it is invalid";
        let failure = Failure::new(Exit::Invalid, text).hint("levelhead validate");
        return if matches!(location, Location::Etcd(_)) { Err(failure) } else { Ok(None) };
    };
    if let Some(mismatch) = file.store.mismatch(&location) {
        if let Some(to) = moved_to(file, paths, &location) {
            return Err(EtcdError::MovedAway(to).into());
        }
        let failure = Failure::new(Exit::Refused, format!("{mismatch}; nothing was changed"));
        return Err(failure.hint(move_hint(&file.store, &location)));
    }
    if file.store.kind == StoreKind::Etcd { configured(file, paths) } else { Ok(None) }
}

/// Where another machine has moved the journal, if the file still says how to ask etcd.
fn moved_to(file: &Resolved, paths: &StatePaths, location: &Location) -> Option<String> {
    if file.store.kind == StoreKind::Etcd || !matches!(location, Location::Etcd(_)) {
        return None;
    }
    configured(file, paths).ok()??.moved_to().ok()?
}

fn move_hint(store: &StoreConfig, location: &Location) -> &'static str {
    match (store.kind == StoreKind::Etcd, matches!(location, Location::Etcd(_))) {
        (true, false) => "undo the change of [store], or run `levelhead journal move --to etcd`",
        (true, true) => {
            "restore the prefix; to change it, run `levelhead journal move --to sqlite` first"
        }
        (false, _) => {
            "undo the change of [store], or run `levelhead journal move --to sqlite`; if another \
             machine has done that, manage the run there"
        }
    }
}

/// Brings this machine's copy of the journal up to date. Returns true if it changed.
///
/// A verb that changes the run reports a wrong `[store]` itself, and one that moves it expects that.
pub(super) fn catch_up(file: &Resolved, paths: &StatePaths) -> Result<bool, Failure> {
    let location = etcd::location(paths.dir()).unwrap_or(Location::Nowhere);
    let is_current = driver_client::Offline::is_driven(paths).unwrap_or(false);
    if is_current || file.store.mismatch(&location).is_some() {
        return Ok(false);
    }
    Ok(configured(file, paths)?.map(|cluster| cluster.catch_up()).transpose()? == Some(true))
}

/// Warns if the copy of a journal in etcd is not current, because of `failure` or because the file
/// names another store. Fails if there is no copy to show.
pub fn accept_stale(
    file: Option<&Resolved>,
    paths: &StatePaths,
    failure: Option<&Failure>,
) -> Result<(), Failure> {
    let mismatch = || {
        let location = etcd::location(paths.dir()).ok();
        file?.store.mismatch(&location.filter(|it| matches!(it, Location::Etcd(_)))?)
    };
    let is_readable = || paths.journal().exists() && etcd::location(paths.dir()).is_ok();
    if let Some(failure) = failure.filter(|_| !is_readable()) {
        return Err(failure.clone());
    }
    let Some(why) = failure.map(|it| it.message.clone()).or_else(mismatch) else { return Ok(()) };
    print::note(format!("warning: this machine's copy of the journal may be out of date: {why}"));
    Ok(())
}

/// Becomes the leader, unless there is one.
pub(super) fn lead(cluster: &Cluster) -> Result<Leadership, Failure> {
    // A leader that resigns between the two requests leaves nobody to name.
    for _ in 0..3 {
        refuse_if_led(cluster)?;
        let membership = cluster.join(Member::this_process(None, system_clock()()))?;
        if let Some(leadership) = membership.campaign()? {
            return Ok(leadership);
        }
    }
    Err(EtcdError::Contended.into())
}

/// Fails if a driver leads the run, and says how to reach it.
pub(crate) fn refuse_if_led(cluster: &Cluster) -> Result<(), Failure> {
    let Some(Member { host, pid, address, .. }) = cluster.drivers()?.leader else { return Ok(()) };
    let text = format!(
        "the run's leader is process {pid} on {host} (if it has died, its lease ends within {} s); \
         nothing was changed",
        cluster.settings().lease.as_secs()
    );
    let hint = address.map_or_else(
        || format!("run the command on {host}; for --attach, its driver needs --listen"),
        |at| {
            format!(
                "repeat the command on {host}, or add `--attach {at} --ca CA --token-file TOKEN`"
            )
        },
    );
    Err(Failure::new(Exit::Refused, text).hint(hint))
}
