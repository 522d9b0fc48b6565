//! Removes secrets from a stream of bytes, however the stream is divided into writes.

use hearsay_plan::subject::Secret;
use memchr::memmem;

/// The state of one stream.
#[derive(Clone)]
pub(crate) struct Redactor {
    spellings: Vec<String>,
    /// The end of the stream, if it may be the beginning of a secret.
    held: Vec<u8>,
    keeps_offsets: bool,
}

impl Redactor {
    pub(crate) fn new(secrets: &[Secret]) -> Redactor {
        let spellings = secrets.iter().flat_map(Secret::spellings).collect();
        Redactor { spellings, held: Vec::new(), keeps_offsets: false }
    }

    /// Returns a redactor that replaces each byte of a secret with `*`.
    pub(crate) fn masking(secrets: &[Secret]) -> Redactor {
        Redactor { keeps_offsets: true, ..Redactor::new(secrets) }
    }

    pub(crate) fn keeps_offsets(&self) -> bool {
        self.keeps_offsets
    }

    /// Takes the next bytes, and returns the output that later bytes cannot change.
    pub(crate) fn push(&mut self, bytes: &[u8]) -> Vec<u8> {
        self.held.extend_from_slice(bytes);

        let incomplete_length = |spelling: &String| {
            (1..spelling.len()).rfind(|&length| self.held.ends_with(&spelling.as_bytes()[..length]))
        };
        let undecided = self.spellings.iter().filter_map(incomplete_length).max().unwrap_or(0);
        let (output, consumed) = self.redact(self.held.len() - undecided);
        self.held.drain(..consumed);
        output
    }

    /// Returns the output that remains if the stream ends here.
    pub(crate) fn rest(&self) -> Vec<u8> {
        self.redact(self.held.len()).0
    }

    /// Redacts the held bytes up to `end`, or to the end of a secret that begins before it.
    /// Returns the output and the number of bytes that it covers.
    fn redact(&self, end: usize) -> (Vec<u8>, usize) {
        let mut matches = Vec::new();
        for spelling in &self.spellings {
            let starts = memmem::find_iter(&self.held, spelling).take_while(|&start| start < end);
            matches.extend(starts.map(|start| (start, start + spelling.len())));
        }
        matches.sort_unstable();

        let mut output = Vec::new();
        let mut consumed = 0;
        for (from, to) in matches {
            if from >= consumed {
                output.extend_from_slice(&self.held[consumed..from]);
                if !self.keeps_offsets {
                    output.extend_from_slice(Secret::REDACTED.as_bytes());
                }
            }
            consumed = consumed.max(to);
            if self.keeps_offsets {
                output.resize(consumed, b'*');
            }
        }
        output.extend_from_slice(&self.held[consumed.min(end)..end]);
        (output, consumed.max(end))
    }
}
