//! Building blocks for SVG diagrams: the frame, stacked panels, colors, arrows and text truncation.
//!
//! `maud` generates the markup and escapes all text, including attributes. Diagrams use plain
//! shapes on a light background, with no scripts or embedded fonts.

use std::fmt::Display;

use maud::{Html, html};

/// The approximate width of a character at the default size, in pixels.
pub const LETTER: f64 = 7.0;
/// The line height, in pixels.
pub const LINE: f64 = 18.0;
/// The margin around a diagram, in pixels.
pub const MARGIN: f64 = 20.0;
/// The color of text.
pub const INK: &str = "#212121";
/// The color of secondary text.
pub const SOFT: &str = "#607d8b";
/// The color of grid lines.
pub const FAINT: &str = "#dfe5e8";
/// The color of violations.
pub const WRONG: &str = "#c62828";

/// A horizontal section of a diagram. The widest panel determines the diagram's width.
#[derive(Clone, Debug)]
pub struct Panel {
    /// The width in pixels.
    pub width: f64,
    /// The height in pixels.
    pub height: f64,
    /// The elements, with the origin in the upper left corner.
    pub body: Html,
}

/// Stacks the panels vertically and returns the text of an SVG file.
pub fn picture(title: &str, panels: &[Panel]) -> String {
    let width = panels.iter().map(|panel| panel.width).fold(0.0, f64::max).ceil();
    let top_of = |at: usize| panels[..at].iter().fold(0.0, |top, panel| top + panel.height);
    let height = top_of(panels.len()).ceil();
    let svg = html! {
        svg xmlns="http://www.w3.org/2000/svg" width=(width) height=(height) viewBox={ "0 0 " (width) " " (height) }
            font-family="sans-serif" font-size="13" fill=(INK) {
            title { (title) }
            rect width="100%" height="100%" fill="white" {}
            @for (at, panel) in panels.iter().enumerate() {
                g transform={ "translate(0 " (px(top_of(at))) ")" } { (panel.body) }
            }
        }
    };
    // XML forbids control characters even as references, so one in a key would corrupt the file.
    let is_invalid_xml =
        |letter: char| (letter < ' ' && !"\t\n\r".contains(letter)) || "\u{fffe}\u{ffff}".contains(letter);
    svg.into_string().replace(is_invalid_xml, "\u{fffd}") + "\n"
}

/// Returns a panel with a title and wrapped sentences below it.
pub fn heading(title: &str, sentences: &[String]) -> Panel {
    const LETTERS_MAX: usize = 150;
    let lines: Vec<String> = sentences.iter().flat_map(|sentence| wrapped(sentence, LETTERS_MAX)).collect();
    let letters = lines.iter().map(|line| line.chars().count()).max().unwrap_or(0);
    let title_letters = title.chars().count() as f64 * 1.25;
    let body = html! {
        text x=(MARGIN) y="28" font-size="16" font-weight="bold" { (title) }
        @for (line, at) in lines.iter().zip(0_u32..) { text x=(MARGIN) y=(50.0 + LINE * f64::from(at)) { (line) } }
    };
    let width = 2.0 * MARGIN + LETTER * title_letters.max(letters as f64);
    Panel { width, height: 42.0 + LINE * lines.len() as f64, body }
}

/// Returns an arrow that follows the SVG path `route` and then runs straight from `from` to `tip`.
pub fn arrow(route: impl Display, from: (f64, f64), tip: (f64, f64), color: &str, dashes: Option<&str>) -> Html {
    const HEAD: (f64, f64) = (9.0, 4.0);
    let length = (tip.0 - from.0).hypot(tip.1 - from.1).max(1.0);
    let x = (tip.0 - from.0) / length;
    let y = (tip.1 - from.1) / length;
    let back = (tip.0 - HEAD.0 * x, tip.1 - HEAD.0 * y);
    let corner = |side: f64| format!("{} {}", px(back.0 - side * y), px(back.1 + side * x));
    html! {
        path d={ (route) "L" (px(back.0)) " " (px(back.1)) } fill="none" stroke=(color) stroke-width="1.5" stroke-dasharray=[dashes] {}
        polygon points={ (px(tip.0)) " " (px(tip.1)) " " (corner(HEAD.1)) " " (corner(-HEAD.1)) } fill=(color) {}
    }
}

/// Rounds a coordinate to a tenth of a pixel.
pub fn px(pixels: f64) -> f64 {
    (pixels * 10.0).round() / 10.0
}

/// Truncates a text to `letters_max` characters, and appends an ellipsis if it was longer.
pub fn shortened(text: &str, letters_max: usize) -> String {
    match text.char_indices().nth(letters_max) {
        None => text.to_owned(),
        Some((end, _)) => format!("{}…", &text[..end]),
    }
}

/// Wraps a sentence and repeats its indentation on each line. Overlong words are truncated.
fn wrapped(sentence: &str, letters_max: usize) -> Vec<String> {
    let indent = sentence.chars().take_while(|letter| *letter == ' ').count();
    let width = letters_max.saturating_sub(indent);
    let words = Vec::from_iter(sentence.split_whitespace().map(|word| shortened(word, letters_max - 1)));
    let options = textwrap::Options::new(width).break_words(false).word_splitter(textwrap::WordSplitter::NoHyphenation);
    textwrap::wrap(&words.join(" "), options).iter().map(|line| "\u{a0}".repeat(indent) + line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_stays_text_and_the_file_stays_xml() {
        let hostile = "</text><script>alert(1)</script> \" ' & \u{1b}[31m \0";
        let body = html! { text title=(hostile) { (hostile) } };
        let svg = picture(hostile, &[Panel { width: 1.0, height: 1.0, body }, heading(hostile, &[hostile.to_owned()])]);
        assert!(!svg.contains("<script") && !svg.contains(['\0', '\u{1b}']), "{svg}");
        // The attribute must contain no quote that could terminate it.
        let attribute =
            svg.split("<text title=\"").nth(1).and_then(|rest| rest.split("\">").next()).expect("the value is present");
        assert!(attribute.ends_with("&amp; \u{fffd}[31m \u{fffd}") && !attribute.contains(['"', '<']), "{attribute}");
    }

    #[test]
    fn long_sentences_are_broken_between_words() {
        assert_eq!(wrapped("one two three four", 9), ["one two", "three", "four"]);
        assert_eq!(wrapped("a 0123456789 b", 6), ["a", "01234…", "b"]);
        assert_eq!(wrapped("  one two", 6), ["\u{a0}\u{a0}one", "\u{a0}\u{a0}two"]);
        assert_eq!(wrapped("", 9), [""]);
    }
}
