//! Turns the chunks of one log into lines that are redacted and safe to show.

use std::{
    borrow::Cow,
    collections::VecDeque,
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use executor_plugin::{ChunkStart, LogChunk};
use executor_secret::{Needles, Secrets, redact::stream::Cleaner};
use executor_util::progress_bar::REDRAWS_MIN;
use memchr::{memchr, memchr_iter, memrchr};
use reconciler_model::redact::output_line;
use regex::Regex;

use super::{
    batch::{Block, LogOrigin, LogRun},
    escape::{coloured, without_colours},
    suspects,
};

/// Maximum bytes buffered for one line. The rest of a longer line is dropped.
const LINE_MAX: usize = 1 << 20;

/// What the filters of one stream share.
pub(super) struct Rules {
    pub(super) secrets: Secrets,
    pub(super) grep: Option<Regex>,
    pub(super) scratch: Vec<u8>,
}

/// The state of one log between chunks.
pub(super) struct Filter {
    pub(super) origin: Arc<LogOrigin>,
    values: Cleaner,
    /// The start of a line whose end has not arrived.
    partial: Vec<u8>,
    /// When `partial` last grew, unless it has been shown since.
    grown: Option<Instant>,
    /// The redacted text of `partial` that has been shown.
    shown: String,
    /// The time of the latest write.
    time: i64,
}

impl Filter {
    pub(super) fn new(origin: LogOrigin) -> Self {
        let values = Cleaner::new(Arc::default());
        let (origin, shown) = (Arc::new(origin), String::new());
        Self { origin, values, partial: Vec::new(), grown: None, shown, time: 0 }
    }

    /// Adds the lines that `chunk` completes to `out`. A line has the time of its end.
    pub(super) fn push(&mut self, chunk: LogChunk, rules: &mut Rules, out: &mut VecDeque<LogRun>) {
        if chunk.start == ChunkStart::Lost {
            self.finish(rules, out);
        }
        if chunk.start != ChunkStart::Continues {
            self.values.cut();
        }
        let LogChunk { time, later, mut bytes, is_last, .. } = chunk;
        if !bytes.is_empty() {
            // The end of each write, with its time.
            let ends = later.iter().map(|(at, _)| *at).chain([bytes.len()]);
            let times = [time].into_iter().chain(later.iter().map(|(_, time)| *time));
            let mut writes: Vec<(usize, i64)> = ends.zip(times).collect();
            self.time = writes.last().map_or(time, |(_, time)| *time);
            let needles = rules.secrets.needles();
            if !needles.is_empty() {
                self.values.set_needles(needles);
                bytes = self.without_values(&bytes, &mut writes);
            }
            self.complete_lines(bytes, writes, rules, out);
            // A progress bar never pauses, so it is shown once in each such time.
            if self.grown.is_none() || memchr(b'\r', &self.partial).is_none() {
                self.grown = (!self.partial.is_empty()).then(Instant::now);
            }
        }
        if is_last {
            self.finish(rules, out);
        }
    }

    /// Adds the unterminated last line, if there is one.
    pub(super) fn finish(&mut self, rules: &mut Rules, out: &mut VecDeque<LogRun>) {
        let mut bytes = self.values.finish().into_bytes();
        if bytes.last().or(self.partial.last()).is_some_and(|byte| *byte != b'\n') {
            bytes.push(b'\n');
        }
        let writes = vec![(bytes.len(), self.time)];
        self.complete_lines(bytes, writes, rules, out);
    }

    /// Adds the unterminated last line as far as it has come, once it has not grown for `pause`.
    ///
    /// The line stays in the filter, so the rest is redacted together with its start.
    pub(super) fn show_unfinished(
        &mut self,
        pause: Duration,
        rules: &Rules,
        out: &mut VecDeque<LogRun>,
    ) {
        if self.grown.take_if(|at| at.elapsed() >= pause).is_none() {
            return;
        }
        let raw = String::from_utf8_lossy(&self.partial);
        // The last character may be incomplete.
        let coloured = coloured(raw.trim_end_matches(char::REPLACEMENT_CHARACTER));
        let plain = rules.secrets.needles().cleaned(&without_colours(&coloured));
        let line = output_line(without_open_account(&plain));
        if !self.shown.starts_with(&line) {
            self.show_rest(&line, rules, out);
            self.shown = line;
        }
    }

    /// Adds the part of the redacted `line` that has not been shown. If its start now reads
    /// differently, that is all of it.
    fn show_rest(&self, line: &str, rules: &Rules, out: &mut VecDeque<LogRun>) {
        let is_wanted = |text: &str| rules.grep.as_ref().is_none_or(|grep| grep.is_match(text));
        let rest = line.strip_prefix(&self.shown).filter(|_| is_wanted(&self.shown));
        let rest = rest.unwrap_or(line);
        if !rest.is_empty() && is_wanted(line) {
            let block = Block { origin: Arc::clone(&self.origin), text: format!("{rest}\n") };
            let range = 0..block.text.len();
            out.push_back(LogRun { block: Arc::new(block), range, time: self.time });
        }
    }

    /// Completes a line whose start was shown, and takes its end out of `bytes` and `writes`.
    fn complete_shown(
        &mut self,
        bytes: &mut Vec<u8>,
        writes: &mut [(usize, i64)],
        rules: &Rules,
        out: &mut VecDeque<LogRun>,
    ) {
        let Some(newline) = memchr(b'\n', bytes) else { return };
        let mut raw = std::mem::take(&mut self.partial);
        raw.extend(bytes.drain(..=newline).take(newline));
        let line = safe(&String::from_utf8_lossy(&raw), &rules.secrets.needles());
        // Lines must stay in time order, so this one has the time of the write that ends it.
        let latest = self.time;
        self.time = writes.iter().find(|(end, _)| *end > newline).map_or(latest, |(_, time)| *time);
        self.show_rest(&without_colours(&line), rules, out);
        (self.time, self.shown) = (latest, String::new());
        for (end, _) in writes {
            *end = end.saturating_sub(newline + 1);
        }
    }

    fn without_values(&mut self, bytes: &[u8], writes: &mut [(usize, i64)]) -> Vec<u8> {
        let (mut clean, mut from) = (Vec::with_capacity(bytes.len()), 0);
        for (end, _) in writes {
            let to = (*end).clamp(from, bytes.len());
            clean.extend(self.values.push(bytes.get(from..to).unwrap_or_default()).as_bytes());
            (from, *end) = (to, clean.len());
        }
        clean
    }

    fn complete_lines(
        &mut self,
        mut bytes: Vec<u8>,
        mut writes: Vec<(usize, i64)>,
        rules: &mut Rules,
        out: &mut VecDeque<LogRun>,
    ) {
        if !self.shown.is_empty() {
            self.complete_shown(&mut bytes, &mut writes, rules, out);
        }
        let Some(last) = memrchr(b'\n', &bytes) else {
            self.partial.append(&mut bytes);
            // Of a progress bar, only the last drawings are needed.
            if let Some(start) = memchr::memrchr_iter(b'\r', &self.partial).nth(2 * REDRAWS_MIN) {
                self.partial.drain(..start);
            }
            return self.partial.truncate(LINE_MAX);
        };
        let mut whole = std::mem::replace(&mut self.partial, bytes.split_off(last + 1));
        let shift = whole.len();
        if shift > 0 {
            whole.append(&mut bytes);
            bytes = whole;
        }
        // Each write now ends where the last line that it completes ends.
        let (mut searched, mut complete) = (0, 0);
        for (end, _) in &mut writes {
            let to = end.saturating_add(shift).clamp(searched, bytes.len());
            let part = bytes.get(searched..to).unwrap_or_default();
            if part.last() == Some(&b'\n') {
                complete = to;
            } else if let Some(at) = memrchr(b'\n', part) {
                complete = searched + at + 1;
            }
            (searched, *end) = (to, complete);
        }
        let text = rules.text(bytes, &mut writes);
        let block = Arc::new(Block { origin: Arc::clone(&self.origin), text });
        let mut from = 0;
        for (end, time) in writes {
            if end > from {
                out.push_back(LogRun { block: Arc::clone(&block), range: from..end, time });
                from = end;
            }
        }
    }
}

/// Cuts an unfinished line before the host of a URL at its end, which an `@` could still turn into a
/// user and a password. A numeric or local address stays.
fn without_open_account(line: &str) -> &str {
    let Some((_, host)) = line.rsplit_once("://") else { return line };
    let is_address = host.replacen("localhost", "127.0.0.1", 1).parse::<SocketAddr>().is_ok();
    if is_address || host.contains(['/', ' ', '\t']) {
        return line;
    }
    line.strip_suffix(host).unwrap_or(line)
}

/// Filters a whole log that is in one chunk.
pub fn filter_once(
    slot: reconciler_model::id::LogicalNodeId,
    chunk: LogChunk,
    secrets: Secrets,
) -> VecDeque<LogRun> {
    let origin = LogOrigin { slot, attempt: 0, stream: String::new(), place: String::new() };
    let (mut rules, mut out) =
        (Rules { secrets, grep: None, scratch: Vec::new() }, VecDeque::new());
    Filter::new(origin).push(LogChunk { is_last: true, ..chunk }, &mut rules, &mut out);
    out
}

impl Rules {
    /// The text to show for whole lines. Moves the ends in `writes` along.
    fn text(&mut self, bytes: Vec<u8>, writes: &mut [(usize, i64)]) -> String {
        let suspects = suspects::find(&bytes, &mut self.scratch);
        if suspects.is_empty() && self.grep.is_none() {
            return String::from_utf8(bytes).unwrap_or_default();
        }
        let (needles, mut suspects) = (self.secrets.needles(), suspects.as_slice());
        let (mut text, mut from) = (String::with_capacity(bytes.len()), 0);
        let mut ends = memchr_iter(b'\n', &bytes);
        for (end, _) in writes {
            while from < *end
                && let Some(newline) = ends.next()
            {
                let raw = bytes.get(from..newline).unwrap_or_default();
                let mut line = str::from_utf8(raw)
                    .map_or_else(|_| String::from_utf8_lossy(raw), Cow::Borrowed);
                if suspects.first().is_some_and(|at| *at < newline) {
                    suspects = suspects.split_at(suspects.partition_point(|at| *at < newline)).1;
                    line = Cow::Owned(safe(&line, &needles));
                }
                if self.grep.as_ref().is_none_or(|grep| grep.is_match(&without_colours(&line))) {
                    text.push_str(&line);
                    text.push('\n');
                }
                from = newline + 1;
            }
            *end = text.len();
        }
        text
    }
}

/// Filters and redacts one line. Escape sequences could hide a secret or its key, so the line is
/// checked without them, and loses its colours if it has one.
fn safe(line: &str, needles: &Needles) -> String {
    let shown = coloured(line);
    let plain = without_colours(&shown);
    let hid_a_value =
        memchr(0x1b, line.as_bytes()).is_some() && !needles.search(&plain).whole.is_empty();
    let redacted =
        if hid_a_value { output_line(&needles.cleaned(&plain)) } else { output_line(&plain) };
    if redacted == plain { shown } else { redacted }
}

#[cfg(test)]
mod tests {
    use reconciler_model::redact::ends_as_secret;

    use super::*;

    /// Splits the text at every offset, once as two chunks and once as two writes.
    #[test]
    fn no_boundary_or_colour_hides_a_key() {
        let text =
            "\x1b[1mpass\x1b[0mword=\x1b[2mone b\r\n\x1b[32mö\nplain\nx://a:b@c\nApi-Key: two";
        let want = "password=[redacted] b\n\x1b[32mö\x1b[0m\nplain\nx://[redacted]@c\nApi-Key: [redacted]\n";
        let chunk = |bytes: &[u8]| LogChunk::new(1, "stdout", 1, bytes.to_vec());
        for at in 0..text.len() {
            let (head, rest) = text.as_bytes().split_at(at);
            let whole = LogChunk { later: vec![(at, 2)], ..chunk(text.as_bytes()) };
            for chunks in [vec![chunk(head), chunk(rest)], vec![whole]] {
                let (slot, stream) = ("web-0".parse().unwrap(), String::new());
                let mut filter =
                    Filter::new(LogOrigin { slot, attempt: 1, stream, place: String::new() });
                let mut rules =
                    Rules { secrets: Secrets::default(), grep: None, scratch: Vec::new() };
                let mut out = VecDeque::new();
                for chunk in chunks {
                    filter.push(chunk, &mut rules, &mut out);
                }
                filter.finish(&mut rules, &mut out);
                assert_eq!(out.iter().map(LogRun::text).collect::<String>(), want);
            }
        }
    }

    /// The output for `pieces`, with a pause after each.
    fn with_pauses(pieces: &[&str], secrets: &Secrets, grep: Option<&str>) -> String {
        let (slot, stream) = ("web-0".parse().unwrap(), String::new());
        let mut filter = Filter::new(LogOrigin { slot, attempt: 1, stream, place: String::new() });
        let grep = grep.map(|it| Regex::new(it).unwrap());
        let mut rules = Rules { secrets: secrets.clone(), grep, scratch: Vec::new() };
        let mut out = VecDeque::new();
        for piece in pieces {
            filter.push(
                LogChunk::new(1, "stdout", 1, piece.as_bytes().into()),
                &mut rules,
                &mut out,
            );
            filter.show_unfinished(Duration::ZERO, &rules, &mut out);
        }
        out.iter().map(LogRun::text).collect()
    }

    #[test]
    fn an_unfinished_line_is_shown_once_after_a_pause() {
        let rows: [(&[&str], _, _); 6] = [
            (&["one\ntwo"], None, "one\ntwo\n"),
            (&["one", "", "\ntwo\n"], None, "one\ntwo\n"),
            (&["load", "ing", " done\nnext"], None, "load\ning\n done\nnext\n"),
            (&["on http://0.0.0.0:80"], None, "on http://0.0.0.0:80\n"),
            (&["an ", "error", " here\nfine"], Some("error"), "an error\n here\n"),
            (&["an ", "error\n"], Some("error"), "an error\n"),
        ];
        for (pieces, grep, want) in rows {
            assert_eq!(with_pauses(pieces, &Secrets::default(), grep), want);
        }
    }

    #[test]
    fn no_pause_shows_a_part_of_a_credential() {
        for text in ["pass\x1b[0mword=QZQZ b\n", "x://QZ:QZQZ@c\n", "token: \"QZ QZ\" b\n"] {
            for at in 0..text.len() {
                let out = with_pauses(&[&text[..at], &text[at..]], &Secrets::default(), None);
                assert!(!out.contains(['Q', 'Z']) && out.contains("[redacted]"), "{at}: {out}");
            }
        }
    }

    #[test]
    fn every_secret_name_is_a_suspect() {
        for name in
            "TOKEN passwd passphrase db-pass secret credential Authorization Bearer a_key apikey"
                .split(' ')
        {
            assert!(
                ends_as_secret(name)
                    && !suspects::find(name.as_bytes(), &mut Vec::new()).is_empty()
            );
        }
    }
}
