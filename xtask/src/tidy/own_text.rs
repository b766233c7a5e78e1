//! Refuses code that searches a message for words. Data travels in types, so that rewording a
//! message, or a workload's output that it quotes, cannot change a decision.
//!
//! The rule cannot know who wrote a text, so it finds every search for a phrase, and every search
//! in a value that is named like a message. A function that reads the text of another program, or a
//! format, says so in a comment:
//!
//! ```text
//! // tidy: reads the error messages of ssh
//! ```

use std::{collections::BTreeSet, ops::RangeInclusive};

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use syn::{
    Attribute, Block, Expr, ExprLit, Lit, Visibility,
    spanned::Spanned,
    visit::{self, Visit},
};

use super::files::File;

/// The parsers for old drivers and old journal rows, and the tools, which read other programs.
const EXEMPT: [&str; 2] = ["driver/protocol/src/legacy/", "xtask/"];
const MARK: &str = "// tidy: reads ";

const SEARCHES: [&str; 13] = [
    "contains",
    "ends_with",
    "find",
    "rfind",
    "rsplit_once",
    "split",
    "split_once",
    "splitn",
    "starts_with",
    "strip_prefix",
    "strip_suffix",
    "trim_end_matches",
    "trim_start_matches",
];
const MESSAGES: [&str; 8] =
    ["hint", "last_error", "message", "problem", "reason", "trouble", "who", "why"];
/// Calls that may stand between a message and the search.
const VIEWS: [&str; 5] = ["as_ref", "as_str", "to_ascii_lowercase", "to_lowercase", "to_string"];

pub(super) fn check(files: &[File]) -> Vec<String> {
    let is_checked = |file: &&File| {
        !file.is_test() && !EXEMPT.iter().any(|prefix| file.path.starts_with(prefix))
    };
    let outlines: Vec<_> = files
        .iter()
        .filter(is_checked)
        .filter_map(|file| Some((file, Outline::of(file)?)))
        .collect();
    let shared =
        outlines.iter().flat_map(|(_, outline)| &outline.shared_phrases).cloned().collect();
    outlines.iter().flat_map(|(file, outline)| check_file(file, outline, &shared)).collect()
}

fn check_file(file: &File, outline: &Outline, shared: &BTreeSet<String>) -> Vec<String> {
    let phrases = &(shared | &outline.phrases);
    let mut searches = BTreeSet::new();
    find_searches(file.text.parse().unwrap_or_default(), phrases, &mut searches);
    searches.retain(|line| !outline.tests.iter().any(|test| test.contains(line)));
    let lines = file.text.lines().zip(1..);
    let marks = lines.filter(|(text, _)| text.trim_start().starts_with(MARK));
    let marks: Vec<usize> = marks.map(|(_, line)| line).collect();
    let is_paired = |line: usize, other: usize| {
        outline.functions.iter().any(|body| body.contains(&line) && body.contains(&other))
    };
    let path = &file.path;
    let unmarked =
        searches.iter().filter(|line| !marks.iter().any(|mark| is_paired(**line, *mark)));
    let unmarked = unmarked.map(|line| {
        format!(
            "{path}:{line}: matches on the text of a message; pass the fact in a type, or put \
             `{MARK}...` in the function to name the program or format that the text comes from"
        )
    });
    let stale = marks.iter().filter(|mark| !searches.iter().any(|line| is_paired(*line, **mark)));
    let stale = stale.map(|line| format!("{path}:{line}: this exemption is not needed; remove it"));
    unmarked.chain(stale).collect()
}

/// Adds the line of each search. It reads tokens, so that it also sees the arguments of macros.
fn find_searches(tokens: TokenStream, phrases: &BTreeSet<String>, lines: &mut BTreeSet<usize>) {
    let tokens: Vec<TokenTree> = tokens.into_iter().collect();
    for (at, token) in tokens.iter().enumerate() {
        let (before, rest) = tokens.split_at(at);
        let is_search = match rest {
            [TokenTree::Ident(method), TokenTree::Group(arguments), ..]
                if SEARCHES.iter().any(|name| method == name) && ends_with_dot(before) =>
            {
                let arguments: Vec<_> = arguments.stream().into_iter().collect();
                names_phrase(&arguments, phrases) || (is_message(before) && is_text(&arguments))
            }
            [TokenTree::Punct(first), TokenTree::Punct(second), operand @ ..] => {
                matches!((first.as_char(), second.as_char()), ('=' | '!', '='))
                    && names_phrase(operand, phrases)
            }
            _ => false,
        };
        if is_search {
            lines.insert(token.span().start().line);
        }
        if let TokenTree::Group(group) = token {
            find_searches(group.stream(), phrases, lines);
        }
    }
}

