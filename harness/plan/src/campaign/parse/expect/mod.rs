//! Finds the expected verdict of each model: the defaults of the campaign, changed by its `expect` section.
//!
//! Invariant: `expect` changes only the models that it names.

mod scenario;

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::gossip::CONVERGENCE;
use hearsay_core::ClusterConfig;
use hearsay_faults::reading::{Fields, Mistake, Node, Reader, Value, join};
use hearsay_workloads::{ASSERTIONS, COMMAND, Expectation, HINTS_DRAINED, RECOVERY, RESTARTS, STALENESS, WorkloadSpec};

use self::scenario::scenario_promises;
use super::subject::{requires_own_node, subject_expectations};
use crate::campaign::expectations::{ALL_GUARANTEES, all_guarantees, expected_in_zones};
use crate::campaign::types::{FaultSchedule, Phases};
use crate::preload::PRELOAD;
use crate::script::{Exemptions, STEPS, Step, Task};
use crate::subject::Subject;
use crate::{FORBIDDEN_LOGS, Zones};

type Verdicts = BTreeMap<String, Expectation>;

/// The other sections of the campaign. A section that is invalid is `None`.
pub(super) struct Context<'a> {
    pub(super) fields: &'a Fields<'a>,
    pub(super) subject: Option<&'a Subject>,
    pub(super) cluster: Option<&'a ClusterConfig>,
    pub(super) zones: &'a Zones,
    pub(super) workload: Option<&'a WorkloadSpec>,
    /// The inner value is `None` if the campaign has no `faults`.
    pub(super) faults: Option<Option<&'a FaultSchedule>>,
    pub(super) phases: Option<&'a Phases>,
    /// The steps, if the campaign is a scenario.
    pub(super) steps: Option<&'a [Step]>,
}

/// The expectations of a campaign.
pub(super) struct Expectations {
    pub(super) all: Verdicts,
    /// The expectations that the file states.
    pub(super) named: Verdicts,
    /// Whether the other expectations are the guarantees of Hearsay's node.
    pub(super) is_derived: bool,
    pub(super) exemptions: Exemptions,
    /// The promises and guarantees that the campaign was not written to test.
    pub(super) secondary: BTreeSet<String>,
}

impl Expectations {
    /// Returns whether every model that must hold follows the guarantees when the cluster's settings change.
    pub(super) fn follow_guarantees(&self) -> bool {
        let mut must_hold = self.named.iter().filter(|(_, expected)| **expected == Expectation::Holds);
        self.is_derived && must_hold.all(|(model, _)| hearsay_checkers::find(model).is_none())
    }
}

/// Reads `expect`, and adds the defaults.
pub(super) fn read_expectations(context: &Context<'_>, reader: &mut Reader) -> Option<Expectations> {
    let Context { fields, workload, steps, .. } = *context;
    let has_own_node = fields.get("subject").is_none();
    let can_derive = has_own_node && steps.is_none() && workload.is_none_or(has_derived_expectations);
    let named = match fields.get("expect") {
        Some(node) if can_derive && is_all_guarantees(node) => {
            let cluster = (context.cluster?, context.zones);
            let named = all_guarantees(cluster, workload?, context.faults?, context.phases?);
            return Some(with_defaults(context, workload?, Verdicts::new(), named));
        }
        Some(node) => read_named(node, context, reader)?,
        None => Verdicts::new(),
    };
    let workload = workload?;

    let mut exemptions = Exemptions::new();
    let mut defaults = match steps {
        _ if can_derive => {
            expected_in_zones((context.cluster?, context.zones), workload, context.faults?, context.phases?)
        }
        Some(_) if has_own_node => Verdicts::new(),
        Some(steps) => {
            let promised = scenario_promises(fields, steps, workload, context.subject?, &named, reader)?;
            exemptions = promised.exemptions;
            promised.expect
        }
        None if has_own_node => reported_models(fields, workload, reader)?,
        None => promises(fields, workload, context.subject?, !named.is_empty(), reader)?,
    };
    if !has_own_node {
        waive_contradicted(&mut defaults, &named);
    }

    let expectations = with_defaults(context, workload, defaults, named);
    if let Some(steps) = steps {
        check_scenario(fields, steps, &expectations.all, reader)?;
    }
    Some(Expectations { is_derived: can_derive, exemptions, ..expectations })
}

