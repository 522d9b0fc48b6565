//! Decides one isolation level by searching the dependency graph for forbidden cycles.
//!
//! The nodes of the graph are transactions. An edge between two transactions is *ww* if the second
//! wrote a later version of a key, *wr* if the second read a write of the first, and *rw* if the
//! first read a version that the second overwrote. A *class* is the set of cycles that a level
//! forbids. The *scope* of a level is the order that it guarantees in addition: none, the order
//! within each session (the transactions of one client), or real time.
//!
//! The *version order* of a key is the order in which its writes took effect. There are three
//! cases:
//!
//! - All version orders are known, from lists or commit numbers. The level then holds exactly if
//!   the graph has no forbidden cycle.
//! - Some version order is unknown, and the level is causal consistency or weaker. The level's
//!   rule, or *axiom*, then infers all edges that matter
//!   ([`crate::transactions::inference::axioms`]).
//! - Some version order is unknown, and the level is stronger. The graph then has only the edges
//!   that every version order implies. A cycle proves a violation, but its absence proves nothing.
//!   So a search must find a valid order of the transactions. If the search exceeds its budget, the
//!   verdict is unknown.
//!
//! Once a violation is proven, [`crate::transactions::isolation::shortest_cycle`] looks for a
//! shorter cycle to report. If the budget runs out, the cycle at hand is reported.

use std::collections::BTreeMap;

use super::duplicate_writes;
use super::explanation::Reasons;
use super::schedule::schedule;
use super::search::{self, Search};
use super::shortest_cycle::{self, Proof};
use crate::transactions::budget::{StepBudget, out_of_budget};
use crate::transactions::finding::{Finding, FindingEdge, LevelVerdict};
use crate::transactions::graph::cycles::{self, OneRw, Step, class_mask, scope_mask};
use crate::transactions::graph::{Edge, Graph, INFERRED, RW, Rule, SESSION, WR, WW, precedence};
use crate::transactions::inference::axioms::{self, Extent, Inferred};
use crate::transactions::inference::commit_order;
use crate::transactions::inference::findings::{Findings, key_text};
use crate::transactions::inference::lists::{self, Lists};
use crate::transactions::inference::observations::{self, INITIAL, Observed};
use crate::transactions::inference::registers::{self, Derived};
use crate::transactions::level::{Cycles, Level};
use crate::verdict::anomaly::{Anomaly, Scope};
use crate::verdict::options::{CheckOptions, TransactionOptions};
use crate::verdict::reason::{Inconclusive, Reason};
use crate::verdict::{Judgement, budget};
use hearsay_history::event::Outcome;
use hearsay_history::transactions::{TransactionHistory, TransactionId};
use hearsay_history::util::text::counted;

/// The facts inferred from a history, which the checks of all levels share.
pub(crate) struct LevelChecker<'a> {
    pub(crate) history: &'a TransactionHistory,
    /// The reads and writes of each transaction.
    pub(crate) observed: Observed,
    /// The known version orders and their edges.
    pub(crate) lists: Lists,
    /// The anomalies that are not cycles.
    pub(crate) findings: BTreeMap<Anomaly, Finding>,
    /// The wr edges of the registers.
    reads_from: Vec<Edge>,
    /// Whether some written register has no known version order.
    has_registers: bool,
}

/// The result of a search for violations of a level.
enum Found {
    /// The level holds.
    Nothing,
    /// The graph has a forbidden cycle.
    Cycle(ProvenCycle),
    /// A transaction read the initial state of a key although a write of that key was visible to
    /// it.
    InitialRead(Inferred, Cycles),
    /// No order of the transactions explains all reads.
    NoOrder,
    /// The search was inconclusive.
    Unknown(Inconclusive),
}

/// A forbidden cycle, with the data that is needed to explain it.
struct ProvenCycle {
    cycle: Vec<Step>,
    /// The inferred version orders to which the edges of the cycle refer.
    inferred: Vec<Inferred>,
    /// The class whose axiom names the anomaly, or `None` if the edge kinds name it.
    named: Option<Cycles>,
    /// Whether the budget ran out before the shortest cycle was found.
    is_cut_short: bool,
}

/// The verdict of a level, and the (reader, key) pairs of the reads on which its violation depends.
pub(crate) type LevelResult = (LevelVerdict, Vec<(u32, u32)>);

