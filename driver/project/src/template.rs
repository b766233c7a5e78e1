//! A Compose value with its variables, which can be split into fields without resolving them.

use std::rc::Rc;

use executor_util::placeholder::{self, Placeholder};

/// Stands for one variable in [`Template::masked`]. The input cannot contain it.
const MARK: char = '\0';
/// The deepest nesting of variables in defaults.
const DEPTH_MAX: usize = 16;
const OPERATORS: [&str; 6] = [":-", ":?", ":+", "-", "?", "+"];

/// Returns the value of a variable.
type Lookup<'a> = &'a dyn Fn(&str) -> Option<Rc<str>>;

/// One `$NAME` or `${NAME...}`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Variable {
    pub name: String,
    /// One of `OPERATORS`, or empty.
    pub operator: &'static str,
    /// The text after the operator.
    pub argument: Template,
    /// The variable's value during the import.
    pub found: Option<Rc<str>>,
}

impl Variable {
    /// The text that Compose would put in its place now.
    pub fn value(&self) -> String {
        let empty_is_unset = self.operator.starts_with(':');
        let found = self.found.as_deref().filter(|found| !(empty_is_unset && found.is_empty()));
        match (self.operator.trim_start_matches(':'), found) {
            ("-", None) | ("+", Some(_)) => self.argument.value(),
            (_, found) => found.unwrap_or_default().to_owned(),
        }
    }

    /// True if it is the variable's value and nothing else.
    pub fn has_no_default(&self) -> bool {
        self.operator.is_empty() || self.operator.ends_with('?')
    }

    /// True if Compose refuses an empty value too.
    pub fn is_required(&self) -> bool {
        self.operator == ":?"
    }

    fn written(&self) -> String {
        // Compose reads an unset variable as empty, while a config file reports it.
        let operator =
            if self.operator.is_empty() && self.found.is_none() { ":-" } else { self.operator };
        format!("${{{}{operator}{}}}", self.name, self.argument.written())
    }
}

/// Text with variables.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Template {
    /// The literal text, with [`MARK`] for each variable.
    masked: String,
    variables: Vec<Variable>,
}

impl Template {
    pub fn literal(text: impl Into<String>) -> Self {
        Self { masked: text.into(), variables: Vec::new() }
    }

    /// Parses Compose's interpolation syntax. Returns `None` if a `${` is malformed.
    pub fn parse(mut text: &str, values: Lookup<'_>) -> Option<Self> {
        Self::parse_part(&mut text, values, 0)
    }

    /// Consumes all of `rest`, or inside a variable (`depth` above 0) up to its closing brace.
    fn parse_part(rest: &mut &str, values: Lookup<'_>, depth: usize) -> Option<Self> {
        let (mut parsed, mut open) = (Self::default(), 0_usize);
        let starts_variable = |c: char| c.is_ascii_alphabetic() || matches!(c, '_' | '{');
        while let Some(c) = rest.chars().next() {
            *rest = &rest[c.len_utf8()..];
            match c {
                '}' if depth > 0 && open == 0 => return Some(parsed),
                '$' if rest.starts_with(starts_variable) => {
                    parsed.variables.push(Self::parse_variable(rest, values, depth)?);
                    parsed.masked.push(MARK);
                    continue;
                }
                '$' => *rest = rest.strip_prefix('$').unwrap_or(rest),
                _ => open = (open + usize::from(c == '{')).saturating_sub(usize::from(c == '}')),
            }
            parsed.masked.push(c);
        }
        (depth == 0).then_some(parsed)
    }

    fn parse_variable(rest: &mut &str, values: Lookup<'_>, depth: usize) -> Option<Variable> {
        let braced = rest.strip_prefix('{');
        let text = braced.unwrap_or(rest);
        let after = text.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || c == '_');
        let name = text.strip_suffix(after)?;
        if !reconciler_core::desired::is_variable_name(name) || depth >= DEPTH_MAX {
            return None;
        }

