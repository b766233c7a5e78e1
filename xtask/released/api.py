"""Writes the compile test of a release's public Rust API. CONTRIBUTING.md says when to run it.

Usage: api.py JSON_FOLDER OUTPUT_FOLDER. To make the JSON, run this in a checkout of the release:

    RUSTC_BOOTSTRAP=1 RUSTDOCFLAGS='-Zunstable-options --output-format json' \\
        cargo doc --workspace --all-features --no-deps --lib

Hidden items are not promised, unless the list of an earlier release has them.
The output has one file for each crate, and one for each feature that adds public items. Its lines
call the macros in tui/tests/released_api/checks.rs.
"""

import sys
from collections.abc import Iterator
from contextlib import suppress
from itertools import groupby
from pathlib import Path
from re import search
from string import ascii_lowercase

from rustdoc import Api, Item, Json
from syntax import Names, PrivateTypeError, Syntax, last

CRATES = ["reconciler_core", "checkpoint", "executor", "driver", "tui"]
AUTO = {"Send", "Sync", "Unpin", "UnwindSafe", "RefUnwindSafe"}
# Unstable, or of no use in a bound.
IGNORED = {"Drop", "Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin"}
# A trait on the left is implied by the one on the right.
IMPLIED = {"Clone": "Copy", "PartialEq": "Eq", "Eq": "Ord", "PartialOrd": "Ord"}
# Rustdoc does not say whether the future of an `async fn` is `Send`. That of a generic function
# depends on its arguments. Of the others, all but these are.
LOCAL_FUTURES = {"DriverClient::exec"}
# Rustdoc lists no traits for a type without a public path. Those of the simulator derive these.
UNNAMED = "Auto, Copy, std::fmt::Debug, Eq, Readable, serde::Serialize"


def angled(parts: list[str]) -> str:
    ordered = sorted(parts, key=lambda part: not part.startswith("'"))
    return f"<{', '.join(ordered)}>" if parts else ""


def declared(generics: Json) -> list[str]:
    params = generics["params"]
    return [p["name"] for p in params if not p["kind"].get("type", {}).get("is_synthetic")]


def static(generics: Json) -> dict[str, str]:
    return {name: "'static" for name in ["'_", *declared(generics)] if name.startswith("'")}


def header(syntax: Syntax, generics: list[Json], first: list[str]) -> tuple[str, str]:
    """The parameter list and the `where` clause of several nested generic scopes."""
    parameters = first + [part for scope in generics for part in syntax.parameters(scope)]
    predicates = [part for scope in generics for part in syntax.predicates(scope)]
    return angled(parameters), f" where {', '.join(predicates)}" if predicates else ""


def call(syntax: Syntax, function: Item, path: str, outer: list[Json], first: list[str]) -> str:
    try:
        return typed_call(syntax, function, path, outer, first)
    except PrivateTypeError:
        if any("type" in param["kind"] for param in function.inner["generics"]["params"]):
            return f"// {path} is generic over a private trait, and cannot be named here."
        return f"exists!({path});"


def typed_call(
    syntax: Syntax, function: Item, path: str, outer: list[Json], first: list[str]
) -> str:
    """A function with the released signature, whose body calls the current one."""
    signature, flags = function.inner["sig"], function.inner["header"]
    inputs = [syntax.type(type_) for _, type_ in signature["inputs"]]
    result = syntax.type(signature["output"]) if signature["output"] else "()"
    if inputs and signature["inputs"][0][0] == "self" and inputs[0][0] == "&" != inputs[0][1]:
        # The result borrows from `self`, which elision only knows for a real method.
        tied = syntax.where({"'_": "'this"})
        borrowing = tied.type(signature["output"]) if signature["output"] else result
        if borrowing != result and not inputs[0].startswith("&'"):
            first, result = [*first, "'this"], borrowing
            inputs[0] = tied.type(signature["inputs"][0][1])
    parameters, clause = header(syntax, [*outer, function.inner["generics"]], first)
    if types := [name for name in declared(function.inner["generics"]) if name[0] != "'"]:
        path += f"::{angled(types)}"
    kind = "const " if flags["is_const"] else ""
    if flags["is_async"]:
        is_generic = "impl " in "".join(inputs) or bool(search(r"[< ]\w", parameters))
        kind = "local " if is_generic or path in LOCAL_FUTURES else "async "
    arguments = ", ".join(f"{name}: {type_}" for name, type_ in zip(ascii_lowercase, inputs))
    generic = f", [{parameters}] [{clause.strip()}]" if parameters else ""
    return f"call!({kind}{path}, ({arguments}) -> {result}{generic});"


def fields(syntax: Syntax, numbers: list[int | None]) -> list[tuple[Item, str]]:
    """The public fields and their types, with `_` for a type that has no public path."""
    found = []
    for field in syntax.crate.items([number for number in numbers if number is not None]):
        try:
            found.append((field, syntax.type(field.inner)))
        except PrivateTypeError:
            found.append((field, "_"))
    return found


