//! One value of a YAML file. Reading a node marks it as used.

use std::{
    cell::{Cell, OnceCell, RefCell},
    fmt,
    path::PathBuf,
    rc::Rc,
};

use super::Variables;
use crate::outcome::{ImportError, Rank, Result};

/// The most that all files may hold once aliases, `extends` and variables are expanded.
const EXPANDED_BYTES_MAX: usize = 8 << 20;
/// What a value counts for besides its text.
const NODE_BYTES: usize = 32;

/// The file that a node comes from.
#[derive(Clone, Default)]
pub struct Origin {
    pub path: PathBuf,
    /// The directory at which its relative paths start, as seen from the project's directory.
    pub base: PathBuf,
    /// The env files of the `include` entries that lead to it, the outermost first.
    pub env_files: Vec<String>,
    pub variables: Rc<Variables>,
    /// The first error in any file of the project.
    pub error: Rc<OnceCell<ImportError>>,
}

impl Origin {
    pub fn check(&self) -> Result<()> {
        self.error.get().cloned().map_or(Ok(()), Err)
    }
}

#[derive(Clone, Default)]
pub enum Content {
    #[default]
    Null,
    /// Any other scalar, as it is written.
    Text(String),
    List(Vec<Node>),
    Map(Vec<Node>),
}

/// How a value combines with the one that it is merged over.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Merge {
    #[default]
    Combine,
    /// The tag `!override`.
    Replace,
    /// The tag `!reset`.
    Remove,
}

#[derive(Clone, Default)]
pub struct Node {
    pub origin: Rc<Origin>,
    pub line: usize,
    /// Its key in the parent mapping. Empty for an item of a list.
    pub key: String,
    pub content: Content,
    pub merge: Merge,
    /// True if it has or contains an anchor.
    pub is_anchored: bool,
    is_used: Cell<bool>,
    pub notes: RefCell<Vec<(Rank, String)>>,
}

impl Node {
    pub fn new(origin: &Rc<Origin>, line: usize, content: Content) -> Self {
        Self { origin: Rc::clone(origin), line, content, ..Self::default() }
    }

    /// Another node on the same line.
    #[must_use]
    pub fn sibling(&self, key: &str, content: Content) -> Self {
        Self { key: key.to_owned(), ..Self::new(&self.origin, self.line, content) }
    }

    /// The items or entries, without marking anything.
    pub fn children(&self) -> &[Self] {
        match &self.content {
            Content::List(children) | Content::Map(children) => children,
            Content::Null | Content::Text(_) => &[],
        }
    }

    /// The entry `key`, without marking anything.
    pub fn peek(&self, key: &str) -> Option<&Self> {
        self.children().iter().find(|child| child.key == key)
    }

    /// The text at a path of keys, or an empty one. Nothing is marked.
    pub fn text_at(&self, path: &[&str]) -> &str {
        self.peek_at(path).and_then(Self::peek_text).unwrap_or_default()
    }

    pub fn peek_at(&self, path: &[&str]) -> Option<&Self> {
        path.iter().try_fold(self, |node, key| node.peek(key))
    }

    pub fn has(&self, key: &str) -> bool {
        self.peek(key).is_some()
    }

    pub fn children_of(&self, key: &str) -> &[Self] {
        self.peek(key).map(Self::children).unwrap_or_default()
    }

    /// Every text in the node, without marking anything.
    pub fn texts(&self) -> Vec<&str> {
        self.peek_text().into_iter().chain(self.children().iter().flat_map(Self::texts)).collect()
    }

    pub fn children_mut(&mut self) -> &mut [Self] {
        match &mut self.content {
            Content::List(children) | Content::Map(children) => children,
            Content::Null | Content::Text(_) => &mut [],
        }
    }

    pub fn children_of_mut(&mut self, key: &str) -> &mut [Self] {
        self.peek_mut(key).map(Self::children_mut).unwrap_or_default()
    }

    pub fn peek_mut(&mut self, key: &str) -> Option<&mut Self> {
        self.children_mut().iter_mut().find(|child| child.key == key)
    }

    pub fn retain(&mut self, keep: impl FnMut(&Self) -> bool) {
        if let Content::List(children) | Content::Map(children) = &mut self.content {
            children.retain(keep);
        }
    }

    /// Sets the value at a path of keys, and adds the mappings on the way.
    pub fn put(&mut self, path: &[&str], content: Content) {
        let Some((key, rest)) = path.split_first() else {
            self.content = content;
            return;
        };
        if self.peek(key).is_none() {
            self.content =
                Content::Map([self.children(), &[self.sibling(key, Content::Null)]].concat());
        }
        if let Some(child) = self.peek_mut(key) {
            child.put(rest, content);
        }
    }

    /// Adds an item to the list `key`.
    pub fn push(&mut self, key: &str, content: Content) {
        let items = [self.children_of(key), &[self.sibling("", content)]].concat();
        self.put(&[key], Content::List(items));
    }

    pub fn put_text(&mut self, path: &[&str], text: impl Into<String>) {
        self.put(path, Content::Text(text.into()));
    }

    /// The text, without marking anything.
    pub fn peek_text(&self) -> Option<&str> {
        if let Content::Text(text) = &self.content { Some(text) } else { None }
    }

