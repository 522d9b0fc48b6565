//! Reads one or more files into a [`Recording`], and reports how their fields were understood.

use std::io::Read;

use super::assembly::completions::fill_completions;
use super::assembly::sort::{self, Numbered};
use super::assembly::truncation::{self, Finding};
use super::assembly::{intervals, merge};
use super::error::{ImportError, LoadError};
use super::fields::marks::Mark;
use super::fields::reading::Reading;
use super::fields::roles::{FieldMap, Role};
use super::fields::synonyms::Synonyms;
use super::fields::time::{Basis, Scale, TimeUnit};
use super::fields::{functions, numbers, synonyms};
use super::meaning::contents::Screen;
use super::meaning::ignored::Ignored;
use super::meaning::interpret::interpret;
use super::metadata::Hints;
use super::options::Settings;
use super::scan::{Scan, Sink};
use super::schema::mapping::{Layout, Style, Use};
use hearsay_history::History;
use hearsay_history::event::EventType;
use hearsay_history::ignorable::{IGNORABLE, is_ignorable};
use hearsay_history::jsonl::cut_off_warning;
use hearsay_history::recording::format::Format;
use hearsay_history::recording::{Record, Recording};
use hearsay_history::util::text::{capitalized, counted};
use hearsay_models::checker::vocabulary::{Mismatch, Problem};
use hearsay_models::selection::applicable;

/// The bytes of memory that checking needs per byte of records.
const CHECKING_FACTOR: u64 = 2;
/// The number of ignored fields that a note names.
const IGNORED_MAX: usize = 16;

