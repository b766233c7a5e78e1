"""Turns rustdoc's description of types, bounds and generics back into Rust."""

from collections import Counter
from dataclasses import dataclass, field, replace

from rustdoc import Api, Crate, Json

# Rustdoc names the private module in which a library defines a type. Most are public two levels down.
FOREIGN = {
    "http::error::Error": "hyper::http::Error",
    "hyper::error::Error": "hyper::Error",
    "ratatui_core::terminal::frame::Frame": "ratatui::Frame",
    "rusqlite::error::Error": "rusqlite::Error",
    "rustls::error::Error": "tokio_rustls::rustls::Error",
    "rustls::webpki::VerifierBuilderError": "tokio_rustls::rustls::client::VerifierBuilderError",
    "rustls_pki_types::pem::Error": "tokio_rustls::rustls::pki_types::pem::Error",
    "serde_core::de::Deserialize": "serde::Deserialize",
    "serde_core::de::DeserializeOwned": "serde::de::DeserializeOwned",
    "serde_core::ser::Serialize": "serde::Serialize",
    "serde_json::error::Error": "serde_json::Error",
    "tokio::sync::mpsc::bounded::Receiver": "tokio::sync::mpsc::Receiver",
    "tokio::sync::mpsc::bounded::Sender": "tokio::sync::mpsc::Sender",
    "tokio::sync::mpsc::unbounded::UnboundedReceiver": "tokio::sync::mpsc::UnboundedReceiver",
    "tokio::sync::mpsc::unbounded::UnboundedSender": "tokio::sync::mpsc::UnboundedSender",
    "tokio::sync::watch::Receiver": "tokio::sync::watch::Receiver",
    "triomphe::arc::Arc": "triomphe::Arc",
}
PRELUDE = {
    "std::boxed::Box", "std::clone::Clone", "std::cmp::Eq", "std::cmp::Ord", "std::cmp::PartialEq",
    "std::cmp::PartialOrd", "std::convert::AsRef", "std::convert::From", "std::convert::Into",
    "std::convert::TryFrom", "std::default::Default", "std::future::Future", "std::iter::Iterator",
    "std::marker::Copy", "std::marker::Send", "std::marker::Sized", "std::marker::Sync",
    "std::marker::Unpin", "std::ops::Fn", "std::ops::FnMut", "std::ops::FnOnce",
    "std::option::Option", "std::result::Result", "std::string::String", "std::vec::Vec",
}  # fmt: skip
IMPORTED = {
    "serde::Deserialize", "serde::Serialize", "std::collections::BTreeMap",
    "std::collections::BTreeSet", "std::fmt::Debug", "std::fmt::Display", "std::hash::Hash",
    "std::path::Path", "std::path::PathBuf", "std::sync::Arc",
}  # fmt: skip


class PrivateTypeError(Exception):
    """A signature uses a type that no caller can write."""


def last(path: str) -> str:
    return path.rsplit("::", 1)[-1]


class Names:
    """Chooses how one output file writes each path, and collects the imports which that needs."""

    def __init__(self, api: Api) -> None:
        self.api = api
        self.imports: set[str] = set()
        own = [item.paths[0] for (_, is_type), item in api.items.items() if is_type and item.paths]
        self.uses = Counter(last(path) for path in [*own, *PRELUDE, *IMPORTED])

    def own(self, path: str) -> str:
        if self.uses[last(path)] > 1:
            return path
        self.imports.add(path)
        return last(path)

    def foreign(self, defined: str) -> str:
        crate, module, *_ = defined.split("::")
        crate = "std" if crate in ("core", "alloc") else crate
        path = FOREIGN.get(defined, f"{crate}::{module}::{last(defined)}")
        if path in IMPORTED:
            self.imports.add(path)
        return last(path) if path in PRELUDE | IMPORTED else path

    def of(self, crate: Crate, number: int) -> str:
        if str(number) not in crate.json["paths"]:
            raise PrivateTypeError
        key = crate.key(number)
        if key not in self.api.items:
            if any(key[0].startswith(f"{own.name}::") for own in self.api.crates):
                raise PrivateTypeError
            return self.foreign(key[0])
        if not self.api.items[key].paths:
            raise PrivateTypeError
        return self.own(self.api.items[key].paths[0])


