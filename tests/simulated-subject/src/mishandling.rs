//! The ways in which a store can lack or break an operation that is optional. Unlike a [`Bug`](crate::Bug), most of
//! them can only prevent a pass, so the scorecard does not generate them.

use hearsay_plan::Preload;
use hearsay_subjects::{Answer, Request};
use serde_json::Value;

/// A reaction of the store to every request of one kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mishandling {
    /// The reaction to deletes.
    Deletes(Reaction),
    /// The reaction to the writes of preloaded keys.
    Preload(Reaction),
}

/// The replacement for the correct execution of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reaction {
    /// The request fails with `unsupported`.
    Unsupported,
    /// The request fails with an internal error.
    Error,
    /// The request gets no answer.
    Hang,
    /// The request is acknowledged and has no effect.
    Ignore,
    /// The request writes 0.
    StoreZero,
}

impl Mishandling {
    /// Returns the request that the store executes instead. The error is the answer if it executes none.
    pub(crate) async fn apply(self, request: &Request) -> Result<Request, Answer> {
        let reaction = match self {
            Mishandling::Deletes(reaction) if request.f == "delete" => reaction,
            Mishandling::Preload(reaction)
                if request.f == "write" && Preload::index_of(request.key.as_bytes()).is_some() =>
            {
                reaction
            }
            _ => return Ok(request.clone()),
        };
        match reaction {
            Reaction::Unsupported => Err(Answer::Fail("unsupported".to_owned())),
            Reaction::Error => Err(Answer::Fail("internal error".to_owned())),
            Reaction::Hang => std::future::pending().await,
            Reaction::Ignore => Err(Answer::Ok(Value::Null)),
            Reaction::StoreZero => Ok(Request { f: "write", value: 0.into(), ..request.clone() }),
        }
    }
}
