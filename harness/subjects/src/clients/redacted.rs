//! Removes secrets from the errors of a session, before they enter the history.

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_core::NodeId;

use super::Session;
use crate::Answer;
use crate::replies::redacted_answer;
use crate::request::Request;

/// A session whose errors contain no secret.
pub(super) struct RedactedSession {
    pub(super) session: Box<dyn Session>,
}

impl Session for RedactedSession {
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer> {
        self.session.ask(node, request).map(redacted_answer).boxed()
    }

    fn leads(&mut self, node: NodeId) -> BoxFuture<'_, Option<u64>> {
        self.session.leads(node)
    }

    fn version(&self) -> Option<u64> {
        self.session.version()
    }

    fn forget(&mut self, node: NodeId) {
        self.session.forget(node);
    }
}
