//! The roles that a field can have in a history, and the field names that usually stand for each
//! role.

use std::fmt;
use std::str::FromStr;

use thiserror::Error;

use super::time::TimeUnit;

/// The meaning of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Role {
    Process,
    Function,
    /// The event type or the status. Several fields can have this role.
    Outcome,
    /// An error message or code. Several fields can have this role.
    Error,
    Key,
    /// The argument of a write and the result of a read.
    Value,
    /// The argument only.
    Input,
    /// The value that a compare-and-set expects.
    Expected,
    Result,
    /// The time of an event.
    Time,
    Start,
    End,
    Duration,
    Index,
    Node,
    Version,
    /// The position of a message in a log.
    Offset,
    /// The time to live of a key, or the lease of a lock.
    Ttl,
    /// A flag or a row count that says whether a successful request changed anything.
    Applied,
    /// The version that a write expects.
    ExpectedVersion,
    /// A flag that makes a write require an absent key.
    IfAbsent,
    /// The most rows that a scan returns.
    Limit,
}

/// Each role with its name in `--map` and its usual field names, best first.
#[rustfmt::skip]
const ROLES: [(Role, &str, &[&str]); Role::COUNT] = [
    (Role::Process, "process", &["process", "client", "proc", "worker", "thread", "session"]),
    (Role::Function, "function", &[
        "f", "op", "operation", "function", "func", "fn", "method", "command", "cmd", "op-type", "op-name", "operation-type",
    ]),
    (Role::Outcome, "outcome", &[
        "type", "event", "event-type", "kind", "phase", "status", "outcome", "status-code", "http-status", "success", "ok",
        "succeeded", "successful", "is-ok", "is-success", "failed", "timed-out", "is-error", "unknown", "found", "exists",
        "existed", "grpc-status", "grpc-code", "grpc-status-code", "rpc-grpc-status-code", "rpc-status", "rpc-code",
    ]),
    (Role::Error, "error", &[
        "error", "err", "exception", "error-message", "error-msg", "err-msg", "errmsg", "error-code",
        "errors", "errno", "exit-code",
    ]),
    (Role::Key, "key", &["key", "register", "k"]),
    (Role::Value, "value", &["value", "val", "v"]),
    (Role::Input, "input", &["input", "argument", "arguments", "arg", "args", "new", "new-value"]),
    (Role::Expected, "expected", &["expected", "expected-value", "old", "old-value"]),
    (Role::Result, "result", &["result", "output", "response", "returned", "return-value"]),
    (Role::Time, "time", &["time", "timestamp", "ts"]),
    (Role::Start, "start", &["start", "started", "begin", "began", "invoke", "invoked", "invocation", "call", "called"]),
    (Role::End, "end", &["end", "ended", "finish", "finished", "complete", "completed", "completion", "return", "returned"]),
    (Role::Duration, "duration", &["duration", "latency", "elapsed", "took"]),
    (Role::Index, "index", &["index", "idx"]),
    (Role::Node, "node", &["node", "host", "server", "replica", "endpoint"]),
    (Role::Version, "version", &["version", "revision", "mod-revision", "rev"]),
    (Role::Offset, "offset", &["offset", "offsets", "log-offset", "message-offset", "kafka-offset"]),
    (Role::Ttl, "ttl", &["ttl", "lease", "expires", "expire", "expiry", "expiration", "lifetime", "time-to-live", "ex", "px"]),
    (Role::Applied, "applied", &[
        "applied", "was-applied", "swapped", "acquired", "deleted", "removed", "rows-affected", "affected-rows", "affected",
        "rowcount", "row-count", "rows", "deleted-count", "matched-count", "matched",
    ]),
    (Role::ExpectedVersion, "expected-version", &["if-match"]),
    (Role::IfAbsent, "if-absent", &["if-absent", "if-none-match", "if-not-exists", "nx"]),
    (Role::Limit, "limit", &["limit", "row-limit", "max-rows", "max-keys", "max-results", "page-size"]),
];

impl Role {
    pub(crate) const COUNT: usize = 22;

    pub(crate) fn all() -> impl Iterator<Item = Role> {
        ROLES.iter().map(|(role, ..)| *role)
    }

    /// Returns the role with this name in `--map`.
    pub(crate) fn find(name: &str) -> Option<Role> {
        match name {
            "f" => Some(Role::Function),
            "type" => Some(Role::Outcome),
            _ => Role::all().find(|role| role.name() == name),
        }
    }

    fn parse(name: &str) -> Result<Role, FieldMapError> {
        Role::find(name).ok_or_else(|| {
            let roles: Vec<&str> = Role::all().map(Role::name).collect();
            FieldMapError(format!("`{name}` is not a role; the roles are {}", roles.join(", ")))
        })
    }

