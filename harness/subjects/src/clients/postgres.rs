//! PostgreSQL, by its own protocol (version 3): simple queries as the user `postgres`, whom the server trusts.
//!
//! Registers, counters, lists, accounts and locks are rows of one table, elements of sets and queues those of another; whoever connects
//! makes them where they are missing.

use std::io;

use hearsay_core::NodeId;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::connections::{Connection, not_there, part, strange, unknown};
use crate::{Answer, Endpoints, Request};

const PORT: u16 = 5432;
const PROTOCOL: i32 = 3 << 16;
/// The lock is for two who make them at once.
const TABLES: &str = "SELECT pg_advisory_xact_lock(1); \
                      CREATE TABLE IF NOT EXISTS registers (key text PRIMARY KEY, value text NOT NULL); \
                      CREATE TABLE IF NOT EXISTS elements (key text NOT NULL, value text NOT NULL)";

/// Of what a row has, and what is added to it.
const SUM: &str = "registers.value::bigint + excluded.value::bigint";

/// A session with a server.
#[derive(Debug)]
pub(super) struct Postgres {
    stream: BufReader<TcpStream>,
}

/// What came of one statement.
#[derive(Debug, Default)]
struct Done {
    /// First columns.
    rows: Vec<String>,
    /// Such as `UPDATE 1`.
    tag: String,
}

impl Connection for Postgres {
    async fn open(endpoints: &Endpoints, node: NodeId) -> Result<Postgres, String> {
        let stream = endpoints.connect(node, PORT).await.map_err(|error| error.to_string())?;
        let mut session = Postgres { stream: BufReader::new(stream) };
        let hello = [&PROTOCOL.to_be_bytes(), b"user\0postgres\0database\0postgres\0\0".as_slice()].concat();
        let greeted = async {
            session.send(&[], &hello).await?;
            session.results().await
        };
        greeted.await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
        session.query(TABLES).await.map_err(|answer| format!("could not create the tables: {answer:?}"))?;
        Ok(session)
    }

    async fn ask(&mut self, request: &Request) -> Result<Answer, Answer> {
        let (key, value) = (quoted(&request.key), quoted(&request.value.to_string()));
        let insert = |key: &str, value: &str, conflict: &str| {
            format!("INSERT INTO registers VALUES ({key}, {value}) ON CONFLICT (key) DO UPDATE SET value = {conflict}")
        };
        let put = |conflict: &str| insert(&key, &value, conflict);
        let query = match (request.f, request.data) {
            ("read", "set") => format!("SELECT value FROM elements WHERE key = {key}"),
            ("read", "bank") => {
                let accounts = request.value.as_array().into_iter().flatten().filter_map(Value::as_str);
                let accounts = accounts.map(|account| format!("({})", quoted(account))).collect::<Vec<_>>().join(", ");
                format!(
                    "SELECT json_object_agg(account, coalesce(value, '0')::bigint) \
                     FROM (VALUES {accounts}) AS asked (account) LEFT JOIN registers ON key = account"
                )
            }
            ("transfer", _) => {
                let [from, to] = [0, 1].map(|at| quoted(request.value[at].as_str().unwrap_or_default()));
                let amount = request.value[2].as_i64().unwrap_or(0);
                let mut changes = [(from, -amount), (to, amount)];
                // Two that lock the same accounts in different orders would wait for each other.
                changes.sort();
                let [one, other] = changes.map(|(account, change)| insert(&account, &quoted(&change.to_string()), SUM));
                format!("BEGIN ISOLATION LEVEL SERIALIZABLE; {one}; {other}; COMMIT")
            }
            ("enqueue", _) => format!("INSERT INTO elements VALUES ({key}, {value})"),
            ("dequeue", _) => format!(
                "DELETE FROM elements WHERE ctid = \
                 (SELECT ctid FROM elements WHERE key = {key} LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING value"
            ),
            ("drain", _) => format!("DELETE FROM elements WHERE key = {key} RETURNING value"),
            ("acquire", _) => format!("INSERT INTO registers VALUES ({key}, {value}) ON CONFLICT DO NOTHING"),
            ("release", _) => format!("DELETE FROM registers WHERE key = {key} AND value = {value}"),
            ("read", _) => format!("SELECT value FROM registers WHERE key = {key}"),
            ("write", _) => put("excluded.value"),
            ("delete", _) => format!("DELETE FROM registers WHERE key = {key}"),
            ("add", "set") => format!("INSERT INTO elements VALUES ({key}, {value})"),
            ("add", "counter") => put(SUM),
            ("cas", _) => {
                let (from, to) = (quoted(&request.value[0].to_string()), quoted(&request.value[1].to_string()));
                format!("UPDATE registers SET value = {to} WHERE key = {key} AND value = {from}")
            }
            ("txn", _) => return self.transaction(&request.value).await,
            _ => return Ok(not_there(request, "PostgreSQL")),
        };
        let done = self.query(&query).await?.pop().unwrap_or_default();
        let values = || done.rows.iter().map(|text| serde_json::from_str::<Value>(text).map_err(unknown));
        match (request.f, request.data) {
            ("read", "set") | ("drain", _) => {
                values().collect::<Result<Vec<Value>, Answer>>().map(|all| Answer::Ok(all.into()))
            }
            ("read" | "dequeue", data) => {
                let nothing = if data == "counter" { json!(0) } else { Value::Null };
                values().next().unwrap_or(Ok(nothing)).map(Answer::Ok)
            }
            ("cas" | "acquire" | "release", _)
                if ["UPDATE 0", "INSERT 0 0", "DELETE 0"].contains(&done.tag.as_str()) =>
            {
                Ok(Answer::Fail("the current value did not match".to_owned()))
            }
            _ => Ok(Answer::Ok(Value::Null)),
        }
    }
}

