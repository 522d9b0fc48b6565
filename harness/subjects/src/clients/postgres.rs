//! The PostgreSQL client, built on `tokio-postgres`, which never reconnects or retries.
//!
//! Registers, counters, lists, accounts and locks are rows of the table `registers`. The elements
//! of sets and queues are rows of `elements`. A client creates the tables only if they are missing
//! and the server is a primary. A standby serves reads, and writes to it fail.
//!
//! Each operation is one simple query. It fails only if it was not sent, its condition was false,
//! or the server reported an error that implies a rollback; see [`is_rolled_back`].

use std::error::Error as _;

use hearsay_core::NodeId;
use serde_json::{Map, Value, json};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_postgres::error::{Severity, SqlState};
use tokio_postgres::{Client, Config, Error, NoTls, SimpleQueryMessage};

use super::connections::{Connection, failed, mismatch, parse_stored, strings, unknown, unsupported};
use crate::endpoints::Task;
use crate::{Answer, Endpoints, Request};

const DEFAULT_PORT: u16 = 5432;
const DEFAULT_USER: &str = "postgres";
const DEFAULT_DATABASE: &str = "postgres";

/// Returns whether the server is a standby, and whether the tables exist.
const INSPECT: &str = "SELECT pg_is_in_recovery(); \
                       SELECT to_regclass('registers') IS NOT NULL AND to_regclass('elements') IS NOT NULL";
