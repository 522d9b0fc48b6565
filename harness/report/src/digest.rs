//! Summarizes the verdicts on a history that has no expectations. One bad read can violate a dozen
//! models, so each violation is explained once. `-v` shows every verdict
//! ([`super::render_verdicts`]).

use std::fmt::Write;

use hearsay_checkers::{Judgement, Lattice, Verdict, has_nothing_to_judge};

use crate::layout::Layout;

/// Returns the worst verdict. Checkers that had nothing to check are ignored, and the result is
/// `unknown` if no other verdict remains.
pub fn worst_of(verdicts: &[Verdict]) -> Judgement {
    let any =
        |judgement| verdicts.iter().any(|verdict| verdict.judgement == judgement && !has_nothing_to_judge(verdict));
    match (any(Judgement::Violated), any(Judgement::Unknown), any(Judgement::Holds)) {
        (true, ..) => Judgement::Violated,
        (false, false, true) => Judgement::Holds,
        _ => Judgement::Unknown,
    }
}

/// Renders a summary of the verdicts at the terminal's width. `lattice` orders the models by
/// strength, if they have an order.
pub fn render_digest(
    title: &str,
    notes: &[String],
    verdicts: &[Verdict],
    lattice: Option<&Lattice>,
    exit_code: u8,
) -> String {
    render_with_layout(Layout::terminal(), title, notes, verdicts, lattice, exit_code)
}

fn render_with_layout(
    layout: Layout,
    title: &str,
    notes: &[String],
    verdicts: &[Verdict],
    lattice: Option<&Lattice>,
    exit_code: u8,
) -> String {
    let mut text = String::new();
    let written = (|| {
        writeln!(text, "{title}")?;
        notes.iter().try_for_each(|note| writeln!(text, "{note}"))?;
        writeln!(text)?;
        match lattice {
            Some(lattice) => write_lattice(&mut text, lattice),
            None => write_unordered(&mut text, verdicts),
        }
    })();
    written.expect("writing to a String cannot fail");
    let more = if verdicts.len() > 1 { "; use -v to see every model" } else { "" };
    let text = layout.wrap(&text) + &layout.staleness(verdicts);
    format!("{text}\nverdict: {} (exit code {exit_code}){more}\n", worst_of(verdicts))
}

/// Writes the verdicts of models that are ordered by strength: the strongest that hold, and the
/// clearest violation.
fn write_lattice(out: &mut String, lattice: &Lattice) -> std::fmt::Result {
    let verdicts = lattice.verdicts();
    let verdict_of =
        |model: &str| verdicts.iter().find(|verdict| verdict.checker == model).expect("each has a verdict");
    let holds = lattice.strongest();
    let broken = lattice.weakest_broken();

    if let Some(first) = lattice.clearest_broken() {
        writeln!(out, "{}", describe_strongest(&holds))?;
        let above = match lattice.broken_above(first) {
            0 => String::new(),
            1 => ", and so is 1 stronger model".to_owned(),
            count => format!(", and so are {count} stronger models"),
        };
        writeln!(out, "`{first}` is violated{above}:")?;
        write_explanation(out, verdict_of(first))?;
        let others: Vec<&str> = broken.into_iter().filter(|model| *model != first).collect();
        if !others.is_empty() {
            writeln!(out, "Also violated: {}.", quote_list(&others))?;
        }
    } else if let [top, ..] = lattice.standings.as_slice()
        && top.judgement == Judgement::Holds
    {
        let implied = match lattice.standings.len() - 1 {
            0 => String::new(),
            1 => ", and so does 1 weaker model".to_owned(),
            weaker => format!(", and so do all {weaker} weaker models"),
        };
        writeln!(out, "`{}` holds{implied}:", top.model)?;
        write_explanation(out, verdict_of(top.model))?;
    } else if !holds.is_empty() {
        writeln!(out, "{}", describe_strongest(&holds))?;
    }

    write_unknown(out, &verdicts)
}

fn describe_strongest(models: &[&str]) -> String {
    match models {
        [] => "No model is known to hold.".to_owned(),
        [model] => format!("The strongest model that holds is `{model}`."),
        several => format!("The strongest models that hold are {}.", quote_list(several)),
    }
}

