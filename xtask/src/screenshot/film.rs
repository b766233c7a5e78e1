//! Joins screens into an animated SVG image.
//!
//! The frames lie below each other, and a CSS animation moves them through the image. That needs no
//! script, so it also plays in an `<img>`. Frames share most of their rows, so each is drawn once.

use std::time::Duration;

use vt100::Screen;

use super::svg::{self, BACKGROUND, CELL_HEIGHT, CELL_WIDTH, FOREGROUND};

const MARGIN: f32 = 14.0;
const CAPTION_HEIGHT: f32 = 36.0;
const CAPTION_BACKGROUND: &str = "#2d3644";
const FONTS: &str = "ui-monospace,Menlo,'DejaVu Sans Mono',Consolas,monospace";

pub(super) struct Frame {
    pub(super) screen: Screen,
    /// Shown below the screen. It is not escaped.
    pub(super) caption: &'static str,
    pub(super) length: Duration,
}

pub(super) struct Film {
    pub(super) frames: Vec<Frame>,
    /// The index of the frame to show if the viewer plays no animations.
    pub(super) still: usize,
}

impl Film {
    pub(super) fn render(&self) -> String {
        let Some(first) = self.frames.first() else { return String::new() };
        let (rows, columns) = first.screen.size();
        let width = f32::from(columns.get()) * CELL_WIDTH + 2.0 * MARGIN;
        let bottom = f32::from(rows.get()) * CELL_HEIGHT + 2.0 * MARGIN;
        let height = bottom + CAPTION_HEIGHT;
        let total: Duration = self.frames.iter().map(|frame| frame.length).sum();

        let mut drawings = Vec::new();
        let mut strip = Vec::new();
        let mut steps = Vec::new();
        let mut start = Duration::ZERO;
        let mut top = 0.0;
        let mut still_top = 0.0;
        for (index, frame) in self.frames.iter().enumerate() {
            strip.push(format!(
                "<g transform=\"translate({MARGIN} {})\">{}\
                 <text y=\"{}\" font-weight=\"bold\">{}</text></g>\n",
                top + MARGIN,
                place_rows(&frame.screen, rows.get(), &mut drawings),
                bottom + 9.0,
                frame.caption,
            ));
            let percent = 100.0 * start.div_duration_f32(total);
            steps.push(format!("{percent:.2}%{{transform:translateY(-{top}px)}}"));
            if index == self.still {
                still_top = top;
            }
            start += frame.length;
            top += height;
        }
        let define = |(id, drawing)| format!("<g id=\"r{id}\">{drawing}</g>\n");
        format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" \
             viewBox=\"0 0 {width} {height}\" font-family=\"{FONTS}\" font-size=\"15\" \
             fill=\"{FOREGROUND}\">\n\
             <title>The Levelhead console</title>\n\
             <style>@keyframes play{{{steps}}}\n\
             #strip{{animation:play {seconds:.1}s step-end infinite}}\n\
             @media (prefers-reduced-motion){{#strip{{animation:none}}}}</style>\n\
             <defs>\n{definitions}</defs>\n\
             <rect width=\"{width}\" height=\"{height}\" rx=\"8\" fill=\"{CAPTION_BACKGROUND}\"/>\n\
             <rect width=\"{width}\" height=\"{bottom}\" rx=\"8\" fill=\"{BACKGROUND}\"/>\n\
             <svg><g id=\"strip\" transform=\"translate(0 -{still_top})\">\n{strip}</g></svg>\n\
             </svg>\n",
            steps = steps.concat(),
            seconds = total.as_secs_f32(),
            definitions = drawings.iter().enumerate().map(define).collect::<Vec<_>>().concat(),
            strip = strip.concat(),
        )
    }
}

/// Refers to each row of `screen` by its index in `drawings`, to which it adds the new ones.
fn place_rows(screen: &Screen, rows: u16, drawings: &mut Vec<String>) -> String {
    let mut uses = Vec::new();
    for row in 0..rows {
        let drawing = svg::row(screen, row);
        let id = drawings.iter().position(|known| *known == drawing).unwrap_or(drawings.len());
        if id == drawings.len() {
            drawings.push(drawing);
        }
        uses.push(format!("<use href=\"#r{id}\" y=\"{}\"/>", f32::from(row) * CELL_HEIGHT));
    }
    uses.concat()
}

#[cfg(test)]
mod tests {
    use std::{num::NonZero, time::Duration};

    use super::{Film, Frame};

    fn frame(text: &str, seconds: u64) -> Frame {
        let mut parser = vt100::Parser::new(NonZero::new(2).unwrap(), NonZero::new(9).unwrap(), 0);
        parser.process(text.as_bytes());
        Frame { screen: parser.screen().clone(), caption: "", length: Duration::from_secs(seconds) }
    }

    #[test]
    fn frames_keep_their_time_and_share_their_rows() {
        let frames = vec![frame("same\r\nold", 1), frame("same\r\nnew", 3)];
        let svg = Film { frames, still: 1 }.render();
        assert_eq!(svg.matches(">same<").count(), 1, "{svg}");
        assert!(svg.contains("25.00%{transform:translateY(-102px)}"), "{svg}");
        assert!(svg.contains("play 4.0s") && svg.contains("translate(0 -102)"), "{svg}");
    }
}
