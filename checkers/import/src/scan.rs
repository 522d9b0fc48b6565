//! One pass over the files of a history that hands each record to a sink, in the order of the
//! files.

use std::io::Read;
use std::ops::Range;

use super::assembly::sort::Numbered;
use super::assembly::truncation::LastLine;
use super::error::{ImportError, LoadError};
use super::fields::roles::{FieldMap, Role};
use super::meaning::contents::Screen;
use super::metadata::Hints;
use super::options::Settings;
use super::rows::{RowFile, Rows};
use super::schema::decode::Decoded;
use super::schema::mapping::Layout;
use super::source::{Parsed, Source, Stop};
use super::syntax::jepsen_log::{self, NO_INDEX};
use super::syntax::transactions::Transactions;
use super::syntax::{detect, logfmt};
use hearsay_history::event::EventType;
use hearsay_history::jsonl::cut_off_warning;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::format::Format;
use hearsay_history::recording::names::Names;
use hearsay_history::recording::{Process, Record};
use hearsay_history::util::text::counted;

/// The maximum number of records in one history, because positions have 32 bits.
const RECORDS_MAX: u64 = 1 << 31;

/// Takes a record and whether it is an event in the order of the file, as opposed to half of a row
/// that holds a complete operation. Returns whether it wants more records. A sink may take the
/// record or its parts.
pub(crate) type Sink<'s> = &'s mut dyn FnMut(&mut Record, bool) -> bool;

/// Everything that a pass found besides the records.
#[derive(Debug, Default)]
pub(crate) struct Scan {
    /// The format of each file.
    pub(crate) formats: Vec<Format>,
    /// The positions of each file's records.
    pub(crate) ranges: Vec<Range<usize>>,
    /// The mapping, if a file has named fields.
    pub(crate) rows: Option<Rows>,
    /// Each note with the number of its file.
    pub(crate) notes: Vec<(usize, String)>,
    /// Last lines without a line end, with the numbers of their files. Their records went to the
    /// sink.
    pub(crate) last_lines: Vec<(usize, LastLine)>,
    /// Whether a file ends in the middle of a record.
    pub(crate) is_cut_off: bool,
    pub(crate) numbered: Numbered,
    pub(crate) hints: Hints,
    pub(crate) no_real_time: bool,
    /// Set if the caller does not keep the records.
    pub(crate) screen: Option<Screen>,
    records: u64,
    has_intervals: bool,
    is_stopped: bool,
}

/// A file whose format is known.
enum Opened<'r> {
    Rows,
    Other(Source<'r>),
}

impl Scan {
    pub(crate) fn layout(&self) -> Layout {
        self.rows.as_ref().map_or(Layout::Events, Rows::layout)
    }

