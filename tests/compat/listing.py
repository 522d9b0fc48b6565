"""Prints the supported Rust API of a workspace with full signatures. `.ci/api` runs this script.

Usage: listing.py DOCS LISTER

The `public-api` library (LISTER) prints the signatures. It reads one crate, repeats an item at each
of its paths, and names a type after the file that defines it. This script gives it one document for
the whole workspace, in which each item has one path and its other paths are `pub use` lines. The
listing therefore stays the same when code moves inside a crate.
"""

import gc
import itertools
import json
import subprocess
import sys
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from compare import Json, libraries, merge

ItemPath = tuple[str, ...]

# Items of the same name conflict only within one namespace. All other kinds are types.
NAMESPACES = {"function": "value", "constant": "value", "static": "value", "macro": "macro"}
# Stable Rust cannot name these traits.
UNSTABLE_TRAITS = {"Freeze", "UnsafeUnpin", "StructuralPartialEq", "TrivialClone"}
# The module in which the listing shows types that occur in a signature but have no public path.
UNNAMED = "_"
# The standard library defines these items outside `std`, and re-exports them. The listing uses the paths on the right.
STANDARD_PATHS = {
    "alloc::io::buf_read::BufRead": "std::io::BufRead",
    "alloc::io::read::Read": "std::io::Read",
    "core::io::error::": "std::io::error::",
    "core::io::write::Write": "std::io::Write",
}


def kind_of(item: Json) -> str:
    return str(next(iter(item["inner"])))


def is_offered(item: Json) -> bool:
    return item["visibility"] in ("public", "default") and "doc(hidden)" not in str(item["attrs"])


def mentioned_ids(value: Any) -> Iterator[int]:
    """Yields the id of every type and trait in a signature."""
    if isinstance(value, dict):
        if "path" in value and "id" in value:
            yield value["id"]
        value = list(value.values())
    if isinstance(value, list):
        for inner in value:
            yield from mentioned_ids(inner)