impl<'a> LevelChecker<'a> {
    pub(crate) fn new(history: &'a TransactionHistory, options: &TransactionOptions) -> LevelChecker<'a> {
        LevelChecker::without(history, options, Vec::new())
    }

    /// Analyzes a history, ignoring the reads with the given (reader, key) pairs.
    pub(crate) fn without(
        history: &'a TransactionHistory,
        options: &TransactionOptions,
        exempt_reads: Vec<(u32, u32)>,
    ) -> LevelChecker<'a> {
        let mut findings = Findings::default();
        let mut observed = observations::observe(history, &options.allow, &mut findings);
        if observed.ambiguous.is_some() {
            return LevelChecker {
                history,
                observed,
                lists: Lists::default(),
                findings: BTreeMap::new(),
                reads_from: Vec::new(),
                has_registers: false,
            };
        }

        let mut lists = lists::order(history, &mut observed, &mut findings);
        let allowed_reads = std::mem::take(&mut observed.anomalous_reads)
            .into_iter()
            .filter(|(anomaly, ..)| options.allow.covers(*anomaly));
        observed.exempt(allowed_reads.map(|(_, reader, key)| (reader, key)).chain(exempt_reads).collect());
        observations::resolve_participants(history, &mut observed);

        let lost = registers::lost_updates(history, &observed, &mut findings);
        if options.allow.covers(Anomaly::LostUpdate) {
            observed.exempt(lost);
        }

        lists::link(history, &observed, &mut lists);
        if options.versions {
            commit_order::order(history, &mut observed, &mut lists, &mut findings);
        }
        let reads_from = registers::reads_from(history, &observed);
        let has_registers = observed.writes.all().iter().any(|key| !observed.is_ordered[*key as usize]);
        LevelChecker { history, observed, lists, findings: findings.into_findings(history), reads_from, has_registers }
    }

    /// Returns the number of transactions that committed or whose writes were read, and how many of
    /// them are indeterminate.
    pub(crate) fn counts(&self) -> (u64, u64) {
        let participates = self.history.iter().filter(|(id, _)| self.observed.participates[id.0 as usize]);
        let mut all = 0;
        let mut indeterminate = 0;
        for (_, transaction) in participates {
            all += 1;
            indeterminate += u64::from(transaction.outcome == Outcome::Info);
        }
        (all, indeterminate)
    }

    /// Returns the number of reads that can observe other transactions, and the number of
    /// (transaction, key) pairs written.
    pub(crate) fn operations(&self) -> (u64, u64) {
        (self.observed.reads.all().len() as u64, self.observed.writes.all().len() as u64)
    }

    /// Checks one level, using only the session and real-time edges that `scope` includes.
    pub(crate) fn check(&self, level: Level, scope: Scope, options: &CheckOptions) -> LevelResult {
        let verdict =
            |judgement, reason, broken_by| LevelVerdict { level, judgement, reason, unknown: None, broken_by };
        let without_reads = |verdict| (verdict, Vec::new());
        let inconclusive = |why| (verdict(Judgement::Unknown, String::new(), None).inconclusive(why), Vec::new());

        if let Some(sentence) = &self.observed.ambiguous {
            if self.observed.mixes_types {
                return inconclusive(Inconclusive::new(Reason::Ambiguous, sentence));
            }
            return without_reads(duplicate_writes::check_level(self.history, level, scope, sentence, options));
        }

        let allowed = &options.transactions.allow;
        let mut forbidden = self.findings.values().filter(|finding| level.forbids(finding.anomaly));
        if let Some(finding) = forbidden.find(|finding| !allowed.covers(finding.anomaly)) {
            return without_reads(verdict(Judgement::Violated, finding.reason(), Some(finding.clone())));
        }
        if self.observed.reads.all().is_empty() {
            let sentence = "No committed transaction read a key that another transaction could have written.";
            return inconclusive(Inconclusive::new(Reason::NothingToJudge, sentence));
        }

        let is_timed = scope != Scope::RealTime || self.history.is_timed();
        let scope = if is_timed { scope } else { Scope::Session };
        let broken = |finding: Finding, reads| (verdict(Judgement::Violated, finding.reason(), Some(finding)), reads);
        match self.find_violation(level, scope, options) {
            Found::Cycle(proven) => {
                let reads = reads_of(&proven);
                broken(self.cycle_finding(scope, &proven), reads)
            }
            Found::InitialRead(order, class) => {
                broken(self.read_before(scope, order, class), vec![(order.reader, order.key)])
            }
            Found::NoOrder => {
                let mut finding = Finding::new(Anomaly::NoOrder(scope));
                let (all, _) = self.counts();
                finding.sentences = vec![format!(
                    "The search tried every order of the {all} transactions, and none explains every read."
                )];
                broken(finding, Vec::new())
            }
            Found::Unknown(why) => inconclusive(why),
            Found::Nothing if !is_timed => {
                let sentence = "The history does not record the real-time order of the transactions.";
                inconclusive(Inconclusive::new(Reason::NoRealTime, sentence))
            }
            Found::Nothing => without_reads(verdict(Judgement::Holds, self.holds(level), None)),
        }
    }

