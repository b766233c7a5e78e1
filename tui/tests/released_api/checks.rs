//! Macros that turn one line of a release's item list into the code that a caller could have written.
//!
//! The code is type-checked and never run. Fields are read through raw pointers, because a reference would also accept
//! a `Box` or an `Arc` of the released type.

use std::panic::{RefUnwindSafe, UnwindSafe};

/// The traits that the compiler implements, and that a change of a private field can take away.
pub(crate) trait Auto: Send + Sync + Unpin + UnwindSafe + RefUnwindSafe {}
impl<T: Send + Sync + Unpin + UnwindSafe + RefUnwindSafe> Auto for T {}

pub(crate) use serde::de::DeserializeOwned as Readable;

pub(crate) fn never() -> ! {
    unreachable!("the checks are never run")
}

pub(crate) fn sendable<T: Send>(future: T) -> T {
    future
}

/// Takes a struct apart and builds it again, naming every field.
macro_rules! literal {
    ($($name:ident)::+ { $($fields:tt)* }) => { literal!($($name)::+ as $($name)::+ { $($fields)* }); };
    ($($name:ident)::+ as $whole:ty { $($field:tt: $type:ty),* } $(, [$($generics:tt)*])?) => {
        fields!($whole { $($field: $type),* } $(, [$($generics)*])?);
        const _: () = {
            fn check$($($generics)*)?(value: $whole) -> $whole { $($name)::+ { $($field: value.$field),* } }
        };
    };
}

/// Reads the public fields of a struct.
macro_rules! fields {
    ($whole:ty { $($field:tt: $type:ty),* } $(, [$($generics:tt)*])?) => {
        const _: () = {
            fn check$($($generics)*)?(value: &$whole) { $(let _: *const $type = &raw const value.$field;)* }
        };
    };
}

/// Matches an enum, naming every field. There is a wildcard only if the release required one.
macro_rules! variants {
    ($($name:ident)::+ as $whole:ty {
        $($variant:ident
            $(($($position:ident: $positional:ty),*))?
            $({ $($field:ident: $named:ty),* $(; $rest:tt)? })?
        ),*
    } $(, $wildcard:pat)?) => {
        const _: () = {
            use $($name)::+ as Enum;
            fn check(whole: $whole) {
                match whole {
                    $(Enum::$variant $(($($position),*))? $({ $($field,)* $($rest)? })? => {
                        $($(let _: *const $positional = &raw const $position;)*)?
                        $($(let _: *const $named = &raw const $field;)*)?
                    })*
                    $($wildcard => {})?
                }
            }
        };
    };
}

/// Matches an enum without fields, and casts each variant to its number.
macro_rules! numbered {
    ($($name:ident)::+ { $($variant:ident = $number:literal),* }) => {
        const _: () = {
            use $($name)::+ as Enum;
            fn check(value: Enum) { match value { $(Enum::$variant => {})* } }
            $(assert!(Enum::$variant as i128 == $number);)*
        };
    };
}

/// Requires traits of a variant's field whose type has no public path.
macro_rules! unnamed {
    ($name:ident, $variant:ident . $field:tt: $($bound:path),*) => {
        const _: fn($name) = |value| {
            fn require<T>(_: T) where $(T: $bound),* {}
            if let $name::$variant { $field: inner, .. } = value { require(inner) }
        };
    };
}

/// Calls a function from one that has the released signature. A future must be `Send` unless it is `local`.
macro_rules! call {
    (@[$($kind:tt)?] ($($arguments:tt)*) -> $result:ty, [$($generics:tt)*] [$($clause:tt)*] $body:expr) => {
        const _: () = { $($kind)? fn check$($generics)*($($arguments)*) -> $result $($clause)* { $body } };
    };
    (const $function:expr, ($($name:ident: $type:ty),*) -> $result:ty $(, [$($g:tt)*] [$($w:tt)*])?) => {
        call!(@[const] ($($name: $type),*) -> $result, [$($($g)*)?] [$($($w)*)?] $function($($name),*));
    };
    (async $function:expr, ($($name:ident: $type:ty),*) -> $result:ty $(, [$($g:tt)*] [$($w:tt)*])?) => {
        call!(@[async] ($($name: $type),*) -> $result, [$($($g)*)?] [$($($w)*)?] sendable($function($($name),*)).await);
    };
    (local $function:expr, ($($name:ident: $type:ty),*) -> $result:ty $(, [$($g:tt)*] [$($w:tt)*])?) => {
        call!(@[async] ($($name: $type),*) -> $result, [$($($g)*)?] [$($($w)*)?] $function($($name),*).await);
    };
    ($function:expr, ($($name:ident: $type:ty),*) -> $result:ty $(, [$($g:tt)*] [$($w:tt)*])?) => {
        call!(@[] ($($name: $type),*) -> $result, [$($($g)*)?] [$($($w)*)?] $function($($name),*));
    };
}

/// Names a function whose signature has a type without a public path.
macro_rules! exists {
    ($function:expr) => {
        const _: fn() = || {
            let _ = $function;
        };
    };
}

/// Evaluates a constant.
macro_rules! value {
    ($value:expr, $type:ty) => {
        const _: $type = $value;
    };
}

/// Requires a type to implement traits.
macro_rules! traits {
    ($type:ty: $($bound:path),* $(; [$($generics:tt)*] [$($clause:tt)*] [$($arguments:tt)*])?) => {
        const _: () = {
            fn require$($($generics)*)?() where $($type: $bound),* {}
            $(fn check$($generics)*() $($clause)* { require$($arguments)*() })?
        };
    };
}

/// Requires a trait to keep its supertraits.
macro_rules! implies {
    ($name:path: $($supertraits:tt)*) => {
        const _: () = {
            fn require<T: ?Sized + $($supertraits)*>() {}
            fn check<T: ?Sized + $name>() { require::<T>() }
        };
    };
}

/// Requires a type alias to stand for the same type.
macro_rules! alias {
    ($name:ty, $target:ty) => {
        const _: std::marker::PhantomData<$name> = std::marker::PhantomData::<$target>;
    };
}

/// Requires two paths to lead to one item: a name that two globs import is ambiguous unless they do.
macro_rules! same {
    ($($first:ident)::+, $($second:ident)::+) => {
        const _: () = {
            mod first { pub(super) use $($first)::+ as OneItem; }
            mod second { pub(super) use $($second)::+ as OneItem; }
            use {first::*, second::*};
            use OneItem as _;
        };
    };
}
