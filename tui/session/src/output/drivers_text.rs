//! The leader and the standbys of a run in etcd, as `status` shows them.

use driver_protocol::{Drivers, Member};

use super::{escape, style};

/// One line for each driver.
pub fn lines(drivers: &Drivers) -> Vec<String> {
    let line = |role: &str, member: &Member| {
        let address = member.address.as_ref().map(|it| format!(" at {it}")).unwrap_or_default();
        let (pid, since) = (member.pid, style::time(member.since));
        let text = format!("{role}: {} pid {pid}{address}, started {since}", member.host);
        String::from(escape::line(&text))
    };
    let leader = drivers.leader.as_ref().map_or("leader: none".to_owned(), |it| line("leader", it));
    let standbys = drivers.standbys.iter().map(|it| line("standby", it));
    let none = drivers.standbys.is_empty().then(|| "standby: none".to_owned());
    [leader].into_iter().chain(standbys).chain(none).collect()
}
