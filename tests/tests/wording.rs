//! Checks that the manual, the shipped YAML files, the program's messages and its comments use
//! standard terms.
//!
//! Only phrases that are never right in this project are listed. Identifiers, Markdown code spans and YAML keys are
//! exempt, because some released names contain these words.

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use pulldown_cmark::{Event, Parser};

use crate::conventions::{files, read, relative, top};

/// The forms of each phrase to avoid, and the standard term to use instead.
const NONSTANDARD: &[(&[&str], &str)] = &[
    (&["mend", "mends", "mended", "mending"], "fix, or `help:` in a diagnostic"),
    (&["bite", "bites", "bitten", "never bit", "nothing bit", "fault bit"], "take effect"),
    (&["to the bit", "to the letter"], "exactly"),
    (&["whole again"], "recovered"),
    (&["in force"], "active"),
    (&["under way", "in work"], "in flight, or in progress"),
    (&["stand-in", "stand-ins", "stand in for", "stands in for"], "fallback replica"),
    (&["keeper", "keepers"], "hint holder"),
    (&["processor time"], "CPU time"),
    (&["held for dead", "hold for dead", "holds for dead", "taken for dead"], "suspected, or marked down"),
    (&["put off", "puts off"], "skew, or delay"),
    (&["carry out", "carries out", "carried out", "carrying out"], "execute"),
    (&["ended by itself", "ends by itself", "ended by themselves"], "exit unexpectedly"),
    (&["patience"], "timeout, or retry delay"),
    (&["in vain"], "redundant"),
    (&["parted"], "partitioned"),
    (&["both worlds"], "real and simulated environments"),
    (&["rules of the house"], "repository conventions"),
];

/// This file lists the released wording of messages, which the hashes of simulated runs depend on.
const RELEASED_WORDING: &str = "harness/sim/src/observe/hashed_wording.rs";

/// Phrases that these files need for compatibility with earlier releases.
const EXEMPT: &[(&str, &str)] = &[
    // The hashes of simulated runs cover this client error.
    ("node/core/src/coordination/admission.rs", "in work"),
    // Names of findings in JSON output and stored results. Reports show other labels.
    ("harness/report/src/batch/labels.rs", "never bit"),
    ("harness/report/src/batch/labels.rs", "whole again"),
    ("harness/report/src/batch/tally.rs", "never bit"),
    ("harness/report/src/batch/tally.rs", "whole again"),
    ("harness/batch/src/seeds/findings.rs", "never bit"),
    ("harness/batch/src/seeds/findings.rs", "whole again"),
    // The shrinker parses this message in stored runs.
    ("harness/analysis/src/shrink/anomaly.rs", "ended by itself"),
];

/// A piece of text and the line on which it starts.
type Passage = (usize, String);

/// Returns the nonstandard phrases in `text`, each with its replacement.
fn nonstandard_phrases(text: &str) -> Vec<(&'static str, &'static str)> {
    // Odd-numbered pieces are inside backticks.
    let prose = text.split('`').step_by(2).collect::<Vec<_>>().join(" ` ").to_lowercase();
    // Braces and slashes belong to the word, so that `{mend}` and paths do not match.
    let words = prose.split(|letter: char| !letter.is_alphanumeric() && !"-_{}/`".contains(letter));
    let words = format!(" {} ", words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" "));
    let all = NONSTANDARD.iter().flat_map(|(phrases, standard)| phrases.iter().map(move |phrase| (*phrase, *standard)));
    all.filter(|(phrase, _)| words.contains(&format!(" {phrase} "))).collect()
}

/// Returns the paragraphs, headings, list items and code blocks of a Markdown page, without code spans and URLs.
fn markdown_passages(page: &str) -> Vec<Passage> {
    let mut passages: Vec<Passage> = Vec::new();
    let mut continues = false;
    for (event, range) in Parser::new(page).into_offset_iter() {
        let text = match &event {
            Event::Text(text) => Some(text.as_ref()),
            Event::SoftBreak => Some(" "),
            _ => None,
        };
        match (text, passages.last_mut()) {
            (Some(text), Some((_, passage))) if continues => passage.push_str(text),
            (Some(text), _) => passages.push((page[..range.start].matches('\n').count() + 1, text.to_owned())),
            (None, _) => {}
        }
        continues = text.is_some();
    }
    passages
}

/// Returns the comments and the `about` lines of a YAML file, except comments that show a command.
fn yaml_passages(file: &str) -> Vec<Passage> {
    let prose = |line: &str| Some(line.strip_prefix("about:").or(line.split_once("# ").map(|cut| cut.1))?.to_owned());
    let passages = (1..).zip(file.lines()).filter_map(|(number, line)| Some((number, prose(line)?)));
    passages.filter(|(_, text)| !text.trim_start().starts_with("hearsay ")).collect()
}