class Api:
    """Reduces the merged document of a workspace to the items that programs may use."""

    def __init__(self, document: Json) -> None:
        self.document = document
        self.index: dict[int, Json] = document["index"]
        self.unused_ids = itertools.count(2**31)
        self.paths: dict[int, list[ItemPath]] = defaultdict(list)

    def is_ours(self, item_id: int | None) -> bool:
        return item_id in self.index and self.index[item_id]["crate_id"] == 0

    def crate_of(self, item_id: int) -> str:
        return str(self.document["paths"].get(item_id, {"path": [""]})["path"][0])

    def exports(self, module: int) -> dict[tuple[str, str], int]:
        """Returns the items of a module by name and namespace. A named item shadows a glob import."""
        named: dict[tuple[str, str], int] = {}
        globbed: dict[tuple[str, str], int] = {}
        for child in self.index[module]["inner"]["module"]["items"]:
            item = self.index[child]
            use = item["inner"].get("use")
            target = self.index[use["id"]] if use and self.is_ours(use["id"]) else item
            if not is_offered(item):
                continue
            if use and use["is_glob"] and kind_of(target) == "module":
                globbed |= self.exports(target["id"])
            elif is_offered(target):
                named[(use or item)["name"], NAMESPACES.get(kind_of(target), "type")] = target["id"]
        return globbed | named

    def find_paths(self, module: int, prefix: ItemPath) -> None:
        for (name, _), child in self.exports(module).items():
            self.paths[child].append((*prefix, name))
            if kind_of(self.index[child]) == "module":
                self.find_paths(child, (*prefix, name))

    def main_path(self, item_id: int) -> ItemPath:
        """Prefers the item's own crate, then its own name, then the shortest path."""
        name = self.index[item_id]["name"]
        return min(self.paths[item_id], key=lambda path: (path[0] != self.crate_of(item_id), path[-1] != name, len(path), path))

    def offered(self, ids: list[int]) -> list[int]:
        return [item_id for item_id in ids if item_id in self.index and is_offered(self.index[item_id])]

    def trim_members(self, item: Json) -> list[int]:
        """Removes the members that no program depends on, and returns the others."""
        kind = kind_of(item)
        inner = item["inner"][kind]
        if kind in ("struct", "variant") and isinstance(inner["kind"], dict):
            shape = next(iter(inner["kind"].values()))
            fields = shape if isinstance(shape, list) else shape["fields"]
            members = self.offered(fields)
            # A private field has the same effect on programs as this attribute.
            if members != fields and "non_exhaustive" not in item["attrs"]:
                item["attrs"].append("non_exhaustive")
            fields[:] = [field if field in members else None for field in fields] if fields is shape else members
        elif kind == "enum":
            # A hidden variant would still break an exhaustive match.
            members = self.offered(inner["variants"]) if "non_exhaustive" in item["attrs"] else inner["variants"]
            inner["variants"] = members
        elif kind == "trait":
            members = [member for member in inner["items"] if self.mark_required(member) or is_offered(self.index[member])]
            inner["items"] = members
        elif kind == "impl":
            members = self.offered(inner["items"])
            inner["items"] = members
        else:
            members = []

        impls = self.offered(inner["impls"]) if kind in ("struct", "enum") else []
        return members + [impl for impl in impls if not self.index[impl]["inner"]["impl"]["trait"]]

    def mark_required(self, member: int) -> bool:
        """Marks a trait item that every implementation must define, and returns whether it is one."""
        item = self.index[member]
        inner = item["inner"][kind_of(item)]
        is_required = not (inner.get("has_body") or inner.get("value"))
        if is_required:
            item["name"] += " /* required */"
        return is_required

    def trim_items(self) -> None:
        pending = list(self.paths)
        seen: set[int] = set()
        while pending:
            item = self.index[pending.pop()]
            if item["id"] in seen:
                continue
            seen.add(item["id"])
            pending += self.trim_members(item)
            for mentioned in mentioned_ids(item["inner"]):
                if self.is_ours(mentioned) and mentioned not in self.paths:
                    self.paths[mentioned].append((self.crate_of(mentioned), UNNAMED, self.index[mentioned]["name"]))
                    pending.append(mentioned)

    def trim_impl(self, impl: Json) -> bool:
        """Removes the items that the trait determines, and returns whether to list the implementation."""
        trait = impl["trait"]
        if not trait:
            return bool(impl["items"])
        if trait["path"].split("::")[-1] in UNSTABLE_TRAITS:
            return False
        impl["items"] = [member for member in impl["items"] if kind_of(self.index[member]) == "assoc_type"]
        return all(mentioned in self.paths for mentioned in mentioned_ids(impl) if self.is_ours(mentioned))

    def trim_impls(self) -> None:
        for item in (self.index[item_id] for item_id in self.paths):
            if key := {"struct": "impls", "enum": "impls", "trait": "implementations"}.get(kind_of(item)):
                inner = item["inner"][kind_of(item)]
                inner[key] = [impl for impl in self.offered(inner[key]) if self.trim_impl(self.index[impl]["inner"]["impl"])]

    def export(self, name: str, target: int | None) -> int:
        new = next(self.unused_ids)
        use = {"source": name, "name": name, "id": target, "is_glob": False}
        self.index[new] = self.index[self.document["root"]] | {"id": new, "name": None, "inner": {"use": use}}
        return new

    def flatten(self) -> Json:
        """Returns a document whose root module exports every item under its complete path."""
        root = self.document["root"]
        self.find_paths(root, ())
        self.trim_items()
        self.trim_impls()

        modules = [item_id for item_id in self.paths if kind_of(self.index[item_id]) == "module"]
        module_paths = {self.main_path(module) for module in modules}
        exports = []
        for item_id, paths in self.paths.items():
            main_path = self.main_path(item_id)
            exports.append(self.export("::".join(main_path), item_id))
            # The alias of a module stands for the aliases of its items.
            aliases = [path for path in paths if path != main_path and path[:-1] in module_paths]
            exports += [self.export(f"{'::'.join(path)} = {'::'.join(main_path)}", None) for path in aliases]
        for module in modules:
            self.index[module]["inner"]["module"]["items"] = []
        self.index[root]["inner"]["module"]["items"] = exports

        # Without the copies of other crates' traits, the listing omits their provided methods.
        index = {item_id: item for item_id, item in self.index.items() if self.is_ours(item_id)}
        names = {item_id: self.document["paths"][item_id] for item_id in mentioned_ids(index) if item_id in self.document["paths"]}
        return self.document | {"index": index, "paths": names}


def is_implied(item: Json) -> bool:
    """Most types have all blanket implementations and auto traits, so only the exceptions are listed."""
    impl = item["inner"].get("impl")
    return bool(impl and (impl["blanket_impl"] or (impl["is_synthetic"] and not impl["is_negative"])))


def load(path: Path) -> Json:
    document: Json = json.loads(path.read_bytes())
    return document | {"index": {item_id: item for item_id, item in document["index"].items() if not is_implied(item)}}


def main(docs: str, lister: str) -> None:
    # The documents consist of millions of objects without cycles.
    gc.disable()
    crates = libraries(docs)
    documents = {crate: load(Path(docs, f"{crate}.json")) for crate in crates}
    document = Api(merge(documents, sorted(crates))).flatten()

    with tempfile.NamedTemporaryFile("w") as file:
        file.write(json.dumps(document))
        file.flush()
        listing = subprocess.run([lister, file.name], stdout=subprocess.PIPE, text=True, check=True).stdout
    for defined, listed in STANDARD_PATHS.items():
        listing = listing.replace(defined, listed)
    # The root module has an empty name, which puts `::` in front of each crate.
    lines = {line.replace("::hearsay", "hearsay") for line in listing.splitlines() if "hearsay" in line}
    print(*sorted(lines), sep="\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
