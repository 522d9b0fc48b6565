//! The user's own tables in PostgreSQL, which the keys `schema` and `statements` describe.
//!
//! Each statement is prepared once for each connection. It then runs through `EXECUTE`, which converts the arguments to the
//! types of the columns, and returns every result as text.

use std::collections::BTreeMap;

use hearsay_plan::subject::{key_number, with_positional_parameters};
use serde_json::Value;
use tokio_postgres::types::Type;
use tokio_postgres::{Client, Error};

use super::arguments::{Access, steps};
use super::postgres::quote;
use crate::request::Request;
use crate::tables::Tables;

/// Returns whether the server is a standby, and whether it has the schema.
pub(super) const INSPECT: &str =
    "SELECT pg_is_in_recovery(); SELECT to_regclass('hearsay.schema_is_applied') IS NOT NULL";

/// A statement that a connection has prepared.
#[derive(Debug)]
struct Statement {
    name: String,
    parameters: Vec<(String, Type)>,
}

/// The statements of one connection, by data type and operation.
#[derive(Debug, Default)]
pub(super) struct Prepared(BTreeMap<(String, String), Statement>);

impl Tables {
    /// Applies the schema unless another client has done so. The connection must not be used after an error.
    pub(super) async fn create(&self, client: &Client) -> Result<(), Error> {
        client.batch_execute("SELECT pg_advisory_lock(1)").await?;
        let row = client.query_one("SELECT to_regclass('hearsay.schema_is_applied') IS NULL", &[]).await?;
        if row.get(0) {
            // A dump also changes settings such as the search path.
            let mark = "RESET ALL; CREATE SCHEMA IF NOT EXISTS hearsay; CREATE TABLE hearsay.schema_is_applied ()";
            client.batch_execute(&format!("{}\n; {mark}", self.schema)).await?;
        }
        client.batch_execute("SELECT pg_advisory_unlock(1)").await
    }

    /// Prepares all statements on a connection. An error comes with a description of its statement.
    pub(super) async fn prepare(&self, client: &Client) -> Result<Prepared, (String, Error)> {
        let mut prepared = Prepared::default();
        for (data, op, text) in self.statements.iter() {
            let (text, names) = with_positional_parameters(text);
            let described = |error| (format!("the statement `{data}.{op}`"), error);
            let types = client.prepare(&text).await.map_err(described)?.params().to_vec();
            let name = format!("hearsay_{data}_{op}");
            client.batch_execute(&format!("PREPARE {name} AS {text}")).await.map_err(described)?;
            let parameters = names.into_iter().map(str::to_owned).zip(types).collect();
            prepared.0.insert((data.to_owned(), op.to_owned()), Statement { name, parameters });
        }
        Ok(prepared)
    }

    /// Returns the number of statements that a request runs, or `None` if the subject lacks one of them.
    pub(super) fn count(&self, request: &Request) -> Option<usize> {
        let calls = calls(request)?;
        calls.iter().all(|call| self.statements.get(request.data, call.op).is_some()).then_some(calls.len())
    }
}

impl Prepared {
    /// Returns the commands that execute a request.
    pub(super) fn commands(&self, request: &Request) -> Option<Vec<String>> {
        let command = |call: Call<'_>| {
            let Statement { name, parameters } = self.0.get(&(request.data.to_owned(), call.op.to_owned()))?;
            let arguments = Vec::from_iter(parameters.iter().map(|(name, kind)| quote(&call.argument(name, kind))));
            Some(format!("EXECUTE {name}({})", arguments.join(", ")))
        };
        calls(request)?.into_iter().map(command).collect()
    }
}

/// One execution of a statement.
struct Call<'a> {
    op: &'a str,
    key: &'a str,
    value: &'a Value,
}

impl Call<'_> {
    fn argument(&self, name: &str, kind: &Type) -> String {
        match name {
            "key" if *kind == Type::UUID => format!("00000000-0000-4000-8000-{:012x}", key_number(self.key)),
            "key" if [Type::INT4, Type::INT8, Type::NUMERIC].contains(kind) => key_number(self.key).to_string(),
            "key" => self.key.to_owned(),
            "expected" => self.value[0].to_string(),
            _ if self.op == "cas" => self.value[1].to_string(),
            _ => self.value.to_string(),
        }
    }
}

fn calls(request: &Request) -> Option<Vec<Call<'_>>> {
    if request.f != "txn" {
        return Some(vec![Call { op: request.f, key: &request.key, value: &request.value }]);
    }
    let calls = steps(request).ok()?.into_iter().map(|step| match step.access {
        Access::ReadRegister => Some(Call { op: "read", key: step.key, value: &Value::Null }),
        Access::Write(value) => Some(Call { op: "write", key: step.key, value }),
        Access::ReadList | Access::Append(_) => None,
    });
    calls.collect()
}

/// Removes the zeros that a column such as `numeric(12, 2)` appends to an integer.
pub(super) fn without_zero_fraction(value: &str) -> &str {
    match value.split_once('.') {
        Some((whole, fraction)) if !fraction.is_empty() && fraction.bytes().all(|digit| digit == b'0') => whole,
        _ => value,
    }
}
