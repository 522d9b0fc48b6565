//! The PostgreSQL client, built on `tokio-postgres`, which never reconnects or retries.
//!
//! Registers, counters, lists, accounts, locks and log messages are rows of the table `registers`.
//! The elements of sets and queues are rows of `elements`, and unique IDs come from a sequence. A
//! client creates these only if the tables are missing and the server is a primary. A standby serves
//! reads, and writes to it fail. A subject can replace these tables with its own ([`postgres_tables`]).
//!
//! A transaction sends its statements one at a time, so that concurrent transactions interleave.
//! Any other operation is one simple query. An operation fails only if its commit was not sent, its
//! condition was false, or the server reported an error that implies a rollback; see
//! [`is_rolled_back`].

use std::error::Error as _;
use std::sync::Arc;

use hearsay_core::NodeId;
use serde_json::{Map, Value, json};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_postgres::error::{Severity, SqlState};
use tokio_postgres::{Client, Config, Error, NoTls, SimpleQueryMessage};

use super::arguments::{Access, POLL_MESSAGES_MAX, Step, positions, steps};
use super::connections::{Connection, failed, mismatch, no_statement, parse_stored, strings, unknown, unsupported};
use super::postgres_tables::{self, Prepared, without_zero_fraction};
use crate::endpoints::Task;
use crate::replies::{corrupt, malformed};
use crate::request::Request;
use crate::tables::Tables;
use crate::{Answer, Endpoints};

const DEFAULT_PORT: u16 = 5432;
const DEFAULT_USER: &str = "postgres";
const DEFAULT_DATABASE: &str = "postgres";
const SERIALIZABLE: &str = "SERIALIZABLE";
const REPEATABLE_READ: &str = "REPEATABLE READ";

/// Returns whether the server is a standby, and whether the tables exist.
const INSPECT: &str = "SELECT pg_is_in_recovery(); \
                       SELECT to_regclass('registers') IS NOT NULL AND to_regclass('elements') IS NOT NULL";
/// The advisory lock serializes clients that create the tables concurrently.
const CREATE_TABLES: &str = "SELECT pg_advisory_xact_lock(1); \
                             CREATE SEQUENCE IF NOT EXISTS hearsay_ids; \
                             CREATE TABLE IF NOT EXISTS registers (key text PRIMARY KEY, value text NOT NULL); \
                             CREATE TABLE IF NOT EXISTS elements (key text NOT NULL, value text NOT NULL)";
/// Transactions write their keys in any order, so they deadlock. By default, a deadlock lasts for a
/// second and blocks every other writer of its keys. The client applies the first of these settings
/// that the server accepts. Setting `deadlock_timeout` needs a privilege.
const DEADLOCK_SETTINGS: [&str; 2] = ["SET deadlock_timeout = '10ms'", "SET lock_timeout = '50ms'"];
/// Returns a primary's timeline in hexadecimal, and no row on a standby.
const TIMELINE: &str = "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8) WHERE NOT pg_is_in_recovery()";

// The new value of an existing row in an upsert.
const REPLACE: &str = "excluded.value";
const SUM: &str = "registers.value::bigint + excluded.value::bigint";
/// A list is stored as its elements separated by commas.
const APPEND: &str = "registers.value || ',' || excluded.value";

/// A connection to a server.
pub(super) struct Postgres {
    client: Client,
    /// Performs the connection's I/O.
    _driver: Task<()>,
    /// Whether the server is known to be a primary that has the tables. A primary cannot become a
    /// standby without closing its connections, but a standby can be promoted at any time.
    is_ready_primary: bool,
    /// Whether the client has tried [`DEADLOCK_SETTINGS`] on this connection.
    has_limited_deadlocks: bool,
    /// The isolation level of transactions, in SQL.
    isolation: &'static str,
    /// The user's tables, and their statements once they are prepared.
    tables: Option<Arc<Tables>>,
    prepared: Option<Prepared>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Primary,
    Standby { has_tables: bool },
}

/// The result of one statement.
#[derive(Clone, Debug, Default)]
struct Rows {
    /// The first column of each returned row.
    values: Vec<String>,
    /// The number of rows that were returned or changed.
    count: u64,
}

