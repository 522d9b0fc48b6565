//! Checks the Markdown pages: their links resolve, and their examples are current.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use hearsay::plan::subject::PLACEHOLDERS;
use hearsay::subjects::CLIENTS;
use hearsay_tests::TestDirectory;
use hearsay_tests::markdown::{CodeBlock, Page};
use hearsay_tests::repository::{files, read, top};

fn repository() -> PathBuf {
    top().canonicalize().expect("the repository exists")
}

/// Parses every Markdown file below `root`.
fn pages(root: &Path) -> BTreeMap<PathBuf, Page> {
    files(root, ".md").into_iter().map(|path| (path.clone(), Page::parse(&read(&path)))).collect()
}

/// Splits a link on the page at `path` into the file and the anchor. Returns `None` for external
/// links.
fn resolve<'a>(path: &Path, link: &'a str) -> Option<(PathBuf, &'a str)> {
    if link.contains("://") {
        return None;
    }
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = if file.is_empty() { path.to_path_buf() } else { path.with_file_name(file) };
    Some((target.canonicalize().unwrap_or(target), anchor))
}

/// Describes every broken relative link below `root`, which must be a canonical path.
fn broken_links(root: &Path) -> Vec<String> {
    let pages = pages(root);
    let mut broken = Vec::new();
    for (path, page) in &pages {
        let name = path.strip_prefix(root).expect("the page is below the root").display();
        broken.extend(page.undefined_labels.iter().map(|label| format!("{name}: [{label}]: no such label")));
        for link in &page.links {
            let Some((target, anchor)) = resolve(path, link) else { continue };
            if !target.exists() || !target.starts_with(root) {
                broken.push(format!("{name}: {link}: no such file"));
            } else if !anchor.is_empty() && !pages.get(&target).is_some_and(|page| page.anchors.contains(anchor)) {
                broken.push(format!("{name}: {link}: no such heading"));
            }
        }
    }
    broken
}

#[test]
fn relative_links_resolve() {
    let broken = broken_links(&repository());
    assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
}

#[test]
fn link_check_finds_missing_files_headings_and_labels() {
    let workdir = TestDirectory::new();
    workdir.file("b.md", "# The `--sim` flag\n\n# Twice\n\n# Twice\n\n```sh\n# comment\n```\n");
    workdir.file(
        "a.md",
        "# Top\n\n[ok](b.md#the---sim-flag) [ok](b.md#twice-1) [ok](#top) [ok](https://example.org/x.md) [1, 5]\n\
         `[code](none.md)` ![bad](none.png) [bad](b.md#comment) [bad](#twice) [bad](..) [bad][label]\n",
    );
    let expected = [
        "a.md: [label]: no such label",
        "a.md: none.png: no such file",
        "a.md: b.md#comment: no such heading",
        "a.md: #twice: no such heading",
        "a.md: ..: no such file",
    ];
    assert_eq!(broken_links(&workdir.path().canonicalize().unwrap()), expected);
}

#[test]
fn readme_links_to_every_page() {
    let root = repository();
    let readme = root.join("docs/README.md");
    let links = Page::parse(&read(&readme)).links;
    let linked: BTreeSet<PathBuf> = links.iter().filter_map(|link| Some(resolve(&readme, link)?.0)).collect();
    let missing: Vec<PathBuf> = pages(&root.join("docs")).into_keys().filter(|path| !linked.contains(path)).collect();
    assert!(missing.is_empty(), "add these pages to docs/README.md: {missing:#?}");
}

/// A code block after `<!-- file: PATH -->` must equal that file.
#[test]
fn quoted_files_are_current() {
    let root = repository();
    let mut quoted = 0;
    for (path, page) in pages(&root) {
        for block in &page.code_blocks {
            let Some(file) = block.annotation.strip_prefix("file: ") else { continue };
            assert_eq!(block.text, read(&root.join(file)), "copy {file} into {}", path.display());
            quoted += 1;
        }
    }
    assert!(quoted > 0, "no page quotes a file");
}

/// A code block after `<!-- campaign -->` is a complete campaign, and it must pass in the
/// simulator.
#[test]
fn example_campaigns_pass() {
    let blocks = pages(&repository()).into_values().flat_map(|page| page.code_blocks);
    let campaigns: Vec<CodeBlock> = blocks.filter(|block| block.annotation == "campaign").collect();
    assert!(!campaigns.is_empty(), "no page shows a campaign");
    for campaign in campaigns {
        let workdir = TestDirectory::new();
        workdir.file("example.yaml", &campaign.text);
        workdir.run(&["run", "example.yaml", "--sim", "--seed", "1"]).expect_code(0);
    }
}

#[test]
fn every_placeholder_and_built_in_client_is_documented() {
    let keys = read(&repository().join("docs/reference/subject-keys.md"));
    for (name, _) in PLACEHOLDERS {
        assert!(keys.contains(&format!("\n| `{{{name}}}` |")), "the reference omits the placeholder {{{name}}}");
    }
    let reference = read(&repository().join("docs/reference/client-protocol.md"));
    for (name, ..) in CLIENTS {
        assert!(reference.contains(&format!("\n| `{name}` |")), "the reference omits the client {name}");
    }
}
