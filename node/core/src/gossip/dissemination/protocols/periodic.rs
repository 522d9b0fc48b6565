//! The `periodic` protocol, which sends nothing itself and relies on [`super::digest_exchange`].

use super::{Broadcast, Context};
use crate::api::peer::dissemination::{DisseminationMessage, MessageId};
use crate::common::types::NodeId;

#[derive(Debug)]
pub(in crate::gossip::dissemination) struct Periodic;

impl Broadcast for Periodic {
    fn publish(&mut self, _context: &mut Context<'_>, _id: MessageId) {}

    fn learned(&mut self, _context: &mut Context<'_>, _from: NodeId, _id: MessageId) {}

    fn on_message(&mut self, _context: &mut Context<'_>, _from: NodeId, _message: DisseminationMessage) -> bool {
        false
    }
}