impl Connection for Postgres {
    async fn open(endpoints: &Endpoints, node: NodeId) -> Result<Postgres, String> {
        let mut config = Config::new();
        config.user(endpoints.user().unwrap_or(DEFAULT_USER)).dbname(endpoints.database().unwrap_or(DEFAULT_DATABASE));
        if let Some(password) = endpoints.password() {
            config.password(password);
        }
        let stream =
            endpoints.connect(node, endpoints.port_or(DEFAULT_PORT)).await.map_err(|error| error.to_string())?;
        let isolation = match endpoints.isolation() {
            Some("read-committed") => "READ COMMITTED",
            Some("repeatable-read") => REPEATABLE_READ,
            Some("serializable") | None => SERIALIZABLE,
            Some(other) => return Err(format!("the PostgreSQL client does not support the isolation level `{other}`")),
        };
        let postgres = Postgres::handshake(stream, &config).await.map_err(|error| describe(&error))?;
        Ok(Postgres { isolation, tables: endpoints.tables.clone(), ..postgres })
    }

    fn is_closed(&self) -> bool {
        self.client.is_closed()
    }

    async fn ask(&mut self, request: &Request) -> Result<Answer, Answer> {
        let mut statements = match &self.tables {
            None if let Some(statements) = statements(request) => statements,
            None => return Ok(unsupported(request, "PostgreSQL")),
            Some(tables) if let Some(count) = tables.count(request) => vec![String::new(); count],
            Some(_) => return Ok(no_statement(request)),
        };
        let role = self.set_up().await?;
        if let Some(commands) = self.prepared.as_ref().and_then(|prepared| prepared.commands(request)) {
            statements = commands;
        }
        let only_reads = request.is_read();
        if request.f == "txn" && !only_reads {
            self.limit_deadlocks().await;
        }
        let isolation = (request.f == "txn" || request.data == "bank").then_some(match (role, self.isolation) {
            // REPEATABLE READ is the highest isolation level of a hot standby.
            (Role::Standby { .. }, SERIALIZABLE) => REPEATABLE_READ,
            (_, level) => level,
        });
        let results = match role {
            Role::Primary => self.execute(&statements, isolation).await?,
            // The standby has not replayed the creation of the tables yet, so it has no data.
            Role::Standby { has_tables: false } if only_reads => Ok(vec![Rows::default(); statements.len()]),
            Role::Standby { .. } if only_reads => self.execute(&statements, isolation).await?,
            Role::Standby { has_tables } if request.f == "drain" => {
                return self.drain_standby(&request.key, has_tables).await;
            }
            Role::Standby { .. } => Err(read_only()),
        };
        match results {
            Ok(results) if self.tables.is_some() && has_ineffective_write(request, &results) => {
                Ok(malformed("the statement changed no row; use INSERT ... ON CONFLICT DO UPDATE"))
            }
            Ok(results) => interpret(request, &results),
            Err(failure) => Ok(failure),
        }
    }

    /// The term is the timeline, which increases with every promotion.
    async fn leads(endpoints: &Endpoints, node: NodeId) -> Option<u64> {
        let results = Postgres::open(endpoints, node).await.ok()?.query(TIMELINE).await.ok()?;
        u64::from_str_radix(results.first()?.values.first()?, 16).ok()
    }
}

impl Postgres {
    async fn handshake(
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        config: &Config,
    ) -> Result<Postgres, Error> {
        let (client, connection) = config.connect_raw(stream, NoTls).await?;
        // An error of the connection also reaches the request that is in flight.
        let driver = Task::spawn(async move { drop(connection.await) });
        Ok(Postgres {
            client,
            _driver: driver,
            is_ready_primary: false,
            has_limited_deadlocks: false,
            isolation: SERIALIZABLE,
            tables: None,
            prepared: None,
        })
    }

    /// Returns the server's role, and prepares the user's statements as soon as their tables exist.
    async fn set_up(&mut self) -> Result<Role, Answer> {
        let schema = self.tables.is_some().then_some("the schema");
        let role = self.role().await.map_err(|error| not_set_up(schema, &error))?;
        if let Some(tables) = &self.tables
            && self.prepared.is_none()
            && role != (Role::Standby { has_tables: false })
        {
            self.prepared =
                Some(tables.prepare(&self.client).await.map_err(|(part, error)| not_set_up(Some(&part), &error))?);
        }
        Ok(role)
    }

