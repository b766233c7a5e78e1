//! Builds the tree from the parser's events, expanding aliases and merge keys.

use std::{
    collections::{BTreeMap, BTreeSet},
    rc::Rc,
};

use granit_parser::{Event, Parser, ScalarStyle, ScanError, Tag};
use reconciler_core::tree::CollectTree as _;

use super::node::{Budget, Content, Merge, Node, Origin};
use crate::outcome::{ImportError, Result};

/// The deepest nesting. Compose's own keys need about ten levels.
const DEPTH_MAX: usize = 64;
/// The most items or entries in one list or mapping, and the longest key in bytes.
const ENTRIES_MAX: usize = 4_096;
const KEY_BYTES_MAX: usize = 1_024;
const MERGE_KEY: &str = "<<";

/// Parses every document of `text` that is not empty.
#[expect(clippy::wildcard_enum_match_arm, reason = "the events depend on the parser's features")]
pub fn parse(text: &str, origin: &Rc<Origin>, budget: &mut Budget) -> Result<Vec<Node>> {
    let text = text.trim_start_matches('\u{feff}');
    if let Some((before, _)) = text.split_once('\0') {
        let line = before.matches('\n').count() + 1;
        return Err(ImportError::at(&origin.path, line, "the file contains a NUL character"));
    }
    let mut builder =
        Builder { budget, open: Vec::new(), anchors: BTreeMap::new(), documents: Vec::new() };
    let mut options = granit_parser::Options::default();
    options.set_emit_comments(false);
    for event in Parser::new_from_str_with_options(text, options) {
        let (event, span) = event.map_err(|error| syntax_error(&error, text, origin))?;
        let node = |content| Node::new(origin, span.start.line(), content);
        match event {
            Event::Scalar(text, style, anchor, tag) => {
                let is_plain = style == ScalarStyle::Plain
                    && tag.as_ref().is_none_or(|tag| tag.suffix() != "str");
                let is_null = is_plain && matches!(&*text, "" | "~" | "null" | "Null" | "NULL");
                let is_key = builder
                    .open
                    .last()
                    .is_some_and(|open| open.node.is_map() && open.children.len() % 2 == 0);
                let value = if is_plain && !is_key {
                    super::scalar::typed(&text)
                } else {
                    text.to_string()
                };
                let scalar = node(if is_null { Content::Null } else { Content::Text(value) });
                if text.contains('\0') {
                    return Err(scalar.error("a value cannot contain a NUL character"));
                }
                builder.budget.spend(&scalar, &scalar)?;
                builder.add(tagged(scalar, tag.as_deref())?, anchor)?;
            }
            Event::SequenceStart(_, anchor, tag) => {
                builder.open(tagged(node(Content::List(Vec::new())), tag.as_deref())?, anchor)?;
            }
            Event::MappingStart(_, anchor, tag) => {
                builder.open(tagged(node(Content::Map(Vec::new())), tag.as_deref())?, anchor)?;
            }
            Event::SequenceEnd | Event::MappingEnd => builder.close()?,
            Event::Alias(anchor) => builder.alias(anchor, &node(Content::Null))?,
            Event::StreamEnd => break,
            // The others are not nodes. An unknown anchor is an error of the parser.
            _ => {}
        }
    }
    Ok(builder.documents.into_iter().filter(|document| !document.is_null()).collect())
}

fn syntax_error(error: &ScanError, text: &str, origin: &Origin) -> ImportError {
    let line = error.marker().line();
    // The parser may report a tab on the line before it.
    let mut near = (1..).zip(text.lines()).skip(line.saturating_sub(1)).take(2);
    match near.find(|(_, text)| text.trim_start_matches(' ').starts_with('\t')) {
        Some((line, _)) => {
            ImportError::at(&origin.path, line, "invalid YAML: indent with spaces, not with tabs")
        }
        None => ImportError::at(&origin.path, line, format!("invalid YAML: {}", error.info())),
    }
}

