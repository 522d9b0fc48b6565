//! Assigns a role to each field: the role from `--map`, or else the role that its name and its
//! values agree on.
//!
//! A field without a role is left over. [`crate::schema::audit`] checks that no
//! leftover field could change the verdict.

use std::collections::{BTreeMap, BTreeSet};

use super::profile::Sample;
use crate::fields::functions;
use crate::fields::outcome::{self, Signal};
use crate::fields::roles::{FieldMap, Role, split_unit};
use crate::fields::row::{Field, Fields, Row};
use crate::fields::synonyms::{IN_LOGS, Synonyms, standard_name};
use crate::fields::time::{Basis, Scale, Stamp, TimeUnit, in_unit};
use crate::metadata::HINTS_FIELD;
use hearsay_history::recording::conditions::Condition;
use hearsay_history::recording::datum::Datum;
use hearsay_history::versions::ReportedVersions;
use hearsay_models::datatypes::locks;

/// How the rows of a file relate to operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Layout {
    /// A row is an invocation or a completion.
    Events,
    /// A row is an operation with its start and end.
    Operations,
}

/// How a field with the role `outcome` is written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Style {
    /// Words or HTTP status codes.
    #[default]
    Status,
    /// Jepsen's `type`: `invoke`, `ok`, `fail` or `info`, with their exact Jepsen meanings.
    EventType,
    /// True means success.
    Flag,
    /// True means an error.
    NegatedFlag,
    /// False means that a read found no value.
    Existence,
    /// gRPC status codes.
    Grpc,
    /// True means success. For a compare-and-set, false is its answer.
    Answer,
    /// A log level, which matters only if no other field reports the outcome.
    Level,
    /// A log message, which successful operations have too.
    Message,
}

/// The role of one field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Binding {
    pub(crate) role: Role,
    /// Among the fields of a row that have the same role, the lowest rank counts.
    pub(crate) rank: u8,
    pub(crate) style: Style,
    /// The time unit in the field's name.
    pub(crate) unit: Option<TimeUnit>,
}

/// The way in which the importer uses a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Use {
    Bound(Binding),
    /// A field of Jepsen's Kafka workload that the log model reads.
    Detail,
    /// See [`HINTS_FIELD`].
    Hints,
    /// See [`ReportedVersions`]. Only the check of a run reads this field.
    ReportedVersion,
    Leftover,
}

impl Use {
    pub(crate) fn role(self) -> Option<Role> {
        if let Use::Bound(binding) = self { Some(binding.role) } else { None }
    }
}

/// The roles of all fields of a history.
#[derive(Clone, Debug)]
pub(crate) struct Mapping {
    /// Indexed by field.
    pub(crate) uses: Vec<Use>,
    pub(crate) layout: Layout,
    /// The fields of a key that has several.
    pub(crate) key_parts: Vec<usize>,
    pub(crate) synonyms: Synonyms,
    /// Whether the role `ttl` belongs to the timeout of a lock, which may only limit the wait for it.
    pub(crate) is_lease_guessed: bool,
    /// Whether only its values suggest that a field has the conditions of writes.
    pub(crate) is_condition_guessed: bool,
    /// Whether only its values suggest that a field has versions.
    pub(crate) is_version_guessed: bool,
    /// A field that seems to hold conditions in a form that has no role, such as an expression.
    pub(crate) unread_conditions: Option<String>,
    /// A field without a role that may hold the amounts of increments.
    pub(crate) unread_amounts: Option<usize>,
    /// Whether only its values suggest that a field has the results of increments.
    pub(crate) is_total_guessed: bool,
    /// Whether several groups consume messages that have no offsets.
    pub(crate) has_consumer_groups: bool,
    /// Whether each row is an observation with a single time, such as a sample of a member list.
    pub(crate) has_instants: bool,
    /// The function of the rows that hold member lists. It is empty if they have none.
    pub(crate) view_function: Option<String>,
}

