//! Reads the rows of CSV, JSON, logfmt and EDN, infers their mapping from a sample, and decodes them.

use super::chunks::Chunks;
use super::error::{ImportError, LoadError};
use super::fields::reading::Initial;
use super::fields::roles::Role;
use super::fields::row::{Fields, Row};
use super::fields::synonyms::Synonyms;
use super::options::Settings;
use super::schema::audit::{self, Audit, Context};
use super::schema::clock::{self, Clock};
use super::schema::columns::Columns;
use super::schema::conventions::Conventions;
use super::schema::decode::{Decoded, Decoder};
use super::schema::flatten::Nesting;
use super::schema::mapping::{Layout, Mapping, Use};
use super::schema::profile::Sample;
use super::schema::spelling::Spelling;
use super::schema::unrelated::{Skipped, Unrelated};
use super::schema::{expectations, member_lists, totals};
use super::source::{Next, Source, Stop};
use super::standard::StandardEvents;
use super::syntax::csv::Table;
use super::syntax::jepsen_edn::{self, Piece};
use super::syntax::json;
use super::syntax::logfmt::Lines;
use hearsay_history::recording::Record;
use hearsay_history::recording::format::Format;
use hearsay_history::versions::ReportedVersions;

/// The number of rows from which the mapping is inferred, shared among all files.
const SAMPLE_ROWS: usize = 10_000;
/// The number of rows that suffices to recognize Jepsen's field names.
const JEPSEN_SAMPLE_ROWS: usize = 8;
/// The sample also ends after this many bytes, because single rows can be large.
const SAMPLE_BYTES: u64 = 1 << 20;
/// The fields of Jepsen's and Hearsay's own histories.
const JEPSEN_FIELDS: [&str; 9] = ["type", "f", "value", "process", "time", "index", "key", "node", "error"];

/// Reads the rows of one file.
#[derive(Debug)]
enum Reader {
    Table(Box<Table>),
    Logfmt(Lines),
    /// JSON or EDN. `inside` is the bracket that closes the open list of records.
    Forms {
        format: Format,
        inside: Option<u8>,
    },
}

/// A file of rows.
pub(crate) struct RowFile<'r> {
    pub(crate) source: Source<'r>,
    reader: Reader,
    chunks: Chunks,
    /// Set for a history with the standard fields.
    standard: Option<StandardEvents>,
    /// Rows that were read for the sample, last first.
    sampled: Vec<Row>,
    is_done: bool,
    /// The line of a last record that is incomplete.
    pub(crate) cut_off: Option<u64>,
    /// Whether the list of records lacks its closing bracket.
    pub(crate) is_unclosed: bool,
    pub(crate) skipped: Skipped,
    has_operations: bool,
}

