//! Divides the journal's events at a moment.

use checkpoint::model::event::{EventRow, PassRow};
use driver_protocol::{Moment, Refusal, RefusalKind, refusal::refuse};
use reconciler_core::{id::PassNumber, time::Timestamp};

/// The events of a run, and a moment among them.
pub(super) struct Timeline {
    /// Oldest first, without gaps.
    events: Vec<EventRow>,
    moment: Moment,
    pub(super) at: Timestamp,
    pub(super) pass: Option<PassNumber>,
}

impl Timeline {
    /// Places `moment` among `events`, given oldest first, and `passes`, given newest first.
    pub(super) fn new(
        mut events: Vec<EventRow>,
        passes: &[PassRow],
        moment: Moment,
    ) -> Result<Self, Refusal> {
        // An event that kept repeating can outlive its neighbours.
        let gap = events.windows(2).rposition(|it| matches!(it, [a, b] if a.seq + 1 != b.seq));
        events.drain(..gap.map_or(0, |index| index + 1));
        let of_passes = passes.iter().map(|row| (row.pass, row.at));
        let known = of_passes.chain(events.iter().map(|row| (row.pass, row.at)));
        let (pass, at) = match moment {
            Moment::Time(at) => (known.filter(|it| it.1 <= at).max().map(|it| it.0), Some(at)),
            Moment::Pass(pass) => {
                let last = passes.first().map_or_else(PassNumber::default, |row| row.pass);
                if pass > last {
                    let text = format!("pass {pass} has not happened; the last pass is {last}");
                    return Err(refuse(RefusalKind::Invalid, text));
                }
                (Some(pass), known.filter(|it| it.0 <= pass).max().map(|it| it.1))
            }
        };
        let timeline = Self { events, moment, at: at.unwrap_or_default(), pass };
        if at.is_some() { Ok(timeline) } else { Err(timeline.too_old()) }
    }

    /// The events that `is_wanted` selects: those until the moment, and the later ones.
    pub(super) fn split(
        &self,
        is_wanted: impl Fn(&EventRow) -> bool,
    ) -> (Vec<&EventRow>, Vec<&EventRow>) {
        self.events.iter().filter(|row| is_wanted(row)).partition(|row| self.has_happened(row))
    }

    fn has_happened(&self, event: &EventRow) -> bool {
        match self.moment {
            // A repeated event has the pass of its last occurrence.
            Moment::Pass(pass) if event.count == 1 => event.pass <= pass,
            Moment::Pass(_) | Moment::Time(_) => event.first_at <= self.at,
        }
    }

    /// The oldest event, if earlier ones were deleted.
    pub(super) fn horizon(&self) -> Option<&EventRow> {
        self.events.first().filter(|first| first.seq > 1)
    }

    /// True if every event after the moment is still there.
    pub(super) fn is_covered(&self) -> bool {
        self.horizon().is_none_or(|first| self.has_happened(first))
    }

    /// The refusal for a moment before the oldest event.
    pub(super) fn too_old(&self) -> Refusal {
        let Some(first) = self.events.first() else {
            return refuse(RefusalKind::Invalid, "the run has no history yet");
        };
        let time = i64::try_from(first.at.as_millis()).ok();
        let time = time.and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
        let (pass, time) = (first.pass, time.unwrap_or_default());
        let text = if self.horizon().is_some() {
            "the journal's history no longer reaches that far; it begins"
        } else {
            "the run did not exist yet; it began"
        };
        Refusal {
            hint: Some(format!("use `--at {pass}` or later")),
            ..refuse(RefusalKind::Invalid, format!("{text} with pass {pass}, at {time:.3}"))
        }
    }
}
