//! Finds the workload and the consistency models of a stored test.
//!
//! `jepsen.log` starts with the command line and the test map. The map contains printed Java objects
//! and abbreviations, so it is not valid EDN. Its own keys are found by their indentation.

use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::names::Names;
use hearsay_import::syntax::edn::Cursor;
use hearsay_models::selection::promised::{TestSettings, promise_of};
use hearsay_models::transactions::level::Level;

/// Reads the settings from the start of `jepsen.log`, which may be empty, and otherwise from the
/// names of the test's directories, innermost first.
pub fn read_settings(directory_names: &[&str], log: &str) -> TestSettings {
    let setting = |key: &str| map_entry(log, key).or_else(|| option(log, &format!("--{key}")));

    let logged = setting("workload").or_else(|| option(log, "-w")).and_then(|names| names.into_iter().next());
    let named = || directory_names.iter().find(|name| promise_of(name).is_some()).map(|&name| name.to_owned());

    let consistency_models = setting("expected-consistency-model")
        .or_else(|| setting("consistency-models"))
        .or_else(|| directory_names.iter().find_map(|name| level_in_name(name)));
    TestSettings { workload: logged.or_else(named), consistency_models: consistency_models.unwrap_or_default() }
}

/// Returns the names in the value of a top-level key of the test map.
fn map_entry(log: &str, key: &str) -> Option<Vec<String>> {
    let (_, map) = log.split_once("Running test:")?;
    let marker = format!(":{key}");
    let value = map.match_indices(&marker).find_map(|(at, _)| {
        let before = &map[..at];
        let value = &map[at + marker.len()..];
        let is_top_level = ["\n ", "\n{", "\n {"].iter().any(|indentation| before.ends_with(indentation));
        (is_top_level && value.starts_with(char::is_whitespace)).then_some(value)
    })?;

    let value = Cursor::new(value.trim_start().as_bytes(), true).datum(&mut Names::default(), 0).ok()?;
    let items = value.items().unwrap_or(std::slice::from_ref(&value));
    let names: Vec<String> = items.iter().filter_map(Datum::as_name).map(str::to_owned).collect();
    (!names.is_empty()).then_some(names)
}

/// Returns the comma-separated names after the last occurrence of a flag in the command line.
fn option(log: &str, flag: &str) -> Option<Vec<String>> {
    let command = log.split_once("Command line:")?.1.trim_start().lines().next()?;
    // The words after `--` belong to the node.
    let words = command.split_whitespace().take_while(|word| *word != "--");
    let words: Vec<&str> = words.flat_map(|word| word.splitn(2, '=')).collect();

    let value = words.windows(2).rfind(|pair| pair[0] == flag)?[1];
    Some(value.trim_matches(['"', '\'']).split(',').map(str::to_owned).collect())
}

/// Returns the isolation level in a name such as `append snapshot-isolation`, if there is only one.
fn level_in_name(name: &str) -> Option<Vec<String>> {
    let is_level = |word: &&str| Level::ALL.iter().any(|level| level.name() == *word);
    let levels: Vec<String> = name.split([' ', '(', ')', ':']).filter(is_level).map(str::to_owned).collect();
    (levels.len() == 1).then_some(levels)
}