    pub const fn is_null(&self) -> bool {
        matches!(self.content, Content::Null)
    }

    pub const fn is_text(&self) -> bool {
        matches!(self.content, Content::Text(_))
    }

    pub const fn is_list(&self) -> bool {
        matches!(self.content, Content::List(_))
    }

    pub const fn is_map(&self) -> bool {
        matches!(self.content, Content::Map(_))
    }

    /// The entry `key`, unless it is null. The entry itself counts as used only once it is read.
    pub fn get(&self, key: &str) -> Option<&Self> {
        self.is_used.set(true);
        let child = self.peek(key)?;
        child.is_used.set(child.is_used() || child.is_null());
        (!child.is_null()).then_some(child)
    }

    /// The value at a path of keys.
    pub fn get_at(&self, path: &[&str]) -> Option<&Self> {
        path.iter().try_fold(self, |node, key| node.as_map().get(key))
    }

    /// The entry `key`, which must be there.
    pub fn require(&self, key: &str) -> &Self {
        self.as_map().get(key).unwrap_or_else(|| {
            self.fail(format!("{} needs `{key}`", self.subject()));
            self
        })
    }

    /// The entry `key` of the long form, or the node itself if it is in the short form.
    pub fn or_entry(&self, key: &str) -> &Self {
        if self.is_map() { self.require(key) } else { self }
    }

    /// Checks that it is a mapping. Null is an empty one.
    pub fn as_map(&self) -> &Self {
        self.must_be(self.is_map() || self.is_null(), "a mapping")
    }

    pub fn text(&self) -> &str {
        self.must_be(self.is_text(), "a string or a number").text_at(&[])
    }

    pub fn items(&self) -> &[Self] {
        self.must_be(self.is_list(), "a list").children()
    }

    /// The items of the list `key`, if there is one.
    pub fn items_of(&self, key: &str) -> &[Self] {
        self.get(key).map_or(&[], Self::items)
    }

    /// The same, where one text may stand for a list.
    pub fn one_or_more(&self, key: &str) -> &[Self] {
        match self.get(key) {
            Some(one) if one.is_text() => std::slice::from_ref(one),
            Some(_) | None => self.items_of(key),
        }
    }

    /// The entries of the mapping `key`, if there is one.
    pub fn entries_of(&self, key: &str) -> &[Self] {
        self.get(key).map_or(&[], |node| node.as_map().children())
    }

    /// True for an extension that is there only for its aliases.
    pub fn is_anchor_only(&self) -> bool {
        self.key.starts_with("x-") && self.is_anchored
    }

    pub fn is_used(&self) -> bool {
        self.is_used.get()
    }

    /// Marks the node and everything in it as used.
    pub fn accept(&self) {
        self.is_used.set(true);
        self.children().iter().for_each(Self::accept);
    }

    /// Marks the entry `key` as used if it only states the `default`. Any other value is reported.
    pub fn accept_default(&self, key: &str, default: &str) {
        self.get(key).filter(|entry| entry.text_at(&[]) == default).inspect(|entry| entry.accept());
    }

    /// Tells the user something about this node.
    pub fn note(&self, message: impl Into<String>) {
        self.note_as(Rank::Difference, message);
    }

    pub fn note_as(&self, rank: Rank, message: impl Into<String>) {
        self.is_used.set(true);
        self.notes.borrow_mut().push((rank, message.into()));
    }

    /// Reports the whole node as not carried over.
    pub fn skip(&self, reason: impl fmt::Display) {
        self.accept();
        self.note(format!("not imported: {reason}"));
    }

    pub fn error(&self, message: impl fmt::Display) -> ImportError {
        ImportError::at(&self.origin.path, self.line, message)
    }

    /// Records an error, unless there is an earlier one.
    pub fn fail(&self, message: impl fmt::Display) {
        self.origin.error.get_or_init(|| self.error(message));
    }

    /// Marks the node as used, and fails if it is not of the type `wanted`.
    pub fn must_be(&self, is_right: bool, wanted: &str) -> &Self {
        self.is_used.set(true);
        if !is_right {
            self.fail(format!("{} must be {wanted}", self.subject()));
        }
        self
    }

    fn subject(&self) -> String {
        if self.key.is_empty() { "this item".to_owned() } else { format!("`{}`", self.key) }
    }

    /// The number of levels in the node.
    pub(crate) fn height(&self) -> usize {
        1 + self.children().iter().map(Self::height).max().unwrap_or_default()
    }

    fn bytes(&self) -> usize {
        let inner: usize = self.children().iter().map(Self::bytes).sum();
        NODE_BYTES + self.key.len() + self.text_at(&[]).len() + inner
    }

    /// Copies `node` for use in this place, unless the input would expand too much.
    pub fn copy_of(&self, node: &Self) -> Result<Self> {
        self.spend(node.bytes()).map(|()| node.clone())
    }

    /// Counts `bytes` against the limit on the expanded input, which stops alias bombs.
    pub fn spend(&self, bytes: usize) -> Result<()> {
        let spent = &self.origin.variables.expanded_bytes;
        spent.set(spent.get() + bytes);
        if spent.get() > EXPANDED_BYTES_MAX {
            self.fail(
                "the file expands to more than 8 MiB; check its aliases, `extends` and variables",
            );
        }
        self.origin.check()
    }
}
