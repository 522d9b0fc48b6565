//! Small random edits of a history's text.

use std::ops::Range;

use crate::support::database::draw;

/// Returns a random item.
pub(super) fn pick<T: Clone>(seed: &mut u64, items: &[T]) -> T {
    items[draw(seed, items.len())].clone()
}

/// Returns the positions of the numbers in a text, except those that pair events by their process.
fn numbers(text: &str) -> Vec<Range<usize>> {
    let mut found: Vec<Range<usize>> = Vec::new();
    for (at, _) in text.bytes().enumerate().filter(|(_, byte)| byte.is_ascii_digit()) {
        match found.last_mut() {
            Some(last) if last.end == at => last.end += 1,
            _ => found.push(at..at + 1),
        }
    }

    found.retain(|place| {
        !text[..place.start].ends_with(":process ")
            && ![" :invoke", " :ok"].iter().any(|kind| text[place.end..].starts_with(kind))
    });
    found
}

/// Changes, repeats or removes one number. A copy of another number creates ties and boundary cases.
pub(super) fn edit_number(seed: &mut u64, text: &str) -> String {
    let all = numbers(text);
    if all.is_empty() {
        return text.to_owned();
    }

    let place = pick(seed, &all);
    let number: u64 = text[place.clone()].parse().unwrap();
    let replacement = match draw(seed, 14) {
        0..3 => (number + 1).to_string(),
        3..6 => number.saturating_sub(1).to_string(),
        6 => "0".to_owned(),
        7 => "nil".to_owned(),
        8 => String::new(),
        9 => format!("{number} {number}"),
        _ => text[pick(seed, &all)].to_owned(),
    };
    format!("{}{replacement}{}", &text[..place.start], &text[place.end..])
}

/// Changes a number or an outcome, or removes, moves or repeats one or two lines.
pub(super) fn edit_case(seed: &mut u64, text: &str) -> String {
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    if lines.is_empty() {
        return String::new();
    }

    let at = draw(seed, lines.len());
    let first = at - usize::from(at > 0 && lines[at - 1].contains(":invoke"));
    let operation = first..lines.len().min(first + 1 + usize::from(lines[first].contains(":invoke")));
    let outcome = pick(seed, &["info", "fail"]);
    match draw(seed, 9) {
        0 => drop(lines.drain(operation)),
        1 => lines.extend_from_within(operation),
        2 => lines[first..].rotate_left(operation.len()),
        3 => lines.swap(first, first.saturating_sub(1)),
        4 if lines[at].contains(":ok") => lines[at] = lines[at].replace(":ok", &format!(":{outcome}")),
        4 if lines[at].starts_with('p') => lines[at] += &format!(" {outcome}"),
        _ => return edit_number(seed, text),
    }
    lines.join("\n")
}
