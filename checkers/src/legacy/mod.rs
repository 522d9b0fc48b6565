//! The released modules whose code has moved to `hearsay-support`.

/// A parallel map. New code should use [`hearsay_support::parallel`].
pub mod parallel {
    /// Applies `work` to every item on up to `threads` threads, and keeps the order of the items.
    pub fn map<T: Sync, R: Send>(items: &[T], threads: u64, work: impl Fn(&T) -> R + Sync) -> Vec<R> {
        hearsay_support::parallel::map(items, threads, work)
    }
}

/// Building blocks for SVG diagrams. New code should use [`hearsay_support::svg`].
pub mod svg {
    use std::fmt::Display;

    use hearsay_support::svg;
    use maud::Markup;

    /// The approximate width of a character, in pixels.
    pub const LETTER: f64 = svg::LETTER;
    /// The line height, in pixels.
    pub const LINE: f64 = svg::LINE;
    /// The margin around a diagram, in pixels.
    pub const MARGIN: f64 = svg::MARGIN;
    /// The color of text.
    pub const INK: &str = svg::INK;
    /// The color of secondary text.
    pub const SOFT: &str = svg::SOFT;
    /// The color of grid lines.
    pub const FAINT: &str = svg::FAINT;
    /// The color of violations.
    pub const WRONG: &str = svg::WRONG;

    /// A horizontal section of a diagram.
    #[derive(Clone, Debug)]
    pub struct Panel {
        /// The width in pixels.
        pub width: f64,
        /// The height in pixels.
        pub height: f64,
        /// The elements, with the origin in the upper left corner.
        pub body: Markup,
    }

    /// Stacks the panels vertically and returns the text of an SVG file.
    #[inline]
    pub fn picture(title: &str, panels: &[Panel]) -> String {
        let convert = |Panel { width, height, body }| svg::Panel { width, height, body };
        svg::picture(title, &panels.iter().cloned().map(convert).collect::<Vec<_>>())
    }

    /// Returns a panel with a title and wrapped sentences below it.
    #[inline]
    pub fn heading(title: &str, sentences: &[String]) -> Panel {
        let svg::Panel { width, height, body } = svg::heading(title, sentences);
        Panel { width, height, body }
    }

    /// Returns an arrow that follows the SVG path `way` and then runs straight from `from` to
    /// `tip`.
    pub fn arrow(way: impl Display, from: (f64, f64), tip: (f64, f64), colour: &str, dashes: Option<&str>) -> Markup {
        svg::arrow(way, from, tip, colour, dashes)
    }

    /// Rounds a coordinate to a tenth of a pixel.
    #[inline]
    pub fn px(pixels: f64) -> f64 {
        svg::px(pixels)
    }

    /// Truncates a text to `letters_max` characters, and appends an ellipsis if it was longer.
    #[inline]
    pub fn shortened(text: &str, letters_max: usize) -> String {
        svg::shortened(text, letters_max)
    }
}
