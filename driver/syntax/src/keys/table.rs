//! The notation in which a table declares its keys, their types and their descriptions.

/// The schema of one table.
#[derive(Debug)]
pub struct TableSchema {
    /// The name of its constant, which is unique.
    pub id: &'static str,
    /// The table's name in error messages.
    pub what: &'static str,
    /// The table's header, for hints.
    pub header: &'static str,
    pub keys: &'static [Key],
}

impl TableSchema {
    pub fn names(&self) -> impl Iterator<Item = &'static str> + Clone + use<> {
        self.keys.iter().map(|key| key.name)
    }

    pub fn allows(&self, key: &str) -> bool {
        self.names().any(|name| name == key)
    }
}

#[derive(Debug)]
pub struct Key {
    pub name: &'static str,
    pub value: Type,
    pub description: &'static str,
}

/// The spellings of a value. A string with `${NAME}` may replace any that is not a table or array.
#[derive(Debug)]
pub enum Type {
    Text,
    Flag,
    Number,
    /// An integer from the first number to the second.
    Whole(u32, u32),
    /// A number of seconds, or a string with units.
    Duration,
    /// A duration that needs its unit.
    Period,
    Size,
    /// A string, or an array of arguments.
    Command,
    /// A table of scalars, in which a dotted key is one name.
    Scalars,
    Words(&'static [&'static str]),
    List(&'static Self),
    /// One value, or an array of them.
    Several(&'static Self),
    /// A table whose keys the user chooses.
    Map(&'static Self),
    Table(&'static TableSchema),
    Either(&'static [Self]),
    /// The table of a provider, whose keys depend on its kind.
    Provider,
    Anything,
}

pub(super) const COUNT: Type = Type::Whole(0, u32::MAX);
pub(super) const POSITIVE: Type = Type::Whole(1, u32::MAX);
pub(super) const NODES: Type = Type::Whole(0, reconciler_core::limits::GROUP_COUNT_MAX);
pub(super) const PORT: Type = Type::Either(&[Type::Whole(0, 65_535), Type::Text]);
pub(super) const TEXT_OR_NUMBER: Type = Type::Either(&[Type::Text, Type::Number]);
/// A boolean that may be in quotes, as in a Compose file.
pub(super) const SWITCH: Type = Type::Either(&[Type::Flag, Type::Words(&["true", "false"])]);

/// Declares each table as `NAME(what, header) { key: Type, … }`; `header` defaults to `what`.
/// Every key needs a doc comment, which editors show as its description.
macro_rules! tables {
    ($($id:ident($what:literal $(, $header:literal)?) {
        $($(#[doc = $doc:literal])+ $key:ident: $value:expr,)+
    })+) => {$(
        pub const $id: super::TableSchema = super::TableSchema {
            id: stringify!($id),
            what: $what,
            header: [$($header,)? $what][0],
            keys: &[$(super::Key {
                name: stringify!($key),
                value: $value,
                description: concat!($($doc),+),
            }),+],
        };
    )+};
}
pub(super) use tables;