    /// Returns the explanation for a level that holds.
    fn holds(&self, level: Level) -> String {
        let (all, indeterminate) = self.counts();
        let (reads, writes) = self.operations();
        let indeterminate =
            if indeterminate > 0 { format!(" ({indeterminate} indeterminate but observed)") } else { String::new() };
        let shown = if level.cycles() >= Cycles::OneRw && self.needs_search(level).is_some() {
            "one order of the transactions explains every read"
        } else {
            "there is no forbidden cycle"
        };
        format!(
            "Checked {}{indeterminate} with {} and {} on {}: {shown}.",
            counted(all, "transaction"),
            counted(reads, "external read"),
            counted(writes, "write"),
            counted(self.history.key_count() as u64, "key"),
        )
    }

    /// Returns the reason for a search if the level depends on an unknown version order.
    fn needs_search(&self, level: Level) -> Option<String> {
        if self.has_registers {
            return Some("the version order of the registers is unknown".to_owned());
        }
        let open = if level.cycles() == Cycles::Any { self.lists.truncated_key } else { self.lists.open_key() };
        open.map(|key| format!("no read shows the order of several appends to {}", key_text(self.history, key)))
    }

    /// Searches for a forbidden cycle. The cheap tests run first, and version orders are inferred
    /// only if the class needs them.
    fn find_violation(&self, level: Level, scope: Scope, options: &CheckOptions) -> Found {
        let class = level.cycles();
        if class <= Cycles::AtomicReads && self.lists.edges.is_empty() && scope != Scope::RealTime {
            // Fast path for registers: a topological order that also respects sessions rules out
            // any cycle.
            let mut inferred = Vec::new();
            self.infer_directly(class, scope, &mut inferred);
            let is_acyclic = inferred.iter().all(|order| order.later != INITIAL)
                && schedule(self.history, &self.observed, &[&inferred_edges(&inferred)]).is_some();
            if is_acyclic {
                return self.result_without_cycle();
            }
        }

        let (mut extra, nodes) = self.scope_edges(scope);
        let transactions = self.history.transactions().len() as u32;
        let mask = class_mask(class, scope);
        // Check first for cycles without rw edges, which need no inferred version order.
        let deps = Graph::new(transactions, nodes, &[&self.lists.edges, &self.reads_from, &extra]);
        let deps_mask = mask & !RW;
        let components = deps.components(deps_mask, Rule::Any);
        if !components.is_empty() {
            let found_cycle =
                cycles::find_any(&deps, &components, if class == Cycles::Writes { class } else { Cycles::Deps });
            return self.proven(class, scope, found_cycle, Derived::default(), options);
        }

        let mut inferred = Vec::new();
        match class {
            Cycles::Writes | Cycles::Deps => return self.result_without_cycle(),
            Cycles::CommittedReads | Cycles::AtomicReads => self.infer_directly(class, scope, &mut inferred),
            Cycles::Causal => {
                let mut step_budget = StepBudget::new(&options.budget, u64::MAX);
                let max = INFERRED_MAX.min(options.budget.memory_bytes_max as usize / size_of::<Inferred>());
                let mask = WR | SESSION;
                let extent = Extent::New;
                let history = self.history;
                let observed = &self.observed;
                if !axioms::closure(history, observed, &deps, mask, extent, max, &mut inferred, &mut step_budget) {
                    return Found::Unknown(if step_budget.is_over() {
                        budget::time_limit_reached()
                    } else {
                        Inconclusive::new(
                            Reason::Memory,
                            format!(
                                "The history implies more than {max} version dependencies, which exceeds the memory limit. Raise `--memory` or check a shorter history."
                            ),
                        )
                    });
                }
            }
            Cycles::OneRw | Cycles::Prefix | Cycles::Nonadjacent | Cycles::Any => {
                let derived = self.derive(scope, &deps, deps_mask & !WW, options);
                if derived.edges.is_empty() {
                    drop(extra);
                    return self.check_with_rw_edges(level, scope, &deps, derived, options);
                }
                drop(deps);
                extra.extend(&derived.edges);
                let graph = Graph::new(transactions, nodes, &[&self.lists.edges, &self.reads_from, &extra]);
                return self.check_with_rw_edges(level, scope, &graph, derived, options);
            }
        }

        if let Some(order) = inferred.iter().find(|order| order.later == INITIAL) {
            return Found::InitialRead(*order, class);
        }

        let edges = inferred_edges(&inferred);
        extra.extend(&edges);
        let graph = Graph::new(transactions, nodes, &[&self.lists.edges, &self.reads_from, &extra]);
        let components = graph.components(mask, Rule::Any);
        if components.is_empty() {
            return self.result_without_cycle();
        }
        let found_cycle = cycles::find_any(&graph, &components, Cycles::Deps);
        self.proven(class, scope, found_cycle, Derived { inferred, edges }, options)
    }

