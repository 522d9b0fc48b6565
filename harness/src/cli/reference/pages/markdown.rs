//! Markdown building blocks for the reference pages.

/// A table, followed by an empty line.
pub(super) fn table<const N: usize>(header: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let mut text = format!("| {} |\n|{}\n", header.join(" | "), "---|".repeat(N));
    for row in rows {
        let cells = row.map(|cell| escape(&cell).replace('|', "\\|").replace("\n\n", "<br>").replace('\n', " "));
        text += &format!("| {} |\n", cells.join(" | "));
    }
    text + "\n"
}

/// Escapes the characters that Markdown would take for HTML or emphasis, except in code spans.
pub(super) fn escape(text: &str) -> String {
    let escape_part = |(index, part): (usize, &str)| match index % 2 {
        0 => part.replace('<', "\\<").replace('*', "\\*"),
        _ => part.to_owned(),
    };
    text.split('`').enumerate().map(escape_part).collect::<Vec<_>>().join("`")
}

/// The items as code spans, separated by commas.
pub(super) fn code_list<T: AsRef<str>>(items: impl IntoIterator<Item = T>) -> String {
    items.into_iter().map(|item| format!("`{}`", item.as_ref())).collect::<Vec<_>>().join(", ")
}

/// Capitalizes a phrase and ends it with a period.
pub(super) fn sentence(phrase: &str) -> String {
    let mut letters = phrase.trim_end().trim_end_matches('.').chars();
    letters.next().map_or_else(String::new, |first| format!("{}{}.", first.to_uppercase(), letters.as_str()))
}