    /// The name of the role in `--map`.
    pub(crate) fn name(self) -> &'static str {
        ROLES[self as usize].1
    }

    /// Whether the field holds a point in time.
    pub(crate) fn is_time(self) -> bool {
        matches!(self, Role::Time | Role::Start | Role::End)
    }

    /// Whether only the built-in models use the role.
    pub(crate) fn is_built_in(self) -> bool {
        matches!(self, Role::Offset | Role::Ttl | Role::Applied | Role::ExpectedVersion | Role::IfAbsent | Role::Limit)
    }

    /// Whether all fields with this role count. For other roles, only the best field of a record
    /// counts.
    pub(crate) fn is_shared(self) -> bool {
        matches!(self, Role::Outcome | Role::Error)
    }
}

/// The longest field name that is compared with the usual names.
const NAME_BYTES_MAX: usize = 64;

/// A field name in lower case, with its words joined by `-`: `startTime` and `Start Time` both
/// become `start-time`.
///
/// A namespace (`jepsen/type`) is removed.
pub(crate) fn normalize(name: &str) -> String {
    let name = name.trim().trim_start_matches([':', '@', '\u{feff}']);
    let name = name.rsplit_once('/').map_or(name, |(_, name)| name);
    let mut normalized = String::with_capacity(name.len());
    let mut after_lowercase = false;
    for letter in name.chars().take(NAME_BYTES_MAX) {
        let is_separator = matches!(letter, '_' | '-' | ' ' | '(' | '[' | '.' | ')' | ']');
        let starts_word = is_separator || (after_lowercase && letter.is_ascii_uppercase());
        if starts_word && !normalized.is_empty() && !normalized.ends_with('-') {
            normalized.push('-');
        }
        if !is_separator {
            normalized.push(letter.to_ascii_lowercase());
        }
        after_lowercase = letter.is_ascii_lowercase();
    }
    normalized.truncate(normalized.trim_end_matches('-').len());
    normalized
}

/// Splits a time unit off a normalized name, as in `start-ms`.
pub(crate) fn split_unit(name: &str) -> (&str, Option<TimeUnit>) {
    let Some((rest, last)) = name.rsplit_once('-') else { return (name, None) };
    let unit = match last {
        "ns" | "nano" | "nanos" | "nanoseconds" => TimeUnit::Nanoseconds,
        "us" | "µs" | "micro" | "micros" | "microseconds" => TimeUnit::Microseconds,
        "ms" | "milli" | "millis" | "milliseconds" => TimeUnit::Milliseconds,
        "s" | "sec" | "secs" | "seconds" => TimeUnit::Seconds,
        _ => return (name, None),
    };
    (rest, Some(unit))
}

/// The role that a normalized name suggests, with its rank among the usual names. A lower rank is
/// better.
pub(crate) fn suggested_role(name: &str) -> Option<(Role, u8)> {
    let find = |name: &str, is_allowed: fn(Role) -> bool| {
        ROLES
            .iter()
            .filter(|(role, ..)| is_allowed(*role))
            .find_map(|(role, _, names)| names.iter().position(|known| *known == name).map(|rank| (*role, rank as u8)))
    };
    if name.strip_prefix("expected-").is_some_and(|rest| find(rest, |role| role == Role::Version).is_some()) {
        return Some((Role::ExpectedVersion, 0));
    }
    find(name, |_| true).or_else(|| {
        let identified = name.strip_suffix("-id").or_else(|| name.strip_suffix("-name")).or(name.strip_suffix("id"));
        let identified = identified.and_then(|name| find(name, |role| matches!(role, Role::Process | Role::Node)));
        let (timed, _) = split_unit(name);
        let timed = timed.strip_suffix("-unix").unwrap_or(timed);
        let bare = ["-at", "-time", "time", "-ts", "-timestamp"].iter().find_map(|suffix| timed.strip_suffix(suffix));
        let bare = bare.or_else(|| ["time-", "ts-", "t-"].iter().find_map(|prefix| timed.strip_prefix(prefix)));
        let timed = [Some(timed), bare]
            .into_iter()
            .flatten()
            .find_map(|name| find(name, |role| role.is_time() || role == Role::Duration));
        let expires = |word: &str| word.len() > 2 && find(word, |role| role == Role::Ttl).is_some();
        let is_lifetime = name.split('-').any(expires)
            || matches!(split_unit(name).0, "time-to-live" | "max-age" | "valid-until" | "exptime");
        // The ID of a lease says less than its length.
        identified.or(timed).or(is_lifetime.then_some((Role::Ttl, if name.ends_with("-id") { 50 } else { 0 })))
    })
}

/// The roles that the user assigned to fields, as in `process=client,start=t0,result=body`.
///
/// A role without a field (`key=`) stays empty. A nested JSON field is written with a dot
/// (`key=request.path`). A key may consist of several fields (`key=bucket+name`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FieldMap {
    pub(crate) entries: Vec<(Role, String)>,
}

impl FieldMap {
    /// Whether the map assigns no role.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Whether the user assigned this role, or left it empty on purpose.
    pub(crate) fn has(&self, role: Role) -> bool {
        self.entries.iter().any(|(assigned, _)| *assigned == role)
    }