    /// Derives the version orders of registers that reachability in the graph `before` implies.
    fn derive(&self, scope: Scope, before: &Graph, mask: u8, options: &CheckOptions) -> Derived {
        if !self.has_registers {
            return Derived::default();
        }
        registers::derive(self.history, &self.observed, scope, before, mask, &options.budget)
    }

    /// Infers version orders by the axioms of read committed and read atomic.
    fn infer_directly(&self, class: Cycles, scope: Scope, inferred: &mut Vec<Inferred>) {
        match class {
            Cycles::CommittedReads => axioms::direct(self.history, &self.observed, true, inferred),
            Cycles::AtomicReads => {
                axioms::direct(self.history, &self.observed, false, inferred);
                if scope != Scope::Plain {
                    axioms::session(self.history, &self.observed, inferred);
                }
            }
            _ => {}
        }
    }

    /// Checks a level whose forbidden cycles include rw edges, on a graph with all known edges.
    fn check_with_rw_edges(
        &self,
        level: Level,
        scope: Scope,
        graph: &Graph,
        derived: Derived,
        options: &CheckOptions,
    ) -> Found {
        let class = level.cycles();
        let components = graph.components(class_mask(class, scope), cycles::rule(class));
        if class == Cycles::OneRw {
            // The direct dependencies are acyclic without rw edges, but derived version orders may
            // close such a cycle.
            let without = graph.components(class_mask(Cycles::Deps, scope), Rule::Any);
            if !without.is_empty() {
                let found_cycle = cycles::find_any(graph, &without, Cycles::Deps);
                return self.proven(class, scope, found_cycle, derived, options);
            }
            match cycles::one_rw(graph, &components, StepBudget::new(&options.budget, cycles::ONE_RW_STEPS_MAX)) {
                OneRw::Found(cycle) => return self.proven(class, scope, cycle, derived, options),
                OneRw::Unknown => {
                    let reason = "The history has cycles, and the search for a cycle with a single rw edge exceeded its budget. If you set `--budget`, raise it; otherwise check a shorter history, or set a shorter `key_life` in the campaign.";
                    return Found::Unknown(Inconclusive::new(Reason::Steps, reason));
                }
                OneRw::None => {}
            }
        } else if !components.is_empty() {
            let found_cycle = cycles::find_any(graph, &components, class);
            return self.proven(class, scope, found_cycle, derived, options);
        }

        let Some(open) = self.needs_search(level) else { return Found::Nothing };
        if !self.has_registers
            && self.lists.truncated_key.is_none()
            && self.holds_in_completion_order(level, scope, options)
        {
            return Found::Nothing;
        }

        if class == Cycles::OneRw
            && options.transactions.allow.is_empty()
            && let Some(found) = self.find_cycle_after_read_prefixes(scope, &derived, options)
        {
            return found;
        }

        let is_strictest = scope == Scope::RealTime && class == Cycles::Any;
        let is_long = self.history.transactions().len() > UNGUIDED_TRANSACTIONS_MAX;
        if is_long && !is_strictest && self.has_real_time_order(class, scope, options) {
            return Found::Nothing;
        }

        let search = Search::new(self.history, &self.observed, graph, scope_mask(scope), class);
        match search.run(options) {
            search::Outcome::Order(_) => Found::Nothing,
            search::Outcome::None if class != Cycles::OneRw => Found::NoOrder,
            search::Outcome::None => Found::Unknown(Inconclusive::new(
                Reason::Undecided,
                format!(
                    "The reads imply no forbidden cycle, but {open}, and the search found no order that proves that the level holds."
                ),
            )),
            search::Outcome::Budget => {
                let Inconclusive { reason, message: sentence } = out_of_budget(options);
                Found::Unknown(Inconclusive::new(
                    reason,
                    format!("The reads imply no forbidden cycle, but {open}. {sentence}"),
                ))
            }
        }
    }