    /// Returns the server's role, and creates the tables on a primary that lacks them.
    async fn role(&mut self) -> Result<Role, Error> {
        if !self.is_ready_primary {
            let results = self.query(if self.tables.is_some() { postgres_tables::INSPECT } else { INSPECT }).await?;
            let [is_standby, has_tables] =
                [0, 1].map(|index| results.get(index).is_some_and(|rows| rows.values == ["t"]));
            if is_standby {
                return Ok(Role::Standby { has_tables });
            }
            match &self.tables {
                _ if has_tables => {}
                Some(tables) => tables.create(&self.client).await?,
                None => self.client.batch_execute(CREATE_TABLES).await?,
            }
            self.is_ready_primary = true;
        }
        Ok(Role::Primary)
    }

    /// Makes deadlocks end quickly. A server that rejects all settings is slower, but still usable.
    async fn limit_deadlocks(&mut self) {
        if std::mem::replace(&mut self.has_limited_deadlocks, true) {
            return;
        }
        for setting in DEADLOCK_SETTINGS {
            if self.query(setting).await.is_ok() {
                break;
            }
        }
    }

    /// Drains a queue on a standby, which succeeds only if there is nothing to remove. The
    /// readiness check of the queue workload relies on this.
    async fn drain_standby(&self, key: &str, has_tables: bool) -> Result<Answer, Answer> {
        let select = format!("SELECT value FROM elements WHERE key = {} LIMIT 1", quote(key));
        let results = match has_tables {
            true => self.query(&select).await.map_err(|error| failed(describe(&error)))?,
            false => Vec::new(),
        };
        Ok(if results.iter().all(|rows| rows.values.is_empty()) { Answer::Ok(json!([])) } else { read_only() })
    }

    /// Executes statements and returns the result of each. With an isolation level, they run in an
    /// explicit transaction. The inner error is a failure after which the connection remains usable.
    async fn execute(
        &self,
        statements: &[String],
        isolation: Option<&str>,
    ) -> Result<Result<Vec<Rows>, Answer>, Answer> {
        let Some(isolation) = isolation else {
            return match self.query(&statements.join("; ")).await {
                Ok(results) => Ok(Ok(results)),
                Err(error) if is_rolled_back(&error) => Ok(Err(failed(describe(&error)))),
                Err(error) => Err(unknown(describe(&error))),
            };
        };
        let error = match self.execute_uncommitted(statements, isolation).await {
            Ok(results) => match self.query("COMMIT").await {
                Ok(_) => return Ok(Ok(results)),
                Err(error) if is_rolled_back(&error) => error,
                Err(error) => return Err(unknown(describe(&error))),
            },
            // Nothing takes effect before COMMIT, whatever the error is.
            Err(error) => error,
        };
        let failure = failed(describe(&error));
        if self.query("ROLLBACK").await.is_ok() { Ok(Err(failure)) } else { Err(failure) }
    }

    /// Begins a transaction and executes each statement in its own round trip.
    async fn execute_uncommitted(&self, statements: &[String], isolation: &str) -> Result<Vec<Rows>, Error> {
        self.query(&format!("BEGIN ISOLATION LEVEL {isolation}")).await?;
        let mut results = Vec::new();
        for statement in statements {
            results.extend(self.query(statement).await?);
        }
        Ok(results)
    }

    async fn query(&self, query: &str) -> Result<Vec<Rows>, Error> {
        let mut results = Vec::new();
        let mut values = Vec::new();
        for message in self.client.simple_query(query).await? {
            match message {
                SimpleQueryMessage::Row(row) => {
                    let value = row.try_get(0).unwrap_or(Some("invalid UTF-8"));
                    // In the user's tables, a row without a value is like a missing row.
                    let value =
                        if self.tables.is_some() { value.map(without_zero_fraction) } else { value.or(Some("NULL")) };
                    values.extend(value.map(str::to_owned));
                }
                SimpleQueryMessage::CommandComplete(count) => {
                    results.push(Rows { values: std::mem::take(&mut values), count });
                }
                _ => {}
            }
        }
        Ok(results)
    }
}

