//! Builds the view of a run's maintenance windows.

use driver_calendar::Calendar;
use driver_protocol::{
    DeferredView, FactView, FileProblemKind, FileView, MaintenanceView, WindowView,
};
use reconciler_core::{
    desired::{ClusterShape, DeferredFile, Disruption, Window},
    time::Timestamp,
};

use super::published::Snapshot;

impl Snapshot {
    /// The maintenance windows as of `now`. `None` for a run that has none.
    pub fn maintenance(&self, now: Timestamp) -> Option<MaintenanceView> {
        maintenance_view(&self.shape, now)
    }

    fn deferral(&self) -> Option<String> {
        let deferred = self.shape.origin().deferred.as_ref()?;
        Some(deferred_view(&Calendar::of(&self.shape, self.at)?, deferred).summary)
    }

    /// The watched file. A deferral is its problem, if it has no other.
    pub(super) fn file_view(&self) -> Option<FileView> {
        let file = self.file.as_deref()?.clone();
        let Some(deferral) = self.deferral().filter(|_| file.problem.is_none()) else {
            return Some(file);
        };
        Some(FileView {
            problem: Some(deferral),
            problem_kind: Some(FileProblemKind::Deferred),
            ..file
        })
    }

    /// The fact that `explain` adds to each node: the deferred change, or else the windows' state.
    pub(super) fn maintenance_fact(&self) -> Option<FactView> {
        let view = self.maintenance(self.at)?;
        Some(FactView::text("maintenance", view.deferred.map_or(view.summary, |it| it.summary)))
    }
}

pub fn maintenance_view(shape: &ClusterShape, now: Timestamp) -> Option<MaintenanceView> {
    let calendar = Calendar::of(shape, now)?;
    let windows = calendar.settings.windows.iter();
    let windows: Vec<_> = windows.map(|window| window_view(&calendar, window, now)).collect();
    let describe = |it: &WindowView| format!("{} ({})", it.summary, Disruption::list(&it.allow));
    let open: Vec<_> = windows.iter().filter(|it| it.open).map(describe).collect();
    let next = || windows.iter().min_by_key(|it| it.opens_at).map(describe).unwrap_or_default();
    Some(MaintenanceView {
        timezone: calendar.settings.timezone.clone(),
        open: !open.is_empty(),
        summary: if open.is_empty() { next() } else { open.join("; ") },
        deferred: shape.origin().deferred.as_ref().map(|it| deferred_view(&calendar, it)),
        windows,
        non_exhaustive: (),
    })
}

fn window_view(calendar: &Calendar<'_>, window: &Window, now: Timestamp) -> WindowView {
    let next = calendar.schedule.next_of(window);
    let open = next.is_some_and(|it| it.contains(now));
    WindowView {
        days: window.day_names().into_iter().map(str::to_owned).collect(),
        at: window.time(),
        length_ms: window.length.get(),
        allow: window.allow.clone(),
        open,
        opens_at: next.map(|it| it.start),
        closes_at: next.map(|it| it.end),
        summary: match next {
            Some(next) if open => format!("open until {}", calendar.local(next.end)),
            Some(next) => format!("closed until {}", calendar.local(next.start)),
            None => format!("closed {}", calendar.until(&window.allow)),
        },
        non_exhaustive: (),
    }
}

fn deferred_view(calendar: &Calendar<'_>, deferred: &DeferredFile) -> DeferredView {
    let (kinds, cancelled) = (deferred.kinds.clone(), deferred.cancelled);
    let state = if cancelled {
        "cancelled until the file changes again".to_owned()
    } else {
        format!("deferred {}", calendar.until(&kinds))
    };
    DeferredView {
        summary: format!("the file's change ({}) is {state}", Disruption::list(&kinds)),
        until: calendar.schedule.first_allowing(&kinds).filter(|_| !cancelled),
        wait: calendar.schedule.wait_of(&kinds).filter(|_| !cancelled).map(|wait| wait.code()),
        since: deferred.since,
        kinds,
        cancelled,
        non_exhaustive: (),
    }
}
