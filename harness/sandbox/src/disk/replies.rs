//! Converts the results of a volume's operations into FUSE replies.

use std::time::Duration;

use fuser::{FileAttr, Generation, ReplyAttr, ReplyData, ReplyEmpty, ReplyEntry, ReplyXattr};
use nix::errno::Errno;

use super::volume::Result;

/// How long the kernel may cache names and attributes. All changes go through the kernel while a
/// mount exists, so the cache is never stale.
pub(super) const CACHE_TIME: Duration = Duration::from_secs(3_600);

pub(super) fn fuse_error(errno: Errno) -> fuser::Errno {
    fuser::Errno::from_i32(errno as i32)
}

pub(super) fn reply_empty(reply: ReplyEmpty, result: Result<()>) {
    match result {
        Ok(()) => reply.ok(),
        Err(errno) => reply.error(fuse_error(errno)),
    }
}

pub(super) fn reply_entry(reply: ReplyEntry, result: Result<FileAttr>) {
    match result {
        Ok(attributes) => reply.entry(&CACHE_TIME, &attributes, Generation(0)),
        Err(errno) => reply.error(fuse_error(errno)),
    }
}

pub(super) fn reply_attributes(reply: ReplyAttr, result: Result<FileAttr>) {
    match result {
        Ok(attributes) => reply.attr(&CACHE_TIME, &attributes),
        Err(errno) => reply.error(fuse_error(errno)),
    }
}

pub(super) fn reply_data(reply: ReplyData, result: Result<Vec<u8>>) {
    match result {
        Ok(bytes) => reply.data(&bytes),
        Err(errno) => reply.error(fuse_error(errno)),
    }
}

/// Replies to `getxattr` or `listxattr`. A buffer size of 0 asks for the required size.
pub(super) fn reply_xattr(reply: ReplyXattr, buffer_size: u32, result: Result<Vec<u8>>) {
    match result {
        Ok(bytes) if buffer_size == 0 => reply.size(bytes.len() as u32),
        Ok(bytes) if bytes.len() <= buffer_size as usize => reply.data(&bytes),
        Ok(_) => reply.error(fuser::Errno::ERANGE),
        Err(errno) => reply.error(fuse_error(errno)),
    }
}