    /// Whether an order that also respects real time proves the level. Real time rules out most dead ends of the search.
    fn has_real_time_order(&self, class: Cycles, scope: Scope, options: &CheckOptions) -> bool {
        if !self.history.is_timed() {
            return false;
        }
        let (mut extra, nodes) = self.scope_edges(Scope::RealTime);
        let transactions = self.history.transactions().len() as u32;
        let graph = |extra: &[Edge]| Graph::new(transactions, nodes, &[&self.lists.edges, &self.reads_from, extra]);
        let mask = class_mask(Cycles::Any, Scope::RealTime);
        let direct = graph(&extra);
        if !direct.components(mask & !RW, Rule::Any).is_empty() {
            return false;
        }
        extra.extend(self.derive(Scope::RealTime, &direct, mask & !(RW | WW), options).edges);
        drop(direct);

        let graph = graph(&extra);
        let snapshots = if class == Cycles::OneRw { Cycles::Nonadjacent } else { class };
        let is_possible =
            |class: &Cycles| graph.components(class_mask(*class, Scope::RealTime), cycles::rule(*class)).is_empty();
        // The caller's own search covers its class within real time.
        let classes = if scope == Scope::RealTime { &[Cycles::Any][..] } else { &[Cycles::Any, snapshots] };
        classes.iter().copied().find(is_possible).is_some_and(|class| {
            let search = Search::new(self.history, &self.observed, &graph, scope_mask(Scope::RealTime), class);
            matches!(search.run(options), search::Outcome::Order(_))
        })
    }

    /// Searches for a cycle with at most one rw edge, after ordering some appends that no other
    /// transaction read. [`lists::first_unseen`] explains why that order may be assumed.
    fn find_cycle_after_read_prefixes(&self, scope: Scope, derived: &Derived, options: &CheckOptions) -> Option<Found> {
        let mut edges = lists::first_unseen(self.history, &self.observed, &self.lists);
        if edges.is_empty() {
            return None;
        }
        edges.extend(&derived.edges);
        let (ordering_edges, nodes) = self.scope_edges(scope);
        let transactions = self.history.transactions().len() as u32;
        let graph = Graph::new(transactions, nodes, &[&self.lists.edges, &self.reads_from, &ordering_edges, &edges]);
        let without_rw = graph.components(class_mask(Cycles::Deps, scope), Rule::Any);
        let cycle = if without_rw.is_empty() {
            let components = graph.components(class_mask(Cycles::OneRw, scope), cycles::rule(Cycles::OneRw));
            match cycles::one_rw(&graph, &components, StepBudget::new(&options.budget, cycles::ONE_RW_STEPS_MAX)) {
                OneRw::Found(cycle) => cycle,
                OneRw::None | OneRw::Unknown => return None,
            }
        } else {
            cycles::find_any(&graph, &without_rw, Cycles::Deps)
        };
        Some(self.proven(Cycles::OneRw, scope, cycle, Derived { inferred: derived.inferred.clone(), edges }, options))
    }

    /// Prepares the search for a serial order of all transactions.
    pub(crate) fn serial(&self, scope: Scope, options: &CheckOptions) -> Search {
        let (mut extra, nodes) = self.scope_edges(scope);
        let transactions = self.history.transactions().len() as u32;
        let graph = |extra: &[Edge]| Graph::new(transactions, nodes, &[&self.lists.edges, &self.reads_from, extra]);
        let mask = class_mask(Cycles::Any, scope) & !(RW | WW);
        extra.extend(self.derive(scope, &graph(&extra), mask, options).edges);
        Search::new(self.history, &self.observed, &graph(&extra), scope_mask(scope), Cycles::Any)
    }

