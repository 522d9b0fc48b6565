//! Fits text to the width of the terminal without breaking anything that a user would copy.

use textwrap::core::Word;
use textwrap::wrap_algorithms::wrap_first_fit;
use unicode_width::UnicodeWidthStr;

/// The width of output that does not go to a terminal.
const DEFAULT_WIDTH: usize = 100;
/// Narrower terminals get this width, because less leaves no space for text next to an indent.
const MIN_WIDTH: usize = 40;
/// Lines that start with one of these labels hold a single path or command.
const VERBATIM_LABELS: [&str; 6] = ["details:", "page:", "logs:", "shrink:", "evidence:", "replay:"];
/// These units stay on the same line as the number before them.
const UNITS: [&str; 4] = ["s", "ms", "us", "ns"];

/// The width to which terminal reports are fitted. The default is 100 columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Layout {
    width: usize,
}

impl Default for Layout {
    fn default() -> Layout {
        Layout { width: DEFAULT_WIDTH }
    }
}

impl Layout {
    /// Returns a layout of `width` columns, or of 40 if `width` is smaller.
    pub fn with_width(width: usize) -> Layout {
        Layout { width: width.max(MIN_WIDTH) }
    }

    /// Returns the layout of standard output: the terminal's width, or the default without one.
    pub fn terminal() -> Layout {
        let size = console::Term::stdout().size_checked();
        size.map_or_else(Layout::default, |(_rows, columns)| Layout::with_width(columns.into()))
    }

    /// Returns the width in columns.
    pub fn width(self) -> usize {
        self.width
    }

    /// Wraps each line that is too long, and indents its continuation by two more columns.
    ///
    /// Lines break only at spaces, so a path stays in one piece. These are never broken either,
    /// even if they exceed the width:
    ///
    /// - a span in backticks
    /// - a line that starts with a label such as `logs:`, `evidence:` or `replay:`
    /// - a command that follows a colon, from `hearsay` to the end of the line
    pub fn wrap(self, text: &str) -> String {
        let lines = text.split('\n').map(|line| {
            let content = line.trim_start_matches(' ');
            if line.width() <= self.width || VERBATIM_LABELS.iter().any(|label| content.starts_with(label)) {
                return line.to_owned();
            }
            let indent = &line[..line.len() - content.len()];
            let first = self.width.saturating_sub(indent.len());
            let pieces = break_line(content, first, first.saturating_sub(2));
            format!("{indent}{}", pieces.join(&format!("\n{indent}  ")))
        });
        lines.collect::<Vec<_>>().join("\n")
    }
}

/// Breaks a line into a first piece of `first` columns and further pieces of `rest` columns.
pub(crate) fn break_line(line: &str, first: usize, rest: usize) -> Vec<String> {
    let mut starts = break_points(line);
    starts.push(line.len());
    let words = Vec::from_iter(starts.windows(2).map(|span| Word::from(&line[span[0]..span[1]])));
    let join = |words: &[Word<'_>]| String::from_iter(words.iter().flat_map(|word| [word.word, word.whitespace]));
    let pieces = wrap_first_fit(&words, &[first as f64, rest as f64]);
    pieces.into_iter().map(|words| join(words).trim_end().to_owned()).collect()
}

/// Returns 0, and the offset of each word that may begin a new line.
fn break_points(line: &str) -> Vec<usize> {
    let mut starts = vec![0];
    let mut backticks_left = line.matches('`').count();
    let mut in_backticks = false;
    let mut offset = 0;
    let mut previous = "";
    for word in line.split(' ') {
        let start = offset;
        offset += word.len() + 1;
        if word.is_empty() {
            continue;
        }
        let is_unit = UNITS.contains(&word.trim_end_matches([',', ';', ':', '.', ')']))
            && previous.ends_with(|letter: char| letter.is_ascii_digit());
        if !previous.is_empty() && !in_backticks && !is_unit {
            starts.push(start);
        }
        if word == "hearsay" && previous.ends_with(':') {
            break;
        }
        for _ in word.matches('`') {
            backticks_left -= 1;
            // A backtick without a partner does not open a span.
            in_backticks = !in_backticks && backticks_left > 0;
        }
        previous = word;
    }
    starts
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wrap(text: &str) -> String {
        Layout::with_width(40).wrap(text)
    }

    #[test]
    fn long_lines_get_a_hanging_indent_and_short_ones_are_unchanged() {
        let text = "a   b\n\n  The read returned a value that was overwritten before the read began.\n";
        assert_eq!(
            wrap(text),
            "a   b\n\n  The read returned a value that was\n    overwritten before the read began.\n"
        );
        let exact = format!("{} b", "a".repeat(38));
        assert_eq!(wrap(&exact), exact);
        assert_eq!(wrap(&format!("a{exact}")), format!("{}\n  b", "a".repeat(39)));
    }

    #[test]
    fn commands_and_paths_are_never_broken() {
        let command = "hearsay run --plan 'my  store/quickstart/20260102T030405-42/plan.yaml' --sim";
        for line in [format!("    replay: {command}"), "evidence: my store/quickstart/20260102T030405-42".to_owned()] {
            assert_eq!(wrap(&line), line);
        }
        assert_eq!(wrap(&format!("Run `{command}` to see it.")), format!("Run\n  `{command}`\n  to see it."));
        assert_eq!(wrap(&format!("other shards ran: {command}")), format!("other shards ran:\n  {command}"));
        let path = "store/quickstart/20260102T030405-42/logs/n1.log";
        assert_eq!(wrap(&format!("see {path} for more")), format!("see\n  {path}\n  for more"));
    }

    #[test]
    fn a_single_backtick_does_not_prevent_wrapping() {
        let text = wrap(&format!("a ` {}", "word ".repeat(30)));
        assert!(text.lines().all(|line| line.len() <= 40), "{text}");
    }

    #[test]
    fn a_number_keeps_its_unit() {
        let start = "a".repeat(36);
        assert_eq!(wrap(&format!("{start} 0.2 s, later")), format!("{start}\n  0.2 s, later"));
    }

    #[test]
    fn width_is_measured_in_columns() {
        let accented = ["ééééééééé"; 4].join(" ");
        assert_eq!(wrap(&accented), accented);
        assert_eq!(wrap(&["鍵鍵鍵鍵鍵"; 4].join(" ")), "鍵鍵鍵鍵鍵 鍵鍵鍵鍵鍵 鍵鍵鍵鍵鍵\n  鍵鍵鍵鍵鍵");
    }
}