    /// Reads the files. After an error, `self` holds what was found up to that point.
    pub(crate) fn run(
        &mut self,
        readers: &mut [&mut dyn Read],
        settings: &Settings,
        sink: Sink<'_>,
    ) -> Result<(), LoadError> {
        let has_several_files = readers.len() > 1;
        let mut opened = Vec::new();
        let mut row_files = Vec::new();
        for (number, reader) in readers.iter_mut().enumerate() {
            let in_file = |error| LoadError::in_file(number, error);
            let mut source = Source::new(*reader, settings.memory_bytes_max);
            let format = detect_format(&mut source, settings).map_err(in_file)?;
            self.formats.push(format);
            let is_logfmt = format == Format::Log && detect::is_logfmt(source.window(), &settings.map);
            if is_logfmt || matches!(format, Format::Json | Format::Edn | Format::Csv) {
                row_files.push((number, RowFile::open(source, format, settings).map_err(in_file)?));
                opened.push(Opened::Rows);
                continue;
            }

            let problem = if !settings.map.is_empty() || settings.time_unit.is_some() {
                format!("the format {format} has no field names and no times\nhelp: remove --map and --time-unit")
            } else if has_several_files && format != Format::Log {
                format!("a history in the format {format} must be a single file\nhelp: check each file separately")
            } else {
                opened.push(Opened::Other(source));
                continue;
            };
            return Err(LoadError::Mapping(problem));
        }

        if !row_files.is_empty() {
            let rows = self.rows.insert(Rows::new(&mut row_files, settings)?);
            rows.check_start(settings)?;
            self.has_intervals = rows.layout() == Layout::Operations;
            if self.has_intervals && row_files.len() < opened.len() {
                let problem = "some files have one record per operation, and others one record per event\nhelp: write all \
                               files in the same form";
                return Err(LoadError::Mapping(problem.to_owned()));
            }
        }

        let mut row_files = row_files.into_iter();
        for (number, file) in opened.into_iter().enumerate() {
            let start = self.records as usize;
            let padding = match file {
                Opened::Rows => {
                    let (_, mut file) = row_files.next().expect("every file of rows was opened");
                    let mut rows = self.rows.take().expect("files of rows have a mapping");
                    let read = self.read_rows(number, &mut file, &mut rows, settings, sink);
                    self.rows = Some(rows);
                    read.map(|()| file.source.padding())
                }
                Opened::Other(mut source) if self.formats[number] == Format::Log => {
                    self.read_log(number, &mut source, sink).map(|()| source.padding())
                }
                Opened::Other(mut source) => self.read_transactions(&mut source, sink).map(|()| source.padding()),
            };
            let padding = padding.map_err(|error| LoadError::in_file(number, error))?;

            if self.is_stopped {
                return Ok(());
            }
            if padding > 0 {
                self.notes.push((number, padding_warning(padding)));
            }
            self.ranges.push(start..self.records as usize);
        }

        let Some(rows) = &self.rows else { return Ok(()) };
        if let Some(hints) = &rows.decoder.hints {
            self.hints = Hints::parse(hints);
        }
        if settings.time_unit.is_some() && !rows.decoder.clock.has_times {
            let problem = "--time-unit has no effect, because the history has no times\nhelp: name the field with `--map \
                           time=FIELD`, or remove --time-unit";
            return Err(LoadError::Mapping(problem.to_owned()));
        }
        rows.check_end(settings, has_several_files)
    }

    #[inline]
    fn add(&mut self, record: &mut Record, has_index: bool, sink: Sink<'_>) -> Result<(), ImportError> {
        if self.records == RECORDS_MAX {
            let problem = format!("the history has more than {RECORDS_MAX} records\nhelp: check it in parts");
            return Err(ImportError::Malformed { line: u64::from(record.line), column: 1, problem });
        }
        if !has_index {
            record.index = self.records;
        }
        self.numbered.see(has_index);
        self.records += 1;
        self.is_stopped |= !sink(record, !self.has_intervals);
        Ok(())
    }

    fn cut_off(&mut self, file: usize, line: u64) {
        self.is_cut_off = true;
        self.notes.push((file, cut_off_warning(line)));
    }

    fn read_rows(
        &mut self,
        number: usize,
        file: &mut RowFile<'_>,
        rows: &mut Rows,
        settings: &Settings,
        sink: Sink<'_>,
    ) -> Result<(), ImportError> {
        let mut event = Record::new(EventType::Invoke, Process::Unnamed, "", Datum::Nil);
        while !self.is_stopped {
            if let Some(has_index) = rows.next_standard(file, &mut event) {
                self.add(&mut event, has_index, sink)?;
                continue;
            }

            let Some(found) = rows.next(file, settings)? else { break };
            let start = self.records as usize;
            match &mut self.screen {
                Some(screen) => screen.add(&found.records, rows, settings),
                None => self.is_stopped |= rows.decoder.columns.bytes > settings.memory_bytes_max,
            }
            match found.records {
                Decoded::Nothing => {}
                Decoded::Event(mut record, has_index) => self.add(&mut record, has_index, sink)?,
                Decoded::Operation(mut records) => {
                    let [invocation, completion] = &mut *records;
                    self.add(invocation, false, sink)?;
                    self.add(completion, false, sink)?;
                }
            }
            if let Some((role, is_short)) = found.unterminated {
                self.last_lines.push((number, LastLine { records: start..self.records as usize, role, is_short }));
            }
        }

        if let Some(screen) = &mut self.screen {
            screen.examine(rows, settings);
        }
        if let Some(line) = file.cut_off {
            self.cut_off(number, line);
        }
        self.notes.extend(file.skipped.note().map(|note| (number, note)));
        if file.is_unclosed {
            self.notes.push((number, "warning: the list of records has no closing bracket.".to_owned()));
        }
        Ok(())
    }

