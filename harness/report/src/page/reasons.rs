//! Derives the arrows that the report's timeline draws between operations that must occur in a
//! certain order. For collections, the order follows from the elements that were inserted ("put")
//! and removed ("taken"). For transactions, it follows from the verdict's edges.
//!
//! `shown` holds the positions in `operations` of the operations that get arrows.

use std::collections::BTreeMap;

use hearsay_checkers::{Edge, OpIndex, Outcome, Verdict};

use super::PageOperation;
use super::arrows::{Arrow, ended_before, is_ok, shown_value};

/// Functions that put an element into a set, a queue or the like.
const PUTS: [&str; 4] = ["add", "enqueue", "push", "insert"];
/// Functions that remove an element.
const TAKES: [&str; 3] = ["dequeue", "pop", "delete-min"];

/// Maps each shown removal to the only operation that inserted its element.
pub(super) fn puts_of(operations: &[PageOperation], shown: &[usize]) -> BTreeMap<usize, usize> {
    let is_take = |at: &usize| {
        let operation = &operations[*at];
        TAKES.contains(&operation.f.as_str()) && is_ok(operation) && operation.value.is_some()
    };
    let put_of = |take: usize| {
        let is_matching_put = |other: &PageOperation| {
            let is_same = (&other.key, &other.value) == (&operations[take].key, &operations[take].value);
            is_same && PUTS.contains(&other.f.as_str()) && other.outcome != Outcome::Fail
        };
        let mut found = (0..operations.len()).filter(|at| is_matching_put(&operations[*at]));
        let put = found.next()?;
        found.next().is_none().then_some((take, put))
    };
    shown.iter().copied().filter(is_take).filter_map(put_of).collect()
}

/// Returns the arrows between the shown collection operations. `puts` comes from [`puts_of`].
pub(super) fn element_arrows(
    operations: &[PageOperation],
    shown: &[usize],
    puts: &BTreeMap<usize, usize>,
) -> Vec<Arrow> {
    let mut arrows = Vec::new();
    let mut add_arrow = |from: usize, to: usize, why: String| {
        let one = operations[from].index;
        let other = operations[to].index;
        arrows.push(Arrow { from, to, why: format!("op {one} before op {other}: {why}.") });
    };

    for (&take, &put) in puts {
        let f = &operations[take].f;
        let value = shown_value(&operations[take]);
        add_arrow(put, take, format!("the {f} returned the inserted element {value}"));
        if let Some((&second_take, _)) = puts.range(take + 1..).find(|(_, other)| **other == put) {
            add_arrow(take, second_take, format!("both removed {value}, which was inserted only once"));
        }
    }

    let with_function =
        |fs: &'static [&str]| shown.iter().copied().filter(move |at| fs.contains(&operations[*at].f.as_str()));
    for put in with_function(&PUTS).filter(|at| operations[*at].value.is_some()) {
        let same_key = |read: &usize| operations[*read].key == operations[put].key;
        for read in with_function(&["read"]).filter(same_key) {
            let value = shown_value(&operations[put]);
            match has_element(&operations[read], operations[put].value.as_deref().unwrap_or_default()) {
                Some(true) => add_arrow(put, read, format!("the read contains the inserted element {value}")),
                Some(false) if ended_before(&operations[put], &operations[read]) => {
                    add_arrow(put, read, "the first completed before the second was invoked".to_owned());
                    add_arrow(
                        read,
                        put,
                        format!("the read does not contain {value}, so it must precede the insertion"),
                    );
                }
                _ => {}
            }
        }
    }

    arrows
}

/// Whether a collection read contains the element. Returns `None` if the operation is not a
/// successful collection read.
fn has_element(read: &PageOperation, element: &str) -> Option<bool> {
    let all = read.value.as_deref()?;
    if !is_ok(read) {
        return None;
    }
    let inner = all.trim_start_matches('#').strip_prefix(['[', '{', '('])?.strip_suffix([']', '}', ')'])?;
    let is_separator = |letter: char| letter == ',' || letter.is_whitespace();
    Some(inner.split(is_separator).any(|one| one == element))
}

/// Returns the arrows of a verdict's cycle of transactions.
pub(super) fn cycle_arrows(operations: &[PageOperation], shown: &[usize], verdict: &Verdict) -> Vec<Arrow> {
    let position = |index: OpIndex| shown.iter().copied().find(|at| operations[*at].index == index.0);
    let arrow = |edge: Edge<'_>| {
        Some(Arrow { from: position(edge.from)?, to: position(edge.to)?, why: edge.sentence.to_owned() })
    };
    verdict.edges().into_iter().filter_map(arrow).collect()
}
