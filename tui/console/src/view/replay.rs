//! The status bar of a replay, drawn over the last row.

use ratatui::{Frame, layout::Rect};

use super::paint::{Line, Pen, Theme, blank};
use crate::{runtime::recording::Player, style::palette::Role};

/// Draws the playback position and key hints.
pub(crate) fn bar(player: &Player, playing: bool, frame: &mut Frame<'_>) {
    let screen = frame.area();
    let row = Rect { y: screen.bottom().saturating_sub(1), height: screen.height.min(1), ..screen };
    let theme = Theme::of(player.model());
    let buf = frame.buffer_mut();
    blank(buf, row);
    let Some(mut pen) = Pen::new(buf, theme, row, 0) else { return };
    let (at, of) = player.place();
    let state = if playing { "playing" } else { "paused" };
    let cut = if player.is_cut() { "TRUNCATED " } else { "" };
    let line = Line::of(Role::Hold, format!(" REPLAY {at}/{of} {state} "))
        .and(Role::Bad, format!(" {cut}").trim_end())
        .and(Role::Plain, format!(" {:14}", player.last_event()))
        .and(Role::Faint, "l next  h back  p play  g G start/end  q quit");
    pen.line(&line);
}
