//! One test for each guide.

use std::{collections::BTreeSet, fs};

use super::reader::follow;
use crate::support::page::GUIDES;

/// These need more than plain servers. Their tests are in `ssh::laptop`, `kubernetes::outgrow`,
/// `ssh::site::guide`, `ssh::driver_host::standbys` and `vast::guide`.
const TESTED_ELSEWHERE: [&str; 5] =
    ["laptop", "move-to-kubernetes", "site", "standbys", "training"];

/// Declares a test for each guide, named after its file, with the number of servers that it needs.
macro_rules! guides {
    ($($name:ident: $servers:literal,)*) => {
        const TESTED_HERE: &[&str] = &[$(stringify!($name)),*];
        $(
            #[test]
            fn $name() {
                follow(&stringify!($name).replace('_', "-"), $servers);
            }
        )*
    };
}

guides! {
    a_server_has_changed: 2,
    add_a_server: 2,
    back_up_a_volume: 0,
    canary: 0,
    change_a_count: 0,
    copy_for_a_branch: 1,
    deploy: 0,
    deploy_from_ci: 1,
    fix_a_crashing_node: 0,
    fix_a_failed_deploy: 0,
    read_logs: 0,
    retire_a_server: 2,
    run_a_command: 0,
    schedule_a_job: 0,
    set_variables: 1,
    staging: 1,
}

#[test]
fn every_guide_has_a_test() {
    let names = TESTED_HERE.iter().chain(&TESTED_ELSEWHERE);
    let tested: BTreeSet<_> = names.map(|name| name.replace('_', "-") + ".md").collect();
    let files = fs::read_dir(GUIDES).unwrap().map(|entry| entry.unwrap().file_name());
    let pages: BTreeSet<_> = files.map(|name| name.into_string().unwrap()).collect();
    assert_eq!(tested, pages);
}