        let operator = braced.and(OPERATORS.into_iter().find(|sign| after.starts_with(sign)));
        let operator = operator.unwrap_or_default();
        *rest = after.strip_prefix(operator)?;
        let mut argument = Self::default();
        if !operator.is_empty() {
            argument = Self::parse_part(rest, values, depth + 1)?;
        } else if braced.is_some() {
            *rest = rest.strip_prefix('}')?;
        }
        Some(Variable { name: name.to_owned(), operator, argument, found: values(name) })
    }

    /// The most bytes that the variables can add.
    pub fn added_bytes(&self) -> usize {
        let bytes =
            |it: &Variable| it.found.as_deref().map_or(0, str::len) + it.argument.added_bytes();
        self.variables.iter().map(bytes).sum()
    }

    pub fn variables(&self) -> &[Variable] {
        &self.variables
    }

    /// True if it has a variable without which Compose does not start.
    pub fn is_mandatory(&self) -> bool {
        self.variables.iter().any(|variable| variable.operator.ends_with('?'))
    }

    pub fn as_literal(&self) -> Option<&str> {
        self.variables.is_empty().then_some(&self.masked)
    }

    /// The variable, if the text is nothing else.
    pub fn as_variable(&self) -> Option<&Variable> {
        self.variables.first().filter(|_| self.masked.len() == 1)
    }

    /// Joins the literal parts and the variables, each converted by its function.
    pub fn render(
        &self,
        text: impl Fn(&str) -> String,
        variable: impl Fn(&Variable) -> String,
    ) -> String {
        let mut variables = self.variables.iter().map(variable);
        let parts = self.masked.split(MARK);
        parts.map(|part| text(part) + &variables.next().unwrap_or_default()).collect()
    }

    /// The text that Compose would use now.
    pub fn value(&self) -> String {
        self.render(str::to_owned, Variable::value)
    }

    /// The text for a config file.
    pub fn written(&self) -> String {
        self.render(|text| text.replace('$', "$$"), Variable::written)
    }

    /// The text for a key in which placeholders are expanded, such as `command` or `env`.
    pub fn written_without_placeholders(&self) -> String {
        let text = self.written();
        let (mut escaped, mut done) = (String::new(), 0);
        for found in placeholder::find(&text).filter(Placeholder::is_known) {
            escaped.extend([&text[done..found.span.start], "{{", found.name, "}}"]);
            done = found.span.end;
        }
        escaped + &text[done..]
    }

    /// Replaces the variables that `chosen` selects with their values, also in defaults.
    #[must_use]
    pub fn resolve(&self, chosen: &impl Fn(&Variable) -> bool) -> Self {
        let value_or_mark = |it: &Variable| if chosen(it) { it.value() } else { MARK.to_string() };
        let kept = self.variables.iter().filter(|it| !chosen(it));
        let kept = kept.map(|it| Variable { argument: it.argument.resolve(chosen), ..it.clone() });
        Self { masked: self.render(str::to_owned, value_or_mark), variables: kept.collect() }
    }

    /// Gives the first variable this default, if it is empty now. Returns its name.
    pub fn default_to(&mut self, default: impl FnOnce(&str) -> String) -> Option<String> {
        let first = self.variables.first_mut().filter(|_| self.masked.starts_with(MARK))?;
        (first.value().is_empty() && !first.operator.ends_with(['?', '+'])).then(|| {
            (first.operator, first.argument) = (":-", Self::literal(default(&first.name)));
            first.name.clone()
        })
    }

    /// Changes the literal text. `edit` must keep every other character in order.
    #[must_use]
    pub fn edit(&self, edit: impl FnOnce(&str) -> String) -> Self {
        Self { masked: edit(&self.masked), variables: self.variables.clone() }
    }

    /// Splits at each literal `separator` that is not in square brackets.
    pub fn split(&self, separator: char) -> Vec<Self> {
        let mut bracketed = false;
        let pieces = self.masked.split(|c| {
            bracketed = c == '[' || (bracketed && c != ']');
            c == separator && !bracketed
        });
        self.regroup(pieces.map(str::to_owned))
    }

    /// Splits into words as Compose splits a command. Returns `None` if a quote is not closed.
    pub fn words(&self) -> Option<Vec<Self>> {
        // `#` starts no comment here, so it is hidden from the splitter.
        const HASH: &str = "\u{10ffff}";
        let words = shell_words::split(&self.masked.replace('#', HASH)).ok()?;
        Some(self.regroup(words.iter().map(|word| word.replace(HASH, "#"))))
    }

    fn regroup(&self, pieces: impl Iterator<Item = String>) -> Vec<Self> {
        let mut rest = self.variables.iter().cloned();
        let mut take = |text: &str| rest.by_ref().take(text.matches(MARK).count()).collect();
        pieces.map(|masked| Self { variables: take(&masked), masked }).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_kept_and_evaluated_as_compose_does() {
        let values = |name: &str| {
            [("A", "a"), ("E", "")].into_iter().find(|it| it.0 == name).map(|it| Rc::from(it.1))
        };
        let rows = [
            ("$A/${A}x$U", "${A}/${A}x${U:-}", "a/ax"),
            ("$$A $${A} 5$ $(x)", "$$A $${A} 5$$ $$(x)", "$A ${A} 5$ $(x)"),
            ("${E:-x}${E-y}${U-z}${A:+p}${E:+q}", "${E:-x}${E-y}${U-z}${A:+p}${E:+q}", "xzp"),
            ("${U:-${V:-$A}}}${U:-{\"a\":1}}", "${U:-${V:-${A}}}}${U:-{\"a\":1}}", "a}{\"a\":1}"),
            (
                "{port} {{index}} {word} $${slot}",
                "{{port}} {{{index}}} {word} $${slot}",
                "{port} {{index}} {word} ${slot}",
            ),
        ];
        for (text, written, value) in rows {
            let template = Template::parse(text, &values).unwrap();
            assert_eq!(
                (&*template.written_without_placeholders(), &*template.value()),
                (written, value)
            );
        }
        for text in ["${", "${}", "${1}", "${A", "${A:-x", "${A/b/c}", &"${A:-".repeat(1_000)] {
            assert_eq!(Template::parse(text, &values), None, "{text}");
        }
    }
}
