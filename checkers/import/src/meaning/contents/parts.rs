//! Finds the data inside the texts and lists of ignored fields, as in `/kv/a?prev=v17` or `got v17`.
//!
//! The *label* of a word is the word before it. If most words with one label are values that were written to the
//! key of their operation, those words form a column of their own.

use std::collections::BTreeMap;

use super::log::{Entry, Log};
use crate::fields::numbers;
use crate::fields::row::Field;
use crate::schema::columns::Column;
use hearsay_history::recording::datum::Datum;

/// The number of words of a cell that are examined.
const WORDS_MAX: usize = 32;
/// The number of columns that one field can yield.
const LABELS_MAX: usize = 8;
/// The label of the first word of a text, and of the items of a list.
const NO_LABEL: &str = "item";

/// The words with one label.
#[derive(Default)]
struct Words {
    count: usize,
    /// The rows and the words that are written values, other than the value of their own operation.
    others: Vec<(u32, Datum)>,
    /// The number of words that are the value of their own operation.
    own: usize,
}

/// Returns the columns inside `column`.
pub(super) fn find(log: &Log<'_, '_>, column: &Column) -> Vec<Column> {
    let mut by_label: BTreeMap<&str, Words> = BTreeMap::new();
    // Most fields contain no written value, and their distinct values show that quickly.
    for (label, word) in column.values.values().iter().flat_map(labeled_words) {
        if by_label.len() < LABELS_MAX && log.has_written(&word) {
            by_label.entry(label).or_default();
        }
    }
    if by_label.is_empty() {
        return Vec::new();
    }

    for (row, number) in &column.cells {
        let Some(entry) = log.entry_of_row(*row) else { continue };
        for (label, word) in labeled_words(column.values.datum(*number)) {
            let Some(words) = by_label.get_mut(&label) else { continue };
            words.count += 1;
            if !could_be_data(entry, &word) {
                continue;
            }
            if word == *entry.value {
                words.own += 1;
            } else if log.writer(entry.key, &word).is_some() {
                words.others.push((*row, word));
            }
        }
    }

    let is_data = |words: &Words| !words.others.is_empty() && (words.own + words.others.len()) * 4 > words.count * 3;
    let to_column = |(label, words): (&str, Words)| {
        Column::from_cells(Field::new(&format!("{}.{label}", column.field.name), label, None), &words.others)
    };
    by_label.into_iter().filter(|(_, words)| is_data(words)).map(to_column).collect()
}

/// A small number next to a read could be any count.
fn could_be_data(entry: &Entry<'_, '_>, word: &Datum) -> bool {
    word.as_int().is_none_or(|number| !entry.is_read || number > 999)
}

/// Returns the words of a cell that contain a digit, with their labels. A cell of one word has none.
fn labeled_words(value: &Datum) -> Vec<(&str, Datum)> {
    if let Some(items) = value.items() {
        let labeled = items.iter().take(WORDS_MAX).flat_map(|item| match labeled_words(item) {
            words if words.is_empty() && item.as_name().is_none_or(has_digit) => vec![(NO_LABEL, item.clone())],
            words => words,
        });
        return labeled.collect();
    }

    let is_separator = |letter: char| !letter.is_alphanumeric() && !matches!(letter, '-' | '_' | '.');
    let Some(text) = value.as_name().filter(|text| text.contains(is_separator)) else { return Vec::new() };
    let words = text.split(is_separator).map(|word| word.trim_end_matches('.')).filter(|word| !word.is_empty());
    let labels = std::iter::once(NO_LABEL).chain(words.clone());
    let to_datum = |word: &str| {
        let mut datum = Datum::text(word);
        numbers::unquote(&mut datum);
        datum
    };
    let labeled = labels.zip(words).take(WORDS_MAX).filter(|(_, word)| has_digit(word));
    labeled.map(|(label, word)| (if has_digit(label) { NO_LABEL } else { label }, to_datum(word))).collect()
}

fn has_digit(text: &str) -> bool {
    text.contains(|letter: char| letter.is_ascii_digit())
}
