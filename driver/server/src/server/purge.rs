//! Removes the code, images and secrets of a run from its server, for `down --volumes`.

use std::fs;

use driver_config::delivered::{SecretValues, VARIABLES};
use executor_results::INPUTS;
use executor_source::Store;
use executor_util::atomic_file::if_found;

use super::{home::Home, images, variables};
use crate::{
    code,
    error::{Outcome, cannot},
    journal::{self, live_shape},
};

/// One line for each kind of thing that [`remove`] would delete.
pub(super) fn list(home: &Home) -> Vec<String> {
    let Some(live) = live_shape(home.state().dir()) else { return Vec::new() };
    let mut lines = Vec::new();
    let store = Store::of(home.state().dir());
    if code::snapshots(code::specs(&live)).iter().any(|id| store.has_list(id)) {
        lines.push("the code of all releases".to_owned());
    }
    lines.extend(images::of_run(&live).iter().map(|image| format!("image {image}")));
    if home.project().join(INPUTS).exists() {
        lines.push("the copies of the inputs".to_owned());
    }
    let has_variables = home.project().join(VARIABLES).exists()
        && variables::list(home).is_ok_and(|all| !all.is_empty());
    let kept = home.secrets();
    if has_variables || code::all_secrets(&live).iter().any(|secret| kept.has(secret)) {
        lines.push("the run's variables and secrets".to_owned());
    }
    let only_here = variables::unexported(home).unwrap_or_default();
    lines.extend(
        only_here
            .iter()
            .map(|name| format!("the only copy of {name}, which `env export` can save")),
    );

    // The files that have seeded the run may have the values for development by now.
    let seeded = variables::list(home).unwrap_or_default().into_iter();
    let seeded = seeded.filter(|row| row.is_secret && row.file.is_some());
    let names: Vec<_> = seeded.map(|row| row.name).collect();
    if !names.is_empty() {
        let names = names.join(", ");
        lines.push(format!("the run's {names}, which an env file may no longer have"));
    }
    lines
}

/// Does nothing unless the run is down. The caller holds the lock of the home.
pub(super) fn remove(home: &Home) -> Outcome {
    let state = home.state();
    if !journal::is_down(&state) {
        return Ok(());
    }
    let Some(live) = live_shape(state.dir()) else { return Ok(()) };
    let project = home.project();
    // Later commands still have to reach the store and the providers.
    let stored = variables::load(home, Some(&live))?.stored;
    let of_releases = code::all_secrets(&live);
    let mut secrets = home.secrets();
    secrets.retain(|secret| {
        stored.of_driver.contains(secret) || (stored.version == 0 && !of_releases.contains(secret))
    });
    let failed = cannot("remove the secrets");
    secrets.keep_in(&project).map_err(&failed)?;
    SecretValues::remove_sets(&project, |_| false).map_err(failed)?;
    variables::remove(home)?;
    let given = state.dir().join(executor_secret::HISTORY_FILE);
    if_found(fs::remove_file(given)).map_err(cannot("remove the secrets of the nodes"))?;
    if_found(fs::remove_dir_all(project.join(INPUTS))).map_err(cannot("remove the inputs"))?;
    if_found(fs::remove_dir_all(Store::of(state.dir()).dir()))
        .map_err(cannot("remove the code"))?;
    images::of_run(&live)
        .iter()
        .try_for_each(|image| images::remove(image))
        .map_err(cannot("remove an image"))
}
