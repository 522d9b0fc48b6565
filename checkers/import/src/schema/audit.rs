//! Refuses a history in which a role is empty while a leftover field could fill it.
//!
//! Ignoring such a field changes the verdict: without the key, all operations act on one register,
//! and without the outcome, a timeout looks like a success. The error names the fields and the
//! `--map` option that settles the question.

use std::collections::{BTreeMap, BTreeSet};

use super::mapping::{Layout, Mapping, Use, names_failure};
use super::profile::{Profile, Sample};
use crate::fields::functions;
use crate::fields::outcome::{self, Signal};
use crate::fields::roles::{FieldMap, Role, is_same_field, normalize, parts};
use crate::fields::row::{Field, Fields};
use hearsay_history::event::EventType;
use hearsay_history::recording::Record;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text;
use hearsay_support::suggest;

/// The total number of values that are remembered to find out whether fields repeat them.
const REMEMBERED_MAX: usize = 1 << 18;
/// With fewer operations than this, a key or process can appear only once by chance.
const OPERATIONS_FOR_REPEATS: u64 = 6;
/// If at most one in this many reads returns the value of another scope, the cause may be a bug.
const READS_PER_LEAK: usize = 5;
/// The number of field names in one message.
const LISTED_MAX: usize = 8;

/// Words in the names of fields that describe a request but cannot identify its key, process, value
/// or outcome.
#[rustfmt::skip]
const METADATA_WORDS: [&str; 39] = [
    "attempt", "attempts",  "bytes", "cache", "cached", "caller", "comment", "comments", "consistency", "correlation",
      "debug", "duration", "elapsed", "env", "environment", "hostname", "ip", "latency", "length", "level",
    "logger", "message", "msg", "note", "notes", "port",  "remark", "retried", "retries", "retry", "rtt", "run",
    "service", "severity", "size", "span", "tag", "tags", "trace", 
];
/// Further metadata, which can tell replicas apart.
const LOCATION_WORDS: [&str; 5] = ["az", "datacenter", "dc", "region", "zone"];

/// Names that suggest a key. In a Jepsen history, the key is normally part of the value, so only
/// these names count.
const KEY_WORDS: [&str; 12] =
    ["object", "obj", "item", "name", "path", "resource", "row", "doc", "document", "slot", "cell", "reg"];

/// Words in the names of fields that report how a request ended.
const STATUS_WORDS: [&str; 10] =
    ["rc", "code", "exit", "status", "state", "sqlstate", "ret", "result", "response", "retval"];

/// Names that decide which of several candidates is suggested for a role.
fn likely_names(role: Role) -> &'static [&'static str] {
    match role {
        Role::Process => &["who", "user", "user-id", "actor", "conn", "connection", "pid", "tid", "goroutine"],
        Role::Key => &KEY_WORDS,
        Role::Value | Role::Result => &["data", "body", "payload", "content", "request-body", "response-body"],
        _ => &[],
    }
}

pub(crate) fn is_location(field: &Field) -> bool {
    field.word.split('-').any(|word| LOCATION_WORDS.contains(&word))
}

pub(crate) fn is_metadata(field: &Field) -> bool {
    field.word.split('-').any(|word| METADATA_WORDS.contains(&word))
        || is_location(field)
        || matches!(field.word.as_str(), "request-id" | "req-id" | "op-id")
}

pub(super) fn names_status(field: &Field) -> bool {
    field.word.split('-').any(|word| STATUS_WORDS.contains(&word))
}

/// Whether a field is a log level that the decoder reads by itself, or that never changes.
fn is_log_level(field: &Field, profile: &Profile, rows: u64) -> bool {
    field.is_log_level() || (profile.levels == rows && !profile.varies)
}

fn is_conditional(record: &Record) -> bool {
    functions::is_cas(&record.f) || &*record.f == functions::PUT_IF_ABSENT
}

