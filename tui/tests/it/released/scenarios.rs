//! Repeats the scenarios of releases 0.1.1 to 0.1.5, and compares exit codes and JSON with what their binaries printed.
//!
//! | Folder of a release, such as `0c5449bb/` | Content |
//! |---|---|
//! | `scenarios/` | Shell scripts, in the functions of `transcript/steps.sh` |
//! | `upgrade/` | Only for the last release: scripts that need its binary too; `cargo xtask upgrade` runs them |
//! | `expected/` | The release's output for each step, as patterns of `transcript/pattern.py` |
//! | `stored/` | State directories, an etcd, SSH hosts and a driver's server as the release left them, and the scripts that made them |
//!
//! `transcript/run.py` makes the last two again, from the released binary only. JSON may gain fields, and sentences
//! may be reworded. List any other intended difference in `expected/corrections.txt`.
//! The stored runs need a clock that is later than their last event.

use std::{path::Path, process::Command};

use crate::{etcd::cluster::tool, skip};

const RUNNER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/released/transcript/run.py");

/// Checks a scenario of 0.1.1, also against its records by later releases.
fn assert_as_released(scenario: &str, programs: &[&str]) {
    assert_as_in("0c5449bb", scenario, programs);
}

fn assert_as_in(release: &str, scenario: &str, programs: &[&str]) {
    let mut unshare = Command::new("unshare");
    unshare.args(["--net", "--mount", "--pid", "--fork", "--mount-proc", "true"]);
    if !unshare.output().is_ok_and(|output| output.status.success()) {
        return skip::because("needs the privilege to create namespaces");
    }
    let is_installed = |name: &str| {
        ["/usr/bin", "/usr/sbin"].iter().any(|folder| Path::new(folder).join(name).exists())
    };
    if let Some(name) = ["curl", "ip", "jq"].iter().chain(programs).find(|name| !is_installed(name))
    {
        return skip::missing(name);
    }
    let mut runner = Command::new("python3");
    runner.args(["-B", RUNNER, "check", release, env!("CARGO_BIN_EXE_levelhead"), scenario]);
    let output = runner.output().unwrap();
    let [out, err] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    assert!(output.status.success(), "{out}{err}");
}

#[test]
fn commands_keep_their_flags_defaults_and_variables() {
    assert_as_released("flags", &[]);
}

#[test]
fn files_keep_their_revisions_and_diagnostics() {
    assert_as_released("files", &[]);
}

#[test]
fn changes_keep_their_plans_and_refusals() {
    assert_as_released("changes", &[]);
}

#[test]
fn routes_keep_their_responses_and_errors() {
    assert_as_released("routes", &["openssl"]);
}

#[test]
fn volumes_services_and_jobs_keep_their_output() {
    assert_as_released("resources", &[]);
}

#[test]
fn budgets_windows_and_policies_keep_their_output() {
    assert_as_released("limits", &[]);
}

#[test]
fn holds_orphans_and_recovery_keep_their_output() {
    assert_as_released("trouble", &[]);
}

#[test]
fn hosts_and_placement_keep_their_output() {
    assert_as_released("hosts", &["openssl", "sshd"]);
}

#[test]
fn offers_keep_their_output() {
    assert_as_released("offers", &[]);
}

#[test]
fn state_directory_archives_and_backup_open_whole() {
    assert_as_released("stored-state", &[]);
}

#[test]
fn etcd_journal_opens_on_a_new_machine() {
    assert!(tool("etcd").exists());
    assert_as_released("stored-etcd", &["openssl"]);
}

#[test]
fn host_directories_are_recognised() {
    assert_as_released("stored-hosts", &["openssl", "sshd"]);
}

#[test]
fn keys_of_releases_sites_and_jobs_keep_their_revisions() {
    assert_as_in("d3b35d42", "keys", &[]);
}

#[test]
fn releases_schedules_and_domains_keep_their_output() {
    assert_as_in("d3b35d42", "deploys", &[]);
}

#[test]
fn stored_snapshots_schedules_and_outputs_are_used() {
    assert_as_in("d3b35d42", "stored-deploys", &[]);
}

#[test]
fn a_drivers_server_and_its_gateways_come_back() {
    assert_as_in("d3b35d42", "stored-server", &["openssl", "sshd"]);
}

#[test]
fn keys_of_installs_gateways_and_sweeps_keep_their_revisions() {
    assert_as_in("b4ef69f0", "more-keys", &[]);
}

#[test]
fn a_stored_sweep_resumes_from_its_checkpoint() {
    assert_as_in("b4ef69f0", "stored-sweep", &[]);
}

#[test]
fn an_open_move_and_an_open_backup_are_finished() {
    assert_as_in("b4ef69f0", "stored-volumes", &["openssl", "sshd"]);
}

#[test]
fn stored_results_secrets_and_installs_are_used() {
    assert_as_in("b4ef69f0", "stored-site", &["openssl", "sshd"]);
}

#[test]
fn a_run_is_recovered_from_a_stored_journal_copy() {
    assert_as_in("b4ef69f0", "stored-copy", &["openssl", "sshd"]);
}

#[test]
fn keys_of_probations_and_matrices_keep_their_revisions() {
    assert_as_in("b57291b0", "newer-keys", &[]);
}

#[test]
fn stored_releases_variables_and_probation_are_used() {
    assert_as_in("b57291b0", "stored-history", &["openssl", "sshd"]);
}

#[test]
fn open_data_tasks_are_finished_and_an_expelled_host_is_told() {
    assert_as_in("b57291b0", "stored-tasks", &["openssl", "sshd"]);
}

#[test]
fn stored_trials_keep_their_slots_and_earlier_states() {
    assert_as_in("b57291b0", "stored-trials", &[]);
}

#[test]
fn a_run_without_safety_keys_keeps_its_nodes_releases_and_restored_folder() {
    assert_as_in("172ac97e", "stored-minimal", &[]);
}

#[test]
fn a_journal_backup_without_safety_keys_is_restored_and_its_nodes_are_adopted() {
    assert_as_in("172ac97e", "stored-minimal-backup", &[]);
}

#[test]
fn a_run_of_file_version_1_keeps_its_nodes() {
    assert_as_in("172ac97e", "stored-version-1", &[]);
}

#[test]
fn releases_in_etcd_are_used_on_a_new_machine() {
    assert!(tool("etcd").exists());
    assert_as_in("172ac97e", "stored-etcd-releases", &[]);
}

#[test]
fn a_server_without_safety_keys_keeps_its_revisions_and_variables() {
    assert_as_in("172ac97e", "stored-minimal-site", &["openssl", "sshd"]);
}

#[test]
fn stored_checkpoint_states_are_resumed_from() {
    assert_as_in("172ac97e", "stored-checkpoints", &[]);
}