impl Mapping {
    pub(crate) fn infer(fields: &Fields, sample: &Sample, map: &FieldMap, synonyms: &Synonyms) -> Mapping {
        let uses = (0..fields.all.len()).map(|field| use_of(field, fields, sample, map)).collect();
        let mut mapping = Mapping {
            uses,
            layout: Layout::Events,
            key_parts: Vec::new(),
            synonyms: synonyms.clone(),
            is_lease_guessed: false,
            is_condition_guessed: false,
            is_version_guessed: false,
            unread_conditions: None,
            unread_amounts: None,
            is_total_guessed: false,
            has_consumer_groups: false,
            has_instants: false,
            view_function: None,
        };
        mapping.resolve_type_fields(fields, sample, map);
        mapping.resolve_return_fields(fields, map);
        mapping.resolve_result_fields(fields, sample, map);
        mapping.drop_unrelated_results(fields, sample, map);
        mapping.resolve_by_functions(fields, sample, map);
        mapping.resolve_key_parts(fields, sample, map);
        mapping.find_consumer_groups(fields, sample);

        let is_invoked = |field: usize| sample.profile(field).invocations * 4 > sample.rows.len() as u64;
        let has_invocations = mapping.fields(Role::Outcome).any(is_invoked);
        if !has_invocations && [Role::Start, Role::End, Role::Duration].into_iter().any(|role| mapping.has(role)) {
            mapping.layout = Layout::Operations;
        }

        // In a Jepsen history, `start` and `end` are not times but arguments, for example of a
        // scan.
        let unused: &[Role] = match mapping.layout {
            Layout::Operations if mapping.has(Role::Start) && mapping.has(Role::End) => {
                &[Role::Time, Role::Index, Role::Duration]
            }
            Layout::Operations => &[Role::Time, Role::Index],
            Layout::Events if mapping.has(Role::Time) => &[Role::Start, Role::End, Role::Duration],
            Layout::Events => &[Role::Duration],
        };
        for used in &mut mapping.uses {
            if used.role().is_some_and(|role| unused.contains(&role)) {
                *used = Use::Leftover;
            }
        }
        mapping
    }

    /// The fields that have a role.
    pub(crate) fn fields(&self, role: Role) -> impl Iterator<Item = usize> {
        (0..self.uses.len()).filter(move |field| self.uses[*field].role() == Some(role))
    }

    pub(crate) fn has(&self, role: Role) -> bool {
        self.fields(role).next().is_some()
    }

    fn set_role(&mut self, field: usize, role: Role) {
        if let Use::Bound(binding) = &mut self.uses[field] {
            binding.role = role;
            binding.rank = u8::MAX - 1;
        }
    }

    pub(super) fn bind(&mut self, field: usize, role: Role) {
        self.uses[field] = Use::Bound(Binding { role, rank: u8::MAX - 1, style: Style::Status, unit: None });
    }

    fn sends_messages(&self, sample: &Sample) -> bool {
        sample.rows.iter().any(|row| matches!(standard_name(IN_LOGS, self.function(row)), Some("send" | "poll")))
    }

    fn find_consumer_groups(&mut self, fields: &Fields, sample: &Sample) {
        let is_group = |field: usize| {
            self.uses[field] == Use::Leftover && fields.all[field].is_consumer_group() && sample.profile(field).varies
        };
        self.has_consumer_groups =
            (0..self.uses.len()).any(is_group) && !self.has(Role::Offset) && self.sends_messages(sample);
    }