fn tagged(mut node: Node, tag: Option<&Tag>) -> Result<Node> {
    node.merge = match tag.filter(|tag| !tag.is_yaml_core_schema()).map(Tag::suffix) {
        None | Some("" | "!") => Merge::Combine,
        Some("override") => Merge::Replace,
        Some("reset") => Merge::Remove,
        Some(other) => {
            return Err(node.error(format!("unknown tag `!{other}`; put the value in quotes")));
        }
    };
    Ok(node)
}

/// A list or mapping whose end has not been read yet.
struct Open {
    node: Node,
    anchor: usize,
    /// The items. In a mapping, keys and values alternate.
    children: Vec<Node>,
}

struct Builder<'a> {
    budget: &'a mut Budget,
    open: Vec<Open>,
    anchors: BTreeMap<usize, Node>,
    documents: Vec<Node>,
}

impl Builder<'_> {
    fn open(&mut self, node: Node, anchor: usize) -> Result<()> {
        self.check_depth(1, &node)?;
        self.budget.spend(&node, &node)?;
        self.open.push(Open { node, anchor, children: Vec::new() });
        Ok(())
    }

    fn close(&mut self) -> Result<()> {
        let Some(Open { mut node, anchor, children }) = self.open.pop() else { return Ok(()) };
        node.is_anchored = children.iter().any(|child| child.is_anchored);
        node.content =
            if node.is_map() { Content::Map(entries(children)?) } else { Content::List(children) };
        if node.children().len() > ENTRIES_MAX {
            return Err(
                node.error(format!("a list or mapping has more than {ENTRIES_MAX} entries"))
            );
        }
        self.add(node, anchor)
    }

    fn alias(&mut self, anchor: usize, place: &Node) -> Result<()> {
        let target = self
            .anchors
            .get(&anchor)
            .ok_or_else(|| place.error("an alias cannot be inside its own anchor"))?;
        let mut copy = self.budget.copy(target, place)?;
        self.check_depth(copy.height(), place)?;
        copy.line = place.line;
        self.add(copy, 0)
    }

    /// Adds a complete node to its parent. `anchor` is 0 if it has none.
    fn add(&mut self, mut node: Node, anchor: usize) -> Result<()> {
        if anchor != 0 {
            node.is_anchored = true;
            self.anchors.insert(anchor, self.budget.copy(&node, &node)?);
        }
        self.open.last_mut().map_or(&mut self.documents, |parent| &mut parent.children).push(node);
        Ok(())
    }

    fn check_depth(&self, more: usize, place: &Node) -> Result<()> {
        if self.open.len() + more > DEPTH_MAX {
            return Err(
                place.error(format!("the file is nested more than {DEPTH_MAX} levels deep"))
            );
        }
        Ok(())
    }
}

/// Pairs keys with values. Entries of a merge key come first, and lose against the mapping's own.
fn entries(children: Vec<Node>) -> Result<Vec<Node>> {
    let (mut own, mut merged, mut lines) = (Vec::new(), Vec::new(), BTreeMap::new());
    let mut children = children.into_iter();
    while let (Some(key), Some(mut value)) = (children.next(), children.next()) {
        let Content::Text(name) = &key.content else {
            return Err(key.error("a key must be a string"));
        };
        if name.len() > KEY_BYTES_MAX {
            return Err(key.error(format!("a key is longer than {KEY_BYTES_MAX} bytes")));
        }
        (value.key, value.line) = (name.clone(), key.line);
        if name == MERGE_KEY {
            let sources =
                if let Content::List(items) = value.content { items } else { vec![value] };
            for source in sources {
                let Content::Map(entries) = source.content else {
                    return Err(key.error("`<<` must be a mapping or a list of mappings"));
                };
                merged.extend(entries);
            }
        } else if let Some(first) = lines.insert(name.clone(), key.line) {
            return Err(key.error(format!("the key `{name}` is already on line {first}")));
        } else {
            own.push(value);
        }
    }
    let mut seen: BTreeSet<String> = lines.into_keys().collect_tree();
    merged.retain(|entry: &Node| seen.insert(entry.key.clone()));
    merged.append(&mut own);
    Ok(merged)
}
