//! Removes the client's password from the errors of a session, before they enter the history.

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_core::NodeId;
use hearsay_plan::subject::Password;

use super::Session;
use crate::Answer;
use crate::request::Request;

/// A session whose errors do not contain the password.
pub(super) struct RedactedSession {
    pub(super) session: Box<dyn Session>,
    pub(super) password: Password,
}

impl Session for RedactedSession {
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer> {
        let password = &self.password;
        let redact = |answer| match answer {
            Answer::Ok(value) => Answer::Ok(value),
            Answer::Fail(reason) => Answer::Fail(password.redact(&reason)),
            Answer::Unknown(reason) => Answer::Unknown(password.redact(&reason)),
        };
        self.session.ask(node, request).map(redact).boxed()
    }

    fn leads(&mut self, node: NodeId) -> BoxFuture<'_, Option<u64>> {
        self.session.leads(node)
    }

    fn forget(&mut self, node: NodeId) {
        self.session.forget(node);
    }
}