/// Returns the SQL statements for a request, or `None` if the operation is not supported.
fn statements(request: &Request) -> Option<Vec<String>> {
    let key = quote(&request.key);
    let value = quote(&request.value.to_string());
    let statement = match (request.f, request.data) {
        ("read", "set") => format!("SELECT value FROM elements WHERE key = {key}"),
        ("read", "bank") => {
            let accounts: Vec<String> = strings(&request.value).map(quote).collect();
            let select = |accounts: &[String]| {
                let accounts = accounts.join(", ");
                // A cast on the server would turn a corrupt balance into an error.
                format!("SELECT key || ' ' || value FROM registers WHERE key IN ({accounts})")
            };
            // A single statement would read from one snapshot at every isolation level.
            return Some(accounts.chunks(accounts.len().div_ceil(2).max(1)).map(select).collect());
        }
        ("transfer", _) => {
            let [from, to] = [0, 1].map(|index| quote(request.value[index].as_str().unwrap_or_default()));
            let amount = request.value[2].as_i64().unwrap_or(0);
            let mut changes = [(from, -amount), (to, amount)];
            // Locking the accounts in a fixed order prevents deadlocks.
            changes.sort();
            return Some(changes.map(|(account, change)| upsert(&account, &quote(&change.to_string()), SUM)).into());
        }
        ("txn", _) => return Some(steps(request).ok()?.into_iter().map(step_statement).collect()),
        ("poll", _) => return Some(positions(request).ok()?.into_iter().map(poll_statement).collect()),
        // The row KEY holds the last offset, and the row KEY/OFFSET holds a message. The lock on the
        // first row makes messages commit in the order of their offsets, which a sequence would not.
        ("send", _) => format!(
            "WITH head AS ({} RETURNING value), \
             message AS (INSERT INTO registers SELECT {key} || '/' || value, {value} FROM head) \
             SELECT value FROM head",
            upsert(&key, "'1'", SUM)
        ),
        // The insert makes the commit wait until the state of the sequence is on disk.
        ("generate", _) => "INSERT INTO elements VALUES ('ids', nextval('hearsay_ids')) RETURNING value".to_owned(),
        ("remove", "set") => format!("DELETE FROM elements WHERE key = {key} AND value = {value}"),
        ("enqueue", _) | ("add", "set") => format!("INSERT INTO elements VALUES ({key}, {value})"),
        ("dequeue", _) => format!(
            "DELETE FROM elements WHERE ctid = \
             (SELECT ctid FROM elements WHERE key = {key} LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING value"
        ),
        ("drain", _) => format!("DELETE FROM elements WHERE key = {key} RETURNING value"),
        ("acquire", _) => format!("INSERT INTO registers VALUES ({key}, {value}) ON CONFLICT DO NOTHING"),
        ("release", _) => format!("DELETE FROM registers WHERE key = {key} AND value = {value}"),
        ("read", "register" | "counter" | "lock") => format!("SELECT value FROM registers WHERE key = {key}"),
        ("write", _) => upsert(&key, &value, REPLACE),
        ("delete", _) => format!("DELETE FROM registers WHERE key = {key}"),
        ("add", "counter") => upsert(&key, &value, SUM),
        ("cas", _) => {
            let [from, to] = [0, 1].map(|index| quote(&request.value[index].to_string()));
            format!("UPDATE registers SET value = {to} WHERE key = {key} AND value = {from}")
        }
        _ => return None,
    };
    Some(vec![statement])
}

fn step_statement(step: Step<'_>) -> String {
    let key = quote(step.key);
    match step.access {
        Access::ReadList | Access::ReadRegister => format!("SELECT value FROM registers WHERE key = {key}"),
        Access::Append(element) => upsert(&key, &quote(&element.to_string()), APPEND),
        Access::Write(value) => upsert(&key, &quote(&value.to_string()), REPLACE),
    }
}

/// Returns a query for a batch of a log's messages, each after its offset and a space.
fn poll_statement(position: (&str, u64)) -> String {
    let (key, first) = position;
    let key = quote(key);
    let last = first.saturating_add(POLL_MESSAGES_MAX - 1);
    format!(
        "SELECT n || ' ' || value FROM generate_series({first}, {last}) AS n \
         JOIN registers ON key = {key} || '/' || n ORDER BY n"
    )
}