/// Returns whether the value of `expect` is the word that selects every guarantee.
pub(in crate::campaign) fn is_all_guarantees(node: &Node) -> bool {
    matches!(&node.value, Value::Text(word) if word == ALL_GUARANTEES)
}

/// Returns whether the expected verdicts of this workload follow from the cluster's guarantees. The
/// cost and reach of broadcasts depend on more than replicas and levels.
fn has_derived_expectations(workload: &WorkloadSpec) -> bool {
    let has_own_checker = match workload {
        WorkloadSpec::Register(_) => false,
        WorkloadSpec::Data(_) => true,
        _ => workload.main_checker().is_some(),
    };
    !workload.kind().is_fully_replicated() && !has_own_checker
}

/// Returns the defaults of a workload for which Hearsay's node has no derived guarantees. A workload without a main
/// checker needs `expect`. With `expect`, the report also shows the verdicts of the workload's other models.
fn reported_models(fields: &Fields<'_>, workload: &WorkloadSpec, reader: &mut Reader) -> Option<Verdicts> {
    if workload.main_checker().is_some() && fields.get("expect").is_none() {
        return Some(Verdicts::new());
    }
    fields.need("expect", reader)?;
    Some(workload.checkers().iter().map(|model| ((*model).to_owned(), Expectation::Any)).collect())
}

/// Returns the promises of a subject for the workload. Their absence is an error unless the campaign
/// `checks_something` else.
fn promises(
    fields: &Fields<'_>,
    workload: &WorkloadSpec,
    subject: &Subject,
    checks_something: bool,
    reader: &mut Reader,
) -> Option<Verdicts> {
    if checks_something && subject.promised_checkers(workload.name()).is_empty() {
        return Some(Verdicts::new());
    }
    subject_expectations(subject, (workload, fields.get("workload")?), reader)
}

/// A run that violates a model also violates every stronger one. No run could pass if such a promise had to hold.
fn waive_contradicted(promised: &mut Verdicts, named: &Verdicts) {
    for (weaker, _) in named.iter().filter(|(_, expected)| **expected == Expectation::Violated) {
        for (stronger, expected) in promised.iter_mut() {
            if hearsay_checkers::implies(stronger, weaker) {
                *expected = Expectation::Any;
            }
        }
    }
}

/// Adds the models that must hold for any system, and then applies the `named` expectations.
fn with_defaults(context: &Context<'_>, workload: &WorkloadSpec, mut all: Verdicts, named: Verdicts) -> Expectations {
    let steps = context.steps.unwrap_or_default();
    let has_faults =
        context.fields.get("faults").is_some() || steps.iter().any(|step| matches!(step.task, Task::Inject { .. }));
    // The steps of a scenario may take the place of all programs.
    let lacks_programs = context.steps.is_some() && workload.command().is_none_or(|it| it.programs().next().is_none());
    let load = workload.load();

    let mut must_hold = Vec::from_iter(workload.main_checker().filter(|model| *model != COMMAND || !lacks_programs));
    must_hold.extend(has_faults.then_some(RECOVERY));
    must_hold.extend(load.success_in_faults_percent.map(|_| "availability"));
    must_hold.extend(load.settings.bounds_staleness().then_some(STALENESS));
    must_hold.extend(context.steps.map(|_| STEPS));
    let states_purpose =
        named.iter().any(|(model, it)| *it != Expectation::Any && hearsay_checkers::find(model).is_some());
    let mut secondary = BTreeSet::new();
    if states_purpose || context.steps.is_some() {
        secondary
            .extend(all.keys().filter(|it| !named.contains_key(*it) && !must_hold.contains(&it.as_str())).cloned());
    }

    all.extend(must_hold.into_iter().map(|model| (model.to_owned(), Expectation::Holds)));
    // An exit ends the run, so the cluster cannot recover from it.
    if has_faults && named.get(RESTARTS) == Some(&Expectation::Violated) {
        all.insert(RECOVERY.to_owned(), Expectation::Any);
    }
    all.extend(named.clone());
    // Only the replicas show whether the hints that are gone were delivered.
    let can_compare =
        matches!(workload, WorkloadSpec::Register(_)) && context.subject.is_some_and(Subject::has_local_reads);
    if can_compare && all.get(HINTS_DRAINED) == Some(&Expectation::Holds) {
        all.entry(CONVERGENCE.to_owned()).or_insert(Expectation::Any);
    }
    Expectations { all, named, is_derived: false, exemptions: Exemptions::new(), secondary }
}

