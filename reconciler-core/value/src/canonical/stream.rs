//! Writes canonical JSON member by member, without building a tree.

use alloc::string::String;

use super::value::{Canon, push_text};

/// Writes the members of an object. Names must be given in sorted order and need no escaping.
#[derive(Debug)]
pub struct Members<'a> {
    out: &'a mut String,
    last: Option<&'static str>,
}

/// Writes an object. `write` must add its members sorted by name.
pub fn write_object(out: &mut String, write: impl FnOnce(&mut Members<'_>)) {
    out.push('{');
    write(&mut Members { out, last: None });
    out.push('}');
}

impl Members<'_> {
    /// Writes a string member.
    pub fn text(&mut self, name: &'static str, text: &str) {
        self.begin(name);
        push_text(self.out, text);
    }

    /// Writes a string member, or `null`.
    pub fn text_if_any(&mut self, name: &'static str, text: Option<&str>) {
        match text {
            Some(text) => self.text(name, text),
            None => self.null(name),
        }
    }

    /// Writes a number as a decimal string, or `null`.
    #[inline]
    pub fn num_if_any(&mut self, name: &'static str, number: Option<u64>) {
        match number {
            Some(number) => self.num(name, number),
            None => self.null(name),
        }
    }

    /// Writes a string member whose content `write` appends. The content is not escaped.
    #[inline]
    pub fn plain(&mut self, name: &'static str, write: impl FnOnce(&mut String)) {
        self.begin(name);
        self.out.push('"');
        write(self.out);
        self.out.push('"');
    }

    /// Writes a number as a decimal string.
    #[inline]
    pub fn num(&mut self, name: &'static str, number: u64) {
        self.plain(name, |out| push_num(out, number));
    }

    /// Writes a list of strings whose contents `write` appends. The contents are not escaped.
    pub fn list<T>(
        &mut self,
        name: &'static str,
        items: impl IntoIterator<Item = T>,
        write: impl Fn(&mut String, T),
    ) {
        self.begin(name);
        push_list(self.out, items, write);
    }

    /// Writes a member of any type.
    pub fn canon(&mut self, name: &'static str, value: &Canon) {
        self.begin(name);
        value.push(self.out);
    }

    /// Writes a boolean member.
    pub fn flag(&mut self, name: &'static str, flag: bool) {
        self.begin(name);
        self.out.push_str(if flag { "true" } else { "false" });
    }

    #[inline]
    fn null(&mut self, name: &'static str) {
        self.begin(name);
        self.out.push_str("null");
    }

    // Once inlined, the name is a constant, and writing it needs no call.
    #[inline]
    fn begin(&mut self, name: &'static str) {
        debug_assert!(self.last < Some(name), "{name} comes before {:?}", self.last);
        if self.last.replace(name).is_some() {
            self.out.push(',');
        }
        self.out.push('"');
        self.out.push_str(name);
        self.out.push_str("\":");
    }
}

/// Appends a list of strings whose contents `write` appends. The contents are not escaped.
pub fn push_list<T>(
    out: &mut String,
    items: impl IntoIterator<Item = T>,
    write: impl Fn(&mut String, T),
) {
    out.push('[');
    for (n, item) in items.into_iter().enumerate() {
        if n > 0 {
            out.push(',');
        }
        out.push('"');
        write(out, item);
        out.push('"');
    }
    out.push(']');
}

/// Appends a number in decimal digits.
pub fn push_num(out: &mut String, number: u64) {
    // `u64::MAX` has twenty digits.
    let (mut text, mut rest, mut first) = ([b'0'; 20], number, 20);
    for (place, digit) in text.iter_mut().enumerate().rev() {
        // The remainder is always a single digit.
        *digit = b'0'.wrapping_add(u8::try_from(rest % 10).unwrap_or_default());
        (rest, first) = (rest / 10, place);
        if rest == 0 {
            break;
        }
    }
    let digits = text.get(first..).and_then(|digits| core::str::from_utf8(digits).ok());
    out.push_str(digits.unwrap_or_default());
}
