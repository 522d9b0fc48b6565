//! The table of all rules. `docs/reference/rules.md` is generated from it.

use hearsay_checkers::Judgement;

use super::Action::{self, Blame, Change, Recorded, Refuse, Revise, ReviseAll, Unavailable};
use super::{
    Rule, blame, evidence, exemptions, final_reads, late_agreement, late_nodes, lost_replicas, programs, replies,
    step_keys, unexercised,
};
use crate::record::facts::incidents::Cause;
use crate::record::problem::ProblemKind::{
    DidNotEnd, FaultDidNotBite, HealNotProven, MarksNotHit, ProtocolError, SidecarFailed,
};
use crate::report::results::UNAVAILABLE_FAULT;
use crate::report::types::RuleEffect::{self, AddsFailure, Exempts, RefusesPass, WithdrawsFailure};

const fn rule(name: &'static str, effect: RuleEffect, action: Action, condition: &'static str) -> Rule {
    Rule { name, effect, condition, action }
}

/// The rules, in the order in which they apply. Each sees the findings that the earlier rules have left.
#[rustfmt::skip]
pub const RULES: &[Rule] = &[
    rule("broken-program", WithdrawsFailure, Revise(|run, verdict| programs::weigh_exits(run, verdict, Judgement::Violated)),
        "A program of the `command` workload failed before the first fault, no driver reached a node, or a check \
        failed after a driver had not done its part."),
    rule("untested-program", RefusesPass, Revise(|run, verdict| programs::weigh_exits(run, verdict, Judgement::Holds)),
        "A program did not finish, the drivers sent no load during or after the faults, or nothing examined the \
        result."),
    rule("incomplete-history", WithdrawsFailure, Revise(programs::incomplete_history),
        "A killed program may not have recorded the operations that would refute a violation. A violation in the \
        complete part of the history remains."),
    rule("uncovered-step", Exempts, Revise(step_keys::uncovered_steps),
        "A subject's promise does not cover some parts of a scenario: the reads at a weaker level, the keys that are \
        written at one, and the keys that only a `run` step can have written. It is checked without them."),
    rule("changed-by-command", WithdrawsFailure, Revise(step_keys::changed_by_command),
        "The violation needs a key whose result the scenario states after a `run` step, which may have changed it."),
    rule("single-version", Exempts, Revise(evidence::single_version),
        "A scenario wrote each key only once, and a read without a value would have violated the model."),
    rule("missing-plan", RefusesPass, ReviseAll(evidence::missing_plan),
        "The run has no `plan.yaml`, the model depends on sessions or on the order of writes, and the history is \
        not linearizable."),
    rule("missing-versions", RefusesPass, Revise(evidence::missing_versions),
        "The subject has `write_order: version`, and its client reported no version."),
    rule("no-final-reads", WithdrawsFailure, Revise(final_reads::no_final_reads),
        "Data is missing, but no final read succeeded."),
    rule("unread-key", RefusesPass, Revise(final_reads::unread_key),
        "The model needs a final read of every key, and one key has none."),
    rule("lagging-node", AddsFailure, Revise(final_reads::lagging_node),
        "The final read of a set at one node lacks an acknowledged element."),
    rule("lost-commit", AddsFailure, Revise(final_reads::lost_commit),
        "The final reads lack an acknowledged transaction, message or event."),
    rule("stale-lost-node", WithdrawsFailure, Revise(lost_replicas::stale_lost_replica),
        "Data is missing only in final reads that a subject's lost node can have answered, after a partial \
        partition that is never healed."),
    rule("no-opportunity", RefusesPass, Revise(evidence::no_opportunity),
        "A subject had no opportunity for any anomaly that characterizes the model."),
    rule("no-repair", RefusesPass, Revise(evidence::no_repair),
        "A set or a counter was changed during a partition, and no key shows a repair."),
    rule("late-agreement", RefusesPass, Revise(late_agreement::late_agreement),
        "The polls were so slow that they first showed the agreement of the nodes after the `converge_within` that the campaign sets."),
    rule("late-node", Exempts, Revise(late_nodes::exempt_late_nodes),
        "A restarted or new node of Hearsay lacks an earlier broadcast, and the cluster has no periodic exchange."),
    rule("unsettled-change", Exempts, Revise(evidence::unsettled_change),
        "A preloaded key was changed shortly before a node lost its data, or after a clock had become wrong. The \
        replicas then only have to agree."),
    rule("corrupt-reply", AddsFailure, ReviseAll(replies::corrupt_replies),
        "A successful reply had a value that no client can have written."),
    rule("malformed-result", RefusesPass, ReviseAll(replies::malformed_results),
        "A client returned a result without the form that its operation requires."),
    rule("missed-step", WithdrawsFailure, ReviseAll(evidence::missed_step),
        "A step did not have its intended effect, so the scenario does not show that an expected violation is \
        gone."),
    rule("untested-default", Exempts, ReviseAll(evidence::untested_default),
        "The run had no opportunity to violate a promise or a guarantee that `expect` does not name. It is a scenario, \
        or its `expect` names another model of the history, and it has tested something else."),
    rule("judged-exit", Exempts, Change(exemptions::judged_exit),
        "The campaign names `restarts`, whose verdict stands for the exits, and for the faults and recoveries that \
        failed after the first exit."),
    rule("judged-recovery", Exempts, Change(exemptions::judged_recovery),
        "The run has an expected violation of `recovery`, which stands for the recoveries that were not verified after \
        the damaging fault."),
    rule("nothing-ran", RefusesPass, Refuse(unexercised::nothing_ran),
        "No operation succeeded."),
    rule("untested-operation", RefusesPass, Refuse(unexercised::untested_operations),
        "One kind of operation never succeeded, or too few operations did."),
    rule("untested-upgrade", RefusesPass, Refuse(unexercised::untested_upgrades),
        "No write succeeded after an upgrade, or an operation that had always succeeded never did again."),
    rule("lasting-outage", RefusesPass, Refuse(unexercised::lasting_outages),
        "The plan lacks the model `recovery`, as in `explore`, and operations that succeeded in the warm-up kept \
        failing after a fault."),
    rule("violation-first", Exempts, Change(exemptions::violation_first),
        "The run has a violation, and some operations were not tested. Either they failed only after an exit or after \
        the damage that `recovery` found, or the result of the run needs no other model of the history."),
    rule("unsynced-data", WithdrawsFailure, Blame(Cause::SyncNotHonored),
        "Hearsay could not execute a node's `sync` or `syncfs` call. A violation before the first fault that \
        stops a node remains."),
    rule("forced-kill", WithdrawsFailure, Blame(Cause::KilledAtStop),
        "A fault killed a node after `stop_timeout`. A violation before that kill remains, unless it is one of \
        `preload`, which is checked only at the end."),
    rule("disk-overflow", WithdrawsFailure, Blame(Cause::DiskOverflowed),
        "A full disk refused a write whose bytes were already readable, or a disk filled up without a fault. The latter \
        counts only in a standard campaign, or without `disk.size`. A violation before that time remains."),
    rule("harness-failure", WithdrawsFailure, Blame(Cause::HarnessFailed),
        "The store was full, or a node's program never ran. Wrong results and missing data remain."),
    rule("interruption", WithdrawsFailure, Blame(Cause::Interrupted),
        "The run was interrupted before an operation succeeded, or before it found an expected violation."),
    rule("delay", WithdrawsFailure, Blame(Cause::Delayed),
        "The machine delayed the run at the time of the failure, and for long enough to explain it."),
    rule("failed-start", WithdrawsFailure, Change(blame::failed_start),
        "A node other than Maelstrom's exited before the cluster was ready, unless it crashed after it had started to \
        listen and Hearsay had sent it a request. The outcome is `harness-failed`."),
    rule(UNAVAILABLE_FAULT, RefusesPass, Unavailable,
        "The machine cannot inject a kind of fault, and that kind is not optional or the run has `--require-faults`."),
    rule("ineffective-fault", RefusesPass, Recorded(FaultDidNotBite),
        "A fault did not take effect, or every fault of one kind was skipped. That kind is not optional."),
    rule("unverified-recovery", RefusesPass, Recorded(HealNotProven),
        "The recovery from a fault was not verified within its limit, or a change of the members did not happen."),
    rule("failed-sidecar", RefusesPass, Recorded(SidecarFailed),
        "A sidecar of a node exited with an error."),
    rule("protocol-error", RefusesPass, Recorded(ProtocolError),
        "A Maelstrom node broke Maelstrom's protocol."),
    rule("missed-probe", RefusesPass, Recorded(MarksNotHit),
        "The run has `--require-marks`, and did not hit a coverage probe."),
    rule("unfinished-run", RefusesPass, Recorded(DidNotEnd),
        "The run was interrupted or crashed."),
    rule("early-end", RefusesPass, Refuse(unexercised::unfinished_phases),
        "An exit that `restarts` allows ended the run, and a model must hold or no violation is expected."),
];