/// Counts of the values that client records had in one leftover field.
#[derive(Debug, Default)]
struct Usage {
    profile: Profile,
    /// Values in successful reads.
    in_reads: u64,
    /// Values in successful reads that returned a value.
    with_results: u64,
    /// Whether such reads had the flag `false`, and whether they had the flag `true`.
    flags_with_results: [bool; 2],
    /// Statuses and messages that suggest an error, in operations that count as successful.
    in_successes: u64,
    /// Values in operations that need an argument.
    in_writes: u64,
    /// Messages about a missing answer in operations that count as certainly failed.
    in_failures: u64,
    /// `false` in conditional writes that count as successful.
    in_swaps: u64,
    /// 0 in such writes.
    zeros_in_swaps: u64,
    /// Values in completions, until one repeats.
    seen: BTreeSet<Datum>,
    repeats: bool,
    /// The text that accompanied the write of each value, until a read of one has another text.
    writers: BTreeMap<Datum, Datum>,
    has_crossing: bool,
    /// Reads that had the same text as the write of their value.
    agreements: u64,
}

impl Usage {
    /// Notes whether a value stays with the text in this field, as it would stay with its key.
    fn follow_value(&mut self, text: &Datum, record: &Record, remembered: &mut usize) {
        let is_write = functions::is_write(&record.f);
        match self.writers.get(&record.value) {
            Some(written) if written == text => self.agreements += u64::from(!is_write),
            Some(_) => {
                self.has_crossing = true;
                self.writers.clear();
            }
            None if is_write && *remembered < REMEMBERED_MAX => {
                *remembered += 1;
                self.writers.insert(record.value.clone(), text.clone());
            }
            None => {}
        }
    }

    fn divides_values(&self) -> bool {
        !self.has_crossing && self.agreements >= OPERATIONS_FOR_REPEATS
    }
}

/// Watches the records of a history and their leftover fields.
#[derive(Debug, Default)]
pub(crate) struct Audit {
    /// Indexed by field.
    usages: Vec<Usage>,
    remembered: usize,
    rows: u64,
    completions: u64,
    unsuccessful: u64,
    reads: u64,
    reads_with_value: u64,
    writes: u64,
    writes_with_value: u64,
    register_writes: u64,
    transactions: u64,
    failed_swaps: u64,
}

/// The facts that [`Audit::finish`] needs besides the records.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Context<'a> {
    pub(crate) fields: &'a Fields,
    pub(crate) mapping: &'a Mapping,
    pub(crate) map: &'a FieldMap,
    /// Whether the history is EDN, where Jepsen's conventions apply.
    pub(crate) is_edn: bool,
    /// Whether an outcome field says explicitly that operations succeeded.
    pub(crate) reports_success: bool,
    /// Whether each file stands for one client.
    pub(crate) has_several_files: bool,
}

impl Audit {
    /// Counts the event of a client's row, or the completion if the row is a complete operation.
    pub(crate) fn add_record(&mut self, record: &Record) {
        let has_value = u64::from(!record.value.is_nil());
        self.rows += 1;
        self.completions += u64::from(record.kind != EventType::Invoke);
        self.unsuccessful += u64::from(matches!(record.kind, EventType::Fail | EventType::Info));
        self.failed_swaps += u64::from(record.kind == EventType::Fail && is_conditional(record));
        if functions::needs_value(&record.f) {
            self.writes += 1;
            self.writes_with_value += has_value;
            self.register_writes += u64::from(functions::is_write(&record.f));
            self.transactions += u64::from(&*record.f == "txn");
        } else if record.kind == EventType::Ok && functions::returns_value(&record.f) {
            self.reads += 1;
            self.reads_with_value += has_value;
        }
    }

    /// Counts a leftover cell of the row that produced `record`.
    pub(crate) fn add_leftover(&mut self, field: usize, value: &Datum, record: &Record) {
        if self.usages.len() <= field {
            self.usages.resize_with(field + 1, Usage::default);
        }
        let usage = &mut self.usages[field];
        let failures = usage.profile.failures;
        usage.profile.add(value);
        if value.is_nil() {
            return;
        }

        let is_read = record.kind == EventType::Ok && functions::returns_value(&record.f);
        usage.in_reads += u64::from(is_read);
        usage.with_results += u64::from(is_read && !record.value.is_nil());
        let has_result = is_read && !matches!(record.value, Datum::Nil | Datum::Int(0));
        if has_result && let Some(flag) = outcome::flag(value) {
            usage.flags_with_results[usize::from(flag)] = true;
        }

        usage.in_successes +=
            u64::from(record.kind == EventType::Ok && !has_result && usage.profile.failures > failures);
        let is_unanswered = || value.as_name().and_then(outcome::of_message) == Some(Signal::NoAnswer);
        usage.in_failures += u64::from(record.kind == EventType::Fail && is_unanswered());
        let is_swap = record.kind == EventType::Ok && is_conditional(record);
        usage.in_swaps += u64::from(is_swap && *value == Datum::Bool(false));
        usage.zeros_in_swaps += u64::from(is_swap && *value == Datum::Int(0));
        usage.in_writes += u64::from(functions::needs_value(&record.f));

        if record.key.is_none() && !usage.has_crossing && value.as_name().is_some() && !record.value.is_nil() {
            usage.follow_value(value, record, &mut self.remembered);
        }
        if record.kind != EventType::Invoke && !usage.repeats && usage.profile.collections == 0 {
            usage.repeats = usage.seen.contains(value);
            if self.remembered < REMEMBERED_MAX {
                self.remembered += 1;
                usage.seen.insert(value.clone());
            }
        }
    }

