//! The terminal of a process on a host.

use super::support::Rig;
use crate::cli::exec::attach::{PROMPTING, check_keys_and_sizes};

#[test]
fn keys_and_sizes_reach_a_process_on_a_host() {
    let Some(rig) = Rig::start(1) else { return };
    let group = PROMPTING.replace("count = 1", "count = 1\nprovider = 'own'");
    check_keys_and_sizes(&mut rig.world(&(rig.provider("own") + &group)));
}
