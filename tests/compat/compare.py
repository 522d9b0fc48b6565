"""Compares the public Rust API of two checkouts. `.ci/compat` documents both and runs this script.

Usage: compare.py RELEASE RELEASE_DOCS CURRENT_DOCS [CRATE...]

Each directory contains the rustdoc JSON of a workspace, and the output of `cargo metadata` in
`metadata.json`.

cargo-semver-checks reads one crate at a time and does not follow re-exports into other crates. It
reports an item that moved to another crate as removed, even if its released path still works. This
script therefore merges the rustdoc JSON of each workspace into one document, in which every crate
is a module, and passes the two documents to cargo-semver-checks.
"""

import itertools
import json
import re
import subprocess
import sys
import tempfile
from collections import defaultdict
from pathlib import Path
from typing import Any

Json = dict[str, Any]

# The rustdoc fields that contain item ids. `tuple` contains either the ids of fields or types.
ID_FIELDS = {"id", "parent", "items", "fields", "variants", "impls", "implementations", "tuple"}
# The exit code of cargo-semver-checks when it completed and a lint failed.
LINT_FAILED = 100
# The lints that may fail for a release, because `de60aa7` and `cc3977e` added fields and variants to
# its types. CHANGELOG.md lists them. The comparison with `cc3977e` allows no further additions.
ADDITIONS = {"constructible_struct_adds_field", "enum_variant_added"}
# `e39d0d8` reordered the variants of `v2::Fault`. They have fields, so no program can cast them to numbers.
REORDERING = {"enum_no_repr_variant_discriminant_changed"}
ALLOWED = {"72e3c52": ADDITIONS, "de60aa7": ADDITIONS, "71eee71": REORDERING}


def libraries(docs: str) -> dict[str, Json]:
    """Returns the packages that contain a published library, by the name of the library."""
    workspace = json.loads(Path(docs, "metadata.json").read_bytes())
    published = [package for package in workspace["packages"] if package["publish"] != []]
    return {target["name"]: package for package in published for target in package["targets"] if "lib" in target["kind"]}


def renumber(value: Any, ids: dict[int, int], field: str = "") -> Any:
    """Returns a copy of `value` in which every item id is replaced by its entry in `ids`."""
    if isinstance(value, dict):
        return {key: {} if key == "links" else renumber(inner, ids, key) for key, inner in value.items()}
    if isinstance(value, list):
        return [renumber(inner, ids, field) for inner in value]
    return ids[value] if isinstance(value, int) and field in ID_FIELDS else value


def merge(documents: dict[str, Json], exported: list[str]) -> Json:
    """Merges the documents of several crates. The root module contains the `exported` crates."""
    counter = itertools.count()
    new_ids: dict[str, dict[int, int]] = {crate: defaultdict(counter.__next__) for crate in documents}
    index: dict[int, Json] = {}
    paths: dict[int, Json] = {}

    def add(name: str | None, inner: Json) -> int:
        new = next(counter)
        unset = dict.fromkeys(["span", "docs", "deprecation"])
        index[new] = unset | {"id": new, "crate_id": 0, "name": name, "visibility": "public", "links": {}, "attrs": [], "inner": inner}
        return new

    # A document identifies an item of another crate by its kind and the path of its definition.
    definitions = {
        (summary["kind"], *summary["path"]): new_ids[crate][int(old)]
        for crate, document in documents.items()
        for old, summary in document["paths"].items()
        if summary["crate_id"] == 0
    }
    for crate, document in documents.items():
        ids = new_ids[crate]
        for old, summary in document["paths"].items():
            definition = (summary["kind"], *summary["path"])
            if summary["crate_id"] != 0 and definition in definitions:
                ids[int(old)] = definitions[definition]
            else:
                paths[ids[int(old)]] = summary
        for old, item in document["index"].items():
            # A document also contains copies of other crates' traits. The original takes precedence.
            if item["crate_id"] == 0 or ids[int(old)] not in index:
                index[ids[int(old)]] = renumber(item, ids)

    # These modules are unsupported. The tool would call a trait sealed if they also exported a type of its methods.
    internal = {key for key, item in index.items() if item["name"] == "internal" and "module" in item["inner"]}
    for item in index.values():
        if module := item["inner"].get("module"):
            module["items"] = [child for child in module["items"] if child not in internal]

    roots = {crate: new_ids[crate][document["root"]] for crate, document in documents.items()}
    for root in roots.values():
        module = index[root]["inner"]["module"]
        module["is_crate"] = False
        # cargo-semver-checks would move an exported macro to the merged root. A re-export stays in place.
        for position, child in enumerate(module["items"]):
            if "macro_export" in index[child]["attrs"]:
                name = index[child]["name"]
                module["items"][position] = add(None, {"use": {"source": name, "name": name, "id": child, "is_glob": False}})

    # With an empty name for the root, paths are printed as `::hearsay::plan`.
    children = [roots[crate] for crate in exported if crate in roots]
    root = add("", {"module": {"is_crate": True, "items": children, "is_stripped": False}})
    paths[root] = {"crate_id": 0, "path": [""], "kind": "module"}
    return next(iter(documents.values())) | {"root": root, "index": index, "paths": paths, "external_crates": {}}