    /// Checks the complete history. An error is a message with its help.
    pub(crate) fn finish(&self, context: Context<'_>) -> Result<(), String> {
        let Context { fields, mapping, map, is_edn, reports_success, has_several_files } = context;
        let candidates = |fits: &dyn Fn(&Field, &Usage) -> bool| self.candidates(context, fits);
        let is_unassigned = |role: Role| !mapping.has(role) && !map.has(role);
        let joined;
        let mut gaps: Vec<(Role, Vec<&str>)> = Vec::new();

        if self.writes > 0 && self.writes_with_value == 0 && !map.has(Role::Value) {
            let found = candidates(&|field, usage| usage.in_writes > 0 && !is_metadata(field));
            if found.is_empty() && self.register_writes > 0 && !is_edn {
                return Err(missing_role_error(&[(Role::Value, found)], map, "no write has a value"));
            }
            gaps.push((Role::Value, found));
            if self.reads_with_value == 0 && !map.has(Role::Result) {
                let fits = |usage: &Usage| usage.in_reads > 0 && usage.in_writes == 0 && usage.profile.failures == 0;
                gaps.push((Role::Result, candidates(&|field, usage| fits(usage) && !is_metadata(field))));
            }
        } else if self.reads > 0 && self.reads_with_value == 0 && !map.has(Role::Result) {
            let is_constant = |usage: &Usage| usage.profile.values == self.rows && !usage.profile.varies;
            let fits = |field: &Field, usage: &Usage| usage.in_reads > 0 && !is_metadata(field) && !is_constant(usage);
            gaps.push((Role::Result, candidates(&fits)));
        }

        gaps.extend(mapping.unread_amounts.map(|field| (Role::Input, vec![&*fields.all[field].name])));

        // If the outcome field only has values such as "returned" or "ok", another field may report
        // the errors.
        let reports_errors = mapping.has(Role::Outcome) && (self.unsuccessful > 0 || is_edn);
        if !reports_errors && !map.has(Role::Outcome) && !map.has(Role::Error) {
            let (outcomes, mut errors) = self.outcome_and_error_candidates(context);
            // Occasional text is more likely to be the data that is missing than an error.
            let without_failures = candidates(&|_, usage| usage.profile.failures == 0);
            errors
                .retain(|name| !without_failures.contains(name) || gaps.iter().all(|(_, found)| !found.contains(name)));
            gaps.push((Role::Outcome, outcomes));
            if !mapping.has(Role::Error) && !reports_success {
                gaps.push((Role::Error, errors));
            }
        }

        if is_unassigned(Role::Error) && !is_edn && reports_errors {
            gaps.push((Role::Error, candidates(&|_, usage| usage.in_failures > 0)));
        }
        if is_unassigned(Role::Result) && !is_edn && gaps.iter().all(|(_, found)| found.is_empty()) {
            let may_count = self.failed_swaps == 0 && !mapping.has(Role::Applied);
            let refuses = |it: &Usage| it.in_swaps > 0 || (may_count && it.zeros_in_swaps > 0 && it.in_reads == 0);
            gaps.push((Role::Result, candidates(&|field, usage| refuses(usage) && !is_metadata(field))));
        }

        if mapping.layout == Layout::Events {
            let is_time =
                |field: &Field, profile: &Profile| profile.times == self.rows && profile.varies && !is_metadata(field);
            if self.completions == self.rows && !is_edn && !map.has(Role::Start) {
                // Without invocations, the verdict would ignore when operations started.
                let mut found = candidates(&|field, usage| is_time(field, &usage.profile));
                if !found.is_empty() {
                    found.extend(mapping.fields(Role::Time).map(|field| &*fields.all[field].name));
                }
                gaps.extend([(Role::Start, found.clone()), (Role::End, found)]);
            } else if is_unassigned(Role::Time) && is_unassigned(Role::Index) && is_unassigned(Role::Start) {
                // Times that rise agree with the order of the file, which is used in their absence.
                let fits = |field: &Field, usage: &Usage| is_time(field, &usage.profile) && usage.profile.time_falls;
                gaps.push((Role::Time, candidates(&fits)));
            }
        }

        let identifies = |field: &Field, usage: &Usage| {
            let Usage { profile, repeats, .. } = usage;
            // A log of events may name the key only in the invocation.
            let is_everywhere = profile.values * 2 >= self.rows && profile.collections == 0;
            let may_repeat = *repeats || self.completions < OPERATIONS_FOR_REPEATS || profile.values < self.rows;
            is_everywhere && profile.varies && may_repeat && !field.is_timeout()
        };
        let has_views = mapping.view_function.is_some();
        if is_unassigned(Role::Key) && self.transactions == 0 && !has_views {
            let is_named = |field: &Field| !is_edn || KEY_WORDS.contains(&field.word.as_str());
            // A name such as `cache_key` or `tag` does not rule out a key.
            let may_be_key = |field: &Field, usage: &Usage| {
                let last_word = field.word.rsplit('-').next().unwrap_or_default();
                !is_metadata(field) || usage.divides_values() || Role::find(last_word) == Some(Role::Key)
            };
            let mut found =
                candidates(&|field, usage| identifies(field, usage) && is_named(field) && may_be_key(field, usage));
            // A namespace alone, or a name without its namespace, would merge different objects.
            let mut key = candidates(&|field, _| found.contains(&&*field.name) && field.may_be_namespace());
            let mut names: Vec<&str> = found.iter().copied().filter(|name| !key.contains(name)).collect();
            if names.len() > 1 {
                names.retain(|name| KEY_WORDS.contains(&normalize(name).as_str()));
            }
            key.extend(&names);
            if key.len() > 1 && (!names.is_empty() || key.len() == found.len()) {
                joined = key.join("+");
                found = vec![&joined];
            }
            gaps.push((Role::Key, found));
        }
        if is_unassigned(Role::Process) && !has_several_files && !(has_views && mapping.has(Role::Node)) {
            gaps.push((Role::Process, candidates(&|field, usage| identifies(field, usage) && !is_metadata(field))));
        }

        gaps.retain(|(_, candidates)| !candidates.is_empty());
        if gaps.is_empty() { Ok(()) } else { Err(ambiguous_role_error(&gaps, map)) }
    }

