//! Reads the verdict in `results.edn`, and explains why ours may differ.
//!
//! The file is a map with `:valid?`, in which each composed checker has a map of the same kind.

use hearsay_history::empty_reads::INITIAL_ZERO_ASSUMPTION;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::names::Names;
use hearsay_history::util::text::listed;
use hearsay_import::syntax::edn::Cursor;
use hearsay_models::checker::per_key::has_nothing_to_judge;
use hearsay_models::selection::promised::is_isolation_level;
use hearsay_models::verdict::kind::Kind;
use hearsay_models::verdict::{Judgement, Verdict};

/// The usual names of checkers that do not examine consistency.
const AUXILIARY_CHECKERS: [&str; 13] = [
    "availability",
    "clock",
    "clock-plot",
    "crash",
    "ex",
    "exceptions",
    "latency-graph",
    "net",
    "perf",
    "rate-graph",
    "stats",
    "timeline",
    "unhandled-exceptions",
];

/// The verdict that Jepsen or Maelstrom stored.
#[derive(Clone, Debug)]
pub struct StoredResult {
    /// The verdict on the entire test.
    pub verdict: Judgement,
    /// The verdict without the checkers for statistics, availability, exceptions and plots.
    pub consistency: Judgement,
    /// The composed checkers that did not pass.
    pub failed_checkers: Vec<String>,
    results: Datum,
}

impl StoredResult {
    /// Parses `results.edn`. Returns `None` unless it is an EDN map with the key `:valid?`.
    pub fn parse(bytes: &[u8]) -> Option<StoredResult> {
        let mut cursor = Cursor::new(bytes, true);
        let mut names = Names::default();
        cursor.blank(&mut names, 0).ok()?;
        let results = cursor.datum(&mut names, 0).ok()?;
        let verdict = validity(&results)?;

        let checkers = results.entries()?.iter().filter_map(|(name, part)| Some((name.as_name()?, validity(part)?)));
        let failed: Vec<_> = checkers.filter(|(_, found)| *found != Judgement::Holds).collect();
        let has = |wanted| failed.iter().any(|(name, found)| *found == wanted && !AUXILIARY_CHECKERS.contains(name));
        let worst = [Judgement::Violated, Judgement::Unknown].into_iter().find(|judgement| has(*judgement));
        let consistency = if failed.is_empty() { verdict } else { worst.unwrap_or(Judgement::Holds) };

        let failed_checkers = failed.iter().map(|(name, _)| (*name).to_owned()).collect();
        Some(StoredResult { verdict, consistency, failed_checkers, results })
    }

    /// Explains the difference from `found`, the combined result of `verdicts`. Returns `None` if
    /// both agree.
    pub fn difference(&self, found: Judgement, verdicts: &[Verdict]) -> Option<String> {
        // A test that failed only in its statistics does not confirm our violation.
        if found == self.verdict && (found == self.consistency || found != Judgement::Violated) {
            return None;
        }

        let auxiliary = (self.verdict != self.consistency).then(|| self.explain_auxiliary_failure());
        let consistency = match (self.consistency, found) {
            (stored, found) if stored == found => None,
            (Judgement::Unknown, _) => Some(self.explain_stored_unknown()),
            (Judgement::Violated, _) => Some(self.explain_stored_violation(verdicts)),
            (Judgement::Holds, _) if self.checked_nothing() => {
                Some("The stored result shows no check of consistency, so any history would be valid.".to_owned())
            }
            (Judgement::Holds, Judgement::Violated) => Some(self.explain_our_violation(verdicts).to_owned()),
            (Judgement::Holds, _) => Some(explain_our_unknown(verdicts).to_owned()),
        };
        Some(auxiliary.into_iter().chain(consistency).collect::<Vec<_>>().join(" "))
    }

    /// Whether the test had only auxiliary checkers, or gave Knossos the model that accepts anything.
    fn checked_nothing(&self) -> bool {
        let is_noop = |model: &Datum| model.entries().is_some_and(<[_]>::is_empty);
        let is_auxiliary = |name: &str| name == "valid?" || AUXILIARY_CHECKERS.contains(&name);
        let entries = self.results.entries().unwrap_or_default();

        // Elle also reports success as `{:valid? true}`, so that alone proves nothing.
        (entries.len() > 1 && entries.iter().all(|(name, _)| name.as_name().is_some_and(is_auxiliary)))
            || find(&self.results, "model").is_some_and(is_noop)
    }

    fn explain_auxiliary_failure(&self) -> String {
        let by_function = self.results.get("stats").and_then(|stats| stats.get("by-f")?.entries()).unwrap_or_default();
        let failed = by_function.iter().filter(|(_, counts)| validity(counts) != Some(Judgement::Holds));
        let functions: Vec<&str> = failed.filter_map(|(f, _)| f.as_name()).filter(|f| *f != "crash").collect();
        let cause =
            if functions.is_empty() { String::new() } else { format!(": {} never succeeded", quoted(&functions)) };

        let checkers = self.failed_checkers.iter().filter(|name| AUXILIARY_CHECKERS.contains(&name.as_str()));
        format!("The test failed in {}, which is not about consistency{cause}.", quoted(&checkers.collect::<Vec<_>>()))
    }

