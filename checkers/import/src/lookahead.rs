//! A reader whose upcoming bytes can be copied without changing what it returns later.

use std::collections::VecDeque;
use std::io::{self, Read};

pub(crate) struct Lookahead<'r> {
    reader: &'r mut dyn Read,
    ahead: VecDeque<u8>,
    /// An error that follows the bytes in `ahead`. It is returned when they have been read.
    error: Option<io::Error>,
}

impl<'r> Lookahead<'r> {
    pub(crate) fn new(reader: &'r mut dyn Read) -> Lookahead<'r> {
        Lookahead { reader, ahead: VecDeque::new(), error: None }
    }

    /// Appends up to `bytes` bytes to `copy`, which start after `skipped` unread bytes. It appends
    /// nothing unless earlier calls have covered exactly the skipped bytes.
    pub(crate) fn peek(&mut self, skipped: usize, bytes: usize, copy: &mut Vec<u8>) {
        if skipped == self.ahead.len() && self.error.is_none() {
            let start = copy.len();
            self.error = (&mut self.reader).take(bytes as u64).read_to_end(copy).err();
            self.ahead.extend(&copy[start..]);
        }
    }
}

impl Read for Lookahead<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if !self.ahead.is_empty() {
            return self.ahead.read(buffer);
        }
        self.error.take().map_or_else(|| self.reader.read(buffer), Err)
    }
}
