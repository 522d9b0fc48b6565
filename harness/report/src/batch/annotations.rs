//! Renders the findings (unexpected results) of a batch of runs, a [`BatchTally`], as GitHub Actions
//! workflow commands: `::error title=TITLE::MESSAGE`.

use super::Row;
use crate::batch::tally::BatchTally;

/// The number of errors that GitHub shows per step.
const ANNOTATIONS_MAX: usize = 10;
/// The maximum number of characters in a message.
const MESSAGE_CHARS_MAX: usize = 1_000;

/// Returns one annotation for each of the worst findings, or an empty string if there are none.
pub fn annotations(batch: &BatchTally) -> String {
    batch.rows().iter().take(ANNOTATIONS_MAX).map(format_annotation).collect()
}

fn format_annotation(row: &Row<'_>) -> String {
    let mut lines = vec![row.gist().to_owned(), row.seeds()];
    lines.extend(row.known_since().map(|date| format!("known since {date}")));
    if !row.replay().is_empty() {
        lines.push(format!("replay: {}", row.replay()));
    }
    lines.retain(|line| !line.is_empty());
    let message: String = lines.join("\n").chars().take(MESSAGE_CHARS_MAX).collect();
    format!("::error title={}::{}\n", escape_property(&row.title()), escape(&message))
}

/// Escapes a message for GitHub. Other control characters are replaced, because some log viewers
/// treat them as line ends.
fn escape(text: &str) -> String {
    let text = text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A");
    text.chars().map(|c| if c.is_control() { '\u{fffd}' } else { c }).collect()
}

/// Escapes a property value, in which commas and colons are also special.
fn escape_property(text: &str) -> String {
    escape(text).replace(':', "%3A").replace(',', "%2C")
}

#[cfg(test)]
mod tests {
    use super::super::tally::tests::failing;
    use super::*;
    use crate::batch::tally::CampaignTally;

    #[test]
    fn an_annotation_is_one_line_whatever_text_is_in_it() {
        let batch = BatchTally {
            campaigns: vec![failing("a,b: 5%\n::error::x", "100% \u{1b}[31m,: sure\nSo it is.")],
            ..BatchTally::default()
        };
        let expected = "::error title=a%2Cb%3A 5%25%0A%3A%3Aerror%3A%3Ax%3A monotonic-reads%3A stale-read::100%25 \u{fffd}[31m,: \
            sure%0Aseeds 4, 7, 9%0Areplay: hearsay run small --sim --seed 4\n";
        assert_eq!(annotations(&batch), expected);
    }

    #[test]
    fn annotations_are_limited_to_ten_and_absent_on_success() {
        let campaigns: Vec<CampaignTally> = (0..30).map(|n| failing(&format!("c{n}"), "")).collect();
        assert_eq!(annotations(&BatchTally { campaigns, ..BatchTally::default() }).lines().count(), 10);
        assert_eq!(annotations(&BatchTally::default()), "");
    }
}