    /// Returns true if ordering the unobserved appends by completion time gives no forbidden cycle.
    fn holds_in_completion_order(&self, level: Level, scope: Scope, options: &CheckOptions) -> bool {
        let class = level.cycles();
        let (mut edges, nodes) = self.scope_edges(scope);
        for (key, unseen) in (0_u32..).zip(&self.lists.unseen) {
            let mut unseen = unseen.clone();
            let transaction = |id: &u32| self.history.transaction(TransactionId(*id));
            unseen.sort_by_cached_key(|id| (transaction(id).completed.unwrap_or(u64::MAX), u64::from(*id)));
            edges.extend(unseen.windows(2).map(|pair| Edge { from: pair[0], to: pair[1], kind: WW, origin: key }));
        }
        let transactions = self.history.transactions().len() as u32;
        let graph = Graph::new(transactions, nodes, &[&self.lists.edges, &self.reads_from, &edges]);
        let components = graph.components(class_mask(class, scope), cycles::rule(class));
        let step_budget = || StepBudget::new(&options.budget, cycles::ONE_RW_STEPS_MAX);
        components.is_empty()
            || (class == Cycles::OneRw
                && matches!(cycles::one_rw(&graph, &components, step_budget()), OneRw::None)
                && graph.components(class_mask(Cycles::Deps, scope), Rule::Any).is_empty())
    }

    /// Returns the result for a graph without forbidden cycles, which is unknown if edges were
    /// omitted.
    fn result_without_cycle(&self) -> Found {
        self.lists.truncated_key.map_or(Found::Nothing, |key| {
            let key = key_text(self.history, key);
            let sentence = format!("Most appends to {key} were never read, so their order is unknown.");
            Found::Unknown(Inconclusive::new(Reason::Ambiguous, sentence))
        })
    }

    /// Returns the session and real-time edges of a scope, and the number of nodes that a graph
    /// with these edges has.
    fn scope_edges(&self, scope: Scope) -> (Vec<Edge>, u32) {
        let mut nodes = self.history.transactions().len() as u32;
        let mut edges = Vec::new();
        if scope == Scope::RealTime {
            (edges, nodes) = precedence::time_edges(self.history, &self.observed.participates);
        }
        if scope != Scope::Plain {
            edges.extend(precedence::session_edges(self.history, &self.observed.participates));
        }
        (edges, nodes)
    }

    /// Shortens `found_cycle`, which already proves the violation, within a step budget.
    fn proven(
        &self,
        class: Cycles,
        scope: Scope,
        found_cycle: Vec<Step>,
        derived: Derived,
        options: &CheckOptions,
    ) -> Found {
        let Derived { inferred, edges } = derived;
        let by_axiom = matches!(class, Cycles::CommittedReads | Cycles::AtomicReads | Cycles::Causal);
        let named = (by_axiom && !edges.is_empty()).then_some(class);

        // Even for a very long history, allow several passes over all operations.
        let steps_max = shortest_cycle::STEPS_MAX.max(MIN_PASSES * self.history.operation_count() as u64);
        let mut step_budget = StepBudget::new(&options.budget, steps_max);
        if !step_budget.spend(1) {
            return Found::Cycle(ProvenCycle {
                is_cut_short: found_cycle.len() > 2,
                cycle: found_cycle,
                inferred,
                named,
            });
        }

        let proof = Proof::new(
            self.history,
            &self.observed,
            &self.lists,
            scope,
            &[&self.reads_from, &self.lists.numbered, &edges],
        );
        let mut shortest =
            proof.shortest(class, scope, &mut step_budget).filter(|cycle| cycle.len() <= found_cycle.len());

        // A cycle of only inferred ww edges is short but hard to follow. Prefer a small cycle
        // through a read that missed a write.
        if named.is_none() && shortest.as_ref().is_some_and(|cycle| is_version_cycle(cycle)) {
            let edges: Vec<Edge> = edges.iter().filter(|edge| edge.kind & WW == 0).copied().collect();
            let others = [&self.reads_from[..], &self.lists.numbered, &edges];
            let proof = Proof::new(self.history, &self.observed, &self.lists, scope, &others);
            let easier =
                proof.shortest(class, scope, &mut step_budget).filter(|cycle| cycle.len() <= READABLE_CYCLE_MAX);
            shortest = easier.or(shortest);
        }

        let is_cut_short = step_budget.is_over() && shortest.as_ref().unwrap_or(&found_cycle).len() > 2;
        Found::Cycle(ProvenCycle { cycle: shortest.unwrap_or(found_cycle), inferred, named, is_cut_short })
    }

