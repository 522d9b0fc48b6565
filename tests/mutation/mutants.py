"""The mutants that `cargo-mutants` names for a package, and a copy of the tree that has a sample of them behind one switch.

A function that holds mutated code gets its body once for each mutant, and once as it was:
`if crate::mutant::is(17) { MUTATED } else { ORIGINAL }`. So one build serves all of them.
"""

import hashlib
import itertools
import json
import random
import re
import shutil
import subprocess
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Package:
    """A crate whose tests can be measured."""

    name: str
    sources: str
    # The directories of `sources` that are mutated. If there are none, the whole crate is mutated.
    directories: tuple[str, ...]
    # The arguments of `cargo test` that select each test program.
    test_targets: tuple[str, ...]
    has_campaigns: bool


MODELS = ("datatypes", "registers", "transactions", "search", "cluster", "durability")
CHECKER_TESTS = ("-p hearsay-models --lib", "-p hearsay-checkers-tests --test=all")
PACKAGES = {
    "core": Package("hearsay-core", "node/core/src", (), ("-p hearsay-core --lib",), has_campaigns=True),
    "checkers": Package("hearsay-models", "checkers/models/src", MODELS, CHECKER_TESTS, has_campaigns=False),
}

# The text of mutant.rs in the copy of the package.
SWITCH = """\
//! Which mutant is switched on, and which are reached.
use std::fs::{File, OpenOptions};
use std::io::Write;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};

static ON: LazyLock<usize> =
    LazyLock::new(|| std::env::var("MUTANT").ok().and_then(|text| text.parse().ok()).unwrap_or(usize::MAX));
static REACHED_FILE: LazyLock<Option<File>> = LazyLock::new(|| {
    let path = std::env::var_os("MUTANTS_REACHED")?;
    Some(OpenOptions::new().create(true).append(true).open(path).expect("the file of reached mutants"))
});
static REACHED: [AtomicBool; MUTANTS] = [const { AtomicBool::new(false) }; MUTANTS];

pub(crate) fn is(mutant: usize) -> bool {
    if let Some(mut file) = REACHED_FILE.as_ref()
        && !REACHED[mutant].swap(true, Ordering::Relaxed)
    {
        file.write_all(std::format!("{mutant}\\n").as_bytes()).expect("the file of reached mutants");
    }
    *ON == mutant
}
"""

TOKEN = re.compile(
    r"""//[^\n]* | /\*.*?\*/
      | b?r(?P<hashes>\#*)".*?"(?P=hashes) | b?"(?:\\.|[^"\\])*"
      | b?'(?:\\[^']+|[^\\'])' | '\w+
      | \|\| | \w+ | \S""",
    re.VERBOSE | re.DOTALL,
)


class SetupError(Exception):
    """The measurement can't begin; the text says what to do."""


@dataclass(frozen=True)
class Mutant:
    """One change of one function."""

    name: str
    file: str
    diff: str
    replacement: str
    # Offsets in the file: what is replaced, and the body of the function around it, braces included.
    span: tuple[int, int]
    body: tuple[int, int]


def offset(text: str, place: dict) -> int:
    """The offset of a line and a column, both counted from 1."""
    begins = 0
    for _ in range(place["line"] - 1):
        begins = text.index("\n", begins) + 1
    return begins + place["column"] - 1


def body_begins(text: str, begins: int) -> int:
    """The offset of the brace that opens the body of the function that begins there."""
    depth = 0
    for token in TOKEN.finditer(text, begins):
        if token[0] in "([":
            depth += 1
        elif token[0] in ")]":
            depth -= 1
        elif token[0] == "{" and depth == 0:
            return token.start()
    raise SetupError(f"a function without a body at {begins}")


def only_with_planted_bugs(text: str) -> list[tuple[int, int]]:
    """Parts of a file that never run unless a bug is planted: what is behind `planted!(..) &&`, and the block of `if planted!(..)`."""
    parts = []
    for planted in re.finditer(r"(?P<before>!|\bif\s+)?planted!\(", text):
        if planted["before"] == "!":
            continue
        depth, blocks, ends = 0, 0, len(text)
        for token in TOKEN.finditer(text, planted.end() - 1):
            if depth == 0 and token[0] in (";", ",", "||", ")", "]", "}"):
                ends = token.start()
                break
            if depth == 0 and token[0] == "{":
                if not planted["before"]:
                    ends = token.start()
                    break
                blocks += 1
            depth += (token[0] in ("(", "[", "{")) - (token[0] in (")", "]", "}"))
            if depth == 0 and token[0] == "}" and blocks:
                ends = token.end()
                break
        parts.append((planted.start(), ends))
    return parts


