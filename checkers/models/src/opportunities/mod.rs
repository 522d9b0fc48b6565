//! Counts the situations in a history in which a broken system could have shown an anomaly.
//!
//! A model holds trivially if the workload never provokes the anomalies that it forbids. The counts
//! tell such a pass from a meaningful one. They are not part of a check, so that checking an imported
//! history does not pay for them.

mod datatypes;
mod spans;
mod transactions;

use crate::checker::case::Case;
use crate::checker::per_key::all_operations;
use crate::selection::registry::find;
use crate::transactions::level::Level;
use hearsay_history::History;

/// The opportunities that a history gave a system to violate one model.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Opportunities {
    /// One entry for each anomaly that the model forbids. The essential entries come first, and there
    /// is at least one.
    pub counts: Vec<Opportunity>,
}

/// The opportunities for one anomaly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Opportunity {
    /// The stable name of the anomaly, such as `lost-update`.
    pub anomaly: &'static str,
    /// The number of operations or elements that could have shown the anomaly.
    pub count: u64,
    /// Whether the anomaly characterizes the model. If all essential counts are 0, the history did
    /// not test the model.
    pub is_essential: bool,
    /// A noun phrase for the situation that is counted.
    pub needs: &'static str,
    /// An imperative that names the campaign settings that raise the count.
    pub help: &'static str,
}

impl Opportunity {
    fn essential(anomaly: &'static str, count: u64, needs: &'static str, help: &'static str) -> Opportunity {
        Opportunity { anomaly, count, is_essential: true, needs, help }
    }

    fn essential_if(self, is_essential: bool) -> Opportunity {
        Opportunity { is_essential, ..self }
    }
}

/// Counts the opportunities for each anomaly that a model forbids.
///
/// Returns `None` if the case has no valid recording, or if the model has no such counts. The models
/// of plain registers have none, because their verdicts already count the reads at risk.
///
/// ```
/// use hearsay_checkers::{dsl, opportunities};
///
/// let alone = dsl::case("0 :invoke :acquire nil\n0 :ok :acquire nil").unwrap();
/// let found = opportunities(&alone, "mutex").unwrap();
/// assert_eq!((found.counts[0].anomaly, found.counts[0].count), ("two-holders", 0));
/// ```
pub fn opportunities(case: &Case, model: &str) -> Option<Opportunities> {
    let model = find(model)?.name;
    let history = History::of(case.recording.as_ref()?);
    let operations = all_operations(&history).ok()?;

    let mut counts = match Level::find(model) {
        Some(level) => transactions::count(level, &operations),
        None => datatypes::count(model, &operations)?,
    };
    counts.sort_by_key(|opportunity| !opportunity.is_essential);
    Some(Opportunities { counts })
}