fn ends_with_dot(tokens: &[TokenTree]) -> bool {
    matches!(tokens.last(), Some(TokenTree::Punct(punct)) if punct.as_char() == '.')
}

/// True if `receiver`, which ends with a dot, is named like a message.
fn is_message(receiver: &[TokenTree]) -> bool {
    let mut names = receiver.iter().rev().map_while(|token| match token {
        TokenTree::Ident(name) => Some(Some(name)),
        TokenTree::Punct(punct) => (punct.as_char() == '.').then_some(None),
        TokenTree::Group(call) => call.stream().is_empty().then_some(None),
        TokenTree::Literal(_) => None,
    });
    let name = names.find_map(|name| name.filter(|name| !VIEWS.iter().any(|view| name == view)));
    name.is_some_and(|name| MESSAGES.iter().any(|message| name == message))
}

/// False for a pattern of single characters, which cannot be a word.
fn is_text(pattern: &[TokenTree]) -> bool {
    match pattern.first() {
        Some(TokenTree::Literal(literal)) => !literal.to_string().starts_with('\''),
        Some(TokenTree::Ident(name)) => name != "char",
        Some(TokenTree::Punct(punct)) => punct.as_char() != '|',
        Some(TokenTree::Group(group)) => group.delimiter() != Delimiter::Bracket,
        None => false,
    }
}

/// True if `tokens` start with a phrase: a literal, a `format!` of one, or a constant.
fn names_phrase(tokens: &[TokenTree], phrases: &BTreeSet<String>) -> bool {
    match tokens {
        [TokenTree::Literal(literal), ..] => is_phrase(&literal.to_string()),
        [TokenTree::Ident(name), _, TokenTree::Group(arguments), ..] if name == "format" => {
            names_phrase(&arguments.stream().into_iter().collect::<Vec<_>>(), phrases)
        }
        [TokenTree::Ident(name), ..] if phrases.contains(&name.to_string()) => true,
        [TokenTree::Ident(_), TokenTree::Punct(punct), rest @ ..] if punct.as_char() == ':' => {
            names_phrase(rest, phrases)
        }
        [TokenTree::Punct(punct), rest @ ..] if matches!(punct.as_char(), '&' | ':') => {
            names_phrase(rest, phrases)
        }
        _ => false,
    }
}

/// True for a text with a space and a word.
fn is_phrase(text: &str) -> bool {
    let has_word = text.as_bytes().windows(2).any(|pair| pair.iter().all(u8::is_ascii_alphabetic));
    text.contains(' ') && has_word
}

/// The parts of a file, by line.
#[derive(Default)]
struct Outline {
    functions: Vec<RangeInclusive<usize>>,
    tests: Vec<RangeInclusive<usize>>,
    /// The names of the constants that are phrases.
    phrases: BTreeSet<String>,
    /// Those of them that other files can use.
    shared_phrases: Vec<String>,
    /// The item being visited.
    item: Option<RangeInclusive<usize>>,
}

impl Outline {
    fn of(file: &File) -> Option<Self> {
        let mut outline = Self::default();
        outline.visit_file(file.syntax.as_ref()?);
        Some(outline)
    }

    fn add_constant(&mut self, visibility: &Visibility, name: &syn::Ident, value: &Expr) {
        if let Expr::Lit(ExprLit { lit: Lit::Str(text), .. }) = value
            && is_phrase(&text.value())
        {
            self.phrases.insert(name.to_string());
            if !matches!(visibility, Visibility::Inherited) {
                self.shared_phrases.push(name.to_string());
            }
        }
    }
}