def struct(syntax: Syntax, item: Item, name: str) -> Iterator[str]:
    arguments = [syntax.lifetime(name) for name in declared(item.inner["generics"])]
    parameters, _ = header(syntax, [item.inner["generics"]], [])
    type_, kind = name + angled(arguments), item.inner["kind"]
    if kind == "unit":
        yield f"value!({name}, {name});" if item.is_exhaustive else f"fields!({name} {{}});"
        return
    numbers = kind["tuple"] if "tuple" in kind else kind["plain"]["fields"]
    is_whole = None not in numbers and not kind.get("plain", {}).get("has_stripped_fields")
    public = fields(syntax, numbers)
    listed = ", ".join(f"{field.name}: {written}" for field, written in public)
    generic = f", [{parameters}]" if parameters else ""
    if public:
        macro = "literal" if is_whole and item.is_exhaustive else "fields"
        alias = f"{name} as " if macro == "literal" and arguments else ""
        yield f"{macro}!({alias}{type_} {{ {listed} }}{generic});"
    elif is_whole and item.is_exhaustive:
        yield f"value!({name} {{}}, {name});"
    if "tuple" in kind and is_whole and item.is_exhaustive:
        yield f"value!({name}, fn({', '.join(written for _, written in public)}) -> {type_});"


def variant(syntax: Syntax, item: Item) -> tuple[str, list[tuple[Item, str]]]:
    kind, rest = item.inner["kind"], "" if item.is_exhaustive else ".."
    if kind == "plain":
        return item.name + (" {; ..}" if rest else ""), []
    public = fields(syntax, kind["tuple"] if "tuple" in kind else kind["struct"]["fields"])
    if "tuple" in kind and not rest:
        bound = (f"{name}: {type_}" for name, (_, type_) in zip(ascii_lowercase, public))
        return f"{item.name}({', '.join(bound)})", public
    listed = ", ".join(f"{field.name}: {type_}" for field, type_ in public)
    return f"{item.name} {{ {listed}{'; ..' if rest else ''} }}", public


def enum(syntax: Syntax, item: Item, name: str) -> Iterator[str]:
    members = item.crate.items(item.inner["variants"])
    written = [variant(syntax, member) for member in members]
    listed = ", ".join(text for text, _ in written)
    if item.is_exhaustive and all(text.isidentifier() for text, _ in written):
        values, value = [], -1
        for member in members:
            given = member.inner["discriminant"]
            value = int(given["value"]) if given else value + 1
            values.append(f"{member.name} = {value}")
        yield f"numbered!({name} {{ {', '.join(values)} }});"
        return
    arguments = angled([syntax.lifetime(name) for name in declared(item.inner["generics"])])
    rest = "" if item.is_exhaustive else ", _"
    yield f"variants!({name} as {name}{arguments} {{ {listed} }}{rest});"
    for member, (_, public) in zip(members, written):
        for field in (field for field, type_ in public if type_ == "_"):
            yield f"unnamed!({name}, {member.name}.{field.name}: {UNNAMED});"


def blocks(item: Item) -> list[Json]:
    found = (block.inner for block in item.crate.items(item.inner["impls"]))
    return [block for block in found if not block["blanket_impl"] and not block["is_negative"]]


def bound_of(syntax: Syntax, block: Json) -> str:
    """The trait of an `impl` block, with its associated types."""
    members = syntax.crate.items(block["items"])
    types = [m for m in members if m.kind == "assoc_type"]
    return syntax.path(
        block["trait"], [f"{m.name} = {syntax.type(m.inner['type'])}" for m in types]
    )


def traits(outer: Syntax, item: Item) -> Iterator[tuple[tuple[str, str], list[str]]]:
    """Yields a type and the generic parameters that it needs, with the traits that it implements."""
    groups: dict[tuple[str, str], list[str]] = {}
    for block in blocks(item):
        if not block["trait"] or last(block["trait"]["path"]) in IGNORED:
            continue
        syntax = outer.where(static(block["generics"]))
        with suppress(PrivateTypeError):
            type_ = syntax.type(block["for"])
            syntax = syntax.where({"Self": type_})
            parameters, clause = header(syntax, [block["generics"]], [])
            clause = clause.replace("?Sized", "Sized")
            types = angled([name for name in declared(block["generics"]) if name[0] != "'"])
            generic = f"; [{parameters}] [{clause.strip()}] [::{types}]" if parameters else ""
            bound = bound_of(syntax, block).replace("Deserialize<'static>", "Readable")
            groups.setdefault((type_, generic), []).append(bound)
    for key, bounds in groups.items():
        auto = [bound for bound in bounds if last(bound) in AUTO]
        kept = [bound for bound in bounds if IMPLIED.get(bound) not in bounds]
        if len(auto) == len(AUTO):
            kept = [bound for bound in kept if bound not in auto] + ["Auto"]
        yield key, sorted(kept)