impl Postgres {
    /// Lists are numbers with commas between them.
    async fn transaction(&mut self, operations: &Value) -> Result<Answer, Answer> {
        let operations = operations.as_array().cloned().unwrap_or_default();
        let mut query = String::from("BEGIN ISOLATION LEVEL SERIALIZABLE");
        for operation in &operations {
            let key = quoted(operation[1].as_str().unwrap_or_default());
            query.push_str(&if operation[0] == "append" {
                let value = quoted(&operation[2].to_string());
                format!(
                    "; INSERT INTO registers VALUES ({key}, {value}) \
                     ON CONFLICT (key) DO UPDATE SET value = registers.value || ',' || excluded.value"
                )
            } else {
                format!("; SELECT value FROM registers WHERE key = {key}")
            });
        }
        let done = self.query(&(query + "; COMMIT")).await?;
        let mut results = Vec::new();
        for (operation, Done { rows, .. }) in operations.into_iter().zip(done.into_iter().skip(1)) {
            results.push(if operation[0] == "append" {
                operation
            } else {
                let list = format!("[{}]", rows.concat());
                json!(["r", operation[1], serde_json::from_str::<Value>(&list).map_err(unknown)?])
            });
        }
        Ok(Answer::Ok(results.into()))
    }

    /// Carries out statements, all or none of them.
    async fn query(&mut self, text: &str) -> Result<Vec<Done>, Answer> {
        let asked = async {
            self.send(b"Q", &[text.as_bytes(), b"\0"].concat()).await?;
            self.results().await
        };
        asked.await.map_err(unknown)?.map_err(|error| match error.is_undone() {
            // The server takes back what an open transaction did when the session ends.
            true => Answer::Fail(error.to_string()),
            false => unknown(error),
        })
    }

    /// Reads until the server waits for the next query.
    async fn results(&mut self) -> io::Result<Result<Vec<Done>, Refused>> {
        let (mut all, mut rows, mut refused) = (Vec::new(), Vec::new(), None);
        loop {
            let kind = self.stream.read_u8().await?;
            let length = self.stream.read_i32().await?;
            let body = part(&mut self.stream, length - 4).await?;
            match kind {
                b'D' => rows.push(first_column(&body)?),
                b'C' => all.push(Done { rows: std::mem::take(&mut rows), tag: text(&body) }),
                b'E' => refused = Some(Refused::read(&body)),
                b'Z' => return Ok(refused.map_or(Ok(all), Err)),
                b'R' if body != [0; 4] => return Err(strange("the server requires a password")),
                // What follows a refused start is the end of the connection.
                _ => {}
            }
            if let Some(error) = refused.take_if(|error| error.severity != "ERROR") {
                return Ok(Err(error));
            }
        }
    }