/// The advisory lock serializes clients that create the tables concurrently.
const CREATE_TABLES: &str = "SELECT pg_advisory_xact_lock(1); \
                             CREATE TABLE IF NOT EXISTS registers (key text PRIMARY KEY, value text NOT NULL); \
                             CREATE TABLE IF NOT EXISTS elements (key text NOT NULL, value text NOT NULL)";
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
        Postgres::handshake(stream, &config).await.map_err(|error| describe(&error))
    }

    fn is_closed(&self) -> bool {
        self.client.is_closed()
    }

    async fn ask(&mut self, request: &Request) -> Result<Answer, Answer> {
        let Some(statements) = statements(request) else { return Ok(unsupported(request, "PostgreSQL")) };
        let role = self.role().await.map_err(|error| failed(format!("could not set up: {}", describe(&error))))?;
        let only_reads = statements.iter().all(|statement| statement.starts_with("SELECT"));
        let isolation = |level| matches!(request.f, "txn" | "transfer").then_some(level);
        let results = match role {
            Role::Primary => self.execute(&statements, isolation("SERIALIZABLE")).await?,
            // The standby has not replayed the creation of the tables yet, so it has no data.
            Role::Standby { has_tables: false } if only_reads => Ok(vec![Rows::default(); statements.len()]),
            // REPEATABLE READ is the highest isolation level of a hot standby.
            Role::Standby { .. } if only_reads => self.execute(&statements, isolation("REPEATABLE READ")).await?,
            Role::Standby { has_tables } if request.f == "drain" => {
                return self.drain_standby(&request.key, has_tables).await;
            }
            Role::Standby { .. } => Err(read_only()),
        };
        match results {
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
        Ok(Postgres { client, _driver: driver, is_ready_primary: false })
    }

    /// Returns the server's role, and creates the tables on a primary that lacks them.
    async fn role(&mut self) -> Result<Role, Error> {
        if !self.is_ready_primary {
            let results = self.query(INSPECT).await?;
            let [is_standby, has_tables] =
                [0, 1].map(|index| results.get(index).is_some_and(|rows| rows.values == ["t"]));
            if is_standby {
                return Ok(Role::Standby { has_tables });
            }
            if !has_tables {
                self.query(CREATE_TABLES).await?;
            }
            self.is_ready_primary = true;
        }
        Ok(Role::Primary)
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
        let is_transaction = isolation.is_some();
        let mut query = statements.join("; ");
        if let Some(isolation) = isolation {
            query = format!("BEGIN ISOLATION LEVEL {isolation}; {query}; COMMIT");
        }
        match self.query(&query).await {
            Ok(results) => Ok(Ok(results.into_iter().skip(is_transaction.into()).take(statements.len()).collect())),
            Err(error) if is_rolled_back(&error) => {
                let failure = failed(describe(&error));
                let is_usable = !is_transaction || self.query("ROLLBACK").await.is_ok();
                if is_usable { Ok(Err(failure)) } else { Err(failure) }
            }
            Err(error) => Err(unknown(describe(&error))),
        }
    }

    async fn query(&self, query: &str) -> Result<Vec<Rows>, Error> {
        let (mut results, mut values) = (Vec::new(), Vec::new());
        for message in self.client.simple_query(query).await? {
            match message {
                SimpleQueryMessage::Row(row) => values.push(row.try_get(0)?.unwrap_or_default().to_owned()),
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
    let (key, value) = (quote(&request.key), quote(&request.value.to_string()));
    let statement = match (request.f, request.data) {
        ("read", "set") => format!("SELECT value FROM elements WHERE key = {key}"),
        ("read", "bank") => {
            let accounts: Vec<String> = strings(&request.value).map(quote).collect();
            format!("SELECT json_build_array(key, value::bigint) FROM registers WHERE key IN ({})", accounts.join(", "))
        }
        ("transfer", _) => {
            let [from, to] = [0, 1].map(|index| quote(request.value[index].as_str().unwrap_or_default()));
            let amount = request.value[2].as_i64().unwrap_or(0);
            let mut changes = [(from, -amount), (to, amount)];
            // Locking the accounts in a fixed order prevents deadlocks.
            changes.sort();
            return Some(changes.map(|(account, change)| upsert(&account, &quote(&change.to_string()), SUM)).into());
        }
        ("txn", _) => {
            let statement = |operation: &Value| {
                let key = quote(operation[1].as_str().unwrap_or_default());
                match operation[0] == "append" {
                    true => upsert(&key, &quote(&operation[2].to_string()), APPEND),
                    false => format!("SELECT value FROM registers WHERE key = {key}"),
                }
            };
            return Some(request.value.as_array()?.iter().map(statement).collect());
        }
        ("enqueue", _) | ("add", "set") => format!("INSERT INTO elements VALUES ({key}, {value})"),
        ("dequeue", _) => format!(
            "DELETE FROM elements WHERE ctid = \
             (SELECT ctid FROM elements WHERE key = {key} LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING value"
        ),
        ("drain", _) => format!("DELETE FROM elements WHERE key = {key} RETURNING value"),
        ("acquire", _) => format!("INSERT INTO registers VALUES ({key}, {value}) ON CONFLICT DO NOTHING"),
        ("release", _) => format!("DELETE FROM registers WHERE key = {key} AND value = {value}"),
        ("read", _) => format!("SELECT value FROM registers WHERE key = {key}"),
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

/// Converts the results of a request's statements to its answer.
fn interpret(request: &Request, results: &[Rows]) -> Result<Answer, Answer> {
    let mut values = results.iter().flat_map(|rows| &rows.values).map(parse_stored);
    let value = match (request.f, request.data) {
        ("txn", _) => {
            let complete = |(operation, rows): (&Value, &Rows)| match operation[0] == "append" {
                true => Ok(operation.clone()),
                false => Ok(json!(["r", operation[1], parse_stored(format!("[{}]", rows.values.concat()))?])),
            };
            request.value.as_array().into_iter().flatten().zip(results).map(complete).collect::<Result<_, Answer>>()?
        }
        ("read", "bank") => {
            let mut balances: Map<_, _> = strings(&request.value).map(|account| (account.into(), json!(0))).collect();
            for row in values {
                let row = row?;
                balances.insert(row[0].as_str().unwrap_or_default().to_owned(), row[1].clone());
            }
            balances.into()
        }
        ("read", "set") | ("drain", _) => values.collect::<Result<_, _>>()?,
        ("read", "counter") => values.next().transpose()?.unwrap_or(json!(0)),
        ("read" | "dequeue", _) => values.next().transpose()?.unwrap_or_default(),
        ("cas" | "acquire" | "release", _) if results.iter().all(|rows| rows.count == 0) => return Ok(mismatch()),
        _ => Value::Null,
    };
    Ok(Answer::Ok(value))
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

fn read_only() -> Answer {
    failed("the server is a read-only standby")
}

/// Returns a statement that inserts a row, or sets an existing row's value to `on_conflict`.
fn upsert(key: &str, value: &str, on_conflict: &str) -> String {
    format!("INSERT INTO registers VALUES ({key}, {value}) ON CONFLICT (key) DO UPDATE SET value = {on_conflict}")
}

/// Returns an SQL string literal.
fn quote(text: &str) -> String {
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
    async fn a_write_is_indeterminate_until_the_server_confirms_the_commit() {
        let inserted = message(b'C', b"INSERT 0 1\0");
        assert!(matches!(write(inserted.clone()).await, Answer::Unknown(_)));
        assert_eq!(write([inserted, message(b'Z', b"I")].concat()).await, Answer::Ok(Value::Null));
    }
}