/// Converts the results of a request's statements to its answer.
fn interpret(request: &Request, results: &[Rows]) -> Result<Answer, Answer> {
    let mut values = results.iter().flat_map(|rows| &rows.values).map(parse_stored);
    let value = match (request.f, request.data) {
        ("txn", _) => {
            let complete = |(step, rows): (Step<'_>, &Rows)| {
                let stored = match (step.access, only_row(rows)?) {
                    (_, None) => Value::Null,
                    (Access::ReadList, Some(list)) => list.split(',').map(parse_stored).collect::<Result<_, _>>()?,
                    (_, Some(value)) => parse_stored(value)?,
                };
                Ok(step.completed(&stored))
            };
            steps(request)?.into_iter().zip(results).map(complete).collect::<Result<_, Answer>>()?
        }
        ("poll", _) => {
            let mut batches = Map::new();
            for ((key, _), rows) in positions(request)?.into_iter().zip(results) {
                let pair = |row: &String| {
                    labeled(row).and_then(|(offset, message)| Ok(json!([parse_stored(offset)?, message])))
                };
                batches.insert(key.to_owned(), rows.values.iter().map(pair).collect::<Result<_, _>>()?);
            }
            batches.into()
        }
        ("send" | "generate", _) => values.next().ok_or_else(|| malformed("the server returned no row"))??,
        ("read", "bank") => {
            let mut balances: Map<_, _> = strings(&request.value).map(|account| (account.into(), json!(0))).collect();
            for row in results.iter().flat_map(|rows| &rows.values) {
                let (account, balance) = labeled(row)?;
                balances.insert(account.to_owned(), balance);
            }
            balances.into()
        }
        ("read", "set") | ("drain", _) => values.collect::<Result<_, _>>()?,
        ("read" | "dequeue", data) => match results.first().map_or(Ok(None), only_row)? {
            Some(value) => parse_stored(value)?,
            None if data == "counter" => json!(0),
            None => Value::Null,
        },
        ("cas" | "acquire" | "release", _) if results.iter().all(|rows| rows.count == 0) => return Ok(mismatch()),
        _ => Value::Null,
    };
    Ok(Answer::Ok(value))
}

/// Returns whether a statement of the user was meant to store a value, but matched no row.
fn has_ineffective_write(request: &Request, results: &[Rows]) -> bool {
    match request.f {
        "txn" => request
            .value
            .as_array()
            .into_iter()
            .flatten()
            .zip(results)
            .any(|(step, rows)| step[0] == "w" && rows.count == 0),
        "write" | "add" => request.data != "set" && results.iter().all(|rows| rows.count == 0),
        _ => false,
    }
}

/// Returns the row of a statement that selects by a unique key.
fn only_row(rows: &Rows) -> Result<Option<&String>, Answer> {
    match rows.values.len() {
        0 | 1 => Ok(rows.values.first()),
        count => Err(corrupt(format!("({count} rows for one key) {}", rows.values.join("; ")))),
    }
}

/// Parses a row that consists of a label, a space and a stored value.
fn labeled(row: &str) -> Result<(&str, Value), Answer> {
    let (label, value) = row.split_once(' ').ok_or_else(|| corrupt(row))?;
    Ok((label, parse_stored(value)?))
}

/// Returns whether an error guarantees that the transaction was rolled back.
///
/// The SQLSTATE classes are data exceptions (22), constraint violations (23), invalid transaction
/// states (25), serialization failures and deadlocks (40), and syntax or access errors (42). Other
/// errors, such as I/O errors and shutdowns, can occur after the commit record was written.
fn is_rolled_back(error: &Error) -> bool {
    error.as_db_error().is_some_and(|error| {
        error.parsed_severity() == Some(Severity::Error)
            && *error.code() != SqlState::T_R_STATEMENT_COMPLETION_UNKNOWN
            && ["22", "23", "25", "40", "42"].iter().any(|class| error.code().code().starts_with(class))
    })
}

/// Formats an error with its cause, which the driver's `Display` omits.
fn describe(error: &Error) -> String {
    match (error.as_db_error(), error.source()) {
        (Some(error), _) => format!("{} {}: {}", error.severity(), error.code().code(), error.message()),
        (None, Some(cause)) => format!("{error}: {cause}"),
        (None, None) => error.to_string(),
    }
}

/// Returns the failure of a setup. A mistake in a `part` of the user's subject is final, so it must not be retried.
fn not_set_up(part: Option<&str>, error: &Error) -> Answer {
    let mistake =
        error.as_db_error().filter(|error| matches!(error.code().code().get(..2), Some("0A" | "22" | "3F" | "42")));
    match part.zip(mistake) {
        Some((part, mistake)) => {
            let hint = mistake.hint().map(|hint| format!(" ({hint})")).unwrap_or_default();
            failed(format!("unsupported: PostgreSQL rejected {part}: {}{hint}", mistake.message()))
        }
        None => failed(format!("could not set up: {}", describe(error))),
    }
}