/// Returns the string literals that contain a space, except those in attributes for docs or tests and in test items.
fn rust_passages(tokens: TokenStream) -> Vec<Passage> {
    let mut passages = Vec::new();
    let mut tokens = tokens.into_iter();
    while let Some(token) = tokens.next() {
        match token {
            TokenTree::Group(group) => {
                let is_bracketed = group.delimiter() == Delimiter::Bracket;
                let content = if is_bracketed { group.stream().to_string().replace(' ', "") } else { String::new() };
                if content == "cfg(test)" {
                    // The item ends with a semicolon or with a block.
                    tokens.find(|token| match token {
                        TokenTree::Punct(punctuation) => punctuation.as_char() == ';',
                        TokenTree::Group(group) => group.delimiter() == Delimiter::Brace,
                        _ => false,
                    });
                } else if !content.starts_with("doc=") {
                    passages.extend(rust_passages(group.stream()));
                }
            }
            TokenTree::Literal(literal) => {
                let text = literal.to_string();
                if text.contains(' ') {
                    passages.push((literal.span().start().line, text.replace("\\n", " ")));
                }
            }
            _ => {}
        }
    }
    passages
}

fn rust_source_passages(source: &str) -> Vec<Passage> {
    rust_passages(source.parse().expect("the file consists of Rust tokens"))
}

/// Returns the comments that occupy entire lines. Consecutive lines form one passage.
fn comment_passages(source: &str) -> Vec<Passage> {
    let mut passages: Vec<Passage> = Vec::new();
    let mut continues = false;
    for (number, line) in (1..).zip(source.lines()) {
        let comment = line.trim_start().strip_prefix("//").map(|text| text.trim_start_matches(['/', '!']));
        match (comment, passages.last_mut()) {
            (Some(text), Some((_, passage))) if continues => passage.push_str(text),
            (Some(text), _) => passages.push((number, text.to_owned())),
            (None, _) => {}
        }
        continues = comment.is_some();
    }
    passages
}

/// Fails with every nonstandard phrase in the files that have this ending.
fn assert_standard_terms(ending: &str, passages: fn(&str) -> Vec<Passage>) {
    let (mut found, mut checked) = (Vec::new(), 0);
    for path in files(&top(), ending) {
        let name = relative(&path);
        let is_test = name.split('/').any(|part| part == "tests" || part.ends_with("tests.rs"));
        if (is_test && ending != ".md") || name == RELEASED_WORDING {
            continue;
        }
        for (line, text) in passages(&read(&path)) {
            checked += 1;
            let describe = |(phrase, standard)| format!("{name}:{line}: replace \"{phrase}\" with: {standard}");
            let phrases = nonstandard_phrases(&text).into_iter();
            found.extend(phrases.filter(|(phrase, _)| !EXEMPT.contains(&(&name, phrase))).map(describe));
        }
    }
    assert!(checked > 0, "found no text in any {ending} file");
    assert!(found.is_empty(), "{} nonstandard phrases:\n{}", found.len(), found.join("\n"));
}

#[test]
fn markdown_pages_use_standard_terms() {
    assert_standard_terms(".md", markdown_passages);
}

#[test]
fn shipped_yaml_files_use_standard_terms() {
    assert_standard_terms(".yaml", yaml_passages);
    assert_standard_terms(".yml", yaml_passages);
}

#[test]
fn string_literals_use_standard_terms() {
    assert_standard_terms(".rs", rust_source_passages);
}

#[test]
fn comments_use_standard_terms() {
    assert_standard_terms(".rs", comment_passages);
}

#[test]
fn prose_is_checked_and_names_are_not() {
    let found = |passages: Vec<Passage>| -> Vec<(usize, &str)> {
        let phrases = |(line, text): &Passage| {
            nonstandard_phrases(text).into_iter().map(|found| (*line, found.0)).collect::<Vec<_>>()
        };
        passages.iter().flat_map(phrases).collect()
    };
    let page = "We recommend `mend` and [this](stand-in).\n\nThe fault is In\nforce.\n";
    assert_eq!(found(markdown_passages(page)), [(3, "in force")]);
    let yaml = "campaign: stand-ins\nabout: reads from a stand-in\nrepair_patience: 1s  # while under way\n";
    assert_eq!(found(yaml_passages(yaml)), [(2, "stand-in"), (3, "under way")]);
    let source = r#"/// A doc comment is in force.
        #[cfg(test)]
        mod tests { const SKIPPED: &str = "in force"; }
        #[error("failed\nmend: retry")]
        struct Error;
        fn print() { println!("{mend} in `in force`"); println!("used processor \
            time"); }"#;
    assert_eq!(found(rust_source_passages(source)), [(4, "mend"), (6, "processor time")]);
}
