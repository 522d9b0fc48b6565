//! Parses the pages of the manual.

use std::collections::BTreeSet;

use pulldown_cmark::{BrokenLink, CodeBlockKind, Event, LinkType, Options, Parser, Tag, TagEnd};

/// A fenced code block.
pub struct CodeBlock {
    /// The language after the opening fence.
    pub language: String,
    /// The contents of the block.
    pub text: String,
    /// The text of the HTML comment directly before the block, or an empty string.
    pub annotation: String,
}

/// The parts of a Markdown page that the tests check.
#[derive(Default)]
pub struct Page {
    /// The targets of links and images.
    pub links: Vec<String>,
    /// The labels of links such as `[text][label]` that have no definition.
    pub undefined_labels: Vec<String>,
    /// The anchors of the headings.
    pub anchors: BTreeSet<String>,
    /// The code blocks, in order.
    pub code_blocks: Vec<CodeBlock>,
}

impl Page {
    /// Parses the text of a page.
    pub fn parse(markdown: &str) -> Page {
        let mut page = Page::default();
        let mut undefined_labels = Vec::new();
        let on_broken_link = |link: BrokenLink<'_>| {
            // Plain brackets, as in `[1, 5]`, are not meant as links.
            if link.link_type != LinkType::Shortcut {
                undefined_labels.push(link.reference.to_string());
            }
            None
        };

        let mut text = String::new();
        let mut annotation = String::new();
        let mut language = String::new();
        for event in Parser::new_with_broken_link_callback(markdown, Options::ENABLE_TABLES, Some(on_broken_link)) {
            match event {
                Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                    page.links.push(dest_url.to_string());
                }
                Event::Html(html) => {
                    annotation = html.trim().trim_start_matches("<!--").trim_end_matches("-->").trim().to_owned();
                }
                Event::Start(Tag::Heading { .. } | Tag::Paragraph) => {
                    text.clear();
                    annotation.clear();
                }
                Event::Start(Tag::CodeBlock(kind)) => {
                    text.clear();
                    if let CodeBlockKind::Fenced(name) = kind {
                        language = name.to_string();
                    }
                }
                Event::Text(part) | Event::Code(part) => text.push_str(&part),
                Event::End(TagEnd::Heading(_)) => page.add_anchor(&text),
                Event::End(TagEnd::CodeBlock) => page.code_blocks.push(CodeBlock {
                    language: std::mem::take(&mut language),
                    text: std::mem::take(&mut text),
                    annotation: std::mem::take(&mut annotation),
                }),
                _ => {}
            }
        }

        Page { undefined_labels, ..page }
    }

    /// Adds the anchor that GitHub generates for a heading. Repeated headings are numbered from 1.
    fn add_anchor(&mut self, heading: &str) {
        let mut slug = heading.to_lowercase().replace(' ', "-");
        slug.retain(|c| c.is_alphanumeric() || c == '-' || c == '_');
        let mut anchor = slug.clone();
        let mut repeats = 0;
        while !self.anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{slug}-{repeats}");
        }
    }
}