    fn explain_stored_unknown(&self) -> String {
        let failed = self.failed_checkers.iter().filter_map(|name| self.results.get(name));
        let has_crashed = failed.chain([&self.results]).any(|part| part.get("error").is_some());
        let ending = if has_crashed { "ended with an error" } else { "reached no verdict" };
        format!("{} {ending}.", self.failed_check())
    }

    fn explain_stored_violation(&self, verdicts: &[Verdict]) -> String {
        let lists =
            ["anomaly-types", "bad-error-types"].into_iter().filter_map(|key| find(&self.results, key)?.items());
        let anomalies: Vec<&str> = lists.flatten().filter_map(Datum::as_name).collect();
        if anomalies == ["empty-transaction-graph"] {
            return "Elle found no dependency between transactions, and the test counted that as a failure.".to_owned();
        }

        let finding = if anomalies.is_empty() { "a violation".to_owned() } else { quoted(&anomalies) };
        let assumes_zero = |verdict: &Verdict| verdict.assumptions.iter().any(|text| text == INITIAL_ZERO_ASSUMPTION);
        let hint = if verdicts.iter().any(assumes_zero) {
            "Hearsay assumed that registers start at 0, and the test may have required them to start empty."
        } else if verdicts.iter().any(|verdict| verdict.checker == "echo") {
            "Maelstrom can count an echo without a reply as a wrong reply."
        } else {
            "It may have used another model or other assumptions; see results.edn."
        };
        format!("{} reports {finding}. {hint}", self.failed_check())
    }

    fn explain_our_violation(&self, verdicts: &[Verdict]) -> &'static str {
        let violated = || verdicts.iter().filter(|verdict| verdict.judgement == Judgement::Violated);
        let kinds = Vec::from_iter(violated().flat_map(|verdict| &verdict.kinds).map(|found| &*found.kind));
        let has_only = |allowed: &[&str]| !kinds.is_empty() && kinds.iter().all(|kind| allowed.contains(kind));
        let used_set_full = find(&self.results, "stable-count").is_some();
        let reads_nil = |text: &String| text.contains("read nil") || text.contains("read null");

        if used_set_full && has_only(&[Kind::Duplicated.name(), Kind::Unexpected.name()]) {
            "The stored check accepted reads that contain an element twice, or an element that was never added."
        } else if used_set_full && kinds.contains(&Kind::Missing.name()) {
            "The stored check accepts an element if the last read has it. Hearsay requires it in every final read."
        } else if has_only(&["garbage-read"]) {
            "The stored check accepted reads of values that no transaction wrote."
        } else if violated().any(|verdict| is_isolation_level(&verdict.checker)) {
            "The test may have required a weaker isolation level, which --model selects, or Elle missed the anomaly."
        } else if self.results.entries().is_some_and(|entries| entries.len() == 1) {
            "The stored result has no details, like that of Jepsen's default checker, which accepts every history."
        } else if find(&self.results, "configs").is_some() && violated().flat_map(|it| &it.explanation).any(reads_nil) {
            "Knossos ignores a read that found no value. Use `--nil-reads unknown` to do the same."
        } else {
            "The test may have required a weaker model, which --model selects."
        }
    }

    /// Names the checks of consistency that did not pass, as the subject of a sentence.
    fn failed_check(&self) -> String {
        let names = self.failed_checkers.iter().filter(|name| !AUXILIARY_CHECKERS.contains(&name.as_str()));
        match names.collect::<Vec<_>>().as_slice() {
            [] => "The stored check".to_owned(),
            names => format!("The stored check by {}", quoted(names)),
        }
    }
}

fn explain_our_unknown(verdicts: &[Verdict]) -> &'static str {
    if verdicts.iter().all(has_nothing_to_judge) {
        "No operation could have revealed a violation. Jepsen calls such a history consistent."
    } else {
        "Jepsen passes a history in which it finds no violation. Hearsay also needs evidence that the model holds."
    }
}

fn validity(result: &Datum) -> Option<Judgement> {
    Some(match result.get("valid?")? {
        Datum::Bool(true) => Judgement::Holds,
        Datum::Bool(false) => Judgement::Violated,
        _ => Judgement::Unknown,
    })
}

/// Returns the first value of `key` at any depth. The parser limits the depth.
fn find<'d>(value: &'d Datum, key: &str) -> Option<&'d Datum> {
    let entries = value.entries().unwrap_or_default().iter().map(|(_, value)| value);
    value.get(key).or_else(|| entries.chain(value.items().unwrap_or_default()).find_map(|inner| find(inner, key)))
}

fn quoted<S: AsRef<str>>(names: &[S]) -> String {
    listed(&names.iter().map(|name| format!("`{}`", name.as_ref())).collect::<Vec<_>>())
}
