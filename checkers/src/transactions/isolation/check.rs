//! One level judged: what is forbidden is looked for, and what holds is shown by an order of versions.
//!
//! Where the order of versions is known (lists, commit numbers) a level holds if the graph has no forbidden cycle. For other
//! registers the levels up to causal are decided by axioms ([`crate::transactions::inference::axioms`]); above, cycles of what can be derived prove a
//! violation, and an order of all transactions, searched with a budget, proves that the level holds. Between the two the
//! verdict is unknown.
//!
//! Whether a level is violated and how that is told are two things: once it is sure, [`crate::transactions::isolation::shortest_cycle`] looks for the shortest
//! cycle, and if the time ends, one that is at hand is told.

use std::collections::BTreeMap;

use super::duplicate_writes;
use super::explanation::Reasons;
use super::schedule::schedule;
use super::search::{self, Search};
use super::shortest_cycle::{self, Proof};
use crate::history::event::Outcome;
use crate::history::transactions::{TransactionHistory, TransactionId};
use crate::transactions::budget::{Effort, out_of_budget};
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
use crate::util::text::counted;
use crate::verdict::anomaly::{Anomaly, Scope};
use crate::verdict::options::{CheckOptions, TransactionOptions};
use crate::verdict::reason::{Inconclusive, Reason};
use crate::verdict::{Judgement, budget};

/// A history that was looked at, ready to be judged by any level.
pub(crate) struct LevelChecker<'a> {
    pub(crate) history: &'a TransactionHistory,
    pub(crate) observed: Observed,
    pub(crate) lists: Lists,
    pub(crate) findings: BTreeMap<Anomaly, Finding>,
    /// From writers to readers of registers.
    reads_from: Vec<Edge>,
    /// Registers were written whose versions have no known order.
    has_registers: bool,
}

/// What was found against a level.
enum Found {
    Nothing,
    Cycle(Proven),
    /// Somebody read the state before all writes who had seen one.
    Before(Inferred, Cycles),
    /// No order of the transactions explains all reads.
    NoOrder,
    /// It was not found out.
    Unknown(Inconclusive),
}

/// A cycle that is told.
struct Proven {
    cycle: Vec<Step>,
    inferred: Vec<Inferred>,
    /// What the level calls it, if that is not what its edges say.
    named: Option<Cycles>,
    /// The effort ended before the shortest one was found.
    is_cut: bool,
}

/// A level's verdict, and the reads without which what breaks it would not be there, each with its reader.
pub(crate) type LevelResult = (LevelVerdict, Vec<(u32, u32)>);