def members(outer: Syntax, item: Item) -> Iterator[str]:
    """Checks the trait implementations, methods and associated constants of a type."""
    for (type_, generic), bounds in traits(outer, item):
        yield f"traits!({type_}: {', '.join(bounds)}{generic});"
    for block in (block for block in blocks(item) if not block["trait"]):
        # An anonymous lifetime of the type must not be mistaken for that of `&self`.
        owner = outer.where({"'_": "'own"}).type(block["for"])
        first = ["'own"] if "'own" in owner else []
        syntax, prefix = outer.where({"Self": owner}), owner.replace("<", "::<", 1)
        for member in item.crate.items(block["items"]):
            path = f"{prefix}::{member.name}"
            if member.kind == "function":
                yield call(syntax, member, path, [block["generics"]], first)
            else:
                yield f"value!({path}, {syntax.type(member.inner['type'])});"


def method(syntax: Syntax, function: Item) -> str:
    signature = function.inner["sig"]
    parameters, clause = header(syntax, [function.inner["generics"]], [])
    inputs = [
        f"{'self' if name == 'self' else '_'}: {syntax.type(type_)}"
        for name, type_ in signature["inputs"]
    ]
    result = syntax.type(signature["output"]) if signature["output"] else "()"
    body = "async { never() }" if result.startswith("impl Future") else "never()"
    kind = "async fn" if function.inner["header"]["is_async"] else "fn"
    return f"    {kind} {function.name}{parameters}({', '.join(inputs)}) -> {result}{clause} {{ {body} }}"


def trait(syntax: Syntax, item: Item, name: str) -> Iterator[str]:
    members = item.crate.items(item.inner["items"])
    functions = [member for member in members if member.kind == "function"]
    # The only associated type in a released trait is an error.
    errors = [member.name for member in members if member.kind == "assoc_type"]
    types = [f"    type {name} = Box<dyn std::error::Error>;" for name in errors]
    required = [function for function in functions if not function.inner["has_body"]]
    for implementor, chosen in (("Least", required), ("Most", functions)):
        yield f"impl {name} for {implementor} {{"
        yield from types
        yield from (method(syntax, function) for function in chosen)
        yield "}"
    if item.inner["is_dyn_compatible"]:
        yield f"value!(None, Option<&dyn {name}>);"
    if supertraits := syntax.bounds(item.inner["bounds"]):
        yield f"implies!({name}: {supertraits});"
    for function in functions:
        caller = syntax.where({"Self": "This"})
        yield call(caller, function, f"<This as {name}>::{function.name}", [], [f"This: {name}"])


def checks(names: Names, item: Item) -> Iterator[str]:
    syntax = Syntax(names, item.crate)
    if item.kind == "function":
        yield from (call(syntax, item, path, [], []) for path in item.paths)
        return
    if item.kind == "constant":
        yield from (f"value!({path}, {syntax.type(item.inner['type'])});" for path in item.paths)
        return
    fixed = syntax.where(static(item.inner["generics"]))
    if item.kind == "type_alias":
        fixed = fixed.where(
            {name: "()" for name in declared(item.inner["generics"]) if name[0] != "'"}
        )
        arguments = angled([fixed.given[name] for name in declared(item.inner["generics"])])
        target = fixed.where({"'_": "'_"}).type(item.inner["type"])
        yield from (f"alias!({path}{arguments}, {target});" for path in item.paths)
        return
    name = names.own(item.paths[0])
    yield from (f"same!({item.paths[0]}, {path});" for path in item.paths[1:])
    if item.kind == "trait":
        yield from trait(syntax, item, name)
        return
    yield from {"struct": struct, "enum": enum}[item.kind](fixed, item, name)
    yield from members(syntax, item)


def write(api: Api, folder: Path, crate: str, feature: str | None) -> None:
    names = Names(api)
    chosen = [i for i in api.items.values() if i.paths and (i.facade, i.feature) == (crate, feature)]
    public = sorted(chosen, key=lambda item: item.paths[0])
    lines = [line for item in public for line in checks(names, item)]
    modules = [
        path for path, gate in api.modules if (path.split("::")[0], gate) == (crate, feature)
    ]
    imports = [f"use {path}::{{self as _}};" for path in sorted(set(modules))]
    split = sorted(path.rsplit("::", 1) for path in names.imports)
    for module, group in groupby(split, key=lambda parts: parts[0]):
        imports.append(f"use {module}::{{{', '.join(name for _, name in group)}}};")
    file = folder / (f"{crate}.{feature}.in" if feature else f"{crate}.in")
    file.write_text("\n".join([*imports, *lines, ""]))


def main() -> None:
    source, folder = (Path(argument) for argument in sys.argv[1:])
    api = Api(source, CRATES)
    folder.mkdir(parents=True, exist_ok=True)
    for crate, feature in {(i.facade, i.feature) for i in api.items.values() if i.paths}:
        write(api, folder, crate, feature)


if __name__ == "__main__":
    main()
