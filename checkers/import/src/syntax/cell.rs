//! Converts the text of a table cell to a value. Lists and maps are written as in JSON or EDN.

use super::edn::Cursor;
use super::{jepsen_edn, json};
use crate::fields::numbers;
use crate::source::Stop;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::names::Names;

/// The longest text that shares its memory with equal texts. Longer texts rarely repeat.
const SHARED_BYTES_MAX: usize = 24;

/// The value of a cell. Text that cannot be parsed stays text; [`problem`] explains it if the cell
/// matters.
pub(crate) fn value(text: &str, names: &mut Names) -> Datum {
    match text {
        _ if numbers::is_nil(text) => return Datum::Nil,
        "true" | "TRUE" | "True" => return Datum::Bool(true),
        "false" | "FALSE" | "False" => return Datum::Bool(false),
        _ => {}
    }
    if let Some(number) = numbers::number(text) {
        return number;
    }
    if text.starts_with(['[', '{', '(', '"', '#', ':'])
        && !(text.starts_with('(') && numbers::may_mean_absent(&Datum::text(text)))
        && let Ok(value) = structured(text, names)
    {
        return value;
    }
    if text.len() <= SHARED_BYTES_MAX { Datum::Str(names.get(text)) } else { Datum::text(text) }
}

/// An error if a spreadsheet kept only the first digits of the number.
pub(crate) fn rounded(value: &Datum) -> Option<String> {
    let Datum::Exact(text) = value else { return None };
    text.split_once("E+").filter(|(_, exponent)| exponent.len() == 2).map(|_| {
        format!(
            "a spreadsheet rounded this number to `{text}`\nhelp: give the column a number format without decimals and \
             save the original data again"
        )
    })
}

/// An error if a key or value would be misread as text.
pub(crate) fn problem(value: &Datum, names: &mut Names) -> Option<String> {
    let Datum::Str(text) = value else { return rounded(value) };
    if text.starts_with(['[', '{'])
        && let Err(problem) = structured(text, names)
    {
        return Some(format!("this cell is not valid JSON or EDN: {problem}"));
    }
    let mut items = text.split([',', ' ', ';']).filter(|item| !item.is_empty());
    let is_list = items.clone().nth(1).is_some() && items.all(|item| numbers::number(item).is_some());
    is_list
        .then(|| format!("`{text}` could be one number or a list\nhelp: write a number as 1234.5 and a list as [1 2]"))
}

/// Tries JSON before EDN, because `{"a":1}` is valid in both and has another meaning in EDN.
fn structured(text: &str, names: &mut Names) -> Result<Datum, String> {
    let mut cursor = Cursor::new(text.as_bytes(), true);
    if let Ok(value) = json::datum(&mut cursor, names, 0)
        && cursor.at == text.len()
    {
        return Ok(value);
    }
    match jepsen_edn::value(text.as_bytes(), names) {
        Ok((value, end)) if text.as_bytes()[end..].trim_ascii().is_empty() => Ok(value),
        Ok(_) => Err("more text follows the value".to_owned()),
        Err(Stop::Invalid { problem, .. }) => Err(problem),
        Err(Stop::More) => Err("the value is incomplete".to_owned()),
    }
}