/// How the files of a history were understood.
#[derive(Clone, Debug, Default)]
pub struct Description {
    /// The format of each file.
    pub formats: Vec<Format>,
    /// Whether a record is a complete operation, and not an invocation or a completion.
    pub has_one_record_per_operation: bool,
    /// Each role with the field that fills it. This is empty for formats without field names.
    pub roles: Vec<(&'static str, String)>,
    /// The fields without a role.
    pub ignored: Vec<String>,
    /// Whether the files have only the fields of Jepsen's histories, with their usual meaning.
    pub is_standard: bool,
    /// The form or unit of the times, and how it was chosen.
    pub times: Option<String>,
    /// Whether nothing in the files reveals the unit of their times.
    pub is_time_unit_assumed: bool,
    /// Set if a crash at the end of a file could have falsified some records. A violation is then
    /// certain only if it remains with [`Settings::drops_doubtful`]. The text explains the doubt.
    pub doubt: Option<String>,
    /// All decisions about the meaning of the files. After an error, it has only the fields.
    pub reading: Reading,
}

/// The result of [`Settings::read`].
#[derive(Debug)]
pub struct Imported {
    /// How the files were understood. After an error, it describes them as far as they were read.
    pub description: Description,
    /// The history.
    pub recording: Result<Recording, LoadError>,
}

/// Properties of a file that matter to a caller who does not hold all of its records.
#[derive(Debug)]
pub struct StreamFacts {
    /// How the file was understood.
    pub description: Description,
    pub(crate) has_hints: bool,
    pub(crate) has_ignored_cells: bool,
    /// The ignored fields whose contents may affect the verdict.
    pub(crate) suspected_fields: Vec<String>,
    pub(crate) is_textual: bool,
    /// The last record may be cut off.
    pub(crate) has_unterminated_line: bool,
}

impl StreamFacts {
    /// Whether each row is a complete operation whose meaning does not depend on the other rows.
    pub fn has_plain_rows(&self) -> bool {
        self.description.has_one_record_per_operation
            && !self.has_hints
            && !self.has_ignored_cells
            && !self.has_unterminated_line
    }
}

fn describe(scan: &Scan, settings: &Settings) -> Description {
    let mut description = Description { formats: scan.formats.clone(), is_standard: true, ..Description::default() };
    let Settings { options, time_unit, map, synonyms, .. } = settings.clone();
    description.reading =
        Reading { format: options.format, keyed: options.keyed, time_unit, fields: map, ..synonyms.stated };
    let Some(rows) = &scan.rows else { return description };
    let decoder = &rows.decoder;
    // Before the first row is decoded, every field with a role counts as used.
    let is_used = |field: usize| decoder.used[field] || !decoder.used.contains(&true);
    let name = |field: usize| rows.fields.all[field].name.to_string();
    for role in Role::all() {
        if role == Role::Key && !decoder.mapping.key_parts.is_empty() {
            let parts: Vec<String> = decoder.mapping.key_parts.iter().copied().map(name).collect();
            description.roles.push((role.name(), parts.join("+")));
            continue;
        }
        description.roles.extend(
            decoder.mapping.fields(role).filter(|field| is_used(*field)).map(|field| (role.name(), name(field))),
        );
    }
    // A guess must not become a fact when the reading is passed back.
    let is_certain = |role: &Role| *role != Role::Ttl || !decoder.mapping.is_lease_guessed;
    let roles = description
        .roles
        .iter()
        .filter_map(|(role, field)| Some((Role::find(role).filter(is_certain)?, field.clone())));
    description.reading.fields.fill_from(&FieldMap { entries: roles.collect() });

    let is_ignored = |field: &usize| match decoder.mapping.uses[*field] {
        Use::Leftover => !decoder.used[*field],
        _ => !is_used(*field),
    };
    description.ignored = (0..decoder.used.len()).filter(is_ignored).map(name).collect();
    description.has_one_record_per_operation = rows.layout() == Layout::Operations;
    description.times = decoder.clock.scale.map(|scale| scale.to_string());
    description.is_time_unit_assumed = matches!(decoder.clock.scale, Some(Scale::Numbers(_, Basis::Assumed)));
    let has_nanoseconds = matches!(decoder.clock.scale, None | Some(Scale::Numbers(TimeUnit::Nanoseconds, _)));
    description.is_standard = rows.has_standard_fields() && has_nanoseconds && settings.map.is_empty();
    description
}

/// Notes about the fields that were ignored and about the choices that were made for the user.
fn field_notes(scan: &Scan, description: &Description) -> Vec<String> {
    let Some(rows) = &scan.rows else { return Vec::new() };
    let mut notes = Vec::new();
    match rows.decoder.clock.scale {
        None | Some(Scale::Numbers(TimeUnit::Nanoseconds, Basis::Convention | Basis::FieldName)) => {}
        Some(Scale::Dates { has_zone: true }) => {}
        Some(scale) => notes.push(format!("Times are {scale}.")),
    }
    if rows.decoder.has_operation_codes {
        notes.push("Operation codes follow Porcupine: 0 or true is get, 1 or false is put, 2 is append.".to_owned());
    }
    for (field, used) in rows.fields.all.iter().zip(&rows.decoder.mapping.uses) {
        if matches!(used, Use::Bound(binding) if binding.style == Style::Grpc && binding.role.is_shared()) {
            notes.push(format!("Numbers in `{}` are read as gRPC status codes.", field.name));
        }
    }
    let translated =
        rows.decoder.functions.iter().filter(|(name, standard)| synonyms::unambiguous(name) == Some(standard));
    notes.extend(translated.map(|(name, standard)| synonyms::note(name, standard)));
    if !description.ignored.is_empty() {
        let more = if description.ignored.len() > IGNORED_MAX { " and more" } else { "" };
        let names = &description.ignored[..description.ignored.len().min(IGNORED_MAX)];
        notes.push(format!("Ignored fields: {}{more}.", names.join(", ")));
    }
    notes
}

impl Settings {
    /// Reads the files of one history. Each reader comes with the name by which notes refer to it.
    pub fn read(&self, files: &mut [(&str, &mut dyn Read)]) -> Imported {
        let names: Vec<&str> = files.iter().map(|(name, _)| *name).collect();
        let mut readers: Vec<&mut dyn Read> =
            files.iter_mut().map(|(_, reader)| &mut **reader as &mut dyn Read).collect();
        let mut scan = Scan::default();
        let mut records = Vec::new();
        let mut bytes = 0;
        let is_limited = self.memory_bytes_max < u64::MAX;
        let scanned = scan.run(&mut readers, self, &mut |record, _| {
            if is_limited {
                bytes += record.bytes() * CHECKING_FACTOR;
            }
            records.push(record.take());
            bytes <= self.memory_bytes_max
        });
        let mut description = describe(&scan, self);
        let ignored = scan.rows.as_mut().map(|rows| Ignored::take(rows, &self.map)).unwrap_or_default();
        bytes += ignored.bytes();
        let recording = match scanned {
            Err(error) => Err(error),
            Ok(()) if bytes > self.memory_bytes_max => {
                Err(LoadError::Memory { bytes_max: self.memory_bytes_max, records: records.len() })
            }
            Ok(()) => Ok(self.assemble(records, ignored, &scan, &names, &mut description)),
        };
        Imported { description, recording }
    }

