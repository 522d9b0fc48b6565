//! The account of what a run tested: the opportunities that each expected model had to fail, and the
//! parts that the run did not test.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_plan::VariedSetting;
use serde::{Deserialize, Serialize};

/// The account of one run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coverage {
    /// One entry for each model that was expected to hold and was not violated.
    pub models: Vec<ModelCoverage>,
    /// The gaps that concern the entire run.
    pub untested: Vec<Gap>,
    /// The settings of a standard campaign that vary with the seed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub varied: Vec<VariedSetting>,
    /// If there are such settings, the pairs of faults that were active together, such as `crash+partition`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub overlaps: BTreeSet<String>,
}

/// The account of one model.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModelCoverage {
    /// The name of the model.
    pub model: String,
    /// For each kind of failure, the number of operations or keys that could have shown it.
    pub opportunities: BTreeMap<String, u64>,
    /// The kinds of failure that the run could not have shown.
    pub untested: Vec<Gap>,
}

/// Something that a run did not test.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// A short name, which is equal in all runs.
    pub name: String,
    /// The reason, or the way to test it.
    pub explanation: String,
}

impl Coverage {
    /// Returns whether there is nothing to report.
    pub fn is_empty(&self) -> bool {
        self.models.is_empty() && self.untested.is_empty() && self.varied.is_empty()
    }

    /// Returns each gap with a title that includes its model, such as `repair (convergence)`.
    pub fn gaps(&self) -> impl Iterator<Item = (String, &Gap)> {
        let of_models = self.models.iter().flat_map(|it| it.untested.iter().map(move |gap| (&it.model, gap)));
        let of_models = of_models.map(|(model, gap)| (format!("{} ({model})", gap.name), gap));
        of_models.chain(self.untested.iter().map(|gap| (gap.name.clone(), gap)))
    }
}

/// Describes the opportunities of a model, such as `lost-add 12, repair 3`.
pub fn describe_opportunities(counts: &BTreeMap<String, u64>) -> String {
    Vec::from_iter(counts.iter().map(|(name, count)| format!("{name} {count}"))).join(", ")
}
