"""Reads rustdoc's JSON (format 57) for a set of crates and finds every public path."""

import json
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from re import search
from typing import Any

Json = Any
# The path at which an item is defined, which identifies it across crates, and its namespace.
Key = tuple[str, bool]

FORMAT = 57
TYPE_KINDS = ("struct", "enum", "trait", "type_alias", "module")


@dataclass
class Crate:
    """The JSON of one crate."""

    name: str
    json: Json

    def item(self, number: int) -> "Item":
        return Item(self, self.json["index"][str(number)])

    def items(self, numbers: list[int]) -> list["Item"]:
        return [self.item(number) for number in numbers]

    def key(self, number: int) -> Key:
        summary = self.json["paths"][str(number)]
        return "::".join(summary["path"]), summary["kind"] in TYPE_KINDS


@dataclass
class Item:
    """An item, with its public paths. A type that only appears in signatures has none."""

    crate: Crate
    json: Json
    paths: list[str] = field(default_factory=list)
    feature: str | None = None

    @property
    def name(self) -> str:
        return str(self.json["name"])

    @property
    def facade(self) -> str:
        """The lowest public crate that exports it."""
        return self.paths[0].split("::")[0]

    @property
    def kind(self) -> str:
        return str(next(iter(self.json["inner"])))

    @property
    def inner(self) -> Json:
        return self.json["inner"][self.kind]

    @property
    def is_exhaustive(self) -> bool:
        has_hidden_variants = self.inner.get("has_stripped_variants", False)
        return "non_exhaustive" not in self.json["attrs"] and not has_hidden_variants

    @property
    def own_feature(self) -> str | None:
        """The feature named by this item's own `cfg` attribute."""
        found = search(r'CfgTrace.*?"feature", value: Some\("(\w+)', str(self.json["attrs"]))
        return found[1] if found else None


class Api:
    """The items of several crates, by the path at which each is defined. Only `names` are public."""

    def __init__(self, folder: Path, names: list[str]) -> None:
        files = sorted(folder.glob("*.json"))
        self.crates = [Crate(file.stem, json.loads(file.read_text())) for file in files]
        self.items: dict[Key, Item] = {}
        self.modules: list[tuple[str, str | None]] = []
        for crate in self.crates:
            if crate.json["format_version"] != FORMAT:
                raise SystemExit(f"expected rustdoc format {FORMAT}; use Rust 1.95")
            for number, summary in crate.json["paths"].items():
                if summary["crate_id"] == 0 and number in crate.json["index"]:
                    self.items[crate.key(number)] = crate.item(number)
        for crate in self.crates:
            if crate.name in names:
                self.walk(crate.item(crate.json["root"]), crate.name, None)
        for item in self.items.values():
            item.paths.sort(key=lambda path: (names.index(path.split("::")[0]), path))

    def find(self, crate: Crate, number: int) -> Item:
        """Follows a reference. Private modules have no entry in the table of paths."""
        is_listed = str(number) in crate.json["paths"]
        return self.items[crate.key(number)] if is_listed else crate.item(number)

    def children(self, module: Item) -> Iterator[tuple[str, Item, str | None]]:
        """Yields the name, the definition and the feature of everything that a module exports."""
        crate = module.crate
        for child in crate.items(module.inner["items"]):
            if child.kind != "use":
                yield child.name, self.find(crate, child.json["id"]), child.own_feature
            elif child.inner["is_glob"]:
                yield from self.children(self.find(crate, child.inner["id"]))
            else:
                yield child.inner["name"], self.find(crate, child.inner["id"]), child.own_feature

    def walk(self, module: Item, prefix: str, inherited: str | None) -> None:
        for name, item, own_feature in self.children(module):
            path, feature = f"{prefix}::{name}", inherited or own_feature
            if item.kind == "module":
                self.modules.append((path, feature))
                self.walk(item, path, feature)
            elif path not in item.paths:
                item.paths.append(path)
                item.feature = feature