    /// Returns the names of the unmapped fields that have values and satisfy `fits`.
    fn candidates<'a>(&self, context: Context<'a>, fits: &dyn Fn(&Field, &Usage) -> bool) -> Vec<&'a str> {
        let Context { fields, mapping, .. } = context;
        let all = fields.all.iter().zip(&self.usages).zip(&mapping.uses);
        all.filter(|((field, usage), used)| {
            **used == Use::Leftover
                && usage.profile.values > 0
                && mapping.unread_conditions.as_deref() != Some(&field.name)
                && !is_log_level(field, &usage.profile, self.rows)
                && fits(field, usage)
        })
        .map(|((field, _), _)| &*field.name)
        .collect()
    }

    /// Returns the unmapped fields that may hold the outcome, and those that may hold an error.
    fn outcome_and_error_candidates<'a>(&self, context: Context<'a>) -> (Vec<&'a str>, Vec<&'a str>) {
        let is_status = |profile: &Profile| profile.all(profile.statuses) && profile.failures > 0;
        let is_flag = |field: &Field, profile: &Profile| {
            let differs = profile.varies || profile.values < self.completions;
            profile.all(profile.flags)
                && differs
                && !is_metadata(field)
                && !field.may_be_namespace()
                && !context.reports_success
        };
        // Reads that returned a value show which value of a flag means success. In a return code,
        // that value is 0.
        let means_success = |field: &Field, usage: &Usage| match usage.flags_with_results {
            [true, true] => None,
            [false, false] if names_status(field) && usage.profile.booleans == 0 => Some(false),
            [false, false] => Some(!names_failure(field)),
            [_, flag] => Some(flag),
        };

        let outcomes = self.candidates(context, &|field, usage| {
            (is_status(&usage.profile) && usage.in_successes > 0)
                || (is_flag(field, &usage.profile) && means_success(field, usage) == Some(!names_failure(field)))
        });
        let errors = self.candidates(context, &|field, usage @ Usage { profile, with_results, .. }| {
            // An operation that returned a value had no error.
            let is_occasional = profile.all(profile.texts) && profile.values * 2 < self.rows;
            let is_message = is_occasional && *with_results < profile.values && !is_metadata(field);
            let is_code = profile.varies && names_status(field);
            let is_error_flag = is_flag(field, profile) && means_success(field, usage) == Some(false);
            let is_error = is_code || is_error_flag || (profile.texts > 0 && (usage.in_successes > 0 || is_message));
            !outcomes.contains(&&*field.name) && is_error
        });
        (outcomes, errors)
    }
}