    /// Resolves the fields that have a role only next to certain functions of the built-in models.
    fn resolve_by_functions(&mut self, fields: &Fields, sample: &Sample, map: &FieldMap) {
        let is_enabled = self.synonyms.is_enabled;
        for (number, field) in fields.all.iter().enumerate() {
            let is_set_in = |fits: fn(&str) -> bool| {
                sample
                    .rows
                    .iter()
                    .any(|row| fits(self.function(row)) && row.get(number).is_some_and(|cell| !cell.is_nil()))
            };
            match self.uses[number].role() {
                Some(role) if role.is_built_in() && !is_enabled => self.uses[number] = Use::Leftover,
                Some(Role::Limit) if !is_set_in(|f| f == "scan") => self.uses[number] = Use::Leftover,
                Some(Role::Offset) if !self.sends_messages(sample) => self.uses[number] = Use::Leftover,
                None if is_enabled
                    && matches!(field.word.as_str(), "amount" | "delta")
                    && !map.has(Role::Input)
                    && (is_set_in(|f| functions::counter_step(f).is_some())
                        || (!self.has(Role::Value) && is_set_in(|f| f == "add"))) =>
                {
                    // The amount outranks a field such as `new_value`.
                    let binding = Binding { role: Role::Input, rank: 0, style: Style::Status, unit: None };
                    self.uses[number] = Use::Bound(binding);
                }
                None if is_enabled
                    && matches!(field.word.as_str(), "member" | "element")
                    && [Role::Value, Role::Input].iter().all(|role| !self.has(*role) && !map.has(*role))
                    && is_set_in(|f| f == "add") =>
                {
                    self.bind(number, Role::Input);
                }
                None if is_enabled
                    && field.is_timeout()
                    && !self.has(Role::Ttl)
                    && !map.has(Role::Ttl)
                    && !sample.profile(number).all(sample.profile(number).flags)
                    && is_set_in(|f| locks::acquires(f) == Some(true)) =>
                {
                    self.bind(number, Role::Ttl);
                    self.is_lease_guessed = true;
                }
                _ => {}
            }
        }
    }

    /// Finds the fields that form the key together: those of `--map key=a+b`, a key and its
    /// namespaces, or a topic and its partition.
    fn resolve_key_parts(&mut self, fields: &Fields, sample: &Sample, map: &FieldMap) {
        let leftover = |fits: fn(&Field) -> bool| -> Vec<usize> {
            let is_free = |field: &usize| self.uses[*field] == Use::Leftover && sample.profile(*field).values > 0;
            (0..self.uses.len()).filter(|field| fits(&fields.all[*field])).filter(is_free).collect()
        };
        let mut parts: Vec<usize> = self.fields(Role::Key).collect();

        if !map.has(Role::Key) {
            if !self.synonyms.is_enabled || parts.len() > 1 {
                return;
            }
            // Next to a topic, `key` is a property of the message.
            let topics = leftover(Field::is_topic);
            if !topics.is_empty() && (self.has(Role::Offset) || parts.is_empty()) && self.sends_messages(sample) {
                parts = topics;
            }
            if let Some(&key) = parts.first() {
                let has = |row: &Row, field: usize| row.get(field).is_some_and(|value| !value.is_nil());
                let is_complete = |field: &usize| sample.rows.iter().all(|row| !has(row, key) || has(row, *field));
                parts.extend(leftover(Field::is_namespace).into_iter().filter(is_complete));

                let is_hash_read = |name: &Datum| name.as_name().is_some_and(|name| name.eq_ignore_ascii_case("hget"));
                if self.fields(Role::Function).flat_map(|field| sample.values(field)).any(is_hash_read) {
                    parts.extend(leftover(|field| field.word == "field").into_iter().filter(is_complete));
                }
            }
            if self.has(Role::Offset) {
                parts.extend(leftover(|field| matches!(field.word.as_str(), "partition" | "partition-id")));
            }
        }

        for field in 0..self.uses.len() {
            match (parts.contains(&field), self.uses[field].role() == Some(Role::Key)) {
                (true, false) => self.bind(field, Role::Key),
                (false, true) => self.uses[field] = Use::Leftover,
                _ => {}
            }
        }
        if parts.len() > 1 {
            self.key_parts = self.fields(Role::Key).collect();
        }
    }