    /// Whether this many records could be within the memory limit of [`Settings::read`].
    pub fn may_hold(&self, records: u64) -> bool {
        records * size_of::<Record>() as u64 * CHECKING_FACTOR <= self.memory_bytes_max
    }

    /// Applies the steps that need all records.
    fn assemble(
        &self,
        mut records: Vec<Record>,
        ignored: Ignored,
        scan: &Scan,
        names: &[&str],
        description: &mut Description,
    ) -> Recording {
        let locate = |file: usize, note: &str| match (names, note.strip_prefix("warning: ")) {
            ([_], _) => note.to_owned(),
            (_, Some(warning)) => format!("warning: {}: {warning}", names[file]),
            (_, None) => format!("{}: {note}", names[file]),
        };
        let mut notes: Vec<String> = scan.notes.iter().map(|(file, note)| locate(*file, note)).collect();
        let findings: Vec<Finding> = scan.last_lines.iter().map(|(_, line)| line.examine(&records)).collect();
        if names.len() > 1 {
            let files: Vec<_> = names.iter().copied().zip(scan.ranges.iter().cloned()).collect();
            notes.extend(merge::separate_clients(&mut records, &files));
        }
        let mut has_lost_line = scan.is_cut_off;
        let mut numbered = scan.numbered.clone();
        for ((file, last), finding) in scan.last_lines.iter().zip(findings).rev() {
            let line = records[last.records.start].line;
            if finding == Finding::Doubtful {
                let doubt = format!("The last line (line {line}) has no line end and may be cut off.");
                description.doubt = Some(locate(*file, &doubt));
            }
            if finding == Finding::CutOff || (finding == Finding::Doubtful && self.drops_doubtful) {
                notes.push(locate(*file, &cut_off_warning(u64::from(line))));
                records.drain(last.records.clone());
                numbered.remove(last.records.start as u64..last.records.end as u64);
                has_lost_line = true;
            } else {
                notes.push(locate(
                    *file,
                    &format!("The last line (line {line}) has no line end and was read as it is."),
                ));
            }
        }
        let has_intervals = scan.layout() == Layout::Operations;
        if has_lost_line && has_intervals {
            for position in truncation::unexplained_reads(&records) {
                description.doubt.get_or_insert_with(|| {
                    "A read returned a value that no operation wrote, but the write may be on the line that is cut off."
                        .to_owned()
                });
                if self.drops_doubtful {
                    records[position].kind = EventType::Info;
                }
            }
        }
        notes.extend(field_notes(scan, description));
        let rows = scan.rows.as_ref();
        let is_textual = rows.is_some_and(|rows| rows.decoder.is_textual);
        let rounding_error = rows.map_or(0, |rows| rows.decoder.clock.rounding_error());
        if has_intervals && rounding_error > 0 {
            intervals::remove_rounded_overlaps(&mut records, rounding_error);
        }
        let tied = has_intervals && intervals::order(&mut records);
        records.shrink_to_fit();

        let format = scan.formats.first().copied();
        let mut recording =
            Recording { records, notes, format, no_real_time: scan.no_real_time, ..Recording::default() };
        recording.reading.numbered = !numbered.is_empty();
        recording.reading.rounding_error = rounding_error;
        if names.len() > 1 && !numbered.is_all() && !recording.has_times() {
            recording.no_real_time = true;
            recording.notes.push(
                "Some records have no time, so the order between the files is unknown. Give each record a time."
                    .to_owned(),
            );
        }
        // An index that only counts the rows of an application log says less about their order than
        // their times do.
        let counts_rows =
            || recording.records.is_sorted_by(|earlier, later| earlier.index.checked_add(1) == Some(later.index));
        if is_textual && numbered.is_all() && recording.has_times() && counts_rows() {
            numbered = Numbered::default();
        }
        sort::arrange(&mut recording, &numbered);
        if has_intervals {
            recording.reading.tied = tied;
            recording.reading.paired_by_index = true;
        }
        if is_textual {
            if !has_intervals {
                fill_completions(&mut recording.records);
            }
            let has_result_field = rows.is_some_and(|rows| rows.decoder.mapping.has(Role::Result));
            let warnings = numbers::settle(&mut recording.records, has_result_field);
            recording.notes.extend(warnings);
        }
        scan.hints.apply(&mut recording);
        recording.take_keys(self.options.keyed.or(scan.hints.unkeyed.then_some(false)));
        recording.split_versions();
        recording.reading.is_textual = is_textual;
        let synonyms = Synonyms { stated: std::mem::take(&mut description.reading), ..self.synonyms.clone() };
        description.reading = interpret(&mut recording, rows.map(|rows| &rows.decoder), &synonyms, ignored);
        let unknown_functions = skipped_function_notes(&recording);
        recording.notes.extend(unknown_functions);
        recording
    }