    async fn send(&mut self, kind: &[u8], body: &[u8]) -> io::Result<()> {
        let length = i32::try_from(body.len() + 4).map_err(strange)?;
        self.stream.write_all(&[kind, &length.to_be_bytes(), body].concat()).await
    }
}

/// An error that the server told.
#[derive(Debug, Default, PartialEq, Eq)]
struct Refused {
    severity: String,
    code: String,
    message: String,
}

impl std::fmt::Display for Refused {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {}: {}", self.severity, self.code, self.message)
    }
}

impl Refused {
    fn read(body: &[u8]) -> Refused {
        let mut refused = Refused::default();
        for field in body.split(|byte| *byte == 0) {
            match field.split_first() {
                Some((b'V', rest)) => refused.severity = text(rest),
                Some((b'C', rest)) => refused.code = text(rest),
                Some((b'M', rest)) => refused.message = text(rest),
                _ => {}
            }
        }
        refused
    }

    /// Whether nothing of it took effect, for certain: bad data, a broken constraint, a wrong state, a conflict, a bad statement.
    fn is_undone(&self) -> bool {
        const COMPLETION_UNKNOWN: &str = "40003";
        let class = self.code.get(..2).unwrap_or_default();
        self.severity == "ERROR" && self.code != COMPLETION_UNKNOWN && ["22", "23", "25", "40", "42"].contains(&class)
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).trim_end_matches('\0').to_owned()
}

/// Of a row: the number of columns, then length and bytes of each.
fn first_column(row: &[u8]) -> io::Result<String> {
    let cut = || strange("a row is truncated");
    let length = i32::from_be_bytes(row.get(2..6).ok_or_else(cut)?.try_into().map_err(strange)?);
    // Nothing is written as -1.
    let end = 6 + usize::try_from(length).unwrap_or(0);
    Ok(text(row.get(6..end).ok_or_else(cut)?))
}

/// As SQL reads it for one text.
fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

#[cfg(test)]
mod tests {
    use super::super::connections::answer_to;
    use super::*;

    fn message(kind: u8, body: &[u8]) -> Vec<u8> {
        [&[kind], (body.len() as i32 + 4).to_be_bytes().as_slice(), body].concat()
    }

    fn error(severity: &str, code: &str) -> Vec<u8> {
        [message(b'E', format!("V{severity}\0C{code}\0Mno\0\0").as_bytes()), message(b'Z', b"I")].concat()
    }

    #[tokio::test]
    async fn only_what_was_rolled_back_is_a_failure() {
        let table = [
            ("ERROR", "40001", true),
            ("ERROR", "23505", true),
            ("ERROR", "40003", false),
            ("ERROR", "58030", false),
            ("FATAL", "57P01", false),
            ("FATAL", "40001", false),
        ];
        for (severity, code, fails) in table {
            let write = ("write", "register", json!(5));
            let answer = answer_to(|stream| Postgres { stream }, write, &error(severity, code)).await;
            assert_eq!(matches!(answer, Answer::Fail(_)), fails, "{severity} {code}: {answer:?}");
            assert_eq!(matches!(answer, Answer::Unknown(_)), !fails, "{severity} {code}: {answer:?}");
        }
    }

    #[tokio::test]
    async fn rows_of_a_transaction_belong_to_their_statements() {
        let row = [&1_i16.to_be_bytes(), 3_i32.to_be_bytes().as_slice(), b"3,4"].concat();
        let tag = |text: &str| message(b'C', format!("{text}\0").as_bytes());
        let said =
            [tag("BEGIN"), tag("SELECT 0"), tag("INSERT 0 1"), message(b'D', &row), tag("SELECT 1"), tag("COMMIT")];
        let said = [said.concat(), message(b'Z', b"I")].concat();
        let operations = json!([["r", "k2", null], ["append", "k1", 4], ["r", "k1", null]]);
        let answer = answer_to(|stream| Postgres { stream }, ("txn", "list", operations), &said).await;
        assert_eq!(answer, Answer::Ok(json!([["r", "k2", []], ["append", "k1", 4], ["r", "k1", [3, 4]]])));
    }
}
