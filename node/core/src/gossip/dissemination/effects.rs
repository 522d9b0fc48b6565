//! The results of one dissemination step: messages to send and broadcasts to deliver.

use alloc::vec::Vec;

use crate::api::peer::dissemination::{DisseminationMessage, Message};
use crate::common::types::NodeId;

/// What is to be done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Effects {
    /// Messages to send, in order per peer; without a link the peer is dialled, and a failure answered by [`Link::Down`](crate::api::io::Link::Down).
    pub send: Vec<(NodeId, DisseminationMessage)>,
    /// Broadcasts delivered, own ones included.
    pub delivered: Vec<Delivery>,
}

/// A broadcast that is delivered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// The broadcast.
    pub message: Message,
    /// Hops it travelled; 0 at its origin.
    pub round: u16,
}