    /// `type`, `kind` and `event` hold the function in some logs and the outcome in others.
    fn resolve_type_fields(&mut self, fields: &Fields, sample: &Sample, map: &FieldMap) {
        for field in self.fields(Role::Outcome).collect::<Vec<_>>() {
            let profile = sample.profile(field);
            let word = fields.all[field].word.as_str();
            let is_vague = matches!(word, "type" | "kind" | "event" | "event-type" | "phase");
            if !is_vague || profile.values == 0 || map.role_of(&fields.all[field].name).is_some() {
                continue;
            }
            let is_alone = word == "type" && self.fields(Role::Outcome).count() == 1 && !self.has(Role::Start);
            if profile.most(profile.functions) && !map.has(Role::Function) {
                self.set_role(field, Role::Function);
            } else if !profile.most(profile.statuses) && !is_alone {
                self.uses[field] = Use::Leftover;
            }
        }
    }

    /// Resolves two ambiguous names. `return` is the end time if there is a start time and no other
    /// end time, and otherwise the result. `returned` is the result unless the start time has
    /// neither an end time nor a duration.
    fn resolve_return_fields(&mut self, fields: &Fields, map: &FieldMap) {
        let find_field =
            |word: &str| fields.all.iter().position(|field| field.word == word && map.role_of(&field.name).is_none());
        if let Some(field) = find_field("return")
            && (!self.has(Role::Start) || self.fields(Role::End).count() > 1)
            && !map.has(Role::Result)
        {
            self.set_role(field, Role::Result);
        }
        if let Some(field) = find_field("returned")
            && self.has(Role::Start)
            && !self.has(Role::End)
            && !self.has(Role::Duration)
        {
            self.set_role(field, Role::End);
        }
    }

    /// A field named `result` holds the outcome if it has only statuses, while reads have their
    /// values elsewhere.
    fn resolve_result_fields(&mut self, fields: &Fields, sample: &Sample, map: &FieldMap) {
        for field in self.fields(Role::Result).collect::<Vec<_>>() {
            let profile = sample.profile(field);
            let is_status = |value: &Datum| {
                value.is_nil() || matches!(value, Datum::Bool(_)) || outcome::of_status(value).is_some()
            };
            if map.role_of(&fields.all[field].name).is_some()
                || map.has(Role::Outcome)
                || profile.values == 0
                || !sample.values(field).all(is_status)
            {
                continue;
            }

            let mut reads = false;
            let mut elsewhere = false;
            for row in &sample.rows {
                let f = self.function(row);
                let is_success = |value: &Datum| {
                    *value == Datum::Bool(true) || outcome::of_status(value).is_some_and(Signal::is_success)
                };
                if functions::returns_value(f) && row.get(field).is_some_and(is_success) {
                    let mut others = self.fields(Role::Value).chain(self.fields(Role::Result));
                    reads = true;
                    elsewhere |=
                        others.any(|other| other != field && row.get(other).is_some_and(|cell| !cell.is_nil()));
                }
            }

            // Otherwise the statuses are data, which writes must have stored.
            let is_written = |value: &Datum| {
                let mut arguments = self.fields(Role::Value).chain(self.fields(Role::Input));
                !value.is_nil() && arguments.any(|other| sample.values(other).any(|argument| argument == value))
            };
            let distinct: BTreeSet<&Datum> = sample.values(field).collect();
            if reads && (elsewhere || !distinct.into_iter().any(is_written)) {
                self.set_role(field, Role::Outcome);
            }
        }
    }

