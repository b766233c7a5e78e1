//! The defaults and refusals that protect a minimal file. Each defect is the rule without that protection.

#![cfg(test)]

use driver_sim::Script;

use crate::scripts::{assert_all_found, assert_found};

#[test]
fn a_database_that_surges_or_keeps_its_old_secret_is_found() {
    assert_all_found(&["service-surges", "secrets-uncompared"], Script::generate(151));
}

#[test]
fn a_site_that_cuts_requests_or_bypasses_its_login_is_found() {
    assert_all_found(&["requests-cut", "firewall-assumed"], Script::generate(55));
}

#[test]
fn defects_of_refusals_are_found() {
    let defects = ["empty-data-unchecked", "allow-lifts-all", "refused-too-late"];
    assert_all_found(&defects, Script::generate(215));
}

#[test]
fn a_job_on_a_full_gpu_is_found() {
    assert_found("gpu-size-unreported", Script::generate(119));
}