/// Refuses a scenario that every run would pass, or that none can pass.
fn check_scenario(fields: &Fields<'_>, steps: &[Step], expect: &Verdicts, reader: &mut Reader) -> Option<()> {
    if steps.iter().any(Step::is_check) {
        return Some(());
    }
    if expect[STEPS] == Expectation::Violated {
        let error = Mistake::new(fields.get("expect")?.place, "no step can violate `steps`");
        reader.note(error.help("add a `check` step, `returns`, or an `outcome` such as `refused`"));
    } else if expect.len() == 1 && fields.get("expect").is_none() {
        let error = Mistake::new(fields.get(STEPS)?.place, "the scenario checks nothing");
        reader
            .note(error.help("name a model, as in `expect: {convergence: holds}`, or add a `check` step or `returns`"));
        return None;
    }
    Some(())
}

fn read_named(node: &Node, context: &Context<'_>, reader: &mut Reader) -> Option<Verdicts> {
    let entries = reader.map(node, "expect", "a map from models to verdicts, such as {convergence: holds}")?;
    let available = context.workload.map(|workload| available_models(workload, context));

    let mut named = Verdicts::new();
    for (model, value) in entries {
        let expectation = reader.word(value, &model.name, "holds, violated, any", |word| word.parse().ok());
        if let Some((workload, available)) = context.workload.zip(available.as_ref())
            && !available.contains(&model.name.as_str())
        {
            let message = why_unavailable(&model.name, workload, context);
            let diagnostic = Mistake::new(model.place, message).allowed(join(available.iter().copied()));
            reader.note_nearest(diagnostic, &model.name, available);
        }
        named.extend(expectation.map(|expectation| (model.name.clone(), expectation)));
    }
    Some(named)
}

/// Returns the models that `expect` can name.
fn available_models(workload: &WorkloadSpec, context: &Context<'_>) -> Vec<&'static str> {
    let mut models = [workload.checkers(), &workload.checkers_on_demand()].concat();
    if context.fields.get("subject").is_some() {
        models.retain(|model| !requires_own_node(model, Some(workload), context.subject));
        models.extend([RESTARTS, ASSERTIONS]);
    }
    models.extend([FORBIDDEN_LOGS, PRELOAD, RECOVERY]);
    models.extend(context.steps.map(|_| STEPS));
    models
}

fn why_unavailable(model: &str, workload: &WorkloadSpec, context: &Context<'_>) -> String {
    let needs_own_node =
        context.fields.get("subject").is_some() && requires_own_node(model, Some(workload), context.subject);
    match needs_own_node {
        true if model == "convergence" => {
            "`convergence` is not applicable to a subject unless it has a client program \
            and runs the `register` or `broadcast` workload"
                .to_owned()
        }
        true if model == "acknowledged-writes" => {
            "`acknowledged-writes` is not applicable with `write_order: siblings`; `convergence` finds lost siblings"
                .to_owned()
        }
        true if model == "hints-drained" => {
            "`hints-drained` is not applicable to a subject unless it has `pending_work: true`".to_owned()
        }
        true => format!("`{model}` is not applicable to a subject, whose nodes do not report their data"),
        false if matches!(workload, WorkloadSpec::Scan(scan) if scan.has_range_deletes()) => {
            format!("with range deletes, the `scan` workload has no model `{model}`")
        }
        false if workload.name() == "set" && ["set", "set-full", "removals"].contains(&model) => {
            "`removals` needs `remove` in the workload's `mix`, and `set` and `set-full` need a mix without it"
                .to_owned()
        }
        false => format!("the `{}` workload has no model `{model}`", workload.name()),
    }
}

/// Returns the models whose expectations stay the same when `--swarm` derives the guarantees again.
pub(super) fn fixed_models(expectations: &Expectations) -> BTreeSet<String> {
    expectations.named.keys().cloned().chain([RECOVERY.to_owned()]).collect()
}

#[cfg(test)]
mod tests;
