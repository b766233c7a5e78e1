//! The rows of the tables, and the objects that they stand for.

use driver_protocol::{GroupView, ResourceView, resource::TrafficView, status::ScheduleView};
use reconciler_core::{
    desired::{Scheduled, ServiceSpec},
    id::{GroupId, ResourceKind, ResourceName},
};
use tui_kit::style::layout::{Below, Tab};

use super::{Model, RowId};

/// The identity of a row, independent of its position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Item {
    /// A service has a row for each revision that has had requests. `older` counts the rows above it.
    Service {
        name: ResourceName,
        older: usize,
    },
    Host(String),
    Volume(ResourceName),
    Job(GroupId),
    /// The scheduled backup of a volume.
    Backup(ResourceName),
    Release(u64),
    /// `repeat` counts the earlier problems of the same subject.
    Problem {
        subject: String,
        repeat: usize,
    },
}

impl Item {
    pub fn name(&self) -> String {
        match self {
            Self::Service { name, .. } | Self::Volume(name) | Self::Backup(name) => {
                name.to_string()
            }
            Self::Host(name) | Self::Problem { subject: name, .. } => name.clone(),
            Self::Job(group) => group.to_string(),
            Self::Release(number) => number.to_string(),
        }
    }
}

impl Model {
    /// The rows of the open tab. Nodes and events have lists of their own.
    #[doc(hidden)]
    pub fn items(&self) -> Vec<Item> {
        let facts = &self.facts;
        let mut items = Vec::new();
        match self.tab {
            Tab::Nodes | Tab::Events => {}
            Tab::Services => {
                let mut names: Vec<_> = self.resource_names(ResourceKind::Service).collect();
                names.sort_by_key(|name| !self.is_site(name));
                for name in names {
                    let rows = self.rows_of(name).len();
                    items
                        .extend((0..rows).map(|older| Item::Service { name: name.clone(), older }));
                }
            }
            Tab::Hosts => {
                let hosts = facts.report.features.hosts.iter();
                items.extend(hosts.map(|host| Item::Host(host.name.clone())));
                // Several providers may declare one host.
                items.sort_by_key(Item::name);
                items.dedup();
            }
            Tab::Volumes => {
                items.extend(self.resource_names(ResourceKind::Volume).cloned().map(Item::Volume));
            }
            Tab::Jobs => {
                items.extend(self.jobs().map(|job| Item::Job(job.group.clone())));
                for schedule in &facts.schedules {
                    if let Scheduled::Backup(volume) = &schedule.of {
                        items.push(Item::Backup(volume.clone()));
                    }
                }
            }
            Tab::Releases => {
                items.extend(facts.releases.iter().map(|release| Item::Release(release.number)));
            }
            Tab::Problems => items.extend(self.problem_list.iter().map(|one| one.item.clone())),
        }
        items
    }

    fn resource_names(&self, kind: ResourceKind) -> impl Iterator<Item = &ResourceName> {
        let all = self.reported_resources().iter();
        all.filter(move |view| view.id.kind == kind).map(|view| &view.id.name)
    }

    #[doc(hidden)]
    pub fn resource(&self, kind: ResourceKind, name: &ResourceName) -> Option<&ResourceView> {
        self.reported_resources().iter().find(|view| view.id.kind == kind && view.id.name == *name)
    }

    fn service(&self, name: &ResourceName) -> Option<&ServiceSpec> {
        self.resource(ResourceKind::Service, name)?.spec.as_service()
    }

    /// Newest release first. Requests without a node are listed only if some have failed, since the
    /// others are redirects.
    #[doc(hidden)]
    pub fn traffic_of<'a>(
        &'a self,
        service: &'a ResourceName,
    ) -> impl Iterator<Item = &'a TrafficView> {
        self.facts.report.features.traffic.iter().filter(move |traffic| {
            let has_errors = traffic.steps.iter().any(|step| step.errors > 0);
            traffic.service == *service && (traffic.revision.is_some() || has_errors)
        })
    }

    /// The rows of a service. The first has the status, so it is that of the revision which the group
    /// should run, even if that has had no requests.
    #[doc(hidden)]
    pub fn rows_of<'a>(&'a self, service: &'a ResourceName) -> Vec<Option<&'a TrafficView>> {
        let group = self.service(service).and_then(|spec| self.live_group(&spec.group));
        let is_live = |traffic: &&TrafficView| {
            group.is_some_and(|group| traffic.revision.as_ref() == Some(&group.revision))
        };
        let mut rows = vec![self.traffic_of(service).find(is_live)];
        rows.extend(self.traffic_of(service).filter(|traffic| !is_live(traffic)).map(Some));
        rows
    }

    fn jobs(&self) -> impl Iterator<Item = &GroupView> {
        self.shown.iter().flat_map(|view| &view.groups).filter(|group| {
            group.completed.is_some()
                || self.facts.is_job(&group.group)
                || self.schedule(&Scheduled::Job(group.group.clone())).is_some()
        })
    }

    #[doc(hidden)]
    pub fn schedule(&self, of: &Scheduled) -> Option<&ScheduleView> {
        self.facts.schedules.iter().find(|schedule| schedule.of == *of)
    }

    /// The selected row of the open table.
    #[doc(hidden)]
    pub const fn selected_item(&self) -> Option<&Item> {
        self.table_cursor.selected()
    }

    #[doc(hidden)]
    pub const fn below(&self) -> Below {
        match (self.tab, self.selected_item()) {
            _ if self.logs.focused => Below::Logs,
            // Past statuses are not recorded.
            (Tab::Nodes, _) if self.overview && self.past.is_none() => Below::Map,
            (Tab::Nodes, _) if self.options.keys.has_tools() => Below::Logs,
            (_, Some(Item::Service { .. } | Item::Job(_))) => Below::Logs,
            (_, Some(_)) => Below::Details,
            (_, None) => Below::Nothing,
        }
    }

    /// The selected service, if it has an access log.
    pub(crate) fn selected_site(&self) -> Option<&ResourceName> {
        let Item::Service { name, .. } = self.selected_item()? else { return None };
        self.is_site(name).then_some(name)
    }

    fn is_site(&self, service: &ResourceName) -> bool {
        self.service(service).is_some_and(|spec| spec.http.is_some())
    }

    /// The node or group that the keys for nodes apply to while `item` is selected.
    #[doc(hidden)]
    pub fn subject_of(&self, item: &Item) -> Option<RowId> {
        match item {
            Item::Service { name, .. } => Some(RowId::Group(self.service(name)?.group.clone())),
            Item::Job(group) => Some(RowId::Group(group.clone())),
            Item::Problem { .. } => self.problem(item)?.about.clone(),
            Item::Host(_) | Item::Volume(_) | Item::Backup(_) | Item::Release(_) => None,
        }
    }
}
