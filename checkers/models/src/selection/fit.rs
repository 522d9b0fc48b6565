//! Matches a model that the user named to the data type of a history.

use super::preparation::PreparedCase;
use super::registry::find;
use super::vocabularies;
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain};
use crate::cluster::final_values;
use crate::datatypes::counters::counter;
use crate::transactions::level::Level;
use crate::verdict::Verdict;
use crate::verdict::figure::Figure;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use hearsay_history::util::text::listed;

/// Checks the model in the form that suits the history. If the model does not fit, the verdict names
/// those that do.
pub(super) fn check(model: &Checker, prepared: &PreparedCase<'_>, options: &CheckOptions) -> Verdict {
    let case = prepared.case;
    if case.is_run() || case.final_state.is_some() {
        return prepared.check(model, options);
    }

    let is_imported = case.recording.is_some() || case.streamed.is_some();
    let checker = match model.name {
        _ if !is_imported || !case.history.operations.is_empty() => model,
        "acknowledged-writes" => &final_values::DURABLE,
        "convergence" => &final_values::CONVERGED,
        "linearizable"
            if options.real_time_writes
                && counter::applies(&Workload::of(prepared.history()))
                && !prepared.models(options).contains(&model.name) =>
        {
            &counter::LINEARIZABLE
        }
        _ => model,
    };

    let has_only_transactions = prepared.history_for(model).has_only_transactions();
    let mut verdict = if has_only_transactions && !matches!(model.domain, Domain::Transactions) {
        Verdict::new(model.name).unknown(Reason::NotApplicable, "This model does not check transactions.")
    } else {
        Verdict { checker: model.name.to_owned(), ..prepared.check(checker, options) }
    };
    verdict.explanation.extend(suggestion(&verdict, checker, prepared, options));
    verdict
}

/// Names the models that fit, if the verdict is unknown because `checker` does not.
fn suggestion(
    verdict: &Verdict,
    checker: &Checker,
    prepared: &PreparedCase<'_>,
    options: &CheckOptions,
) -> Option<String> {
    let is_misfit = match verdict.reason()? {
        Reason::NotApplicable | Reason::OtherValues | Reason::Malformed => true,
        Reason::Ambiguous if verdict.figure(Figure::OperationsNotUnderstood).is_some() => true,
        Reason::NotObserved | Reason::TooLittle
            if matches!(checker.domain, Domain::Run) && checker.name != "availability" =>
        {
            true
        }
        Reason::NothingToJudge => false,
        _ => return None,
    };
    let fitting = prepared.models(options);
    let is_related = vocabularies::have_same_functions(find(fitting.first()?)?, checker);
    if fitting.contains(&checker.name) || prepared.case.history.has_collections || (is_related && !is_misfit) {
        return None;
    }

    let models = if fitting.contains(&Level::Serializable.name()) {
        let level = match checker.name {
            "linearizable" => Level::StrictSerializable,
            "sequential" => Level::SessionSerializable,
            "causal" | "causal-convergence" | "causal-memory" => Level::Causal,
            _ => Level::Serializable,
        };
        format!("the isolation levels, such as `--model {}`", level.name())
    } else if fitting.contains(&"linearizable") {
        "`--model linearizable`".to_owned()
    } else {
        listed(&fitting.iter().map(|model| format!("`--model {model}`")).collect::<Vec<_>>())
    };
    Some(format!("The history fits {models}."))
}