/// Checks that the rows can be decoded at all. An error is a message with its help.
pub(crate) fn check_mapping(fields: &Fields, mapping: &Mapping, sample: &Sample, map: &FieldMap) -> Result<(), String> {
    let leftover = |fits: &dyn Fn(&Profile) -> bool| -> Vec<&str> {
        let is_candidate = |field: &usize| mapping.uses[*field] == Use::Leftover && fits(&sample.profile(*field));
        (0..fields.all.len()).filter(is_candidate).map(|field| &*fields.all[field].name).collect()
    };
    let times = || leftover(&|profile| profile.all(profile.times));
    let has_event_types = mapping.fields(Role::Outcome).any(|field| {
        let profile = sample.profile(field);
        profile.statuses > 0 || fields.all[field].word == "type"
    });

    let mut gaps = Vec::new();
    let functions = leftover(&|profile| profile.most(profile.functions));
    // Elle's histories of transactions may omit the function.
    let may_omit_function = has_event_types && mapping.layout == Layout::Events && functions.is_empty();
    if !mapping.has(Role::Function) && !may_omit_function && mapping.view_function.is_none() {
        gaps.push((Role::Function, functions));
    }

    let event_types = leftover(&|profile| profile.all(profile.statuses) && profile.invocations > 0);
    let has_invocations = mapping.fields(Role::Outcome).any(|field| sample.profile(field).invocations > 0);
    if !event_types.is_empty() && !has_invocations && !mapping.has(Role::Start) {
        gaps.push((Role::Outcome, event_types));
    } else if mapping.layout == Layout::Operations || !has_event_types {
        // Times usually grow, unlike the other numbers of a log.
        let mut times = times();
        let is_time = |name: &&str| {
            let field = fields.all.iter().position(|field| *field.name == **name).unwrap_or_default();
            sample.values(field).collect::<BTreeSet<_>>().len() * 10 > sample.rows.len() * 9
        };
        if times.iter().any(is_time) {
            times.retain(is_time);
        }
        times.extend(mapping.fields(Role::Time).map(|field| &*fields.all[field].name));

        let implies_start = mapping.has(Role::End) && mapping.has(Role::Duration);
        if !mapping.has(Role::Start) && !implies_start {
            gaps.push((Role::Start, times.clone()));
        }
        if !mapping.has(Role::End) && !mapping.has(Role::Duration) && !mapping.has_instants {
            gaps.push((Role::End, times));
        }
    }

    if gaps.is_empty() {
        return check_key(fields, mapping, sample, map);
    }

    // Log shippers wrap each line that a program prints in an object of their own.
    let is_wrapped =
        |field: &usize| sample.values(*field).any(|value| value.as_name().is_some_and(|value| value.contains("{\"")));
    if let Some(field) = (0..fields.all.len()).find(is_wrapped).map(|field| &fields.all[field].name) {
        return Err(format!(
            "the records are not operations, but their field `{field}` contains JSON\nhelp: extract it with `jq -r \
             .{field} FILE`"
        ));
    }

    let is_list =
        |field: &usize| sample.rows.len() == 1 && sample.values(*field).any(|value| value.as_list().is_some());
    if let Some(field) = (0..fields.all.len()).find(is_list).map(|field| &fields.all[field].name) {
        return Err(format!(
            "the file is a single record, and its field `{field}` is a list\nhelp: if that list holds the operations, \
             extract it with `jq .{field} FILE`"
        ));
    }

    let roles: Vec<&str> = gaps.iter().map(|(role, _)| role.name()).collect();
    let problem = format!(
        "no field gives the {} of an operation; the fields without a role are {}",
        text::listed(&roles),
        quoted(&leftover(&|_| true))
    );
    if mapping.has(Role::Duration) && gaps.last().is_some_and(|(role, _)| *role == Role::Start) {
        return Err(start_or_end_error(gaps, fields, map, &problem));
    }

    let mut message = missing_role_error(&gaps, map, &problem);
    if gaps.iter().any(|(role, _)| role.is_time()) {
        message.push_str("\nhelp: a record needs start and end times, or an event type (invoke, ok, fail or info)");
    }
    Err(message)
}

