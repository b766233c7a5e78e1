//! The builds that the driver has had. None of them counts as new again.

use super::home::Home;
use crate::{
    error::Outcome,
    journal::{self, read_json, write_json},
};

const FILE: &str = "builds.json";
const KNOWN_MAX: usize = 100;

pub(super) fn known(home: &Home) -> Outcome<Vec<String>> {
    read_json(&home.dir.join(FILE)).map(Option::unwrap_or_default)
}

pub(super) fn note(home: &Home, build: &str) -> Outcome {
    let mut builds = known(home)?;
    if builds.iter().any(|known| known == build) {
        return Ok(());
    }
    builds.insert(0, build.to_owned());
    builds.truncate(KNOWN_MAX);
    write_json(&home.dir.join(FILE), &builds)
}

pub(super) fn forget(home: &Home) -> Outcome {
    journal::remove(&home.dir.join(FILE))
}