    /// Gives a role to these fields alone, and takes any other role from them.
    pub(crate) fn assign(&mut self, role: &str, fields: &[&str]) -> Result<(), FieldMapError> {
        let role = Role::parse(role)?;
        let entries = if fields.is_empty() { &[""] } else { fields }.iter().map(|field| (role, (*field).to_owned()));
        let earlier = std::mem::replace(self, FieldMap { entries: entries.collect() });
        self.fill_from(&earlier);
        Ok(())
    }

    /// Adds the entries of `other` whose roles and fields are still free.
    pub(crate) fn fill_from(&mut self, other: &FieldMap) {
        let is_free = |(role, field): &&(Role, String)| !self.has(*role) && self.role_of(field).is_none();
        let added: Vec<_> = other.entries.iter().filter(is_free).cloned().collect();
        self.entries.extend(added);
    }

    /// The names of the fields that have a role.
    pub(crate) fn fields(&self) -> impl Iterator<Item = &str> {
        self.entries.iter().flat_map(|(role, field)| parts(*role, field)).filter(|field| !field.is_empty())
    }

    pub(crate) fn role_of(&self, field: &str) -> Option<Role> {
        let names_field = |(role, name): &&(Role, String)| {
            is_same_field(name, field) || parts(*role, name).any(|part| is_same_field(part, field))
        };
        self.entries.iter().find(names_field).map(|(role, _)| *role)
    }
}

/// Splits an entry of `--map` into its fields. Only a key can have several.
pub(crate) fn parts(role: Role, entry: &str) -> impl Iterator<Item = &str> {
    entry.split(move |letter| letter == '+' && role == Role::Key).map(str::trim)
}

/// Whether a name in `--map` refers to a field of the file.
pub(crate) fn is_same_field(mapped: &str, field: &str) -> bool {
    !mapped.is_empty() && mapped.eq_ignore_ascii_case(field)
}

/// A `--map` value that cannot be parsed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{0}")]
pub struct FieldMapError(String);

impl FromStr for FieldMap {
    type Err = FieldMapError;

    fn from_str(text: &str) -> Result<FieldMap, FieldMapError> {
        let mut map = FieldMap::default();
        for entry in text.split(',') {
            let Some((name, field)) = entry.split_once('=') else {
                return Err(FieldMapError(format!("expected ROLE=FIELD, such as process=client, but found `{entry}`")));
            };
            let name = name.trim();
            let field = field.trim().trim_start_matches(':');
            let role = Role::parse(name)?;

            if map.has(role) && !role.is_shared() {
                return Err(FieldMapError(format!("the role `{name}` is assigned twice")));
            }
            match (parts(role, field).find_map(|part| map.role_of(part)), role) {
                (None, _) => map.entries.push((role, field.to_owned())),
                // The role `value` covers both.
                (Some(Role::Value), Role::Result) => map.entries.push((role, String::new())),
                (Some(Role::Result), Role::Value) => {
                    map.entries.retain(|(assigned, _)| *assigned != Role::Result);
                    map.entries.extend([(role, field.to_owned()), (Role::Result, String::new())]);
                }
                (Some(_), _) => return Err(FieldMapError(format!("the field `{field}` has two roles"))),
            }
        }
        Ok(map)
    }
}

impl fmt::Display for FieldMap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, (role, field)) in self.entries.iter().enumerate() {
            write!(f, "{}{}={field}", if position == 0 { "" } else { "," }, role.name())?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_is_in_the_order_of_the_enum() {
        assert!(Role::all().enumerate().all(|(position, role)| role as usize == position));
    }

    #[test]
    fn usual_names_suggest_their_role() {
        for (name, expected) in [
            ("Process", Some(Role::Process)),
            ("ClientId", Some(Role::Process)),
            ("Client ID", Some(Role::Process)),
            (":TYPE", Some(Role::Outcome)),
            ("jepsen/f", Some(Role::Function)),
            ("@timestamp", Some(Role::Time)),
            ("timestamp [ns]", Some(Role::Time)),
            ("Start Time (us)", Some(Role::Start)),
            ("started_at", Some(Role::Start)),
            ("endTime", Some(Role::End)),
            ("returned_at", Some(Role::End)),
            ("returned", Some(Role::Result)),
            ("latency_ms", Some(Role::Duration)),
            ("op_id", None),
            ("value_ms", None),
            ("", None),
        ] {
            assert_eq!(suggested_role(&normalize(name)).map(|(role, _)| role), expected, "{name}");
        }
    }

    #[test]
    fn an_invalid_map_is_refused() {
        for (text, expected) in [
            ("client", "expected ROLE=FIELD"),
            ("who=client", "`who` is not a role"),
            ("key=a,key=b", "assigned twice"),
            ("key=a,start=a", "two roles"),
        ] {
            let error = text.parse::<FieldMap>().unwrap_err().to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