    /// A result field is something else, such as a return code, if reads have their values in the
    /// value field.
    fn drop_unrelated_results(&mut self, fields: &Fields, sample: &Sample, map: &FieldMap) {
        for field in self.fields(Role::Result).collect::<Vec<_>>() {
            let value = |row: &'_ Row| {
                self.fields(Role::Value).find_map(|cell| row.get(cell).filter(|cell| !cell.is_nil()).cloned())
            };
            let (reads, writes): (Vec<&Row>, Vec<&Row>) =
                sample.rows.iter().partition(|row| functions::is_read(self.function(row)));
            let written: BTreeSet<Datum> = writes.into_iter().filter_map(value).collect();
            let differs = |row: &&Row| {
                let result = row.get(field).filter(|result| !result.is_nil());
                value(row)
                    .is_some_and(|value| written.contains(&value) && result.is_some_and(|result| *result != value))
            };
            if map.role_of(&fields.all[field].name).is_none() && reads.iter().any(differs) {
                self.uses[field] = Use::Leftover;
            }
        }
    }

    /// The function of a row in its standard spelling, or `""`.
    pub(crate) fn function<'r>(&'r self, row: &'r Row) -> &'r str {
        let name = |field: usize| match row.get(field)? {
            Datum::Nil => None,
            cell => cell.as_name().map(|name| self.synonyms.decode(name)).or_else(|| self.synonyms.decode_code(cell)),
        };
        self.fields(Role::Function).find_map(name).unwrap_or_default()
    }

    /// The scale of the times. `unit` comes from the user.
    pub(crate) fn scale(&self, fields: &Fields, sample: &Sample, unit: Option<TimeUnit>) -> Option<Scale> {
        let role = [Role::Time, Role::Start, Role::End].into_iter().find(|role| self.has(*role))?;
        let field = self.fields(role).min_by_key(|field| match self.uses[*field] {
            Use::Bound(binding) => binding.rank,
            _ => u8::MAX,
        })?;
        let has_comma = sample.rows.first().is_some_and(|row| row.has_decimal_comma);
        let stamp = |value: &Datum| Stamp::parse(&decimal_point(value, has_comma));
        let ends = self.fields(Role::End).flat_map(|end| sample.values(end));
        // An end time can be a placeholder for "never", so it only shows whether the file has
        // decimals.
        let decimal_ends = ends.filter_map(stamp).filter(|end| matches!(end, Stamp::Number { is_decimal: true, .. }));
        let mut stamps: Vec<Stamp> = sample.values(field).filter_map(stamp).collect();
        stamps.extend(decimal_ends.take(1));
        let is_jepsen = self.layout == Layout::Events && fields.all[field].word == "time";
        match (Scale::infer(&stamps, is_jepsen), split_unit(&fields.all[field].word).1) {
            // Next to dates, the user's unit can only be that of durations.
            (Some(dates @ (Scale::Dates { .. } | Scale::TimesOfDay)), _)
                if unit.is_none() || self.has(Role::Duration) =>
            {
                Some(dates)
            }
            _ if let Some(unit) = unit => Some(Scale::Numbers(unit, Basis::User)),
            (_, Some(unit)) => Some(Scale::Numbers(unit, Basis::FieldName)),
            (Some(Scale::Numbers(_, Basis::Decimals | Basis::Assumed)), None)
                if let Some(unit) = self.unit_of_durations(fields, sample) =>
            {
                Some(Scale::Numbers(unit, Basis::Durations))
            }
            // Seconds would make each operation too short, and so could cause a false violation.
            (Some(Scale::Numbers(unit, Basis::Decimals)), None)
                if self.suggests_milliseconds(fields, sample, field) =>
            {
                Some(Scale::Numbers(unit, Basis::Assumed))
            }
            (scale, None) => scale,
        }
    }

    /// Returns whether each client has time for its operations if the field `time` is in milliseconds. With times in
    /// seconds, that would need pauses that are 500 times as long as the operations.
    fn suggests_milliseconds(&self, fields: &Fields, sample: &Sample, time: usize) -> bool {
        let (Some(process), Some(duration)) = (self.fields(Role::Process).next(), self.fields(Role::Duration).next())
        else {
            return false;
        };
        let length = |row: &Row, field: usize, unit: Option<TimeUnit>| {
            let value = decimal_point(row.get(field)?, row.has_decimal_comma);
            match value.as_name().and_then(|text| text.parse::<jiff::SignedDuration>().ok()) {
                Some(length) => u64::try_from(length.as_nanos()).ok(),
                None => in_unit(Stamp::parse(&value)?, unit?),
            }
        };
        let operation = |row: &Row| {
            let time = length(row, time, Some(TimeUnit::Milliseconds))?;
            Some((time, length(row, duration, split_unit(&fields.all[duration].word).1)?))
        };

        let mut latest = BTreeMap::new();
        let mut has_pair = false;
        for row in &sample.rows {
            let (Some(client), Some((time, length))) = (row.get(process), operation(row)) else { continue };
            let Some((previous_time, previous_length)) = latest.insert(client, (time, length)) else { continue };
            // The time is either the start or the end, and it may be rounded.
            if time.abs_diff(previous_time) < length.min(previous_length) / 2 {
                return false;
            }
            has_pair = true;
        }
        has_pair
    }

    /// Returns the unit in which the times agree with a field of durations whose unit is known.
    fn unit_of_durations(&self, fields: &Fields, sample: &Sample) -> Option<TimeUnit> {
        let start = self.fields(Role::Start).next()?;
        let end = self.fields(Role::End).next()?;
        let length = |row: &Row, field: usize, unit: TimeUnit| {
            in_unit(Stamp::parse(&decimal_point(row.get(field)?, row.has_decimal_comma))?, unit)
        };
        let agrees = |field: usize, own: TimeUnit, unit: TimeUnit| {
            let is_close = |row: &Row| {
                let elapsed = length(row, end, unit)?.checked_sub(length(row, start, unit)?)?;
                Some(length(row, field, own)?.abs_diff(elapsed) < elapsed.div_ceil(10))
            };
            sample.rows.iter().filter(|row| is_close(row) == Some(true)).count() * 2 > sample.rows.len()
        };

        (0..self.uses.len()).filter(|field| self.uses[*field] == Use::Leftover).find_map(|field| {
            let own = split_unit(&fields.all[field].word).1?;
            TimeUnit::ALL.into_iter().find(|unit| agrees(field, own, *unit))
        })
    }
}

