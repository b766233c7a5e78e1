//! A standby takes over from a leader that stops, dies or hangs.

use rustix::process::Signal;

use super::rig::Rig;
use crate::support::world::servers;

#[test]
fn a_standby_takes_over_after_sigterm() {
    let rig = Rig::new(3);
    let (mut a, mut b) = (rig.machine(&servers("web", 0)), rig.machine(&servers("web", 0)));
    a.start(&[]);
    rig.until_leader(&a);
    b.start(&[]);
    rig.until_standby(&b);
    a.signal(Signal::TERM);
    assert_eq!(a.exited(), 143);
    rig.until_leader(&b);
}