    /// Returns the path that makes the earlier writer of an inferred order visible to its reader,
    /// in the weakest possible scope.
    fn visibility_path(&self, scope: Scope, order: Inferred) -> Option<Vec<Step>> {
        let transactions = self.history.transactions().len() as u32;
        Scope::ALL.into_iter().filter(|needed| *needed <= scope).find_map(|needed| {
            let (edges, nodes) = self.scope_edges(needed);
            let graph = Graph::new(transactions, nodes, &[&self.reads_from, &self.lists.edges, &edges]);
            cycles::path(&graph, WR | scope_mask(needed), order.earlier, order.reader)
        })
    }

    /// Prepares the explanation of edges, with the visibility paths of the `explained` orders.
    fn reasons<'b>(&'b self, scope: Scope, inferred: &'b [Inferred], explained: &[Inferred]) -> Reasons<'b> {
        let found_paths = explained
            .iter()
            .take(EXPLAINED_PATHS_MAX)
            .filter_map(|order| Some(((order.earlier, order.reader), self.visibility_path(scope, *order)?)));
        let paths = found_paths.collect();
        Reasons { history: self.history, lists: &self.lists, is_list: &self.observed.is_list, inferred, paths }
    }

    /// Converts a cycle to a finding.
    fn cycle_finding(&self, scope: Scope, proven: &ProvenCycle) -> Finding {
        let ProvenCycle { cycle, inferred, named, is_cut_short } = proven;
        let cycle = cycles::rotated(cycle.clone());
        let steps = cycle.iter().filter(|step| step.kind & INFERRED != 0);
        let explained: Vec<Inferred> = steps.map(|step| inferred[step.origin as usize]).collect();
        let reasons = self.reasons(scope, inferred, &explained);

        // If an inferred order depends on session or real-time edges, the anomaly has that scope
        // too.
        let all_steps = reasons.paths.values().flatten().chain(&cycle);
        let needed = all_steps.map(|step| step.scope()).max().unwrap_or(Scope::Plain);
        let anomaly = match named {
            Some(class) if !explained.is_empty() => axiom_anomaly(*class, needed),
            _ => renamed(&cycle, cycles::classify(&cycle)).within(needed),
        };

        let mut finding = Finding::new(anomaly);
        finding.transactions = cycle.iter().map(|step| TransactionId(step.from)).collect();
        finding.operations = finding.transactions.iter().map(|id| self.history.transaction(*id).index).collect();
        let edge = |step: &Step| FindingEdge {
            from: TransactionId(step.from),
            to: TransactionId(step.to),
            label: step.label(),
            reason: reasons.why(*step),
        };
        finding.edges = cycle.iter().map(edge).collect();
        finding.sentences = reasons.cycle(&cycle);
        if *is_cut_short {
            let sentence = "The violation is certain, but the search for a shorter cycle exceeded its budget.";
            finding.sentences.insert(finding.sentences.len() - 1, sentence.to_owned());
        }
        finding
    }

    /// Builds the finding for a read of the initial state by a transaction to which a write was
    /// visible.
    fn read_before(&self, scope: Scope, order: Inferred, class: Cycles) -> Finding {
        let reasons = self.reasons(scope, &[], &[order]);
        let needed = reasons.paths.values().flatten().map(|step| step.scope()).max().unwrap_or(Scope::Plain);
        let mut finding = Finding::new(axiom_anomaly(class, needed));
        finding.transactions = vec![TransactionId(order.earlier), TransactionId(order.reader)];
        finding.operations = finding.transactions.iter().map(|id| self.history.transaction(*id).index).collect();
        finding.sentences = reasons.read_before(order);
        finding
    }