/// Replaces a decimal comma in a number with a point.
pub(crate) fn decimal_point(value: &Datum, has_comma: bool) -> Datum {
    match value {
        Datum::Str(text) if has_comma && text.bytes().all(|byte| byte.is_ascii_digit() || byte == b',') => {
            Datum::text(&text.replacen(',', ".", 1))
        }
        _ => value.clone(),
    }
}

/// The use of one field, before it is compared with the other fields.
fn use_of(number: usize, fields: &Fields, sample: &Sample, map: &FieldMap) -> Use {
    let field = &fields.all[number];
    let profile = sample.profile(number);
    if sample.unrelated_fields.contains(&number) {
        return Use::Leftover;
    }

    let is_grpc = has_grpc_codes(field, number, sample);
    let bound = |role: Role, rank: u8| {
        let style = match field.word.as_str() {
            "type" => Style::EventType,
            "failed" | "timed-out" | "is-error" | "unknown" => Style::NegatedFlag,
            "found" | "exists" | "existed" => Style::Existence,
            "hit" | "present" if profile.all(profile.flags) => Style::Existence,
            _ if is_grpc => Style::Grpc,
            _ if field.is_log_level() => Style::Level,
            _ if field.suggested.is_none() && profile.levels == sample.rows.len() as u64 => Style::Level,
            _ if field.is_message() && role == Role::Error => Style::Message,
            _ if profile.all(profile.flags) && names_failure(field) => Style::NegatedFlag,
            _ if matches!(field.suggested, Some((Role::Applied, _))) => Style::Answer,
            "success" | "ok" | "succeeded" | "successful" | "is-ok" | "is-success" => Style::Flag,
            // In a field named `status`, 0 could mean either success or failure.
            _ if profile.all(profile.flags) && field.suggested.is_none_or(|(role, _)| role != Role::Outcome) => {
                Style::Flag
            }
            _ => Style::Status,
        };
        Use::Bound(Binding { role, rank, style, unit: split_unit(&field.word).1 })
    };

    if let Some(role) = map.role_of(&field.name) {
        return bound(
            role,
            role_by_name(number, fields).filter(|(usual, _)| *usual == role).map_or(u8::MAX - 1, |(_, rank)| rank),
        );
    }
    match &*field.name {
        HINTS_FIELD => return Use::Hints,
        ReportedVersions::FIELD => return Use::ReportedVersion,
        Condition::FIELD | "rebalance-log" | "seek-to-beginning?" | "final?" | "final" | "is_final" => {
            return Use::Detail;
        }
        _ => {}
    }

    let Some((role, rank)) = role_by_name(number, fields).or(is_grpc.then_some((Role::Outcome, 50))) else {
        return Use::Leftover;
    };
    let is_standard = rank == 0 && field.parent.is_none();
    let has_other_values = profile.values > 0 && profile.times == 0;
    let role = match role {
        // `call` can hold the function, and `completed` a flag.
        Role::Start if profile.most(profile.functions) => Role::Function,
        Role::End if profile.all(profile.booleans) && field.word != "return" => Role::Outcome,
        Role::Time | Role::Index if has_other_values && !is_standard => return Use::Leftover,
        Role::Process | Role::Function if profile.collections > 0 && !is_standard => return Use::Leftover,
        // A constant is the version of the log format or of the program.
        Role::Version if profile.values == sample.rows.len() as u64 && profile.values > 1 && !profile.varies => {
            return Use::Leftover;
        }
        role => role,
    };

    // A mapped outcome field does not replace the field that tells invocations from completions.
    if role == Role::Outcome && profile.invocations * 4 > profile.values {
        return bound(role, rank + 1);
    }
    // `--map value=...` also replaces the fields that would otherwise supply arguments.
    if map.has(role) || (role == Role::Input && map.has(Role::Value)) { Use::Leftover } else { bound(role, rank + 1) }
}

