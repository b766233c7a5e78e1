//! Sanitises untrusted text for the terminal and fits it to columns.
//!
//! The driver has already sanitised its text. This is a second line of defence.

use unicode_width::UnicodeWidthChar;

/// Removes control characters, direction marks and characters of ambiguous width.
pub fn clean(text: &str, ascii: bool) -> String {
    text.chars().filter_map(|c| plain(c, ascii)).collect()
}

/// The character to show for `c`, if any.
pub(super) fn plain(c: char, ascii: bool) -> Option<char> {
    if matches!(c, '\n' | '\t' | '\r') {
        return Some(' ');
    }
    if c.is_control() || is_joiner(c) || c.width().is_none_or(|width| width == 0) {
        return None;
    }
    Some(match c {
        '↵' if ascii => '|',
        _ if ascii && !c.is_ascii() => '?',
        _ => c,
    })
}

/// True for characters that some terminals combine with their neighbour.
fn is_joiner(c: char) -> bool {
    matches!(c, '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}'
        | '\u{fe00}'..='\u{fe0f}' | '\u{1f1e6}'..='\u{1f1ff}' | '\u{1f3fb}'..='\u{1f3ff}'
        | '\u{e0000}'..='\u{e01ef}')
}

/// The display width of sanitised text.
pub fn columns(text: &str) -> usize {
    text.chars().map(|c| c.width().unwrap_or(0)).fold(0, usize::saturating_add)
}

/// Truncates sanitised text to `width` columns, marking the cut with `~`.
pub fn fit(text: &str, width: usize) -> String {
    if columns(text) <= width {
        return text.to_owned();
    }
    let mut out = String::new();
    let room = width.saturating_sub(1);
    let mut used = 0_usize;
    for c in text.chars() {
        used = used.saturating_add(c.width().unwrap_or(0));
        if used > room {
            break;
        }
        out.push(c);
    }
    if width > 0 {
        out.push('~');
    }
    out
}

/// Drops leading folders of a path until it fits `width` columns, but keeps its last part.
pub fn fit_path(path: &str, width: usize) -> String {
    let mut shown = path.to_owned();
    for (at, _) in path.match_indices('/') {
        if columns(&shown) > width {
            shown = format!("...{}", path.get(at..).unwrap_or_default());
        }
    }
    shown
}

/// Truncates a slot name to `width` columns, but keeps its index so that slots stay distinct.
pub fn fit_slot(group: &str, index: u32, width: usize) -> String {
    let number = format!("-{index}");
    let room = width.saturating_sub(number.len());
    format!("{}{number}", fit(group, room))
}

/// Truncates or pads to exactly `width` columns.
pub fn cell(text: &str, width: usize) -> String {
    let mut out = fit(text, width);
    let missing = width.saturating_sub(columns(&out));
    out.extend(std::iter::repeat_n(' ', missing));
    out
}

/// Like [`cell`], but right-aligned.
pub fn right(text: &str, width: usize) -> String {
    let cut = fit(text, width);
    let missing = width.saturating_sub(columns(&cut));
    let mut out = " ".repeat(missing);
    out.push_str(&cut);
    out
}

/// Wraps sanitised text to `width` columns, at spaces where possible.
pub fn wrap(text: &str, width: usize) -> Vec<String> {
    let width = width.max(1);
    let mut lines = Vec::new();
    let mut line = String::new();
    for word in text.split(' ') {
        let gap = usize::from(!line.is_empty());
        let needed = columns(&line).saturating_add(gap).saturating_add(columns(word));
        if needed > width && !line.is_empty() {
            lines.push(std::mem::take(&mut line));
        } else if gap > 0 {
            line.push(' ');
        }
        push_broken(&mut lines, &mut line, word, width);
    }
    lines.push(line);
    lines
}

fn push_broken(lines: &mut Vec<String>, line: &mut String, word: &str, width: usize) {
    for c in word.chars() {
        let wide = c.width().unwrap_or(0);
        if columns(line).saturating_add(wide) > width && !line.is_empty() {
            lines.push(std::mem::take(line));
        }
        line.push(c);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_and_direction_marks_never_reach_the_screen() {
        assert_eq!(clean("a\u{1b}[31mb\u{202e}c\u{200d}\u{fe0f}\nd", false), "a[31mbc d");
        assert_eq!(clean("käse", true), "k?se");
    }

    #[test]
    fn a_cut_counts_columns_not_characters() {
        assert_eq!(fit("日本語", 5), "日本~");
        assert_eq!(fit("日本語", 6), "日本語");
        assert_eq!(fit("日本語", 4), "日~");
        assert_eq!(cell("日本語", 4), "日~ ");
        assert_eq!(fit("abc", 0), "");
        assert_eq!(right("7", 3), "  7");
    }

    #[test]
    fn a_slot_keeps_its_number() {
        assert_eq!(fit_slot("gpu-workers", 11, 14), "gpu-workers-11");
        assert_eq!(fit_slot("gpu-workers", 11, 10), "gpu-wo~-11");
        assert_eq!(fit_slot("gpu-workers", 100_000, 4), "-100000");
    }

    #[test]
    fn wrapping_keeps_every_word_and_no_line_is_too_wide() {
        let lines = wrap("one two three fourteenletters", 8);
        assert_eq!(lines, ["one two", "three", "fourteen", "letters"]);
        assert!(wrap("日本語", 1).len() >= 3);
    }
}
