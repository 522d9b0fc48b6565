//! Compares the values and the errors with those of the parser's own entry point.

use std::collections::BTreeMap;
use std::num::NonZeroU8;

use serde::Deserialize;

#[derive(Debug, Deserialize, PartialEq)]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
enum Sample {
    Unit,
    Pair(i8, Name),
    Fields { count: NonZeroU8, share: Option<f32> },
    List(Vec<Sample>),
    Map(BTreeMap<u16, bool>),
    Either(Either),
}

#[derive(Debug, Deserialize, PartialEq)]
struct Name(String);

#[derive(Debug, Deserialize, PartialEq)]
#[serde(untagged)]
enum Either {
    Number(u64),
    Names(Vec<Name>),
}

const DOCUMENT: &str = "
list:
  - unit
  - &first { pair: [ -1 , 007 ] }
  - fields: { count: 3 , share: 0.1 }
  - map: { 1: true , 2: false }
  - either: [ a , b ]
  - *first
";

#[test]
fn every_replacement_of_a_word_gives_the_same_value_or_error() {
    assert!(super::deserialize::<Sample>(DOCUMENT, serde_yaml::Options::default()).is_ok());

    let replacements =
        ["", "~", "0", "-300", "1.5", "other", "other:", "count:", "[]", "{}", "{} #", "*first", "\n---\n"];
    for word in DOCUMENT.split_whitespace() {
        for replacement in replacements {
            let text = DOCUMENT.replace(word, replacement);
            let describe = |error: serde_yaml::Error| error.to_string();
            let erased = super::deserialize::<Sample>(&text, serde_yaml::Options::default());
            assert_eq!(erased.map_err(describe), serde_yaml::from_str(&text).map_err(describe), "{text}");
        }
    }
}