impl<'r> RowFile<'r> {
    pub(crate) fn open(
        mut source: Source<'r>,
        format: Format,
        settings: &Settings,
    ) -> Result<RowFile<'r>, ImportError> {
        let reader = match format {
            Format::Csv => Reader::Table(Box::new(Table::open(&mut source, &settings.map)?)),
            Format::Log => Reader::Logfmt(Lines::new(&settings.map)),
            _ => Reader::Forms { format, inside: None },
        };
        let chunks = Chunks::new(format, settings);
        Ok(RowFile {
            chunks,
            standard: None,
            source,
            reader,
            sampled: Vec::new(),
            is_done: false,
            cut_off: None,
            is_unclosed: false,
            skipped: Skipped::default(),
            has_operations: false,
        })
    }

    fn is_edn(&self) -> bool {
        matches!(self.reader, Reader::Forms { format: Format::Edn, .. })
    }

    /// Reads the next row from the file. Returns `false` at its end.
    fn read(&mut self, fields: &mut Fields, row: &mut Row) -> Result<bool, ImportError> {
        let source = &mut self.source;
        while !self.is_done {
            let (format, inside) = match &mut self.reader {
                Reader::Table(table) => {
                    match table.next(source, fields, row)? {
                        Next::Form(true) => return Ok(true),
                        Next::Form(false) => {}
                        Next::CutOff => self.cut_off = Some(row.line),
                    }
                    break;
                }
                Reader::Logfmt(lines) => {
                    match lines.next(source, fields, row)? {
                        Next::Form(true) => return Ok(true),
                        Next::Form(false) => {}
                        Next::CutOff => self.cut_off = Some(row.line),
                    }
                    break;
                }
                Reader::Forms { format, inside } => (*format, inside),
            };

            let blank = source.next(|window, ended| match format {
                Format::Json => json::blank(window, ended),
                _ => jepsen_edn::blank(window, ended, &mut fields.names),
            })?;
            row.line = source.line();
            row.column = source.column();
            if format == Format::Json
                && inside.is_none()
                && let Next::Form(Some(prose)) = source.next(json::prose)?
            {
                *row = Row { prose: Some(prose), line: row.line, column: row.column, ..Row::default() };
                return Ok(true);
            }

            let start = source.consumed();
            self.chunks.follow(source, fields);
            let piece = match blank {
                Next::CutOff => Next::CutOff,
                Next::Form(()) => source.next(|window, ended| {
                    if let Some(bytes) = self.chunks.take(start, window.len(), row) {
                        return Ok((bytes, Piece::Row));
                    }
                    row.cells.clear();
                    match format {
                        Format::Json => json::piece(window, ended, inside.is_some(), fields, row),
                        _ => jepsen_edn::piece(window, ended, *inside, fields, row),
                    }
                })?,
            };

            match piece {
                Next::Form(Piece::Row) => {
                    row.newlines.clear();
                    if source.line() > row.line {
                        row.newlines.extend(memchr::memchr_iter(b'\n', source.form_since(start)));
                    }
                    row.is_text = false;
                    row.has_decimal_comma = false;
                    row.unterminated = None;
                    return Ok(true);
                }
                Next::Form(Piece::Open(close)) => *inside = Some(close),
                Next::Form(Piece::Close) => *inside = None,
                Next::Form(Piece::End) => break,
                Next::CutOff if jepsen_edn::more_records(source.window()) => {
                    let problem = "this record never ends\nhelp: close its brackets and quotes";
                    return Err(source.error(0, problem.to_owned()));
                }
                Next::CutOff => {
                    self.is_unclosed = source.window().trim_ascii().is_empty();
                    self.cut_off = (!self.is_unclosed).then_some(row.line);
                    break;
                }
            }
        }

        self.is_done = true;
        Ok(false)
    }

    /// Reads the first rows, which [`Rows::next`] returns later.
    fn read_sample(&mut self, fields: &mut Fields, rows_max: usize) -> Result<(), ImportError> {
        // All files are sampled before any is read, and only one at a time should have workers.
        let chunks = std::mem::take(&mut self.chunks);
        let mut row = Row::default();
        while self.sampled.len() < rows_max && self.source.consumed() < SAMPLE_BYTES && self.read(fields, &mut row)? {
            self.sampled.push(std::mem::take(&mut row));
            if self.sampled.len() == JEPSEN_SAMPLE_ROWS && is_jepsen(fields, self.is_edn()) {
                break;
            }
        }
        self.chunks = chunks;
        Ok(())
    }
}

/// Whether the fields are those of a Jepsen history. JSON needs `index`, too, which application
/// logs rarely have.
fn is_jepsen(fields: &Fields, is_edn: bool) -> bool {
    let has = |name: &str| fields.all.iter().any(|field| *field.name == *name);
    has("type") && (is_edn || (has("index") && has("f") && has("value")))
}

/// The state that all files of one history share.
#[derive(Debug)]
pub(crate) struct Rows {
    pub(crate) fields: Fields,
    pub(crate) decoder: Decoder,
    nesting: Nesting,
    unrelated: Unrelated,
    sample: Sample,
    row: Row,
    is_edn: bool,
}