fn read_only() -> Answer {
    failed("the server is a read-only standby")
}

/// Returns a statement that inserts a row, or sets an existing row's value to `on_conflict`.
fn upsert(key: &str, value: &str, on_conflict: &str) -> String {
    format!("INSERT INTO registers VALUES ({key}, {value}) ON CONFLICT (key) DO UPDATE SET value = {on_conflict}")
}

/// Returns an SQL string literal.
pub(super) fn quote(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

#[cfg(test)]
mod tests {
    use super::super::connections::mock;
    use super::*;

    fn message(kind: u8, body: &[u8]) -> Vec<u8> {
        [&[kind], (body.len() as i32 + 4).to_be_bytes().as_slice(), body].concat()
    }

    /// Returns the result of a write to which the server gives this response.
    async fn write(response: Vec<u8>) -> Answer {
        let greeting = [message(b'R', &[0; 4]), message(b'Z', b"I")].concat();
        let stream = mock::server(vec![greeting, response]);
        let mut postgres = Postgres::handshake(stream, Config::new().user("test")).await.unwrap();
        postgres.is_ready_primary = true;
        postgres.ask(&mock::request("write", "register", json!(5))).await.unwrap_or_else(|answer| answer)
    }

    #[test]
    fn a_damaged_row_is_corrupt_and_not_empty() {
        for (request, label) in [
            (mock::request("read", "counter", Value::Null), ""),
            (mock::request("read", "bank", json!(["k1"])), "k1 "),
            (mock::request("poll", "log", json!({"k1": 0})), "1 "),
            (mock::request("txn", "list", json!([["r", "k1", null]])), ""),
        ] {
            let read = |value| interpret(&request, &[Rows { values: vec![format!("{label}{value}")], count: 1 }]);
            assert!(read("12").is_ok());
            for value in ["", "12#x", "null"] {
                assert_eq!(read(value), Err(corrupt(value)), "{request:?}");
            }
        }
    }

    #[tokio::test]
    async fn an_operation_fails_only_if_it_was_rolled_back() {
        let cases = [
            ("ERROR", "40001", true),
            ("ERROR", "23505", true),
            ("ERROR", "25006", true),
            ("ERROR", "40003", false),
            ("ERROR", "58030", false),
            ("FATAL", "57P01", false),
            ("FATAL", "40001", false),
        ];
        for (severity, code, fails) in cases {
            let error = message(b'E', format!("S{severity}\0V{severity}\0C{code}\0Mno\0\0").as_bytes());
            let reason = format!("{severity} {code}: no");
            let expected = if fails { Answer::Fail(reason) } else { Answer::Unknown(reason) };
            assert_eq!(write([error, message(b'Z', b"I")].concat()).await, expected);
        }
    }

    #[tokio::test]
    async fn a_disconnect_makes_a_transaction_indeterminate_only_after_its_commit_was_sent() {
        let request = mock::request("txn", "register", json!([["w", "k1", 5]]));
        let responses = [
            message(b'R', &[0; 4]),
            message(b'C', b"SET\0"),
            message(b'C', b"BEGIN\0"),
            message(b'C', b"INSERT 0 1\0"),
            message(b'C', b"COMMIT\0"),
        ]
        .map(|response| [response, message(b'Z', b"I")].concat());
        for count in 1..=responses.len() {
            // The last, empty response closes the connection once the next statement has arrived.
            let stream = mock::server([&responses[..count], &[Vec::new()]].concat());
            let mut postgres = Postgres::handshake(stream, Config::new().user("test")).await.unwrap();
            postgres.is_ready_primary = true;
            match (count, postgres.ask(&request).await) {
                (..=3, Err(Answer::Fail(_))) | (4, Err(Answer::Unknown(_))) | (5, Ok(Answer::Ok(_))) => {}
                unexpected => panic!("{unexpected:?}"),
            }
        }
    }

    #[tokio::test]
    async fn a_write_is_indeterminate_until_the_server_confirms_the_commit() {
        let inserted = message(b'C', b"INSERT 0 1\0");
        assert!(matches!(write(inserted.clone()).await, Answer::Unknown(_)));
        assert_eq!(write([inserted, message(b'Z', b"I")].concat()).await, Answer::Ok(Value::Null));
    }
}