def left_out(mutant: dict, text: str, dead: list[tuple[int, int]]) -> str | None:
    """Why a mutant that was listed is none of the product's behaviour, or can't be behind a switch."""
    function = mutant["function"]
    if "planted" in mutant["file"]:
        return "planted bugs"
    if function is None:
        return "a constant"
    if function["function_name"].endswith("::fmt"):
        return "a text for people"
    if "impl " in (function["return_type"] or ""):
        return "returns `impl Trait`, which is one type"
    begins = offset(text, function["span"]["start"])
    if re.search(r"#\[cfg\([^\n]*\n\s*$", text[:begins]):
        return "not in every build"
    at = offset(text, mutant["span"]["start"])
    if any(first <= at < end for first, end in dead):
        return "only with a planted bug"
    return None


def digest(top: Path, package: Package, *inputs: object) -> str:
    """Returns a hash of the package's sources and of other inputs, for the name of a cache file."""
    sources = {str(path): path.read_text() for path in sorted((top / package.sources).rglob("*.rs"))}
    return hashlib.sha256(json.dumps([sources, inputs]).encode()).hexdigest()[:16]


def cached_listing(top: Path, cache: Path, package: Package) -> str:
    """Returns the JSON list of cargo-mutants, which takes about a minute to generate for a large package."""
    command = ["cargo", "mutants", "--list", "--json", "--diff", "--package", package.name]
    command += [f"--file={package.sources}/{directory}/**" for directory in package.directories]
    saved = cache / f"list-{digest(top, package, command)}.json"
    if saved.exists():
        return saved.read_text()

    listing = subprocess.run(command, cwd=top, capture_output=True, text=True, check=False)
    if "no such command" in listing.stderr:
        raise SetupError("cargo-mutants names the mutants: cargo install cargo-mutants --locked")
    if listing.returncode != 0:
        raise SetupError(f"{' '.join(command)}: {listing.stderr.strip()}")

    write_if_changed(saved, listing.stdout.encode())
    return listing.stdout


def listed(top: Path, cache: Path, package: Package) -> list[Mutant]:
    """Every mutant of the package that a switch can have, in the order of the code."""
    texts, dead, found = {}, {}, []
    for mutant in json.loads(cached_listing(top, cache, package)):
        file = mutant["file"]
        if file not in texts:
            texts[file] = (top / file).read_text()
            dead[file] = only_with_planted_bugs(texts[file])
        text = texts[file]
        if left_out(mutant, text, dead[file]):
            continue
        span, function = mutant["span"], mutant["function"]["span"]
        found.append(
            Mutant(
                name=mutant["name"].strip(),
                file=file,
                diff="\n".join(line for line in mutant["diff"].splitlines()[3:] if line.startswith(("-", "+"))),
                replacement=mutant["replacement"],
                span=(offset(text, span["start"]), offset(text, span["end"])),
                body=(body_begins(text, offset(text, function["start"])), offset(text, function["end"])),
            )
        )
    return found


def drawn(mutants: list[Mutant], seed: int) -> list[Mutant]:
    """All of them in the order of that seed: the sample is what comes first."""
    order = list(mutants)
    random.Random(seed).shuffle(order)
    return order


def write_if_changed(path: Path, content: bytes) -> None:
    """Leaves the time of an equal file as it is, so that cargo builds only what differs."""
    if not path.exists() or path.read_bytes() != content:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)


def copy_tree(top: Path, copy: Path, package: Package) -> None:
    """Copies the files of the working tree that git knows or would take, but for the package's sources."""
    command = ["git", "ls-files", "--cached", "--others", "--exclude-standard", "-z"]
    names = subprocess.run(command, cwd=top, capture_output=True, text=True, check=True).stdout.split("\0")
    wanted = {name for name in names if name and (top / name).is_file()} | {f"{package.sources}/mutant.rs"}
    for name in wanted:
        if not (name.startswith(f"{package.sources}/") and name.endswith(".rs")):
            write_if_changed(copy / name, (top / name).read_bytes())
            shutil.copymode(top / name, copy / name)
    for path in [path for path in copy.rglob("*") if path.is_file()]:
        if path.relative_to(copy).as_posix() not in wanted:
            path.unlink()


@dataclass(frozen=True)
class Place:
    """Where a part of the copy came to be, in bytes, and which mutants are to blame for an error there."""

    file: str
    begins: int
    ends: int
    mutants: tuple[Mutant, ...]