    /// Hands the records of one file to `sink`, in the order of the file, until it returns `false`.
    pub fn stream(&self, mut reader: &mut dyn Read, sink: Sink<'_>) -> Result<(Streamed, StreamFacts), ImportError> {
        let mut scan = Scan::default();
        scan.screen = Some(Screen::default());
        scan.run(&mut [&mut reader], self, &mut |record, is_event| {
            Mark::remove_all(record);
            sink(record, is_event)
        })?;
        let description = describe(&scan, self);
        let mut notes: Vec<String> = scan.notes.iter().map(|(_, note)| note.clone()).collect();
        if !scan.last_lines.is_empty() {
            notes.push("The last line has no line end. It is treated as complete.".to_owned());
        }
        notes.extend(field_notes(&scan, &description));
        let screen = scan.screen.take().unwrap_or_default();
        let facts = StreamFacts {
            has_ignored_cells: screen.has_cells,
            suspected_fields: screen.suspects,
            description,
            has_hints: scan.hints != Hints::default()
                || self.synonyms.stated.has_meanings()
                || scan.rows.as_ref().is_some_and(|rows| {
                    let decoder = &rows.decoder;
                    decoder.needs_all_records || decoder.functions.values().any(|f| functions::is_update(f))
                }),
            is_textual: scan.rows.as_ref().is_some_and(|rows| rows.decoder.is_textual),
            has_unterminated_line: !scan.last_lines.is_empty(),
        };
        let format = scan.formats[0];
        let no_real_time = scan.no_real_time || scan.hints.sessions_only;
        Ok((Streamed { format, notes, no_real_time, numbered: scan.numbered }, facts))
    }
}

/// The summary of a file that was streamed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Streamed {
    /// The format of the file.
    pub format: Format,
    /// Sentences for [`Recording::notes`].
    pub notes: Vec<String>,
    /// See [`Recording::no_real_time`].
    pub no_real_time: bool,
    /// The records that have an explicit index. The others use their position.
    pub numbered: Numbered,
}

/// Returns a note for each function that is skipped because of its name.
fn skipped_function_notes(recording: &Recording) -> Vec<String> {
    let mut names = recording.function_names();
    names.retain(|name| IGNORABLE.contains(name));
    let history = (!names.is_empty()).then(|| History::of(recording));
    let Some(history) = history.filter(|history| !applicable::is_claimed(history)) else { return Vec::new() };
    let note = |name: &str| {
        let mut skipped = history.operations().filter(|operation| operation.f() == name && is_ignorable(operation));
        let first = Mismatch { operation: skipped.next()?, problem: Problem::Function };
        let place = capitalized(&first.location());
        let count = counted(1 + skipped.count() as u64, "operation");
        Some(format!("{place}: `{name}` ({count}) is skipped, because its name says that it does not affect the data."))
    };
    names.into_iter().filter_map(note).collect()
}
