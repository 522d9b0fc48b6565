//! Lists the plausible contents of each ignored field, and applies those of the current reading.

use super::conditions::{self, Sources};
use super::log::{Cells, Log};
use super::nodes::{self, Disputes};
use super::{parts, results, sessions};
use crate::fields::reading::{Conditions, Contents, FinalReads, Reading};
use crate::fields::roles::Role;
use crate::meaning::edits::Edits;
use crate::schema::columns::Column;
use hearsay_history::recording::alternatives::Scope;
use hearsay_history::recording::pairing::RecordedOperation;

/// The facts that the examinations of all fields share.
pub(super) struct Survey<'l, 'r> {
    log: &'l Log<'l, 'r>,
    stated: &'l Reading,
    sources: Sources,
    disputes: Disputes,
    /// The columns inside the fields whose contents the user has not stated.
    parts: Vec<Column>,
}

impl<'l, 'r> Survey<'l, 'r> {
    pub(super) fn new(log: &'l Log<'l, 'r>, stated: &'l Reading) -> Survey<'l, 'r> {
        let open = log.ignored.columns.all.iter().filter(|column| !stated.contents.contains_key(&*column.field.name));
        let parts = open.flat_map(|column| parts::find(log, column)).collect();
        Survey { log, stated, sources: Sources::default(), disputes: Disputes::new(log), parts }
    }

    /// Returns the ignored fields, and then the columns inside them.
    pub(super) fn fields(&self) -> impl Iterator<Item = Cells<'_, 'r>> {
        self.log.fields().chain(self.parts.iter().map(|column| self.log.join_part(column)))
    }

    /// Returns the contents that the field could have, each with a line that it would affect.
    pub(super) fn suspicions(&self, cells: &Cells<'_, '_>) -> Vec<(Contents, u32)> {
        let Survey { log, stated, sources, disputes, .. } = self;
        let map = &log.ignored.map;
        let find = |contents: Contents| match contents {
            _ if stated.contents.values().any(|meanings| meanings[..] == [contents]) => None,
            Contents::Results if !map.has(Role::Result) => results::find(log, cells),
            Contents::Conditions
                if stated.conditions != [Conditions::Ignored]
                    && !map.has(Role::Expected)
                    && !map.has(Role::ExpectedVersion) =>
            {
                conditions::find(log, cells, sources)
            }
            _ if cells.is_part => None,
            Contents::Sessions if !map.has(Role::Process) || log.ignored.has_threads => sessions::find(log, cells),
            Contents::Nodes => nodes::find(log, cells, disputes),
            _ => None,
        };
        let all = [Contents::Results, Contents::Conditions, Contents::Sessions, Contents::Nodes];
        all.into_iter().filter_map(|contents| Some((contents, find(contents)?))).collect()
    }
}

/// A reading tries one suspected field at a time, so the number of readings grows linearly with the fields.
pub(in super::super) fn resolve<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    let stated = &edits.source.synonyms.stated;
    let log = Log::new(operations, &edits.source.ignored);
    let survey = Survey::new(&log, stated);
    let marked = survey.disputes.marked_reads(&log);
    let mut are_marks_explained = marked.is_empty();
    let mut has_suspect = false;
    let mut with_sessions = None;

    for cells in survey.fields() {
        let field = &*cells.field.name;
        let explains_marks =
            || survey.disputes.are_retries(&log, &cells) || nodes::find(&log, &cells, &survey.disputes).is_some();
        are_marks_explained = are_marks_explained || (!cells.is_part && explains_marks());
        let (meanings, line) = match stated.contents.get(field) {
            Some(meanings) if meanings.len() == 1 || !has_suspect => {
                (meanings.clone(), cells.all[0].entry.operation.invocation.line)
            }
            _ if has_suspect => continue,
            _ => {
                let suspicions = survey.suspicions(&cells);
                let Some(&(_, line)) = suspicions.first() else { continue };
                let is_stated = stated.conditions == [Conditions::Checked] && suspicions[0].0 == Contents::Conditions;
                if is_stated {
                    edits.choices.used.insert("conditions".to_owned());
                    conditions::apply(&log, &cells, &survey.sources, edits);
                    continue;
                }
                (
                    [Contents::Ignored]
                        .into_iter()
                        .chain(suspicions.into_iter().map(|(contents, _)| contents))
                        .collect(),
                    line,
                )
            }
        };

        let scope = |contents: &Contents| {
            let is_suspicion = meanings[0] == Contents::Ignored;
            let only_session_models = is_suspicion && *contents == Contents::Sessions;
            let is_rival = only_session_models && sessions::rivals_processes(&log, &cells);
            Scope { only_passes: is_suspicion && !is_rival, only_session_models }
        };
        let meaning = edits.choices.choose_within(
            &format!("contents.{field}"),
            &meanings,
            line,
            meanings.iter().map(scope).collect(),
        );
        has_suspect |= meaning != meanings[0];
        edits.choices.resolved.contents.insert(field.to_owned(), meanings);
        match meaning {
            Contents::Ignored => {}
            Contents::Results => results::apply(&log, &cells, edits),
            Contents::Conditions => conditions::apply(&log, &cells, &survey.sources, edits),
            Contents::Nodes => nodes::apply(&cells, edits),
            Contents::Sessions => with_sessions = Some(cells),
        }
    }

    if (!are_marks_explained || !stated.final_reads.is_empty())
        && let Some(first) = marked.first()
    {
        let plausible = [FinalReads::Last, FinalReads::All];
        let line = operations[*first].invocation.line;
        if edits.choices.settle("final_reads", |all| &mut all.final_reads, &plausible, line) == FinalReads::All {
            for read in marked.iter().map(|at| operations[*at].invocation) {
                edits.record(read).node = Some(format!("the replica of line {}", read.line).into());
            }
        }
    }
    // This copies the records, so it comes after the other changes.
    if let Some(cells) = with_sessions {
        sessions::apply(&log, &cells, edits);
    }
}