impl<'a> LevelChecker<'a> {
    pub(crate) fn new(history: &'a TransactionHistory, options: &TransactionOptions) -> LevelChecker<'a> {
        LevelChecker::without(history, options, Vec::new())
    }

    /// Looks at a history as if these reads, each with its reader, said nothing of others.
    pub(crate) fn without(
        history: &'a TransactionHistory,
        options: &TransactionOptions,
        excused: Vec<(u32, u32)>,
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
        let odd = std::mem::take(&mut observed.anomalous_reads)
            .into_iter()
            .filter(|(anomaly, ..)| options.allow.covers(*anomaly));
        observed.exempt(odd.map(|(_, reader, key)| (reader, key)).chain(excused).collect());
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

    /// Transactions that took part, and those of them that are indeterminate.
    pub(crate) fn counts(&self) -> (u64, u64) {
        let took_part = self.history.iter().filter(|(id, _)| self.observed.participates[id.0 as usize]);
        let (mut all, mut open) = (0, 0);
        for (_, transaction) in took_part {
            all += 1;
            open += u64::from(transaction.outcome == Outcome::Info);
        }
        (all, open)
    }

    /// External reads, and keys written by transactions.
    pub(crate) fn operations(&self) -> (u64, u64) {
        (self.observed.reads.all().len() as u64, self.observed.writes.all().len() as u64)
    }

    /// Judges one level, as far as it promises no more order than `scope`.
    pub(crate) fn check(&self, level: Level, scope: Scope, options: &CheckOptions) -> LevelResult {
        let verdict =
            |judgement, reason, broken_by| LevelVerdict { level, judgement, reason, unknown: None, broken_by };
        let without_reads = |verdict| (verdict, Vec::new());
        let not_known = |why| (verdict(Judgement::Unknown, String::new(), None).inconclusive(why), Vec::new());
        if let Some(sentence) = &self.observed.ambiguous {
            if self.observed.mixes_types {
                return not_known(Inconclusive::new(Reason::Ambiguous, sentence));
            }
            return without_reads(duplicate_writes::check_level(self.history, (level, scope), sentence, options));
        }
        let allowed = &options.transactions.allow;
        let mut forbidden = self.findings.values().filter(|finding| level.forbids(finding.anomaly));
        if let Some(finding) = forbidden.find(|finding| !allowed.covers(finding.anomaly)) {
            return without_reads(verdict(Judgement::Violated, finding.reason(), Some(finding.clone())));
        }
        if self.observed.reads.all().is_empty() {
            let sentence = "No committed transaction read a key that another transaction could have written.";
            return not_known(Inconclusive::new(Reason::NothingToJudge, sentence));
        }
        let is_timed = scope != Scope::RealTime || self.history.is_timed();
        let scope = if is_timed { scope } else { Scope::Session };
        let broken = |finding: Finding, reads| (verdict(Judgement::Violated, finding.reason(), Some(finding)), reads);
        match self.look(level, scope, options) {
            Found::Cycle(proven) => {
                let reads = reads_of(&proven);
                broken(self.told(scope, &proven), reads)
            }
            Found::Before(one, class) => broken(self.read_before(scope, one, class), vec![(one.reader, one.key)]),
            Found::NoOrder => {
                let mut finding = Finding::new(Anomaly::NoOrder(scope));
                let (all, _) = self.counts();
                finding.sentences = vec![format!(
                    "The search tried every order of the {all} transactions, and none explains every read."
                )];
                broken(finding, Vec::new())
            }
            Found::Unknown(why) => not_known(why),
            Found::Nothing if !is_timed => {
                let sentence = "The history does not record the real-time order of the transactions.";
                not_known(Inconclusive::new(Reason::NoRealTime, sentence))
            }
            Found::Nothing => without_reads(verdict(Judgement::Holds, self.holds(level), None)),
        }
    }

    fn holds(&self, level: Level) -> String {
        let ((all, open), (reads, writes)) = (self.counts(), self.operations());
        let open = if open > 0 { format!(" ({open} indeterminate but observed)") } else { String::new() };
        let shown = if level.cycles() >= Cycles::OneRw && self.needs_search(level).is_some() {
            "one order of the transactions explains every read"
        } else {
            "there is no forbidden cycle"
        };
        format!(
            "Checked {}{open} with {} and {} on {}: {shown}.",
            counted(all, "transaction"),
            counted(reads, "external read"),
            counted(writes, "write"),
            counted(self.history.key_count() as u64, "key"),
        )
    }

    /// A key whose order of versions is open, where the level depends on it.
    fn needs_search(&self, level: Level) -> Option<String> {
        if self.has_registers {
            return Some("the version order of the registers is unknown".to_owned());
        }
        let open = if level.cycles() == Cycles::Any { self.lists.left_out } else { self.lists.open_key() };
        open.map(|key| format!("no read shows the order of several appends to {}", key_text(self.history, key)))
    }

    fn look(&self, level: Level, scope: Scope, options: &CheckOptions) -> Found {
        let class = level.cycles();
        if class <= Cycles::AtomicReads && self.lists.edges.is_empty() && scope != Scope::RealTime {
            // Registers: an order of all that keeps more than is asked for, sessions, says that nothing is wrong.
            let mut inferred = Vec::new();
            self.infer_directly(class, scope, &mut inferred);
            let is_fine = inferred.iter().all(|one| one.later != INITIAL)
                && schedule(self.history, &self.observed, &[&inferred_edges(&inferred)]).is_some();
            if is_fine {
                return self.unless_left_out();
            }
        }
        let (mut extra, nodes) = self.scope_edges(scope);
        let transactions = self.history.transactions().len() as u32;
        let mask = class_mask(class, scope);
        // What has a cycle without rw is broken for all levels that look at wr.
        let deps = Graph::new(transactions, nodes, &[&self.lists.edges, &self.reads_from, &extra]);
        let deps_mask = mask & !RW;
        let components = deps.components(deps_mask, Rule::Any);
        if !components.are_none() {
            let some = cycles::find_any(&deps, &components, if class == Cycles::Writes { class } else { Cycles::Deps });
            return self.proven(class, scope, some, Derived::default(), options);
        }
        let mut inferred = Vec::new();
        match class {
            Cycles::Writes | Cycles::Deps => return self.unless_left_out(),
            Cycles::CommittedReads | Cycles::AtomicReads => self.infer_directly(class, scope, &mut inferred),
            Cycles::Causal => {
                let mut effort = Effort::new(&options.budget, u64::MAX);
                let max = INFERRED_MAX.min(options.budget.memory_bytes_max as usize / size_of::<Inferred>());
                let mask = WR | SESSION;
                let extent = Extent::New;
                let (history, observed) = (self.history, &self.observed);
                if !axioms::closure(history, observed, &deps, mask, extent, max, &mut inferred, &mut effort) {
                    return Found::Unknown(if effort.is_over() {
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
                drop(deps);
                extra.extend(&derived.edges);
                let graph = Graph::new(transactions, nodes, &[&self.lists.edges, &self.reads_from, &extra]);
                return self.look_at_all(level, scope, &graph, derived, options);
            }
        }
        if let Some(one) = inferred.iter().find(|one| one.later == INITIAL) {
            return Found::Before(*one, class);
        }
        let edges = inferred_edges(&inferred);
        extra.extend(&edges);
        let graph = Graph::new(transactions, nodes, &[&self.lists.edges, &self.reads_from, &extra]);
        let components = graph.components(mask, Rule::Any);
        if components.are_none() {
            return self.unless_left_out();
        }
        let some = cycles::find_any(&graph, &components, Cycles::Deps);
        self.proven(class, scope, some, Derived { inferred, edges }, options)
    }

    fn derive(&self, scope: Scope, before: &Graph, mask: u8, options: &CheckOptions) -> Derived {
        if !self.has_registers {
            return Derived::default();
        }
        registers::derive(self.history, &self.observed, scope, before, mask, &options.budget)
    }

    /// Orders of versions by the rules of read committed and read atomic.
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

    /// Levels above causal, on a graph with all that is known.
    fn look_at_all(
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
            // Without rw there is no cycle in the dependencies; derived orders may make one.
            let without = graph.components(class_mask(Cycles::Deps, scope), Rule::Any);
            if !without.are_none() {
                let some = cycles::find_any(graph, &without, Cycles::Deps);
                return self.proven(class, scope, some, derived, options);
            }
            match cycles::one_rw(graph, &components, Effort::new(&options.budget, cycles::ONE_RW_STEPS_MAX)) {
                OneRw::Found(cycle) => return self.proven(class, scope, cycle, derived, options),
                OneRw::Unknown => {
                    let reason = "The history has cycles, and the search for a cycle with a single rw edge exceeded its budget. If you set `--budget`, raise it; otherwise check a shorter history, or set a shorter `key_life` in the campaign.";
                    return Found::Unknown(Inconclusive::new(Reason::Steps, reason));
                }
                OneRw::None => {}
            }
        } else if !components.are_none() {
            let some = cycles::find_any(graph, &components, class);
            return self.proven(class, scope, some, derived, options);
        }
        let Some(open) = self.needs_search(level) else { return Found::Nothing };
        if !self.has_registers && self.lists.left_out.is_none() && self.is_fine_as_completed(level, scope, options) {
            return Found::Nothing;
        }
        if class == Cycles::OneRw
            && options.transactions.allow.is_empty()
            && let Some(found) = self.look_after_read_prefixes(scope, &derived, options)
        {
            return found;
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

    /// Looks for a cycle with at most one rw edge, using the order in [`lists::first_unseen`](crate::transactions::inference::lists::first_unseen).
    fn look_after_read_prefixes(&self, scope: Scope, derived: &Derived, options: &CheckOptions) -> Option<Found> {
        let mut edges = lists::first_unseen(self.history, &self.observed, &self.lists);
        if edges.is_empty() {
            return None;
        }
        edges.extend(&derived.edges);
        let (of_scope, nodes) = self.scope_edges(scope);
        let transactions = self.history.transactions().len() as u32;
        let graph = Graph::new(transactions, nodes, &[&self.lists.edges, &self.reads_from, &of_scope, &edges]);
        let without_rw = graph.components(class_mask(Cycles::Deps, scope), Rule::Any);
        let cycle = if without_rw.are_none() {
            let components = graph.components(class_mask(Cycles::OneRw, scope), cycles::rule(Cycles::OneRw));
            match cycles::one_rw(&graph, &components, Effort::new(&options.budget, cycles::ONE_RW_STEPS_MAX)) {
                OneRw::Found(cycle) => cycle,
                OneRw::None | OneRw::Unknown => return None,
            }
        } else {
            cycles::find_any(&graph, &without_rw, Cycles::Deps)
        };
        Some(self.proven(Cycles::OneRw, scope, cycle, Derived { inferred: derived.inferred.clone(), edges }, options))
    }

    /// The search for an order of all transactions, one after the other.
    pub(crate) fn serial(&self, scope: Scope, options: &CheckOptions) -> Search {
        let (mut extra, nodes) = self.scope_edges(scope);
        let transactions = self.history.transactions().len() as u32;
        let graph = |extra: &[Edge]| Graph::new(transactions, nodes, &[&self.lists.edges, &self.reads_from, extra]);
        let mask = class_mask(Cycles::Any, scope) & !(RW | WW);
        extra.extend(self.derive(scope, &graph(&extra), mask, options).edges);
        Search::new(self.history, &self.observed, &graph(&extra), scope_mask(scope), Cycles::Any)
    }

    /// Whether nothing is forbidden if appends that nobody saw came in the order of their completions.
    fn is_fine_as_completed(&self, level: Level, scope: Scope, options: &CheckOptions) -> bool {
        let class = level.cycles();
        let (mut edges, nodes) = self.scope_edges(scope);
        for (key, unseen) in (0_u32..).zip(&self.lists.unseen) {
            let mut unseen = unseen.clone();
            let transaction = |id: &u32| self.history.transaction(TransactionId(*id));
            unseen.sort_by_cached_key(|id| (transaction(id).completed.unwrap_or(u64::MAX), *id));
            edges.extend(unseen.windows(2).map(|pair| Edge { from: pair[0], to: pair[1], kind: WW, origin: key }));
        }
        let transactions = self.history.transactions().len() as u32;
        let graph = Graph::new(transactions, nodes, &[&self.lists.edges, &self.reads_from, &edges]);
        let components = graph.components(class_mask(class, scope), cycles::rule(class));
        let effort = || Effort::new(&options.budget, cycles::ONE_RW_STEPS_MAX);
        components.are_none()
            || (class == Cycles::OneRw
                && matches!(cycles::one_rw(&graph, &components, effort()), OneRw::None)
                && graph.components(class_mask(Cycles::Deps, scope), Rule::Any).are_none())
    }

    fn unless_left_out(&self) -> Found {
        self.lists.left_out.map_or(Found::Nothing, |key| {
            let key = key_text(self.history, key);
            let sentence = format!("Most appends to {key} were never read, so their order is unknown.");
            Found::Unknown(Inconclusive::new(Reason::Ambiguous, sentence))
        })
    }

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

    /// The shortest cycle that breaks a level which is broken by `some` cycle.
    fn proven(&self, class: Cycles, scope: Scope, some: Vec<Step>, derived: Derived, options: &CheckOptions) -> Found {
        let Derived { inferred, edges } = derived;
        let by_axiom = matches!(class, Cycles::CommittedReads | Cycles::AtomicReads | Cycles::Causal);
        let named = (by_axiom && !edges.is_empty()).then_some(class);
        // In the longest histories a few looks at everything must be possible.
        let steps_max = shortest_cycle::STEPS_MAX.max(LOOKS_MAX * self.history.operation_count() as u64);
        let mut effort = Effort::new(&options.budget, steps_max);
        if !effort.spend(1) {
            return Found::Cycle(Proven { is_cut: some.len() > 2, cycle: some, inferred, named });
        }
        let proof = Proof::new(
            self.history,
            &self.observed,
            &self.lists,
            scope,
            &[&self.reads_from, &self.lists.numbered, &edges],
        );
        let mut shortest = proof.shortest(class, scope, &mut effort).filter(|cycle| cycle.len() <= some.len());
        // Two orders of versions that follow from readers are short to write down and long to follow: what one of those readers
        // missed is easier, if that is a cycle too.
        if named.is_none() && shortest.as_ref().is_some_and(|cycle| is_of_versions(cycle)) {
            let edges: Vec<Edge> = edges.iter().filter(|edge| edge.kind & WW == 0).copied().collect();
            let others = [&self.reads_from[..], &self.lists.numbered, &edges];
            let proof = Proof::new(self.history, &self.observed, &self.lists, scope, &others);
            let easier = proof.shortest(class, scope, &mut effort).filter(|cycle| cycle.len() <= EASY_MAX);
            shortest = easier.or(shortest);
        }
        let is_cut = effort.is_over() && shortest.as_ref().unwrap_or(&some).len() > 2;
        Found::Cycle(Proven { cycle: shortest.unwrap_or(some), inferred, named, is_cut })
    }

    /// The way by which the reader of an inferred order follows the earlier writer, with as little order as it takes.
    fn way(&self, scope: Scope, one: Inferred) -> Option<Vec<Step>> {
        let transactions = self.history.transactions().len() as u32;
        Scope::ALL.into_iter().filter(|needed| *needed <= scope).find_map(|needed| {
            let (edges, nodes) = self.scope_edges(needed);
            let graph = Graph::new(transactions, nodes, &[&self.reads_from, &self.lists.edges, &edges]);
            cycles::path(&graph, WR | scope_mask(needed), one.earlier, one.reader)
        })
    }

    /// What explains edges; for inferred orders with the way from the earlier writer to the reader.
    fn reasons<'b>(&'b self, scope: Scope, inferred: &'b [Inferred], told: &[Inferred]) -> Reasons<'b> {
        let ways =
            told.iter().take(WAYS_MAX).filter_map(|one| Some(((one.earlier, one.reader), self.way(scope, *one)?)));
        let paths = ways.collect();
        Reasons { history: self.history, lists: &self.lists, is_list: &self.observed.is_list, inferred, paths }
    }

    /// A cycle as a finding.
    fn told(&self, scope: Scope, proven: &Proven) -> Finding {
        let Proven { cycle, inferred, named, is_cut } = proven;
        let cycle = cycles::rotated(cycle.clone());
        let steps = cycle.iter().filter(|step| step.kind & INFERRED != 0);
        let told: Vec<Inferred> = steps.map(|step| inferred[step.origin as usize]).collect();
        let reasons = self.reasons(scope, inferred, &told);
        // An order of versions that follows from a session or from time makes the cycle one of those.
        let ways = reasons.paths.values().flatten().chain(&cycle);
        let needed = ways.map(|step| step.scope()).max().unwrap_or(Scope::Plain);
        let anomaly = match named {
            Some(class) if !told.is_empty() => axiom_anomaly(*class, needed),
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
        if *is_cut {
            let sentence = "The violation is certain, but the search for a shorter cycle exceeded its budget.";
            finding.sentences.insert(finding.sentences.len() - 1, sentence.to_owned());
        }
        finding
    }

    /// A read of the state before all writes, by somebody who has seen one.
    fn read_before(&self, scope: Scope, one: Inferred, class: Cycles) -> Finding {
        let reasons = self.reasons(scope, &[], &[one]);
        let needed = reasons.paths.values().flatten().map(|step| step.scope()).max().unwrap_or(Scope::Plain);
        let mut finding = Finding::new(axiom_anomaly(class, needed));
        finding.transactions = vec![TransactionId(one.earlier), TransactionId(one.reader)];
        finding.operations = finding.transactions.iter().map(|id| self.history.transaction(*id).index).collect();
        finding.sentences = reasons.read_before(one);
        finding
    }

    /// Looks for each anomaly that is a cycle by its name.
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
            let is_acyclic = || graph.components(mask & !RW, Rule::Any).are_none();
            let graph = if self.has_registers && is_acyclic() {
                derived = self.derive(scope, &graph, mask & !(RW | WW), options);
                extra.extend(&derived.edges);
                Graph::new(transactions, nodes, &[&self.lists.edges, &self.reads_from, &extra])
            } else {
                graph
            };
            let components = graph.components(mask, Rule::Any);
            if components.are_none() {
                continue;
            }
            for anomaly in [
                Anomaly::G0(scope),
                Anomaly::G1c(scope),
                Anomaly::GSingle(scope),
                Anomaly::GNonadjacent(scope),
                Anomaly::G2Item(scope),
            ] {
                let effort = Effort::new(&options.budget, cycles::NAMED_STEPS_MAX);
                if let Some(cycle) = cycles::find_named(&graph, &components, anomaly, effort) {
                    let inferred = derived.inferred.clone();
                    let found = self.told(scope, &Proven { cycle, inferred, named: None, is_cut: false });
                    findings.entry(found.anomaly).or_insert(found);
                }
            }
        }
    }
}

/// Orders of versions that the causal rule may give.
const INFERRED_MAX: usize = 50_000_000;

/// How often all of a history may be looked at for a short proof.
const LOOKS_MAX: u64 = 20;

/// Transactions of a cycle that is easier to follow than two orders of versions.
const EASY_MAX: usize = 4;

/// Inferred orders of one cycle that are explained.
const WAYS_MAX: usize = 12;

/// The reads that a cycle rests on, each with its reader: those that missed something, else those that saw something.
fn reads_of(proven: &Proven) -> Vec<(u32, u32)> {
    let inferred = |step: &Step| (step.kind & INFERRED != 0).then(|| proven.inferred[step.origin as usize]);
    let of = |kind: u8| {
        let steps = proven.cycle.iter().filter(move |step| step.base() == kind);
        steps.map(move |step| {
            (if kind == RW { step.from } else { step.to }, inferred(step).map_or(step.origin, |one| one.key))
        })
    };
    let seen_late = proven.cycle.iter().filter(|step| step.base() == WW).filter_map(inferred);
    let mut reads: Vec<(u32, u32)> = of(RW).chain(seen_late.map(|one| (one.reader, one.key))).collect();
    if reads.is_empty() {
        reads = of(WR).collect();
    }
    reads
}

fn inferred_edges(inferred: &[Inferred]) -> Vec<Edge> {
    let numbered = (0_u32..).zip(inferred);
    let edge = |(at, one): (u32, &Inferred)| Edge { from: one.earlier, to: one.later, kind: WW | INFERRED, origin: at };
    numbered.map(edge).collect()
}

/// Whether a cycle has nothing but inferred orders of versions.
fn is_of_versions(cycle: &[Step]) -> bool {
    cycle.iter().all(|step| step.kind & INFERRED != 0 && step.base() == WW)
}

/// A cycle of nothing but inferred orders is no dirty write: nobody saw two writers overwrite each other.
fn renamed(cycle: &[Step], anomaly: Anomaly) -> Anomaly {
    if is_of_versions(cycle) { Anomaly::CyclicVersions } else { anomaly }
}

fn axiom_anomaly(class: Cycles, scope: Scope) -> Anomaly {
    match class {
        Cycles::CommittedReads => Anomaly::NonMonotonicRead(scope),
        Cycles::AtomicReads => Anomaly::FracturedRead(scope),
        _ => Anomaly::CausalityViolation,
    }
}