/// Refuses a history in which a leftover field seems to divide one key into several objects: the key
/// appears with several values of the field, and they do not share their data as replicas would.
fn check_key(fields: &Fields, mapping: &Mapping, sample: &Sample, map: &FieldMap) -> Result<(), String> {
    if map.has(Role::Key) || !mapping.has(Role::Key) || !mapping.synonyms.is_enabled {
        return Ok(());
    }
    let key_fields: Vec<usize> = mapping.fields(Role::Key).collect();
    let divides = |field: &usize| {
        let mut scopes = BTreeMap::new();
        let mut written = BTreeSet::new();
        let mut read = BTreeSet::new();
        let mut differs = false;
        for row in &sample.rows {
            let Some(scope) = row.get(*field).filter(|scope| !scope.is_nil()) else { continue };
            let key: Vec<_> = key_fields.iter().map(|part| row.get(*part)).collect();
            differs |= *scopes.entry(key.clone()).or_insert(scope) != scope;

            let is_value =
                |field: usize| matches!(mapping.uses[field].role(), Some(Role::Value | Role::Input | Role::Result));
            let values = row.cells.iter().filter(|cell| is_value(cell.field) && !cell.value.is_nil());
            let side = if functions::returns_value(mapping.function(row)) { &mut read } else { &mut written };
            side.extend(values.map(|cell| ((key.clone(), &cell.value), scope)));
        }
        let anywhere: BTreeSet<_> = written.iter().map(|(value, _)| value).collect();
        let crossings = read.difference(&written).filter(|(value, _)| anywhere.contains(value)).count();

        // Redis numbers its databases.
        let is_numbered = fields.all[*field].word == "db" && sample.profile(*field).texts == 0;
        let is_shared =
            fields.all[*field].may_share_objects() && !is_numbered && crossings * READS_PER_LEAK > read.len();
        differs && !is_shared
    };

    let is_candidate = |field: &usize| mapping.uses[*field] == Use::Leftover && fields.all[*field].may_be_namespace();
    let name = |field: usize| &*fields.all[field].name;
    let scopes: Vec<&str> = (0..fields.all.len()).filter(is_candidate).filter(divides).map(name).collect();
    if scopes.is_empty() {
        return Ok(());
    }

    let key = key_fields.iter().copied().map(name).collect::<Vec<_>>().join("+");
    let option = |key: &str| suggestion(&[(Role::Key, vec![key])], map);
    Err(format!(
        "one key appears with several values of {}, which could be a part of the key\nhelp: if those are different \
         objects, use `{}`\nhelp: if they are copies of one object, use `{}`",
        quoted(&scopes),
        option(&format!("{}+{key}", scopes.join("+"))),
        option(&key)
    ))
}

