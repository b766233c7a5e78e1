//! Draws the rows of a terminal screen as SVG elements.
//!
//! Text is stretched to its columns, and lines and bars are drawn as shapes, so that the image looks
//! the same with any monospace font.

use vt100::{Cell, Color, Screen};

pub(super) const CELL_WIDTH: f32 = 9.0;
pub(super) const CELL_HEIGHT: f32 = 19.0;
pub(super) const BACKGROUND: &str = "#14181f";
pub(super) const FOREGROUND: &str = "#cdd4de";
const ANSI: [&str; 16] = [
    "#14181f", "#f47067", "#6bc46d", "#e3b341", "#6cb6ff", "#dcbdfb", "#56d4dd", "#cdd4de",
    "#768390", "#ff938a", "#8ddb8c", "#f0d078", "#96d0ff", "#eedcff", "#b3f0ff", "#ffffff",
];

#[derive(Clone, Copy, PartialEq)]
struct Style {
    ink: &'static str,
    paper: &'static str,
    bold: bool,
}

impl Style {
    fn of(cell: &Cell) -> Self {
        let colour = |colour, default| match colour {
            Color::Idx(index) => ANSI.get(usize::from(index)).copied().unwrap_or(default),
            Color::Default | Color::Rgb(..) => default,
        };
        let (ink, paper) = (colour(cell.fgcolor(), FOREGROUND), colour(cell.bgcolor(), BACKGROUND));
        let (ink, paper) = if cell.inverse() { (paper, ink) } else { (ink, paper) };
        Self { ink, paper, bold: cell.bold() }
    }
}

/// Draws one row, with its top left corner at the origin.
pub(super) fn row(screen: &Screen, row: u16) -> String {
    let cells: Vec<(char, Style)> = (0..)
        .map_while(|column| screen.cell(row, column))
        .map(|cell| (cell.contents().chars().next().unwrap_or(' '), Style::of(cell)))
        .collect();
    let mut shapes = Vec::new();
    let mut x = 0.0;
    for run in cells.chunk_by(|(_, left), (_, right)| left.paper == right.paper) {
        if let Some((_, style)) = run.first()
            && style.paper != BACKGROUND
        {
            shapes.push(rectangle(x, 0.0, width_of(run), CELL_HEIGHT, style.paper));
        }
        x += width_of(run);
    }
    x = 0.0;
    for run in cells.chunk_by(|(a, left), (b, right)| left == right && belong_together(*a, *b)) {
        let is_visible = |(character, _): &(char, Style)| *character != ' ';
        if let Some(first) = run.iter().position(is_visible)
            && let Some(last) = run.iter().rposition(is_visible)
        {
            shapes.extend(draw(&run[first..=last], x + width_of(&run[..first])));
        }
        x += width_of(run);
    }
    shapes.concat()
}

fn width_of(run: &[(char, Style)]) -> f32 {
    run.iter().map(|_| CELL_WIDTH).sum()
}

/// True for the characters of one piece of text, one line or one bar.
fn belong_together(a: char, b: char) -> bool {
    (a.is_ascii() && b.is_ascii()) || (a == b && "─█░".contains(a))
}

fn draw(run: &[(char, Style)], x: f32) -> Option<String> {
    let &(first, Style { ink, bold, .. }) = run.first()?;
    let width = width_of(run);
    let right = x + width;
    let across = x + CELL_WIDTH / 2.0;
    let down = CELL_HEIGHT / 2.0;
    let line = |path: String| format!("<path d=\"M{path}\" stroke=\"{ink}\" fill=\"none\"/>");
    let circle = |radius: f32, fill: &str| {
        format!(
            "<circle cx=\"{across}\" cy=\"{down}\" r=\"{radius}\" stroke=\"{ink}\" fill=\"{fill}\"/>"
        )
    };
    Some(match first {
        '─' => line(format!("{x} {down}H{right}")),
        '│' => line(format!("{across} 0V{CELL_HEIGHT}")),
        '┌' => line(format!("{right} {down}H{across}V{CELL_HEIGHT}")),
        '┐' => line(format!("{x} {down}H{across}V{CELL_HEIGHT}")),
        '└' => line(format!("{right} {down}H{across}V0")),
        '┘' => line(format!("{x} {down}H{across}V0")),
        '●' => circle(4.0, ink),
        '○' => circle(4.0, "none"),
        '◉' => circle(4.0, "none") + &circle(1.5, ink),
        '█' => rectangle(x, 4.0, width, CELL_HEIGHT - 8.0, ink),
        '░' => {
            format!("<g opacity=\".4\">{}</g>", rectangle(x, 4.0, width, CELL_HEIGHT - 8.0, ink))
        }
        _ => {
            let text: String = run.iter().map(|(character, _)| character).collect();
            let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
            // A viewer collapses a row of ordinary spaces into one.
            let text = text.replace("  ", " \u{a0}");
            let weight = if bold { " font-weight=\"bold\"" } else { "" };
            let fill = if ink == FOREGROUND { String::new() } else { format!(" fill=\"{ink}\"") };
            format!("<text x=\"{x}\" y=\"14\" textLength=\"{width}\"{fill}{weight}>{text}</text>")
        }
    })
}

fn rectangle(x: f32, y: f32, width: f32, height: f32, fill: &str) -> String {
    format!("<rect x=\"{x}\" y=\"{y}\" width=\"{width}\" height=\"{height}\" fill=\"{fill}\"/>")
}

#[cfg(test)]
mod tests {
    use std::num::NonZero;

    use super::{ANSI, FOREGROUND, row};

    #[test]
    fn text_is_escaped_and_keeps_its_column_and_colour() {
        let size = NonZero::new(20).unwrap();
        let mut parser = vt100::Parser::new(size, size, 0);
        parser.process(b"  \x1b[32m<a&b>\x1b[0;7m x");
        let svg = row(parser.screen(), 0);
        let word =
            format!("x=\"18\" y=\"14\" textLength=\"45\" fill=\"{}\">&lt;a&amp;b&gt;<", ANSI[2]);
        assert!(svg.contains(&word), "{svg}");
        assert!(svg.contains(&format!("height=\"19\" fill=\"{FOREGROUND}\"")), "{svg}");
    }

    #[test]
    fn gaps_inside_text_keep_their_width() {
        let size = NonZero::new(20).unwrap();
        let mut parser = vt100::Parser::new(size, size, 0);
        parser.process(b" a   b ");
        let expected = "<text x=\"9\" y=\"14\" textLength=\"45\">a \u{a0} b</text>";
        assert_eq!(row(parser.screen(), 0), expected);
    }
}
