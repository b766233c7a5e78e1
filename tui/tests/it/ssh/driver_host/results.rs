//! The results of a job arrive on the driver's server, and `fetch` brings them to the checkout.

use super::support::{Checkout, assert_has};
use crate::ssh::support::Rig;

#[test]
fn each_run_of_a_job_finds_no_old_outputs_and_is_fetched_to_its_own_folder() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = Checkout::new(&rig, "ada");
    for rate in [1, 2] {
        let job = format!(
            "[group.train]\nprovider = 'own'\nkind = 'job'\noutputs = {{ from = 'out', every = '1h' }}\n\
             boot.command = ['sh', '-c', 'echo {rate} >>{{data}}/out/rates']\n"
        );
        ada.declare(&rig, Some(1), &job);
        assert_has(
            &ada.expect(0, "levelhead up --yes").err,
            &["`levelhead fetch", "copies them here"],
        );
        assert_has(&ada.expect(0, "levelhead fetch").out, &["results/train-0: 1 file"]);
    }
    assert_eq!(ada.expect(0, "cat results/train-0.1/rates results/train-0/rates").out, "1\n2\n");
    ada.expect(0, "grep -q 'echo 2' results/train-0/.levelhead/run.json");
}

#[test]
fn inputs_pass_through_the_server_and_stay_for_a_checkout_without_them() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = Checkout::new(&rig, "ada");
    let job = "[group.train]\nprovider = 'own'\nkind = 'job'\noutputs = 'out'\ninputs = 'data'\nboot.source = 'app'\n\
               boot.command = ['sh', '-c', 'cat version data/set >{data}/out/model']\n";
    ada.declare(&rig, Some(1), job);
    assert_has(&ada.expect(65, "levelhead up --yes").err, &["lacks the input `data`"]);
    ada.expect(0, "mkdir data; seq 500000 >data/set; levelhead up --yes");
    ada.expect(0, "mv data/set set; echo next >app/version; levelhead up --yes && levelhead fetch");
    ada.expect(0, "cat app/version set | cmp - results/train-0/model");
}
