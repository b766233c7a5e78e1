//! The status bar of a replay, drawn over the last row.

use ratatui::{Frame, layout::Rect};
use tui_kit::style::palette::Role;
use tui_model::model::Model;

use super::paint::{Line, Pen, Theme, blank};

/// The state of a replay.
pub struct Playback {
    pub at: usize,
    pub of: usize,
    pub is_playing: bool,
    /// True if the recording ends early.
    pub is_cut: bool,
    pub last_event: String,
}

/// Draws the playback position and key hints.
pub fn bar(model: &Model, playback: &Playback, frame: &mut Frame<'_>) {
    let screen = frame.area();
    let row = Rect { y: screen.bottom().saturating_sub(1), height: screen.height.min(1), ..screen };
    let theme = Theme::of(model);
    let buf = frame.buffer_mut();
    blank(buf, row);
    let Some(mut pen) = Pen::new(buf, theme, row, 0) else { return };
    let Playback { at, of, last_event, .. } = playback;
    let state = if playback.is_playing { "playing" } else { "paused" };
    let cut = if playback.is_cut { "TRUNCATED " } else { "" };
    let line = Line::of(Role::Hold, format!(" REPLAY {at}/{of} {state} "))
        .and(Role::Bad, format!(" {cut}").trim_end())
        .and(Role::Plain, format!(" {last_event:14}"))
        .and(Role::Faint, "l next  h back  p play  g G start/end  q quit");
    pen.line(&line);
}