/// Checks that every field in `--map` exists and is used. An error is a message with its help.
pub(crate) fn check_map(fields: &Fields, mapping: &Mapping, map: &FieldMap) -> Result<(), String> {
    let entries = map.entries.iter().filter(|(_, name)| !name.is_empty()).flat_map(|(role, name)| {
        // The name of one field may contain a plus sign.
        let is_one_field = fields.all.iter().any(|field| is_same_field(name, &field.name));
        let names = if is_one_field { vec![name.as_str()] } else { parts(*role, name).collect() };
        names.into_iter().map(move |name| (role, name))
    });

    for (role, name) in entries {
        let Some(field) = fields.all.iter().position(|field| is_same_field(name, &field.name)) else {
            let names: Vec<&str> = fields.all.iter().map(|field| &*field.name).collect();
            let help = suggest::nearest(name, names.iter().copied()).map_or_else(
                || format!("the fields are {}", quoted(&names)),
                |meant| format!("did you mean `{meant}`?"),
            );
            return Err(format!(
                "--map or the reading names the field `{name}`, which the history does not have\nhelp: {help}"
            ));
        };

        if mapping.uses[field].role() != Some(*role) && !(mapping.has_instants && *role == Role::Time) {
            let help = match mapping.layout {
                _ if role.is_built_in() => {
                    "remove it; only the built-in models use this role, in application logs with suitable functions"
                }
                Layout::Operations => {
                    "each record is a complete operation, so map two of `start`, `end` and `duration`"
                }
                Layout::Events => "each record is an invocation or a completion, so map `time`",
            };
            return Err(format!("--map {}={name} has no effect on this history\nhelp: {help}", role.name()));
        }
    }
    Ok(())
}

fn quoted(names: &[&str]) -> String {
    let mut listed: Vec<String> = names.iter().take(LISTED_MAX).map(|name| format!("`{name}`")).collect();
    match names.len() {
        0 => listed.push("none".to_owned()),
        count if count > LISTED_MAX => listed.push(format!("{} more", count - LISTED_MAX)),
        _ => {}
    }
    text::listed(&listed)
}

/// `map` with a different candidate for each gap. `FIELD` stands for a choice that only the user
/// can make.
fn suggestion(gaps: &[(Role, Vec<&str>)], map: &FieldMap) -> String {
    let mut map = map.clone();
    for (role, candidates) in gaps {
        let is_likely = |role: Role, name: &str| likely_names(role).contains(&normalize(name).as_str());
        let belongs_elsewhere = |name: &str| gaps.iter().any(|(other, _)| other != role && is_likely(*other, name));
        let is_free = |name: &&str| map.role_of(name).is_none() && (is_likely(*role, name) || !belongs_elsewhere(name));
        let free: Vec<&str> = candidates.iter().copied().filter(is_free).collect();
        let name = match (free.iter().find(|name| is_likely(*role, name)), free.as_slice()) {
            (Some(name), _) | (None, [name]) => name,
            // A log has the start before the end.
            (None, [first, _]) if *role == Role::Start => first,
            (None, []) if !candidates.is_empty() && !role.is_time() => continue,
            _ => "FIELD",
        };
        map.entries.push((*role, name.to_owned()));
    }
    map_option(&map)
}

/// Formats the `--map` option, quoted for a shell if necessary.
fn map_option(map: &FieldMap) -> String {
    format!("--map {}", text::shell_quoted(&map.to_string()))
}

fn missing_role_error(gaps: &[(Role, Vec<&str>)], map: &FieldMap, problem: &str) -> String {
    format!("{problem}\nhelp: assign the fields with `{}`", suggestion(gaps, map))
}

/// Asks whether the time that accompanies a duration is the start or the end. It is the last gap.
fn start_or_end_error(mut gaps: Vec<(Role, Vec<&str>)>, fields: &Fields, map: &FieldMap, problem: &str) -> String {
    // A logger adds the time at which it writes the line, and the duration is known only at the end.
    let is_from_logger = fields.all.iter().any(|field| field.is_log_level() || field.is_message());
    let roles = if is_from_logger { [Role::End, Role::Start] } else { [Role::Start, Role::End] };

    let [likely, other] = roles.map(|role| {
        gaps.last_mut().expect("the time role is among the gaps").0 = role;
        format!("help: if the time is the {} of the operation, use `{}`", role.name(), suggestion(&gaps, map))
    });
    format!("{problem}\n{likely}\n{other}")
}

fn ambiguous_role_error(gaps: &[(Role, Vec<&str>)], map: &FieldMap) -> String {
    let describe = |(role, candidates): &(Role, Vec<&str>)| {
        format!("no field has the role `{}`, but {} could have it", role.name(), quoted(candidates))
    };
    let mut without = map.clone();
    without.entries.extend(gaps.iter().map(|(role, _)| (*role, String::new())));
    format!(
        "{}\nhelp: if so, {} `{}`\nhelp: if not, leave the role empty with `{}`",
        gaps.iter().map(describe).collect::<Vec<_>>().join("; "),
        if map.is_empty() { "add" } else { "change the option to" },
        suggestion(gaps, map),
        map_option(&without)
    )
}