def plant(top: Path, copy: Path, package: Package, sample: list[Mutant]) -> list[Place]:
    """Writes the package's sources with the sample behind the switch; returns the mutated bodies, then whole functions."""
    by_file = defaultdict(lambda: defaultdict(list))
    for number, mutant in enumerate(sample):
        by_file[mutant.file][mutant.body].append((number, mutant))
    bodies, functions = [], []
    for path in sorted((top / package.sources).rglob("*.rs")):
        file = path.relative_to(top).as_posix()
        text, written, done = path.read_text(), b"", 0
        for body, mutants in sorted(by_file[file].items()):
            begins, ends = body
            written += text[done:begins].encode() + b"{ "
            function_begins = len(written)
            for number, mutant in mutants:
                first, end = mutant.span
                written += f"if crate::mutant::is({number}) ".encode()
                mutated = (text[begins:first] + mutant.replacement + text[end:ends]).encode()
                bodies.append(Place(file, len(written), len(written) + len(mutated), (mutant,)))
                written += mutated + b" else "
            written += text[begins:ends].encode() + b" }"
            functions.append(Place(file, function_begins, len(written), tuple(mutant for _, mutant in mutants)))
            done = ends
        written += text[done:].encode()
        if path.name == "lib.rs" and path.parent == top / package.sources:
            written = with_switch(written.decode()).encode()
        write_if_changed(copy / file, written)
    switch = SWITCH.replace("; MUTANTS]", f"; {len(sample)}]")
    write_if_changed(copy / package.sources / "mutant.rs", switch.encode())
    return bodies + functions


def with_switch(root: str) -> str:
    """The root of the crate with the standard library, the switch, and no lints that refuse mutated code."""
    if "#![no_std]" not in root:
        return f"#![allow(warnings, arithmetic_overflow, unconditional_panic)]\n{root}\nmod mutant;\n"

    std = "#[cfg(test)]\nextern crate std;"
    if std not in root:
        raise SetupError(f"lib.rs has changed: the copy needs the standard library in place of `{std}`")
    root = root.replace(std, "#[macro_use]\nextern crate std;\nmod mutant;")
    return root.replace("#![no_std]", "#![no_std]\n#![allow(warnings, arithmetic_overflow, unconditional_panic)]")


def switchable(order: list[Mutant], count: int) -> list[Mutant]:
    """The first so many, without those whose function is inside the function of another."""
    sample = []
    for mutant in order:
        first, end = mutant.body
        others = [other.body for other in sample if other.file == mutant.file and other.body != mutant.body]
        if all(end <= begins or ends <= first for begins, ends in others):
            sample.append(mutant)
        if len(sample) == count:
            break
    return sample


def blamed(message: dict, places: list[Place]) -> tuple[Mutant, ...]:
    """The mutants that a compiler's error speaks of; none: it is not theirs."""
    for span in sorted(message["spans"], key=lambda span: not span["is_primary"]):
        for place in places:
            if span["file_name"] == place.file and place.begins <= span["byte_start"] < place.ends:
                return place.mutants
    return ()


def sample_that_compiles(top: Path, copy: Path, package: Package, order: list[Mutant], count: int, cargo, say) -> list[Mutant]:
    """Plants the first so many mutants of the order that compile; says which ones don't."""
    copy_tree(top, copy, package)

    # Checking the same draw again would rewrite the sources, so a new test would rebuild the whole package.
    saved = copy.parent / f"sample-{digest(top, package, [mutant.name for mutant in order], count)}.json"
    if saved.exists():
        names = set(json.loads(saved.read_text()))
        sample = [mutant for mutant in order if mutant.name in names]
        plant(top, copy, package, sample)
        return sample

    order = list(order)
    # Some of the first draw won't compile: with a few more the next check is of mutants that were checked already.
    for spare in itertools.chain([count // 4], itertools.repeat(0)):
        sample = switchable(order, count + spare)
        places = plant(top, copy, package, sample)
        errors = [line["message"] for line in cargo("check", "--package", package.name) if is_error(line)]
        if not errors and not spare:
            saved.write_text(json.dumps([mutant.name for mutant in sample]))
            return sample
        refused = {mutant for message in errors for mutant in blamed(message, places)}
        if errors and not refused:
            raise SetupError("the copy does not compile:\n" + "\n".join(error["rendered"] for error in errors[:5]))
        for mutant in order[:]:
            if mutant in refused:
                say(f"does not compile, another is drawn: {mutant.name}")
                order.remove(mutant)


def is_error(line: dict) -> bool:
    """Whether cargo's line is an error with a place; the summary at the end has none."""
    return line["reason"] == "compiler-message" and line["message"]["level"] == "error" and bool(line["message"]["spans"])
