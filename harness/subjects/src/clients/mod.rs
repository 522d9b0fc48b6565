//! The clients that talk to a system under test. To add a built-in client, add a file to this
//! directory, an entry to [`CLIENTS`], and its capabilities to `campaign/capabilities.rs` in
//! `hearsay-plan`.

mod arguments;
mod connections;
mod etcd;
mod http;
mod nats;
mod postgres;
mod postgres_tables;
mod program;
mod program_process;
mod redacted;
mod redis;
mod zookeeper;

use std::path::PathBuf;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_core::NodeId;
use hearsay_plan::Subject;
use hearsay_plan::subject::Client;

use self::connections::Connections;
use self::redacted::RedactedSession;
use crate::places::Places;
use crate::request::Request;
use crate::{Answer, Endpoints};

/// The connections of one client, which sends one request at a time.
pub trait Session: Send {
    /// Sends a request to a node. The caller may drop the future at any time, and must then call
    /// [`Session::forget`].
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer>;

    /// Returns the node's term if the node claims to be the leader. If several nodes claim it, the
    /// one with the highest term is the leader.
    fn leads(&mut self, _node: NodeId) -> BoxFuture<'_, Option<u64>> {
        std::future::ready(None).boxed()
    }

    /// Returns the version of the register in the last successful response, if the system reported
    /// one. A greater version is newer.
    fn version(&self) -> Option<u64> {
        None
    }

    /// Abandons the last request to a node, so that a late response is not taken for the response
    /// to the next request.
    fn forget(&mut self, node: NodeId);
}

/// The session of a subject that has no client.
struct NoClient;

impl Session for NoClient {
    fn ask<'a>(&'a mut self, _node: NodeId, _request: &'a Request) -> BoxFuture<'a, Answer> {
        std::future::ready(Answer::Fail("the subject has no client".to_owned())).boxed()
    }

    fn forget(&mut self, _node: NodeId) {}
}

/// Creates a session, which connects on first use.
type Open = fn(Endpoints) -> Box<dyn Session>;

/// The name, description and constructor of each built-in client.
pub const CLIENTS: &[(&str, &str, Open)] = &[
    ("etcd", "etcd 3, through the JSON gateway on port 2379", |endpoints| Box::new(etcd::Etcd::new(endpoints))),
    ("nats", "NATS JetStream on port 4222; supports sets and logs", Connections::<nats::Nats>::session),
    ("postgres", "PostgreSQL on port 5432, as the user postgres", Connections::<postgres::Postgres>::session),
    ("redis", "Redis on port 6379", Connections::<redis::Redis>::session),
    (
        "redis-sentinel",
        "the Redis master reported by the Sentinel on port 26379",
        Connections::<redis::ViaSentinel>::session,
    ),
    (
        "zookeeper",
        "ZooKeeper on port 2181; supports registers, sets, locks and unique IDs",
        Connections::<zookeeper::ZooKeeper>::session,
    ),
];

/// Creates the sessions for one system.
pub(crate) type Clients = Box<dyn Fn() -> Box<dyn Session> + Send + Sync>;

/// Returns the clients of a subject. The placeholders in the command of a client program are filled
/// in for the first node, and its standard error goes to `log`.
///
/// # Errors
/// Returns an error if the client does not exist or its password cannot be found.
pub(crate) fn of(places: &Arc<Places>, endpoints: Endpoints, log: PathBuf) -> Result<Clients, String> {
    let subject = places.subject_of(places.members.initial()[0].0);
    let endpoints = endpoints.with_tables(crate::tables::Tables::of(subject).map_err(|error| error.to_string())?);
    match &subject.client {
        Client::Http(client) => Ok(http::clients(client.clone(), subject.levels.clone(), endpoints)),
        client if !client.exists() => Ok(Box::new(|| Box::new(NoClient))),
        Client::Maelstrom(_) => Err("this command does not support nodes that use Maelstrom's protocol\n\
                 help: test them with `hearsay maelstrom test`"
            .to_owned()),
        Client::Program { shared, .. } => Ok(program::Program {
            places: Arc::clone(places),
            subject: subject.clone(),
            endpoints,
            log,
            shared: *shared,
        }
        .clients()),
        Client::BuiltIn(name) => {
            let open = built_in(name)?;
            Ok(Box::new(move || Box::new(RedactedSession { session: open(endpoints.clone()) })))
        }
        Client::Configured(options) => {
            let open = built_in(&options.name)?;
            let password = subject.password().map_err(|error| error.to_string())?;
            let endpoints = endpoints.with_options(options, password);
            Ok(Box::new(move || Box::new(RedactedSession { session: open(endpoints.clone()) })))
        }
    }
}

/// Checks that a subject's client exists and can use all of its options.
///
/// # Errors
/// Returns the first problem, with a `help:` line.
pub(crate) fn validate(subject: &Subject) -> Result<(), String> {
    subject.client.built_in().map(built_in).transpose()?;
    subject.filled_in().map_err(|error| error.to_string())?;
    let Client::Configured(options) = &subject.client else { return Ok(()) };
    let name = options.name.as_str();
    if options.database.is_some() && name != "postgres" {
        return Err(format!("the {name} client does not use `database`\nhelp: remove `client.database`"));
    }
    match (name, &options.user, subject.password().map_err(|error| error.to_string())?) {
        ("postgres", ..) | (_, Some(_), Some(_)) | (_, None, None) | ("redis" | "redis-sentinel", None, _) => Ok(()),
        (_, Some(_), None) => Err(format!(
            "the {name} client cannot use `user` without a password\n\
             help: add `client.password` or `client.password_env`"
        )),
        (_, None, Some(_)) => {
            Err(format!("the {name} client cannot use a password without `user`\nhelp: add `client.user`"))
        }
    }
}

/// Returns the constructor of the built-in client with this name.
fn built_in(name: &str) -> Result<Open, String> {
    CLIENTS.iter().find(|(candidate, ..)| *candidate == name).map(|(.., open)| *open).ok_or_else(|| {
        let names: Vec<&str> = CLIENTS.iter().map(|(name, ..)| *name).collect();
        format!("unknown client `{name}`\nhelp: use one of {}, or {{program: [...]}}", names.join(", "))
    })
}