    /// Searches for each kind of cyclic anomaly separately, and adds those found to `findings`.
    pub(crate) fn named_cycles(&self, findings: &mut BTreeMap<Anomaly, Finding>, options: &CheckOptions) {
        if self.observed.ambiguous.is_some() {
            return;
        }

        for scope in Scope::ALL {
            if scope == Scope::RealTime && !self.history.is_timed() {
                continue;
            }
            let (mut extra, nodes) = self.scope_edges(scope);
            let transactions = self.history.transactions().len() as u32;
            let mask = class_mask(Cycles::Any, scope);
            let graph = Graph::new(transactions, nodes, &[&self.lists.edges, &self.reads_from, &extra]);

            let mut derived = Derived::default();
            let is_acyclic = || graph.components(mask & !RW, Rule::Any).is_empty();
            let graph = if self.has_registers && is_acyclic() {
                derived = self.derive(scope, &graph, mask & !(RW | WW), options);
                extra.extend(&derived.edges);
                Graph::new(transactions, nodes, &[&self.lists.edges, &self.reads_from, &extra])
            } else {
                graph
            };

            let components = graph.components(mask, Rule::Any);
            if components.is_empty() {
                continue;
            }

            for anomaly in [
                Anomaly::G0(scope),
                Anomaly::G1c(scope),
                Anomaly::GSingle(scope),
                Anomaly::GNonadjacent(scope),
                Anomaly::G2Item(scope),
            ] {
                let step_budget = StepBudget::new(&options.budget, cycles::NAMED_STEPS_MAX);
                if let Some(cycle) = cycles::find_named(&graph, &components, anomaly, step_budget) {
                    let inferred = derived.inferred.clone();
                    let found =
                        self.cycle_finding(scope, &ProvenCycle { cycle, inferred, named: None, is_cut_short: false });
                    findings.entry(found.anomaly).or_insert(found);
                }
            }
        }
    }
}

/// The maximum number of version orders that the causal axiom may infer.
const INFERRED_MAX: usize = 50_000_000;

/// In a longer history, the search for an order first tries to follow real time.
const UNGUIDED_TRANSACTIONS_MAX: usize = 100;

/// The number of passes over the history that the search for a short cycle may always make.
const MIN_PASSES: u64 = 20;

/// The maximum length of a cycle that is preferred to a cycle of inferred version orders.
const READABLE_CYCLE_MAX: usize = 4;

/// The maximum number of inferred orders per cycle whose visibility path is explained.
const EXPLAINED_PATHS_MAX: usize = 12;

/// Returns the (reader, key) pairs on which a cycle depends: the reads that missed a write or, if
/// there are none, the reads of its wr edges.
fn reads_of(proven: &ProvenCycle) -> Vec<(u32, u32)> {
    let inferred = |step: &Step| (step.kind & INFERRED != 0).then(|| proven.inferred[step.origin as usize]);
    let reads_of_kind = |kind: u8| {
        let steps = proven.cycle.iter().filter(move |step| step.base() == kind);
        steps.map(move |step| {
            (if kind == RW { step.from } else { step.to }, inferred(step).map_or(step.origin, |order| order.key))
        })
    };
    let seen_late = proven.cycle.iter().filter(|step| step.base() == WW).filter_map(inferred);
    let mut reads: Vec<(u32, u32)> =
        reads_of_kind(RW).chain(seen_late.map(|order| (order.reader, order.key))).collect();
    if reads.is_empty() {
        reads = reads_of_kind(WR).collect();
    }
    reads
}

/// Converts each inferred order to a ww edge whose `origin` is the index of that order.
fn inferred_edges(inferred: &[Inferred]) -> Vec<Edge> {
    let numbered = (0_u32..).zip(inferred);
    let edge =
        |(at, order): (u32, &Inferred)| Edge { from: order.earlier, to: order.later, kind: WW | INFERRED, origin: at };
    numbered.map(edge).collect()
}

/// Returns true if the cycle consists only of inferred ww edges.
fn is_version_cycle(cycle: &[Step]) -> bool {
    cycle.iter().all(|step| step.kind & INFERRED != 0 && step.base() == WW)
}

/// Renames a cycle of only inferred ww edges. It is not a dirty write, because no read showed the
/// writers overwriting each other.
fn renamed(cycle: &[Step], anomaly: Anomaly) -> Anomaly {
    if is_version_cycle(cycle) { Anomaly::CyclicVersions } else { anomaly }
}

/// Returns the anomaly that a violation of the class's axiom represents.
fn axiom_anomaly(class: Cycles, scope: Scope) -> Anomaly {
    match class {
        Cycles::CommittedReads => Anomaly::NonMonotonicRead(scope),
        Cycles::AtomicReads => Anomaly::FracturedRead(scope),
        _ => Anomaly::CausalityViolation,
    }
}