    fn read_log(&mut self, number: usize, source: &mut Source<'_>, sink: Sink<'_>) -> Result<(), ImportError> {
        let mut names = Names::default();
        let mut hints = None;
        let mut other_lines = 0_u64;
        let records_before = self.records;
        let mut logfmt_line = None;
        while !self.is_stopped {
            let line = source.line();
            let next =
                source.next_line(|text, is_terminated| match jepsen_log::line(text, &mut names, &mut hints) {
                    Ok(None) if self.records == records_before && logfmt::is_operation(text, &FieldMap::default()) => {
                        logfmt_line.get_or_insert(line);
                        Ok((None, is_terminated, false))
                    }
                    Ok(record) => Ok((record, is_terminated, text.trim_ascii().is_empty())),
                    Err(_) if !is_terminated => Ok((None, is_terminated, false)),
                    Err(stop) => Err(stop),
                })?;

            match next {
                None => break,
                Some((Some(mut record), is_terminated, _)) => {
                    record.line = u32::try_from(line).unwrap_or(u32::MAX);
                    if !is_terminated && record.error.is_none() {
                        let records = self.records as usize..self.records as usize + 1;
                        self.last_lines.push((number, LastLine { records, role: Role::Value, is_short: true }));
                    }
                    let has_index = record.index != NO_INDEX;
                    self.add(&mut record, has_index, sink)?;
                }
                Some((None, _, true)) => {}
                Some((None, true, false)) => other_lines += 1,
                Some((None, false, false)) => self.cut_off(number, line),
            }
        }

        if self.records == records_before
            && let Some(line) = logfmt_line
        {
            let problem =
                "this operation is in logfmt, but the start of the file is not\nhelp: remove the lines above it";
            return Err(ImportError::Malformed { line, column: 1, problem: problem.to_owned() });
        }
        if other_lines > 0 {
            self.notes.push((number, format!("Skipped {} without an operation.", counted(other_lines, "line"))));
        }
        if let Some(hints) = &hints {
            self.hints = Hints::parse(hints);
        }
        Ok(())
    }

    fn read_transactions(&mut self, source: &mut Source<'_>, sink: Sink<'_>) -> Result<(), ImportError> {
        let format = self.formats[0];
        let mut notes = Vec::new();
        self.no_real_time = true;
        for mut record in transactions(source, format, &mut notes)?.finish(format != Format::Awdit) {
            self.add(&mut record, false, sink)?;
            if self.is_stopped {
                break;
            }
        }
        self.notes.extend(notes.into_iter().map(|note| (0, note)));
        Ok(())
    }
}

/// The format of a file. This also reads the first piece of the file.
pub(crate) fn detect_format(source: &mut Source<'_>, settings: &Settings) -> Result<Format, ImportError> {
    source.next(|window, ended| if window.is_empty() && !ended { Err(Stop::More) } else { Ok((0, ())) })?;
    source.skip_byte_order_mark();
    match settings.options.format.or_else(|| detect::guess(source.window(), &settings.map)) {
        Some(format) => Ok(format),
        None if source.window().trim_ascii().is_empty() => Ok(Format::Json),
        None => Err(match detect::find_prefixed_operation(source.window()) {
            Some(at) => {
                let problem = "other text precedes this operation, as log shippers write it\nhelp: remove that text with \
                               `sed 's/^[^{]*//' FILE`";
                source.error(at, problem.to_owned())
            }
            None => ImportError::UnknownFormat,
        }),
    }
}

/// Reads a file in the format of a transaction checker.
pub(crate) fn transactions(
    source: &mut Source<'_>,
    format: Format,
    notes: &mut Vec<String>,
) -> Result<Transactions, ImportError> {
    let mut names = Names::default();
    let mut transactions = Transactions::new(&mut names);
    if format == Format::Dbcop {
        source.next(|window, ended| transactions.dbcop(window, ended, &mut names))?;
        return Ok(transactions);
    }

    loop {
        let number = source.line();
        let next = source.next_line(|line, is_terminated| {
            let parsed: Parsed<()> = match format {
                Format::Plume => transactions.plume(line, number),
                _ => transactions.awdit(line, number),
            };
            match parsed {
                Err(_) if !is_terminated => Ok(false),
                parsed => parsed.map(|()| true),
            }
        })?;
        match next {
            None => return Ok(transactions),
            Some(true) => {}
            Some(false) => notes.push(cut_off_warning(number)),
        }
    }
}

fn padding_warning(bytes: u64) -> String {
    format!("warning: skipped {} at the end of the file.", counted(bytes, "NUL byte"))
}
