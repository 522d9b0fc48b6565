//! The results of one dissemination step: messages to send and broadcasts to deliver.

use alloc::vec::Vec;

use crate::api::peer::dissemination::{DisseminationMessage, Message};
use crate::common::types::NodeId;

/// The actions that the caller must execute after an input.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Effects {
    /// The messages to send, in order per peer. The caller dials a peer that has no link, and
    /// reports a failure as [`Link::Down`](crate::api::io::Link::Down).
    pub send: Vec<(NodeId, DisseminationMessage)>,
    /// Broadcasts delivered, own ones included.
    pub delivered: Vec<Delivery>,
}

/// A broadcast that is delivered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// The broadcast.
    pub message: Message,
    /// The number of hops that the broadcast traveled, which is 0 at its origin.
    pub round: u16,
}
