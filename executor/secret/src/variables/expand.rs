//! Splits a text at its `${NAME}` expressions, with the operators of Compose and the shell.

/// The deepest nesting of expressions, as in `${A:-${B:-x}}`.
const DEPTH_MAX: usize = 16;

/// A part of an expanded text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Piece<'a> {
    /// Text as it was written, which includes defaults.
    Text(&'a str),
    /// The value of this variable, which is set.
    Variable(&'a str),
}

/// Why a text cannot be expanded. It never quotes the text, which may be a credential.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ExpandError {
    /// A variable has neither a value nor a default.
    #[error("variable `{0}` is not set")]
    Unset(String),
    /// The variable of `${NAME:?why}` has no value.
    #[error("variable `{name}` needs a value: {why}")]
    Required {
        /// The variable.
        name: String,
        /// The text after the question mark.
        why: String,
    },
    /// `${` has no closing brace.
    #[error("`${{` is not closed")]
    Unclosed,
    /// `${` is not followed by a name and a known operator.
    #[error("`${{…}}` does not contain a variable name with an optional default")]
    Malformed,
    /// Expressions are nested too deeply.
    #[error("`${{…}}` is nested more than {DEPTH_MAX} deep")]
    TooDeep,
}

/// Expands `text`. `is_empty` returns `None` for a variable that is not set.
///
/// `$$` is a dollar sign, and a `$` that no brace follows is text.
///
/// # Errors
///
/// Fails at the first expression that is malformed or has no value.
pub fn expand<'a>(
    text: &'a str,
    is_empty: &mut dyn FnMut(&str) -> Option<bool>,
) -> Result<Vec<Piece<'a>>, ExpandError> {
    let mut expansion = Expansion { is_empty, pieces: Vec::new() };
    expansion.text(text, 0)?;
    expansion.pieces.retain(|piece| *piece != Piece::Text(""));
    Ok(expansion.pieces)
}

struct Expansion<'a, 'f> {
    is_empty: &'f mut dyn FnMut(&str) -> Option<bool>,
    pieces: Vec<Piece<'a>>,
}

impl<'a> Expansion<'a, '_> {
    fn text(&mut self, mut rest: &'a str, depth: usize) -> Result<(), ExpandError> {
        while let Some(at) = rest.find('$') {
            let after = &rest[at + 1..];
            if let Some(inner) = after.strip_prefix('{') {
                let end = closing_brace(inner).ok_or(ExpandError::Unclosed)?;
                self.pieces.push(Piece::Text(&rest[..at]));
                self.expression(&inner[..end], depth + 1)?;
                rest = &inner[end + 1..];
            } else {
                self.pieces.push(Piece::Text(&rest[..=at]));
                rest = after.strip_prefix('$').unwrap_or(after);
            }
        }
        self.pieces.push(Piece::Text(rest));
        Ok(())
    }

    /// Expands the text between the braces.
    fn expression(&mut self, inner: &'a str, depth: usize) -> Result<(), ExpandError> {
        if depth > DEPTH_MAX {
            return Err(ExpandError::TooDeep);
        }
        let end = inner.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        let (name, rest) = inner.split_at(end.unwrap_or(inner.len()));
        if !name.starts_with(|c: char| !c.is_ascii_digit()) {
            return Err(ExpandError::Malformed);
        }
        // With a colon, an empty value counts as none.
        let (has_colon, rest) = rest.strip_prefix(':').map_or((false, rest), |rest| (true, rest));
        let has_value = (self.is_empty)(name).is_some_and(|is_empty| !(has_colon && is_empty));
        match (rest.split_at_checked(1), has_value) {
            (None, _) if has_colon || !rest.is_empty() => return Err(ExpandError::Malformed),
            (None | Some(("-" | "?", _)), true) => self.pieces.push(Piece::Variable(name)),
            (Some(("-", other)), false) | (Some(("+", other)), true) => self.text(other, depth)?,
            (Some(("+", _)), false) => {}
            (None, false) => return Err(ExpandError::Unset(name.to_owned())),
            (Some(("?", why)), false) => {
                let why = if why.is_empty() { "it is not set or is empty" } else { why };
                return Err(ExpandError::Required { name: name.to_owned(), why: why.to_owned() });
            }
            (Some(_), _) => return Err(ExpandError::Malformed),
        }
        Ok(())
    }
}

/// The offset of the brace that closes an expression. A default may contain pairs of braces.
fn closing_brace(inner: &str) -> Option<usize> {
    let mut open = 1_usize;
    inner.bytes().position(|byte| {
        open = open + usize::from(byte == b'{') - usize::from(byte == b'}');
        open == 0
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn expanded(text: &str) -> Result<String, ExpandError> {
        let value = |name: &str| [("A", "a"), ("E", "")].into_iter().find(|v| v.0 == name);
        let pieces = expand(text, &mut |name| value(name).map(|v| v.1.is_empty()))?;
        let text = |piece| match piece {
            Piece::Text(text) => text,
            Piece::Variable(name) => value(name).unwrap().1,
        };
        Ok(pieces.into_iter().map(text).collect())
    }

    #[test]
    fn operators_follow_the_shell() {
        for (text, want) in [
            ("${A} ${E} $A $ $$ $${A} $$${A} é$", "a  $A $ $ ${A} $a é$"),
            ("${A:-x}|${E:-x}|${U:-x}|${A-x}|${E-x}|${U-x}", "a|x|x|a||x"),
            ("${A:+x}|${E:+x}|${U:+x}|${A+x}|${E+x}|${U+x}", "x|||x|x|"),
            ("${A:?why}|${E?why}|${A:-${U}}", "a||a"),
            ("${U:-${V:-${A}}-{port}}}", "a-{port}}"),
        ] {
            assert_eq!(expanded(text).as_deref(), Ok(want), "{text}");
        }
    }

    #[test]
    fn bad_expressions_are_errors() {
        assert_eq!(expanded("${U}"), Err(ExpandError::Unset("U".into())));
        let required = ExpandError::Required { name: "E".into(), why: "set it".into() };
        assert_eq!(expanded("${E:?set it}"), Err(required));
        assert_eq!(expanded("${A"), Err(ExpandError::Unclosed));
        for text in ["${}", "${1}", "${A:}", "${A%.*}", "${Aé}", "${ A }", "${A:=x}"] {
            assert_eq!(expanded(text), Err(ExpandError::Malformed), "{text}");
        }
        let deep = format!("{}{}", "${U:-".repeat(17), "}".repeat(17));
        assert_eq!(expanded(&deep), Err(ExpandError::TooDeep));
    }
}
