//! The frozen [`Campaign`] and the functions that use it. They convert their arguments and call their
//! successors in [`v2`].

mod swarm;
pub mod v2;

pub use swarm::Swarm;

use std::collections::BTreeMap;

use hearsay_core::ClusterConfig;
pub use hearsay_faults::kinds::{FAULT_KINDS, FaultKind, Variant};
use hearsay_faults::reading::{Mistake, Mistakes, Place, Span};
use hearsay_workloads::{Expectation, WorkloadSpec};

use super::conversions::conversions;
use crate::campaign::Phases;
use crate::campaign::load::{CampaignError, find};
use crate::campaign::overrides::{Override, OverrideError};
use crate::promises::Promise;
use crate::subject::Subject;

/// The frozen form of [`v2::Campaign`]. It holds only the faults of release 0.1.0.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the successor documents the fields")]
pub struct Campaign {
    pub name: String,
    pub about: String,
    pub subject: Option<Subject>,
    pub cluster: ClusterConfig,
    pub disk: crate::disk::DiskSettings,
    pub disk_failure: Option<crate::FailureMode>,
    pub workload: WorkloadSpec,
    pub phases: Phases,
    pub faults: Option<FaultSchedule>,
    pub swarm: Swarm,
    pub expect: BTreeMap<String, Expectation>,
    pub limits: BTreeMap<String, (u64, u64)>,
    pub log_patterns: crate::LogPatterns,
    pub by_promise: bool,
    pub warnings: Vec<String>,
}

conversions!(Campaign {
    faults: (faults.map(Into::into), faults.map(TryInto::try_into).transpose()),
    name,
    about,
    subject,
    cluster,
    disk,
    disk_failure,
    workload,
    phases,
    swarm,
    expect,
    limits,
    log_patterns,
    by_promise,
    warnings;
    zones
});

/// The frozen form of [`v2::FaultSchedule`]. It holds only the faults of release 0.1.0.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the successor documents the fields")]
pub struct FaultSchedule {
    pub between: Span,
    pub at_once: u32,
    pub spares: u16,
    pub at_leader: bool,
    pub kinds: Vec<FaultKind>,
}

conversions!(FaultSchedule {
    kinds: (
        kinds.into_iter().map(Into::into).collect(),
        kinds.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()
    ),
    between,
    at_once,
    spares,
    at_leader; lasting
});

impl Campaign {
    /// See [`v2::Campaign::nodes`].
    #[inline]
    pub fn nodes(&self) -> u16 {
        v2::Campaign::from(self).nodes()
    }
}

impl FaultSchedule {
    /// See [`v2::FaultSchedule::required_ms`].
    #[inline]
    pub fn required_ms(&self) -> u64 {
        v2::FaultSchedule::from(self).required_ms()
    }

    /// See [`v2::FaultSchedule::only`].
    #[inline]
    pub fn only(&self, background: bool) -> FaultSchedule {
        v2::FaultSchedule::from(self).only(background).try_into().expect("no kind is added")
    }
}

/// Returns the error for a valid campaign that the frozen types cannot hold.
#[inline]
fn needs_successor(file: &str, text: &str, problem: String) -> Mistakes {
    let mistake = Mistake::new(Place { line: 1, column: 1 }, problem).help("load the campaign with `campaign::v2`");
    Mistakes::new(file, text, vec![mistake])
}

/// The released form of [`v2::parse`].
///
/// # Errors
/// Returns the error of that function, or an error if the campaign needs [`v2::Campaign`].
#[inline]
pub fn parse(file: &str, text: &str) -> Result<Campaign, Mistakes> {
    v2::parse(file, text)?.try_into().map_err(|problem| needs_successor(file, text, problem))
}

/// The released form of [`v2::load`].
///
/// # Errors
/// Returns the error of that function, or an error if the campaign needs [`v2::Campaign`].
#[inline]
pub fn load(name_or_path: &str) -> Result<Campaign, CampaignError> {
    v2::load(name_or_path)?.try_into().or_else(|problem| {
        let source = find(name_or_path, None)?;
        Err(needs_successor(&source.file, &source.text, problem).into())
    })
}

/// The released form of [`v2::expected`].
#[inline]
pub fn expected(
    cluster: &ClusterConfig,
    workload: &WorkloadSpec,
    faults: Option<&FaultSchedule>,
    phases: &Phases,
) -> BTreeMap<String, Expectation> {
    v2::expected(cluster, workload, faults.map(Into::into).as_ref(), phases)
}

/// The released form of [`v2::expects_less`].
#[inline]
pub fn expects_less(campaign: &Campaign) -> Vec<Promise> {
    v2::expects_less(&campaign.into())
}

/// The released items of [`crate::campaign::overrides`].
pub(crate) mod overrides_items {
    use super::*;

    /// The released form of [`v2::load_with`].
    ///
    /// # Errors
    /// Returns the error of that function, or an error if the campaign needs [`v2::Campaign`].
    #[inline]
    pub fn load_with(name_or_path: &str, overrides: &[Override], is_swarm: bool) -> Result<Campaign, OverrideError> {
        v2::load_with(name_or_path, overrides, is_swarm)?.try_into().map_err(OverrideError::Invalid)
    }
}