def forget_deprecations(document: Json) -> None:
    """Prevents cargo-semver-checks from treating the hidden items of a deprecated module as supported.

    An item that was supported before it was hidden is still compared with the earlier releases.
    """
    for item in document["index"].values():
        item["deprecation"] = None


def broken_features(release: Json, current: Json) -> list[str]:
    """Compares the Cargo features of two versions of a package. Rustdoc JSON does not contain them."""
    old, new = release["features"], current["features"]
    missing = [f"has no feature `{feature}`" for feature in old if feature not in new]
    disabled = [
        f"has a feature `{feature}` that does not enable `{enabled}`"
        for feature in old
        for enabled in old[feature]
        if enabled in old and enabled not in new.get(feature, [])
    ]
    return [f"error: {release['name']} {problem}" for problem in missing + disabled]


def broken_items(release: Path, current: Path, allowed: set[str]) -> list[str]:
    """Runs cargo-semver-checks and returns the report of each failed lint that is not `allowed`."""
    # A minor release may add items but not break them. Without this option, the tool would derive the
    # kind of release from the version numbers, and skip every check after a step from 0.1 to 0.2.
    options = ["--color=never", "--release-type=minor", f"--baseline-rustdoc={release}", f"--current-rustdoc={current}"]
    result = subprocess.run(["cargo", "semver-checks", *options], capture_output=True, text=True, check=False)
    reports = list(re.finditer(r"^--- (failure|warning) (\w+):.*?(?=^--- |\Z)", result.stdout, re.MULTILINE | re.DOTALL))
    if result.returncode != (LINT_FAILED if any(report[1] == "failure" for report in reports) else 0):
        sys.exit(f"{result.stdout}{result.stderr}error: cargo-semver-checks did not complete the comparison")
    print(*(report[0] for report in reports if report[1] == "warning"), sep="", end="")
    return [report[0] for report in reports if report[1] == "failure" and report[2] not in allowed]


def main(commit: str, release_docs: str, current_docs: str, *names: str) -> None:
    release, current = libraries(release_docs), libraries(current_docs)
    released = {package["name"]: crate for crate, package in release.items()}
    for name in names:
        if name not in released:
            sys.exit(f"error: {commit} has no library `{name}`\nhelp: use one of {', '.join(sorted(released))}")
    selected = [released[name] for name in names or released]

    with tempfile.TemporaryDirectory() as directory:
        old, new = Path(directory, "release.json"), Path(directory, "current.json")
        for merged, docs, crates in [(old, release_docs, release), (new, current_docs, current)]:
            documents = {crate: json.loads(Path(docs, f"{crate}.json").read_bytes()) for crate in crates}
            document = merge(documents, selected)
            if merged == old:
                forget_deprecations(document)
            merged.write_text(json.dumps(document))
        problems = broken_items(old, new, ALLOWED.get(commit, set()))
    problems += [problem for crate in selected if crate in current for problem in broken_features(release[crate], current[crate])]

    if problems:
        print(*problems, sep="\n")
        advice = 'restore or re-export the items above; see "Change a released item" in docs/contributing.md'
        sys.exit(f"error: the public API is not compatible with {commit}\nhelp: {advice}")
    print(f"compatible with {commit}: {', '.join(names or sorted(released))}")


if __name__ == "__main__":
    main(*sys.argv[1:])
