//! Detects whether text is UTF-8, UTF-16LE or UTF-16BE from its byte order mark. Without a mark,
//! UTF-16 is recognized by the zero byte in each ASCII character.

/// An encoding and the length of its byte order mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Encoding {
    Utf8 { mark_bytes: usize },
    Utf16Le { mark_bytes: usize },
    Utf16Be { mark_bytes: usize },
}

impl Encoding {
    /// Detects the encoding from the first bytes of a text.
    pub(super) fn of(beginning: &[u8]) -> Encoding {
        match beginning {
            [0xef, 0xbb, 0xbf, ..] => Encoding::Utf8 { mark_bytes: 3 },
            // UTF-32 is rejected later because of its zero bytes.
            [0xff, 0xfe, 0, 0, ..] => Encoding::Utf8 { mark_bytes: 0 },
            [0xff, 0xfe, ..] => Encoding::Utf16Le { mark_bytes: 2 },
            [0xfe, 0xff, ..] => Encoding::Utf16Be { mark_bytes: 2 },
            _ => Encoding::detect_from_zero_bytes(beginning),
        }
    }

    /// Detects UTF-16 without a byte order mark, from the positions of the zero bytes.
    fn detect_from_zero_bytes(beginning: &[u8]) -> Encoding {
        let pairs = beginning.as_chunks::<2>().0;
        let zeros = |at: usize| pairs.iter().filter(|pair| pair[at] == 0).count();
        // Few characters of other scripts have a zero byte on the other side.
        let is_mostly_zero = |zeros: usize, others: usize| zeros * 3 >= pairs.len() * 2 && zeros > others * 16;
        match (zeros(0), zeros(1)) {
            (first, second) if is_mostly_zero(second, first) => Encoding::Utf16Le { mark_bytes: 0 },
            (first, second) if is_mostly_zero(first, second) => Encoding::Utf16Be { mark_bytes: 0 },
            _ => Encoding::Utf8 { mark_bytes: 0 },
        }
    }

    pub(super) fn is_utf8(self) -> bool {
        matches!(self, Encoding::Utf8 { .. })
    }

    pub(super) fn mark_bytes(self) -> usize {
        match self {
            Encoding::Utf8 { mark_bytes } | Encoding::Utf16Le { mark_bytes } | Encoding::Utf16Be { mark_bytes } => {
                mark_bytes
            }
        }
    }

    /// Returns a decoder to UTF-8, or `None` if the text is already UTF-8.
    pub(super) fn decoder(self) -> Option<encoding_rs::Decoder> {
        match self {
            Encoding::Utf8 { .. } => None,
            Encoding::Utf16Le { .. } => Some(encoding_rs::UTF_16LE.new_decoder_without_bom_handling()),
            Encoding::Utf16Be { .. } => Some(encoding_rs::UTF_16BE.new_decoder_without_bom_handling()),
        }
    }
}
