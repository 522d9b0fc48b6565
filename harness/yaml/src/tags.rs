//! Refuses the YAML tags that the parser would drop. In `check: ! grep x`, the `!` is a tag and not a part of the value.

use serde_yaml::granit_parser::Parser;

use crate::mistakes::{Mistake, Place};

/// Checks that a document has no tags other than those of the core schema, such as `!!str`.
///
/// # Errors
/// Returns the position of the first other tag. A syntax error is left to the parser.
pub fn refuse_tags(text: &str) -> Result<(), Mistake> {
    if !text.contains('!') {
        return Ok(());
    }
    for (event, span) in Parser::new_from_str(text).map_while(Result::ok) {
        if let Some(tag) = event.tag()
            && !tag.is_yaml_core_schema()
        {
            let start = span.tag_start().unwrap_or(span.start);
            let place = Place { line: start.line() as u64, column: start.col() as u64 + 1 };
            // The message omits the tag, which may be a password.
            let mistake = Mistake::new(place, "YAML takes a leading `!` for a tag, and would drop it from the value");
            return Err(mistake.help("put the entire value in quotes"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_tags_of_the_core_schema_are_allowed() {
        for (text, column) in
            [("a: ! grep x", 4), ("a: [test, !, x]", 11), ("a: !b {c: 1}", 4), ("a: !!set {}", 4), ("!a b: 1", 1)]
        {
            assert_eq!(refuse_tags(&format!("# !\n{text}")).unwrap_err().place, Place { line: 2, column }, "{text}");
        }
        for text in ["a: '! grep x'", "a: test ! -f x", "a: !!str 1", "a: |\n  ! grep x"] {
            assert!(refuse_tags(text).is_ok(), "{text}");
        }
    }
}