fn lines(node: &impl Spanned) -> RangeInclusive<usize> {
    let span = node.span();
    span.start().line..=span.end().line
}

impl Visit<'_> for Outline {
    fn visit_item(&mut self, item: &syn::Item) {
        self.item = Some(lines(item));
        visit::visit_item(self, item);
    }

    fn visit_impl_item(&mut self, item: &syn::ImplItem) {
        self.item = Some(lines(item));
        visit::visit_impl_item(self, item);
    }

    fn visit_attribute(&mut self, attribute: &Attribute) {
        let list = attribute.meta.require_list().ok().filter(|list| list.path.is_ident("cfg"));
        if list.is_some_and(|list| list.tokens.to_string() == "test") {
            self.tests.extend(self.item.clone());
        }
    }

    fn visit_block(&mut self, block: &Block) {
        let span = block.brace_token.span;
        self.functions.push(span.open().start().line..=span.close().end().line);
        visit::visit_block(self, block);
    }

    fn visit_item_const(&mut self, item: &syn::ItemConst) {
        self.add_constant(&item.vis, &item.ident, &item.expr);
    }

    fn visit_impl_item_const(&mut self, item: &syn::ImplItemConst) {
        self.add_constant(&item.vis, &item.ident, &item.expr);
    }
}

#[cfg(test)]
mod tests {
    use super::{File, check};

    const PATH: &str = "tui/cli/src/status.rs";

    fn findings(path: &str, text: &str) -> Vec<String> {
        let constants =
            "pub const HOST: &str = \"unreachable host \"; pub const KEY: &str = \"boot.\";";
        check(&[File::new("a/src/lib.rs", constants).unwrap(), File::new(path, text).unwrap()])
    }

    fn count(expression: &str) -> usize {
        findings(PATH, &format!("fn f() {{ {expression}; }}")).len()
    }

    #[test]
    fn searches_for_phrases_and_in_messages_are_refused() {
        for expression in [
            r#"line.contains("waiting for")"#,
            r#"line.split_once(&format!(" in {group} the update "))"#,
            "line.starts_with(Rule::HOST)",
            r#"line == "not ready yet""#,
            "line != Rule::HOST",
            "node.reason.contains(code.as_str())",
            r#"error.message().to_string().ends_with("paused")"#,
            r#"matches!(rule, Retry { message } if message.as_str().starts_with("x"))"#,
        ] {
            assert_eq!(count(expression), 1, "{expression}");
        }
    }

    #[test]
    fn keys_characters_and_collections_are_not_messages() {
        for expression in [
            r#"key.strip_prefix("group.")"#,
            "key.starts_with(KEY)",
            r#"list.split(", ")"#,
            "why.contains('\\n')",
            "message.trim_end_matches([':', ' '])",
            "slots.contains(&slot)",
            r#"kind == "stage""#,
            r#"let text = "waiting for""#,
        ] {
            assert_eq!(count(expression), 0, "{expression}");
        }
    }

    #[test]
    fn an_exemption_covers_only_its_function_and_must_be_needed() {
        let text = "fn a() {\n// tidy: reads the errors of ssh\nwhy.contains(\"x\");\n}\n\
                    fn b() {\nwhy.contains(\"x\");\n}\n\
                    fn c() {\n// tidy: reads nothing\n}";
        let found = findings(PATH, text);
        assert_eq!(found.len(), 2, "{found:?}");
        assert!(found[0].starts_with(&format!("{PATH}:6: matches")), "{found:?}");
        assert!(found[1].starts_with(&format!("{PATH}:9: this exemption")), "{found:?}");
    }

    #[test]
    fn tests_and_the_legacy_module_may_match() {
        let function = "fn f() { why.contains(\"x\"); }";
        assert_eq!(findings("driver/protocol/src/legacy/run.rs", function), [""; 0]);
        assert_eq!(findings("tui/tests/it/a.rs", function), [""; 0]);
        let text = format!("#[cfg(test)]\nmod tests {{ {function} }}\n{function}");
        let found = findings(PATH, &text);
        assert!(matches!(&found[..], [only] if only.contains(":3: ")), "{found:?}");
    }
}