/// Whether a flag with this name is true when something went wrong, as `has_error` is.
pub(crate) fn names_failure(field: &Field) -> bool {
    const WORDS: &str =
        "aborted canceled cancelled err error errored exception fail failed failure rejected timed timedout timeout";
    !field.word.starts_with("no") && field.word.split('-').any(|word| WORDS.split(' ').any(|known| known == word))
}

/// Whether a field holds gRPC status codes. Unless its name says so, the values must rule out a flag
/// and an exit code, which are usually 0 or 1.
fn has_grpc_codes(field: &Field, number: usize, sample: &Sample) -> bool {
    if !field.word.ends_with("status") && !field.word.ends_with("code") && field.word != "rc" {
        return false;
    }
    let has = |code: i64| sample.values(number).any(|value| outcome::code(value) == Some(code));
    let are_codes =
        || sample.values(number).all(|value| value.is_nil() || matches!(outcome::code(value), Some(0..=16)));
    let is_status = matches!(field.word.as_str(), "status" | "status-code" | "code");
    field.name.to_lowercase().contains("grpc")
        || (matches!(field.word.as_str(), "rc" | "error-code" | "err-code") && are_codes() && has(14))
        || (field.word.starts_with("rpc") && are_codes())
        || (is_status && are_codes() && has(0) && (has(4) || has(14) || (has(5) && !has(1))))
        || (is_status && field.word != "code" && has(0) && !sample.profile(number).varies)
}

/// The role that a field's name suggests. Inside a wrapper, `value` is the argument or the result.
fn role_by_name(field: usize, fields: &Fields) -> Option<(Role, u8)> {
    let (role, rank) = fields.all[field].suggested?;
    match role {
        _ if fields.all[field].parent.is_none() => Some((role, rank)),
        Role::Value => Some((if fields.is_in_request(field) { Role::Input } else { Role::Result }, rank)),
        // The fields of the record itself come first.
        _ => Some((role, rank + 100)),
    }
}