/// A row that [`Rows::next`] has decoded.
pub(crate) struct Found {
    pub(crate) records: Decoded,
    /// Set if the file ends in the last cell of the row: the role of that cell, and whether the
    /// cell is short.
    pub(crate) unterminated: Option<(Role, bool)>,
}

fn located(row: &Row, stop: Stop) -> ImportError {
    let (at, problem) = match stop {
        Stop::Invalid { at, problem } => (at, problem),
        Stop::More => unreachable!("a row is complete before it is decoded"),
    };
    let (line, column) = row.place(at);
    ImportError::Malformed { line, column, problem }
}

impl Rows {
    /// Infers the mapping from the first rows of all files. Each file comes with its number.
    pub(crate) fn new(files: &mut [(usize, RowFile<'_>)], settings: &Settings) -> Result<Rows, LoadError> {
        let mut fields = Fields::default();
        let rows_max = (SAMPLE_ROWS / files.len().max(1)).max(JEPSEN_SAMPLE_ROWS);
        for (number, file) in files.iter_mut() {
            file.read_sample(&mut fields, rows_max).map_err(|error| LoadError::in_file(*number, error))?;
        }

        let is_edn = files.iter().all(|(_, file)| file.is_edn());
        let has_table = files.iter().any(|(_, file)| matches!(file.reader, Reader::Table(_) | Reader::Logfmt(_)));
        let is_textual = !is_edn && (has_table || !is_jepsen(&fields, false));

        let mut nesting = Nesting::new(&settings.map, &fields, &mut files.iter().flat_map(|(_, file)| &file.sampled));
        let mut sample = Sample::default();
        // The first pass finds all wrappers, so that the second can expand those that were empty.
        for (number, file) in files.iter_mut() {
            for row in &mut file.sampled {
                nesting.expand(row, &mut fields).map_err(|stop| LoadError::in_file(*number, located(row, stop)))?;
            }
        }

        let log_files = if is_textual { &files[..] } else { &[] };
        let mut log_rows = log_files.iter().flat_map(|(_, file)| &file.sampled);
        let unrelated = Unrelated::new(&settings.map, &fields, &mut log_rows);
        for row in files.iter().flat_map(|(_, file)| &file.sampled).filter(|row| unrelated.matches(row, &fields)) {
            sample.unrelated_fields.extend(row.cells.iter().map(|cell| cell.field));
        }

        for (number, file) in files.iter_mut() {
            for row in &mut file.sampled {
                nesting.expand(row, &mut fields).map_err(|stop| LoadError::in_file(*number, located(row, stop)))?;
                if !unrelated.matches(row, &fields) {
                    sample.add(row.clone());
                }
            }
            file.sampled.reverse();
        }

        let synonyms = if is_textual { settings.synonyms.clone() } else { Synonyms::default() };
        let mut mapping = Mapping::infer(&fields, &sample, &settings.map, &synonyms);
        expectations::bind(&mut mapping, &fields, &sample, &settings.map);
        totals::bind(&mut mapping, &fields, &sample, &settings.map);
        member_lists::bind(&mut mapping, &sample, &settings.map);
        let times = Role::all().filter(|role| role.is_time()).flat_map(|role| mapping.fields(role));
        let has_precise_exponents =
            times.flat_map(|field| sample.values(field)).any(|time| clock::is_precise(time) == Some(true));
        let decoder = Decoder {
            clock: Clock {
                has_precise_exponents,
                scale: mapping.scale(&fields, &sample, settings.time_unit),
                has_times: false,
                previous: None,
                time_step: None,
                duration_step: None,
                user_unit: settings.time_unit,
            },
            audit: Audit::default(),
            columns: Columns::default(),
            is_textual,
            conventions: Conventions::of(&sample, &mapping),
            used: vec![false; fields.all.len()],
            hints: None,
            has_operation_codes: false,
            spelling: Spelling::default(),
            functions: Default::default(),
            needs_all_records: false,
            mapping,
        };
        let rows = Rows { fields, decoder, nesting, unrelated, sample, row: Row::default(), is_edn };
        if rows.has_standard_events(settings) {
            for (_, file) in files {
                file.standard = Some(StandardEvents::new(!file.is_edn()));
                file.chunks = Chunks::default();
            }
        }
        Ok(rows)
    }

    pub(crate) fn layout(&self) -> Layout {
        self.decoder.mapping.layout
    }

    /// Whether the history has only the fields of Jepsen's and Hearsay's own histories.
    pub(crate) fn has_standard_fields(&self) -> bool {
        self.fields
            .all
            .iter()
            .all(|field| JEPSEN_FIELDS.contains(&&*field.name) || &*field.name == ReportedVersions::FIELD)
    }

    fn has_standard_events(&self, settings: &Settings) -> bool {
        let mapping = &self.decoder.mapping;
        let is_reinterpreted =
            !settings.map.is_empty() || mapping.view_function.is_some() || !mapping.key_parts.is_empty();
        !self.decoder.is_textual && !is_reinterpreted && self.layout() == Layout::Events && self.has_standard_fields()
    }

    /// Checks that the mapping is sufficient to decode the rows.
    pub(crate) fn check_start(&self, settings: &Settings) -> Result<(), LoadError> {
        if self.sample.rows.is_empty() {
            return Ok(());
        }
        audit::check_mapping(&self.fields, &self.decoder.mapping, &self.sample, &settings.map).map_err(|problem| {
            // A misspelled field in `--map` is the more likely cause.
            LoadError::Mapping(
                audit::check_map(&self.fields, &self.decoder.mapping, &settings.map).err().unwrap_or(problem),
            )
        })
    }

    /// Checks that the mapping accounts for everything in the files.
    pub(crate) fn check_end(&self, settings: &Settings, has_several_files: bool) -> Result<(), LoadError> {
        let fields = &self.fields;
        let mapping = &self.decoder.mapping;
        let map = &settings.map;
        audit::check_map(fields, mapping, map).map_err(LoadError::Mapping)?;
        let reports_success = self.decoder.conventions.confirms_any();
        let context = Context { fields, mapping, map, is_edn: self.is_edn, reports_success, has_several_files };
        let is_preloaded = settings.synonyms.stated.initial.iter().any(|initial| *initial != Initial::Empty);
        let check_spelling = |()| if is_preloaded { Ok(()) } else { self.decoder.spelling.finish() };
        self.decoder.audit.finish(context).and_then(check_spelling).map_err(LoadError::Mapping)
    }

    /// Overwrites `record` with the next event of a file if that is a standard event, and returns whether it has its own
    /// index. Any other input is left to [`Rows::next`].
    #[inline]
    pub(crate) fn next_standard(&mut self, file: &mut RowFile<'_>, record: &mut Record) -> Option<bool> {
        let (Some(standard), []) = (&file.standard, &file.sampled[..]) else { return None };
        let has_index = standard.next(&mut file.source, &mut self.fields, record)?;
        self.decoder.audit.add_record(record);
        Some(has_index)
    }

    /// Decodes the next row of a file.
    pub(crate) fn next(&mut self, file: &mut RowFile<'_>, settings: &Settings) -> Result<Option<Found>, ImportError> {
        let found = self.decode_next(file, settings)?;
        if let (Some(standard), Some(Found { records: Decoded::Event(record, _), .. })) = (&mut file.standard, &found) {
            standard.learn(record, &self.decoder, &self.fields);
        }
        Ok(found)
    }

    fn decode_next(&mut self, file: &mut RowFile<'_>, settings: &Settings) -> Result<Option<Found>, ImportError> {
        loop {
            match file.sampled.pop() {
                Some(row) => self.row = row,
                None if file.read(&mut self.fields, &mut self.row)? => {
                    self.nesting.expand(&mut self.row, &mut self.fields).map_err(|stop| located(&self.row, stop))?;
                }
                None => return Ok(None),
            }
            if !self.unrelated.matches(&self.row, &self.fields) {
                break;
            }
            self.skip(file).map_err(|stop| located(&self.row, stop))?;
        }
        file.has_operations = true;

        let has_unrelated_field = self.sample.unrelated_fields.iter().any(|field| self.row.get(*field).is_some());
        if has_unrelated_field || self.fields.all.len() > self.decoder.mapping.uses.len() {
            self.add_fields(settings);
        }
        let row = &mut self.row;
        let role = |row: &Row| self.decoder.mapping.uses[row.cells.last()?.field].role();
        let unterminated = row.unterminated.and_then(|last| Some((role(row)?, last.is_short)));
        let is_empty = unterminated.is_some() && row.cells.last().is_some_and(|cell| cell.value.is_nil());
        // An empty time or outcome is far more likely to be cut off than to be meant.
        let is_cut_off = is_empty && unterminated.is_some_and(|(role, _)| role.is_time() || role == Role::Outcome);
        let ignored = &self.decoder.mapping.synonyms.ignored;
        let is_ignored = !ignored.is_empty()
            && self.decoder.mapping.layout == Layout::Operations
            && ignored.iter().any(|name| name == self.decoder.mapping.function(row));
        match self.decoder.decode(row, &mut self.fields) {
            // A function that the user excludes needs neither times nor a known outcome.
            Err(_) if is_ignored => {
                file.skipped.add(row);
                Ok(Some(Found { records: Decoded::Nothing, unterminated: None }))
            }
            Ok(records) if !is_cut_off => Ok(Some(Found { records, unterminated })),
            Err(stop) if !is_in_last_cell(row, &stop) => Err(located(row, stop)),
            _ => {
                file.cut_off = Some(row.line);
                Ok(None)
            }
        }
    }

    /// Skips the current row, which has none of the fields of an operation.
    fn skip(&mut self, file: &mut RowFile<'_>) -> Result<(), Stop> {
        // Only an application's log has other text between its records.
        if self.sample.rows.is_empty() || (file.has_operations && !self.decoder.is_textual) {
            let problem = "expected an operation, but found other text\nhelp: write one record per operation, and start \
                           other lines with `# `";
            return Err(Stop::Invalid { at: 0, problem: problem.to_owned() });
        }
        self.unrelated.check(&self.row)?;
        file.skipped.add(&self.row);
        self.row.prose = None;

        let uses = &mut self.decoder.mapping.uses;
        let count = self.fields.all.len();
        self.sample.unrelated_fields.extend(uses.len()..count);
        uses.resize(count, Use::Leftover);
        self.decoder.used.resize(count, false);
        Ok(())
    }

    /// Extends the mapping to fields that first appear in the current row, such as an `error` after
    /// many successes.
    fn add_fields(&mut self, settings: &Settings) {
        let unrelated = self.sample.unrelated_fields.iter().copied();
        let new: Vec<usize> = unrelated.chain(self.decoder.mapping.uses.len()..self.fields.all.len()).collect();
        self.sample.add(self.row.clone());
        let mapping = Mapping::infer(&self.fields, &self.sample, &settings.map, &self.decoder.mapping.synonyms);
        let known = &mut self.decoder.mapping;
        known.uses.resize(self.fields.all.len(), Use::Leftover);
        for field in new {
            known.uses[field] = match mapping.uses[field].role() {
                // The layout is already fixed.
                Some(Role::Start | Role::End | Role::Duration) if mapping.layout != known.layout => Use::Leftover,
                // So is the form of the key.
                Some(Role::Key) if mapping.key_parts != known.key_parts => Use::Leftover,
                _ => mapping.uses[field],
            };
        }
        self.decoder.used.resize(known.uses.len(), false);
        if self.decoder.clock.scale.is_none() {
            self.decoder.clock.scale = known.scale(&self.fields, &self.sample, settings.time_unit);
        }
    }
}

/// Whether an error can be the consequence of a file that ends in the middle of the row's last
/// cell.
fn is_in_last_cell(row: &Row, stop: &Stop) -> bool {
    let Stop::Invalid { at, .. } = stop else { return false };
    row.unterminated.is_some() && (*at == 0 || row.cells.last().is_some_and(|cell| cell.at == *at))
}
