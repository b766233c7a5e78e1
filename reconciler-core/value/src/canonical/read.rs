//! Parses canonical JSON, and rejects every other spelling of a value.

use alloc::{
    collections::BTreeMap,
    string::{String, ToString},
    vec::Vec,
};

use super::value::{Canon, Key};

/// The maximum nesting depth: far more than any value needs, and safe on any stack.
const DEPTH_MAX: usize = 32;

/// A text is not canonical JSON of the supported subset.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("at byte {at}: {what}")]
pub struct ReadError {
    /// The offset of the first invalid byte, from 0.
    pub at: usize,
    /// A description of the problem.
    pub what: &'static str,
}

/// Parses canonical JSON.
///
/// # Errors
///
/// Fails if the text is not JSON, contains a number, is nested too deeply, or is not in canonical
/// form.
pub fn read(text: &str) -> Result<Canon, ReadError> {
    let mut reader = Reader { text, at: 0 };
    let value = reader.value(0)?;
    if reader.at < text.len() {
        return Err(reader.error("unexpected text after the value"));
    }
    let canonical = value.write();
    if canonical != text {
        let differs = canonical.bytes().zip(text.bytes()).position(|(one, other)| one != other);
        let at = differs.unwrap_or_else(|| canonical.len().min(text.len()));
        return Err(ReadError { at, what: "not in canonical form" });
    }
    Ok(value)
}

struct Reader<'a> {
    text: &'a str,
    at: usize,
}

impl Reader<'_> {
    const fn error(&self, what: &'static str) -> ReadError {
        ReadError { at: self.at, what }
    }

    fn rest(&self) -> &str {
        self.text.get(self.at..).unwrap_or_default()
    }

    fn eat(&mut self, word: &str) -> bool {
        let found = self.rest().starts_with(word);
        if found {
            self.at = self.at.saturating_add(word.len());
        }
        found
    }

    fn expect_token(&mut self, word: &str, what: &'static str) -> Result<(), ReadError> {
        if self.eat(word) { Ok(()) } else { Err(self.error(what)) }
    }

    fn value(&mut self, depth: usize) -> Result<Canon, ReadError> {
        if depth > DEPTH_MAX {
            return Err(self.error("values are nested too deeply"));
        }
        if self.eat("null") {
            return Ok(Canon::Null);
        }
        if self.eat("true") {
            return Ok(Canon::Bool(true));
        }
        if self.eat("false") {
            return Ok(Canon::Bool(false));
        }
        if self.rest().starts_with('"') {
            return Ok(Canon::Text(self.text()?));
        }
        if self.eat("[") {
            return self.list(depth);
        }
        if self.eat("{") {
            return self.object(depth);
        }
        Err(self.error("expected a value"))
    }

    fn list(&mut self, depth: usize) -> Result<Canon, ReadError> {
        let mut items = Vec::new();
        if self.eat("]") {
            return Ok(Canon::List(items));
        }
        loop {
            items.push(self.value(depth.saturating_add(1))?);
            if self.eat("]") {
                return Ok(Canon::List(items));
            }
            self.expect_token(",", "expected `,` or `]`")?;
        }
    }

    fn object(&mut self, depth: usize) -> Result<Canon, ReadError> {
        let mut members = BTreeMap::new();
        if self.eat("}") {
            return Ok(Canon::Object(members));
        }
        loop {
            let key = Key(self.text()?);
            self.expect_token(":", "expected `:`")?;
            let value = self.value(depth.saturating_add(1))?;
            if members.insert(key, value).is_some() {
                return Err(self.error("duplicate key in an object"));
            }
            if self.eat("}") {
                return Ok(Canon::Object(members));
            }
            self.expect_token(",", "expected `,` or `}`")?;
        }
    }

    fn text(&mut self) -> Result<String, ReadError> {
        self.expect_token("\"", "expected a string")?;
        let mut out = String::new();
        loop {
            let plain = self.rest().find(['"', '\\']);
            let plain = plain.ok_or_else(|| self.error("unterminated string"))?;
            out.push_str(self.rest().get(..plain).unwrap_or_default());
            self.at = self.at.saturating_add(plain);
            if self.eat("\"") {
                return Ok(out);
            }
            self.at = self.at.saturating_add(1);
            out.push(self.escape()?);
        }
    }

    fn escape(&mut self) -> Result<char, ReadError> {
        let known = [
            ("\"", '"'),
            ("\\", '\\'),
            ("b", '\u{8}'),
            ("t", '\t'),
            ("n", '\n'),
            ("f", '\u{c}'),
            ("r", '\r'),
        ];
        if let Some((_, c)) = known.into_iter().find(|(sign, _)| self.eat(sign)) {
            return Ok(c);
        }
        // The only other escape in canonical text is `\u` with four digits, for a control
        // character.
        let digits = self.rest().strip_prefix('u').and_then(|rest| rest.get(..4));
        let code = digits
            .filter(|digits| digits.bytes().all(|b| b.is_ascii_hexdigit()))
            .and_then(|digits| u32::from_str_radix(digits, 16).ok());
        let c =
            code.and_then(char::from_u32).ok_or_else(|| self.error("invalid escape sequence"))?;
        self.at = self.at.saturating_add(5);
        Ok(c)
    }
}

impl Canon {
    /// The member called `name`, if this is an object that has one.
    pub fn member(&self, name: &str) -> Option<&Self> {
        let Self::Object(members) = self else { return None };
        members.get(&Key(name.to_string()))
    }

    /// The string, if this is one.
    pub fn as_text(&self) -> Option<&str> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }

    /// The members, if this is an object of strings.
    pub fn to_text_map(&self) -> Option<BTreeMap<String, String>> {
        let Self::Object(members) = self else { return None };
        let text =
            |(name, value): (&Key, &Self)| Some((name.0.clone(), value.as_text()?.to_string()));
        members.iter().map(text).collect()
    }

    /// The items, if this is a list.
    pub fn as_list(&self) -> Option<&[Self]> {
        if let Self::List(items) = self { Some(items) } else { None }
    }
}
