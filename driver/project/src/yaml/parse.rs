//! Builds the tree from the parser's events, expanding aliases and merge keys.

use std::{collections::BTreeMap, rc::Rc};

use granit_parser::{Event, Parser, ScalarStyle, ScanError, Span, Tag};

use super::node::{Content, Merge, Node, Origin};
use crate::outcome::{ImportError, Result};

/// The deepest nesting. Compose's own keys need about ten levels.
const DEPTH_MAX: usize = 64;
const TOO_DEEP: &str = "the file is nested more than 64 levels deep";
/// The most items or entries in one list or mapping, and the longest key in bytes.
const ENTRIES_MAX: usize = 4_096;
const KEY_BYTES_MAX: usize = 1_024;
const MERGE_KEY: &str = "<<";

/// Parses every document of `text` that is not empty.
pub fn parse(text: &str, origin: &Rc<Origin>) -> Result<Vec<Node>> {
    let text = text.trim_start_matches('\u{feff}');
    if let Some((before, _)) = text.split_once('\0') {
        let line = before.matches('\n').count() + 1;
        return Err(ImportError::at(&origin.path, line, "the file contains a NUL character"));
    }

    let mut options = granit_parser::Options::default();
    options.set_emit_comments(false);
    let events = Parser::new_from_str_with_options(text, options);
    let events = &mut events.map(|event| event.map_err(|error| syntax_error(&error, text, origin)));
    let mut documents = Builder { origin, anchors: BTreeMap::new() }.children(events, 0, false)?;
    documents.retain(|document| !document.is_null());
    Ok(documents)
}

fn syntax_error(error: &ScanError, text: &str, origin: &Origin) -> ImportError {
    let line = error.marker().line();
    // The parser may report a tab on the line before it.
    let mut near = (1..).zip(text.lines()).skip(line.saturating_sub(1)).take(2);
    let tab = near.find(|(_, text)| text.trim_start_matches(' ').starts_with('\t'));
    let why = tab.map_or(error.info(), |_| "indent with spaces, not with tabs".to_owned());
    ImportError::at(&origin.path, tab.map_or(line, |(at, _)| at), format!("invalid YAML: {why}"))
}

type Events<'a, 't> = &'a mut dyn Iterator<Item = Result<(Event<'t>, Span)>>;

struct Builder<'a> {
    origin: &'a Rc<Origin>,
    anchors: BTreeMap<usize, Node>,
}

impl Builder<'_> {
    /// The nodes up to the end of a list, a mapping or the text. In a mapping, keys and values alternate.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "the events depend on the parser's features"
    )]
    fn children(
        &mut self,
        events: Events<'_, '_>,
        depth: usize,
        is_map: bool,
    ) -> Result<Vec<Node>> {
        let mut all = Vec::new();
        while let Some((event, span)) = events.next().transpose()? {
            let mut node = Node::new(self.origin, span.start.line(), Content::Null);
            let (anchor, tag) = match event {
                Event::SequenceStart(..) | Event::MappingStart(..) if depth >= DEPTH_MAX => {
                    return Err(node.error(TOO_DEEP));
                }
                Event::SequenceStart(_, anchor, tag) => {
                    node.content = Content::List(self.children(events, depth + 1, false)?);
                    (anchor, tag)
                }
                Event::MappingStart(_, anchor, tag) => {
                    node.content =
                        Content::Map(entries(self.children(events, depth + 1, true)?)?);
                    (anchor, tag)
                }
                Event::Scalar(text, style, anchor, tag) => {
                    let is_plain = style == ScalarStyle::Plain
                        && tag.as_ref().is_none_or(|tag| tag.suffix() != "str");
                    let is_key = is_map && all.len() % 2 == 0;
                    node.content = match &*text {
                        "" | "~" | "null" | "Null" | "NULL" if is_plain => Content::Null,
                        text if is_plain && !is_key => Content::Text(super::scalar::typed(text)),
                        text => Content::Text(text.to_owned()),
                    };
                    (anchor, tag)
                }
                Event::Alias(anchor) => {
                    all.push(self.alias(anchor, &node, depth)?);
                    continue;
                }
                Event::SequenceEnd | Event::MappingEnd | Event::StreamEnd => break,
                // The others are not nodes. An unknown anchor is an error of the parser.
                _ => continue,
            };
            all.push(self.finish(node, anchor, tag.as_deref())?);
        }
        Ok(all)
    }

    fn alias(&self, anchor: usize, place: &Node, depth: usize) -> Result<Node> {
        let target = self.anchors.get(&anchor);
        let target =
            target.ok_or_else(|| place.error("an alias cannot be inside its own anchor"))?;
        let mut copy = place.copy_of(target)?;
        copy.line = place.line;
        if depth + copy.height() > DEPTH_MAX { Err(place.error(TOO_DEEP)) } else { Ok(copy) }
    }

    /// Checks a complete node, and remembers it for its aliases. `anchor` is 0 if it has none.
    fn finish(&mut self, mut node: Node, anchor: usize, tag: Option<&Tag>) -> Result<Node> {
        if node.text_at(&[]).contains('\0') {
            return Err(node.error("a value cannot contain a NUL character"));
        } else if node.children().len() > ENTRIES_MAX {
            return Err(node.error("a list or mapping has more than 4096 entries"));
        }
        match tag.filter(|tag| !tag.is_yaml_core_schema()).map(Tag::suffix).unwrap_or_default() {
            "" | "!" => {}
            "override" => node.merge = Merge::Replace,
            "reset" => node.merge = Merge::Remove,
            tag => return Err(node.error(format!("unknown tag `!{tag}`; put the value in quotes"))),
        }

        node.is_anchored = anchor != 0 || node.children().iter().any(|child| child.is_anchored);
        if anchor != 0 {
            self.anchors.insert(anchor, node.copy_of(&node)?);
        }
        Ok(node)
    }
}

/// Pairs keys with values. Entries of a merge key come first, and lose against the mapping's own.
fn entries(children: Vec<Node>) -> Result<Vec<Node>> {
    let mut own = Vec::new();
    let mut merged = Vec::new();
    let mut lines = BTreeMap::new();
    let mut children = children.into_iter();
    while let (Some(key), Some(mut value)) = (children.next(), children.next()) {
        let name = key.peek_text().filter(|name| name.len() <= KEY_BYTES_MAX);
        let name = name.ok_or_else(|| key.error("a key must be a string of at most 1024 bytes"))?;
        (value.key, value.line) = (name.to_owned(), key.line);

        if name == MERGE_KEY {
            let sources =
                if value.is_list() { value.children() } else { std::slice::from_ref(&value) };
            if !sources.iter().all(Node::is_map) {
                return Err(key.error("`<<` must be a mapping or a list of mappings"));
            }
            merged.extend(sources.iter().flat_map(Node::children).cloned());
        } else if let Some(first) = lines.insert(name.to_owned(), key.line) {
            return Err(key.error(format!("the key `{name}` is already on line {first}")));
        } else {
            own.push(value);
        }
    }
    merged.retain(|entry| lines.insert(entry.key.clone(), entry.line).is_none());
    merged.append(&mut own);
    Ok(merged)
}
