//! The measured staleness of a run's reads.

use hearsay_checkers::{STALENESS, Staleness, Verdict};

/// The figures of staleness. They are not a check, and never affect the outcome of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct StalenessMeasurement {
    /// The figures, or the reason why there are none.
    pub figures: Result<Staleness, String>,
    /// The output of the checker, which `verdict.json` stores.
    pub(super) source: Verdict,
}

impl StalenessMeasurement {
    /// Decodes the output of the `staleness` checker.
    pub fn new(source: Verdict) -> StalenessMeasurement {
        let figures = Staleness::of(&source).ok_or_else(|| source.explanation.first().cloned().unwrap_or_default());
        StalenessMeasurement { figures, source }
    }

    /// Returns the figures of the `staleness` model, if one of the verdicts belongs to it.
    pub fn of_model<'a>(verdicts: impl IntoIterator<Item = &'a Verdict>) -> Option<StalenessMeasurement> {
        // Earlier releases counted reads, but stored no figures.
        let is_old = |it: &Verdict| it.evidence.get("reads_judged") > Some(&0.0) && Staleness::of(it).is_none();
        verdicts.into_iter().find(|verdict| verdict.checker == STALENESS && !is_old(verdict)).cloned().map(Self::new)
    }
}
