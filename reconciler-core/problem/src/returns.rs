//! Reports an expelled host that is back, a server that has returned from a snapshot, and the supports of a site that do not work.

use alloc::{format, string::String, vec::Vec};

use super::survey::Survey;
use crate::{
    desired::{Location, NewestBackup, problem::ProblemKind},
    expulsion::{REPORTED_FOR, is_in_use},
    id::ResourceName,
    run_record::{Expulsion, Presence, Reversion, SupportKind},
};

impl Survey<'_> {
    pub(super) fn add_returns(&mut self) {
        for expulsion in &self.observed.run_record().expelled.hosts {
            if let Some(message) = self.describe_return(expulsion) {
                self.add(
                    ProblemKind::HostReturned,
                    &format!("host {}", expulsion.host),
                    None,
                    &message,
                );
            }
        }
    }

    pub(super) fn add_reverted_volumes(&mut self) {
        for (volume, Reversion { newer, .. }) in &self.observed.run_record().reverted {
            let restore = match newer {
                Some(NewestBackup { archive, .. }) => format!(
                    "a backup is newer: restore it with `levelhead volume restore {volume} {archive} --stop`, or"
                ),
                None => "no newer backup is known: restore one of your own, or".into(),
            };
            let message = format!(
                "its server has returned from a snapshot, without the writes since then; {restore} \
                 go on with `levelhead volume restore {volume} --keep-current`"
            );
            self.add(ProblemKind::VolumeReverted, &format!("volume {volume}"), None, &message);
        }
    }

    fn describe_return(&self, expulsion: &Expulsion) -> Option<String> {
        let Expulsion { provider, host, presence, .. } = expulsion;
        if is_in_use(self.desired, expulsion) {
            return (*presence == Presence::LockedOut).then(|| {
                "this driver cannot log in there yet; `levelhead driver -d` lets it in".into()
            });
        }
        let nodes = match presence {
            Presence::Away => return None,
            _ if self.now.since(expulsion.since) >= REPORTED_FOR => return None,
            Presence::LockedOut => {
                "the run refuses its traffic, and this driver cannot log in to check its nodes"
            }
            Presence::Stopped => "its nodes are stopped",
        };
        let names: Vec<_> = expulsion.volumes.iter().map(ResourceName::as_str).collect();
        let data = if names.is_empty() {
            "its data stays".into()
        } else {
            format!(
                "it still has volume {}, which may be newer than the backup",
                names.join(" and ")
            )
        };
        let way = if self
            .desired
            .placement()
            .declares(&Location::new(provider.clone(), Some(host.clone())))
        {
            format!("run `levelhead host uncordon {host}` and `levelhead up`")
        } else {
            "add it to `hosts` and run `levelhead up`".into()
        };
        Some(format!("{nodes}; {data}; to use it again, {way}"))
    }

    pub(super) fn add_supports(&mut self) {
        for support in &self.observed.run_record().supports {
            let Some(why) = &support.trouble else { continue };
            match &support.kind {
                SupportKind::EtcdMember { endpoint } => {
                    let message = format!(
                        "start or replace it, since no driver works without most members; {why}"
                    );
                    self.add(
                        ProblemKind::EtcdMemberDown,
                        &format!("etcd at {endpoint}"),
                        None,
                        &message,
                    );
                }
                SupportKind::Resource { id } => {
                    self.add(ProblemKind::ResourceIncomplete, &format!("{id}"), None, why.as_str());
                }
                SupportKind::Tunnel { .. } | SupportKind::Relays => {
                    let subject = format!("host {}", support.host.as_deref().unwrap_or_default());
                    self.add(ProblemKind::TunnelDown, &subject, None, why.as_str());
                }
            }
        }
    }
}