/// Writes the verdicts of models that have no order: violations first, then the models that hold.
fn write_unordered(out: &mut String, verdicts: &[Verdict]) -> std::fmt::Result {
    let mut reported: Vec<&Verdict> = Vec::new();
    for verdict in verdicts.iter().filter(|verdict| verdict.judgement == Judgement::Violated) {
        // Skip the explanation if the same operations violate a model that was already reported.
        let same = reported.iter().find(|earlier| {
            !verdict.operations.is_empty() && verdict.operations.iter().all(|index| earlier.operations.contains(index))
        });
        if let Some(earlier) = same {
            writeln!(out, "`{}` is violated by the same operations as `{}`.", verdict.checker, earlier.checker)?;
            continue;
        }
        writeln!(out, "`{}` is violated:", verdict.checker)?;
        write_explanation(out, verdict)?;
        reported.push(verdict);
    }
    for verdict in verdicts.iter().filter(|verdict| verdict.judgement == Judgement::Holds) {
        writeln!(out, "`{}` holds:", verdict.checker)?;
        write_explanation(out, verdict)?;
    }
    write_unknown(out, verdicts)
}

/// Writes the `unknown` verdicts, grouped by reason.
fn write_unknown(out: &mut String, verdicts: &[Verdict]) -> std::fmt::Result {
    let mut reasons: Vec<(String, Vec<&str>)> = Vec::new();
    for verdict in verdicts.iter().filter(|verdict| verdict.judgement == Judgement::Unknown) {
        let not_known = if has_nothing_to_judge(verdict) { "" } else { "Unknown. " };
        let reason = format!("{not_known}{}", verdict.explanation.join(" "));
        match reasons.iter_mut().find(|(earlier, _)| *earlier == reason) {
            Some((_, models)) => models.push(&verdict.checker),
            None => reasons.push((reason, vec![&verdict.checker])),
        }
    }
    for (reason, models) in reasons {
        writeln!(out, "{}: {reason}", quote_list(&models))?;
    }
    Ok(())
}

fn write_explanation(out: &mut String, verdict: &Verdict) -> std::fmt::Result {
    for sentence in &verdict.explanation {
        writeln!(out, "  {sentence}")?;
    }
    if verdict.judgement == Judgement::Violated && crate::text::explains_one_of_many(verdict) {
        writeln!(out, "  (This is the clearest of {} violations.)", verdict.violations)?;
    }
    verdict.assumptions.iter().try_for_each(|assumption| writeln!(out, "  assumed: {assumption}"))
}

/// Formats names as `` `a`, `b` and `c` ``.
fn quote_list(names: &[&str]) -> String {
    let names: Vec<String> = names.iter().map(|name| format!("`{name}`")).collect();
    match names.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} and {last}", rest.join(", ")),
        _ => names.concat(),
    }
}

#[cfg(test)]
mod tests {
    use hearsay_checkers::{CheckOptions, dsl, judge, strongest};

    use super::*;

    fn digest(history: &str) -> String {
        let lattice = strongest(&dsl::case(history).expect("a history"), &CheckOptions::default());
        let text = render_with_layout(Layout::default(), "title", &[], &lattice.verdicts(), Some(&lattice), 0);
        text.trim_start_matches("title\n\n").to_owned()
    }

    #[test]
    fn a_bad_read_is_explained_once() {
        let text = digest("p1 w x=5 [0..10]\np1 w x=7 [20..30]\np3 r x=7 [40..50]\np3 r x=5 [60..70]");
        assert_eq!(text.matches("read 5").count(), 1, "{text}");
        assert!(text.contains("is violated, and so are "), "{text}");
        assert!(text.ends_with("verdict: violated (exit code 0); use -v to see every model\n"), "{text}");
    }

    #[test]
    fn models_that_hold_are_summarized() {
        let text = digest("p1 w x=5 [0..10]\np1 w x=7 [20..30]\np2 r x=7 [40..50]\np2 r x=7 [60..70]");
        assert!(text.starts_with("`linearizable` holds, and so do all 13 weaker models:\n"), "{text}");
        assert!(text.lines().count() <= 9, "{text}");
    }

    #[test]
    fn the_summary_fits_the_width() {
        let case = dsl::case("p1 w x=5 [0..10]\np1 w x=7 [20..30]\np3 r x=7 [40..50]\np3 r x=5 [60..70]").unwrap();
        let lattice = strongest(&case, &CheckOptions::default());
        let notes = ["a long note ".repeat(20)];
        let text = render_with_layout(Layout::with_width(60), "title", &notes, &lattice.verdicts(), Some(&lattice), 1);
        assert!(text.lines().all(|line| line.chars().count() <= 60), "{text}");
    }

    #[test]
    fn unordered_models_share_an_explanation() {
        let set = "0 :invoke :add 1\n0 :ok :add 1\n0 :invoke :read nil\n0 :ok :read []";
        let verdicts = judge(&dsl::case(set).unwrap(), &["set", "set-full"], &CheckOptions::default()).unwrap();
        let text = render_with_layout(Layout::default(), "title", &[], &verdicts, None, 1);
        assert!(text.contains("`set-full` is violated by the same operations as `set`."), "{text}");
    }
}
