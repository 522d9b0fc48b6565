//! Who speaks to a system. A new protocol is a file here and a line in [`CLIENTS`].

mod connections;
mod etcd;
mod nats;
mod postgres;
mod program;
mod program_process;
mod redis;
mod zookeeper;

use std::path::PathBuf;

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_core::NodeId;
use hearsay_plan::Subject;
use hearsay_plan::subject::{Client, Place};

use self::connections::Connections;
use crate::{Answer, Endpoints, Request};

/// One client's connections. It asks one thing after the other.
pub trait Session: Send {
    /// Asks a node. Whoever waits may drop the future at any time, and then calls [`Session::forget`].
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer>;

    /// In which term a node leads the others, as it says itself; `None`: it does not, or says nothing of it. Of two that say so the later
    /// term counts.
    fn leads(&mut self, _node: NodeId) -> BoxFuture<'_, Option<u64>> {
        std::future::ready(None).boxed()
    }

    /// Nobody waits for the last answer of this node any more: it must not be taken for the next one's.
    fn forget(&mut self, node: NodeId);
}

/// Opens nothing yet.
type Open = fn(Endpoints) -> Box<dyn Session>;

/// Name, what it speaks, and how it is made, of each client that is built in.
pub const CLIENTS: &[(&str, &str, Open)] = &[
    ("etcd", "etcd 3, through the JSON gateway on port 2379", |endpoints| Box::new(etcd::Etcd::new(endpoints))),
    ("nats", "NATS JetStream on port 4222; supports sets", Connections::<nats::Nats>::session),
    ("postgres", "PostgreSQL on port 5432, as the user postgres", Connections::<postgres::Postgres>::session),
    ("redis", "Redis on port 6379", Connections::<redis::Redis<false>>::session),
    (
        "redis-sentinel",
        "the Redis master reported by the Sentinel on port 26379",
        Connections::<redis::Redis<true>>::session,
    ),
    (
        "zookeeper",
        "ZooKeeper on port 2181; supports registers, sets and locks",
        Connections::<zookeeper::ZooKeeper>::session,
    ),
];

/// Opens the clients of one system.
pub(crate) type Clients = Box<dyn Fn() -> Box<dyn Session> + Send + Sync>;

/// The clients of this system. Placeholders in the command of a program are those of `place`; its standard error goes to `log`.
///
/// # Errors
/// There is none of that name.
pub(crate) fn of(subject: &Subject, place: &Place<'_>, endpoints: Endpoints, log: PathBuf) -> Result<Clients, String> {
    match &subject.client {
        Client::Maelstrom(_) => Err("this command does not support nodes that use Maelstrom's protocol\n\
                 help: test them with `hearsay maelstrom test`"
            .to_owned()),
        Client::Program { command, shared } => {
            let words = place.command(command);
            Ok(program::Program { words, subject: subject.clone(), endpoints, log, shared: *shared }.clients())
        }
        Client::BuiltIn(name) => {
            let open = built_in(name)?;
            Ok(Box::new(move || open(endpoints.clone())))
        }
    }
}

/// The client of that name.
///
/// # Errors
/// There is none; which there are.
pub(crate) fn built_in(name: &str) -> Result<Open, String> {
    CLIENTS.iter().find(|(known, ..)| *known == name).map(|(.., open)| *open).ok_or_else(|| {
        let known: Vec<&str> = CLIENTS.iter().map(|(name, ..)| *name).collect();
        format!("unknown client `{name}`\nhelp: use one of {}, or {{program: [...]}}", known.join(", "))
    })
}