@dataclass(frozen=True)
class Syntax:
    """Writes the types of one crate. `given` replaces `Self`, lifetimes and the elided lifetime `'_`."""

    names: Names
    crate: Crate
    given: dict[str, str] = field(default_factory=dict)

    def where(self, given: dict[str, str]) -> "Syntax":
        return replace(self, given=self.given | given)

    def lifetime(self, name: str) -> str:
        return self.given.get(name, name)

    def callable(self, inputs: list[Json], output: Json) -> str:
        # A function type has elided lifetimes of its own.
        inner = self.where({"'_": "'_"})
        result = f" -> {inner.type(output)}" if output else ""
        return f"({', '.join(map(inner.type, inputs))}){result}"

    def path(self, path: Json, extra: list[str] | None = None) -> str:
        name, args = self.names.of(self.crate, path["id"]), path["args"] or {}
        if "parenthesized" in args:
            return name + self.callable(**args["parenthesized"])
        angled = args.get("angle_bracketed", {"args": [], "constraints": []})
        parts = [
            self.lifetime(arg["lifetime"]) if "lifetime" in arg else self.type(arg["type"])
            for arg in angled["args"]
        ]
        for constraint in angled["constraints"]:
            value = self.type(constraint["binding"]["equality"]["type"])
            parts.append(f"{constraint['name']} = {value}")
        parts += extra or []
        return f"{name}<{', '.join(parts)}>" if parts else name

    def quantified(self, bound: Json) -> str:
        names = ", ".join(param["name"] for param in bound["generic_params"])
        return (f"for<{names}> " if names else "") + self.path(bound["trait"])

    def bounds(self, bounds: list[Json]) -> str:
        parts = []
        for bound in bounds:
            if "outlives" in bound:
                parts.append(self.lifetime(bound["outlives"]))
            elif "use" in bound:
                captured = (self.lifetime(next(iter(arg.values()))) for arg in bound["use"])
                parts.append(f"use<{', '.join(captured)}>")
            else:
                maybe = "?" if bound["trait_bound"]["modifier"] == "maybe" else ""
                parts.append(maybe + self.quantified(bound["trait_bound"]))
        return " + ".join(parts)

    def reference(self, inner: Json) -> str:
        lifetime = self.lifetime(inner["lifetime"] or "'_")
        target = self.type(inner["type"])
        if " + " in target and target.startswith(("dyn ", "impl ")):
            target = f"({target})"
        prefix = "&" if lifetime == "'_" else f"&{lifetime} "
        return prefix + ("mut " if inner["is_mutable"] else "") + target

    def type(self, node: Json) -> str:
        kind, inner = next(iter(node.items()))
        match kind:
            case "primitive":
                return "!" if inner == "never" else str(inner)
            case "generic":
                return self.given.get(inner, str(inner))
            case "resolved_path":
                return self.path(inner)
            case "borrowed_ref":
                return self.reference(inner)
            case "slice":
                return f"[{self.type(inner)}]"
            case "array":
                return f"[{self.type(inner['type'])}; {inner['len']}]"
            case "tuple":
                return f"({', '.join(map(self.type, inner))}{',' if len(inner) == 1 else ''})"
            case "impl_trait":
                return f"impl {self.bounds(inner)}"
            case "dyn_trait":
                lifetimes = [self.lifetime(inner["lifetime"])] if inner["lifetime"] else []
                return "dyn " + " + ".join([*map(self.quantified, inner["traits"]), *lifetimes])
            case "function_pointer":
                inputs = [type_ for _, type_ in inner["sig"]["inputs"]]
                return "fn" + self.callable(inputs, inner["sig"]["output"])
            case "qualified_path":
                owner = self.type(inner["self_type"])
                if inner["trait"] and inner["trait"]["path"]:
                    return f"<{owner} as {self.path(inner['trait'])}>::{inner['name']}"
                return f"{owner}::{inner['name']}"
        raise SystemExit(f"unsupported type: {node}")

    def parameters(self, generics: Json) -> list[str]:
        """The declared parameters, without those that stand for an `impl Trait` argument."""
        parts = []
        for param in generics["params"]:
            kind, inner = next(iter(param["kind"].items()))
            if inner.get("is_synthetic") or param["name"] in self.given:
                continue
            if kind == "const":
                parts.append(f"const {param['name']}: {self.type(inner['type'])}")
                continue
            limits = (
                " + ".join(inner["outlives"])
                if kind == "lifetime"
                else self.bounds(inner["bounds"])
            )
            parts.append(param["name"] + (f": {limits}" if limits else ""))
        return parts

    def predicates(self, generics: Json) -> list[str]:
        bounds = [predicate["bound_predicate"] for predicate in generics["where_predicates"]]
        return [f"{self.type(bound['type'])}: {self.bounds(bound['bounds'])}" for bound in bounds]
