//! The notation in which a table declares its keys.

use super::{Field, support::Rule};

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
        self.key(key).is_some()
    }

    pub fn key(&self, name: &str) -> Option<&'static Key> {
        self.keys.iter().find(|key| key.name == name)
    }
}

#[derive(Debug)]
pub struct Key {
    pub name: &'static str,
    pub value: Type,
    pub description: &'static str,
    /// The first release that has it. A client does not send it to the driver of an earlier one.
    pub since: &'static str,
    pub reach: Reach,
    pub rollback: Rollback,
    /// How each provider treats it. Only the keys of groups, resources and the ingress say that.
    pub support: Option<&'static Rule>,
    /// The field that has its value, for a key of a group.
    pub field: Option<Field>,
    pub sample: Option<Sample>,
}

/// What a key lets a caller reach when the driver plans the caller's file.
///
/// A read-only token may plan any file. Before you choose, follow the key's value through a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// A plan runs, reads or contacts what it names. For a read-only caller, the planner narrows each
    /// such check to the live shape; see `unchecked.rs` of the planner.
    Narrowed,
    /// It only chooses among the providers, hosts and time zones that the driver already has.
    Selects,
    /// The caller's own process reads or runs it. A plan carries only the results.
    Client,
    /// A driver builds its providers, store and listeners from its own file, never from a request.
    Startup,
    /// It names something outside, which is used only once a change is confirmed.
    Applied,
    /// A number, a word, a name within the file, or a table whose keys have their own reach.
    Plain,
}

/// What a failed atomic release does with a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rollback {
    /// A visitor or a node can observe it, so it goes back, or applies only once the release has succeeded.
    ///
    /// Store it in its group, its service or the ingress, which go back whole. Add a sample of a new
    /// table to `world/edits.rs` of the simulator.
    Restored,
    /// It describes where data lives. Going back could strand or delete that.
    Data,
    /// It tells the driver how and where to operate. It may be the repair of an outage, so it stays.
    Operation,
}

/// TOML that sets a key. Tests merge it over a file whose group `web` is one process with a port.
#[derive(Clone, Copy, Debug)]
pub enum Sample {
    /// A node or a client can tell the two files apart.
    Visible(&'static str),
    /// A steady run is the same under both files.
    Invisible(&'static str),
}

impl Sample {
    pub const fn edit(self) -> &'static str {
        let (Self::Visible(edit) | Self::Invisible(edit)) = self;
        edit
    }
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

impl Type {
    /// The type itself, and those of its items, members and alternatives. It does not enter tables.
    pub fn parts(&'static self) -> Vec<&'static Self> {
        let mut parts = vec![self];
        if let Self::List(inner) | Self::Several(inner) | Self::Map(inner) = self {
            parts.extend(inner.parts());
        } else if let Self::Either(choices) = self {
            parts.extend(choices.iter().flat_map(Self::parts));
        }
        parts
    }

    /// The table whose keys may follow a key of this type after a dot.
    pub(super) fn table(&self) -> Option<&'static TableSchema> {
        if let Self::Either(choices) = self {
            return choices.iter().find_map(Self::table);
        }
        if matches!(self, Self::Provider) {
            return Some(&super::PROVIDER);
        }
        if let Self::Table(table) = self { Some(table) } else { None }
    }
}

pub(super) const COUNT: Type = Type::Whole(0, u32::MAX);
pub(super) const POSITIVE: Type = Type::Whole(1, u32::MAX);
pub(super) const NODES: Type = Type::Whole(0, reconciler_core::limits::GROUP_COUNT_MAX);
pub(super) const PORT: Type = Type::Either(&[Type::Whole(0, 65_535), Type::Text]);
pub(super) const TEXT_OR_NUMBER: Type = Type::Either(&[Type::Text, Type::Number]);
/// A boolean that may be in quotes, as in a Compose file.
pub(super) const SWITCH: Type = Type::Either(&[Type::Flag, Type::Words(&["true", "false"])]);

/// Declares each table as `NAME(what, header) { KEY, … }`; `header` defaults to `what`. A key is:
///
/// ```text
/// /// The description, which editors and the reference show.
/// #[sample(Invisible, "group.web.time_limit = '1h'")]
/// time_limit("0.1.2", Plain, Restored, ALL): Period
///     => Settings(|settings| duration(settings.time_limit?)),
/// ```
///
/// The parentheses have its first release, its [`Reach`], its [`Rollback`] and its rule in
/// `support.rs`. Its [`Type`] follows the colon, and its [`Field`] the arrow. The sample, the rule
/// and the field are optional here, and tests say which keys need them.
macro_rules! tables {
    ($($id:ident($what:literal $(, $header:literal)?) {
        $(
            $(#[doc = $doc:literal])+
            $(#[sample($effect:ident, $edit:literal)])?
            $key:ident($since:literal, $reach:ident, $rollback:ident $(, $support:ident)?):
                $value:expr $(=> $field:expr)?,
        )+
    })+) => {$(
        pub const $id: super::TableSchema = super::TableSchema {
            id: stringify!($id),
            what: $what,
            header: [$($header,)? $what][0],
            keys: &[$(super::Key {
                name: stringify!($key),
                value: $value,
                description: concat!($($doc),+),
                since: $since,
                reach: super::Reach::$reach,
                rollback: super::Rollback::$rollback,
                support: [$(Some(&super::support::$support),)? None][0],
                field: [$(Some($field),)? None][0],
                sample: [$(Some(super::Sample::$effect($edit)),)? None][0],
            }),+],
        };
    )+};
}
pub(super) use tables;
