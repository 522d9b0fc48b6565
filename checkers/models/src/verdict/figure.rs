//! The figures in a verdict's evidence that other code reads.

/// A figure of [`Verdict::evidence`](super::Verdict::evidence).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Figure {
    /// The keys whose replicas differed and then agreed.
    KeysRepaired,
    /// The acknowledged elements that are missing.
    Lost,
    /// The operations that do not fit the model.
    OperationsNotUnderstood,
    /// The polls of the nodes' local states.
    Polls,
    /// The reads that were checked.
    ReadsJudged,
    /// The refused conditional writes that were checked.
    RefusalsJudged,
}

impl Figure {
    /// Returns the name in reports.
    pub const fn name(self) -> &'static str {
        match self {
            Figure::KeysRepaired => "keys_repaired",
            Figure::Lost => "lost",
            Figure::OperationsNotUnderstood => "operations_not_understood",
            Figure::Polls => "polls",
            Figure::ReadsJudged => "reads_judged",
            Figure::RefusalsJudged => "refusals_judged",
        }
    }
}

impl From<Figure> for String {
    fn from(figure: Figure) -> String {
        figure.name().to_owned()
    }
}
