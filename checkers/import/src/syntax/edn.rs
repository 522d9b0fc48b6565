//! Parses EDN (edn-format.org) into [`Datum`]s. It also accepts the extensions of Clojure's
//! printer: ratios, `##Inf`, namespaced maps, metadata, hexadecimal, octal and radix numbers,
//! regular expressions and objects.
//!
//! Whitespace, commas, `;` comments and `#_` discards may appear anywhere. Unknown tags are
//! preserved ([`Datum::Tagged`]), and a quote before a value is ignored. An unreadable `#<...>` is
//! kept as text if it ends on the same line.

use crate::fields::numbers::parse_integer;
use crate::source::{NOT_UTF8, Parsed, Stop, syntax_error};
use hearsay_history::recording::datum::{Datum, Text};
use hearsay_history::recording::names::Names;

/// The maximum nesting depth. It prevents a malicious file from overflowing the stack.
pub(crate) const DEPTH_MAX: usize = 128;

pub(crate) fn too_deep<T>(at: usize) -> Parsed<T> {
    syntax_error(at, format!("this value is nested more than {DEPTH_MAX} levels deep"))
}

/// Any number with at most this many digits fits in 64 bits.
const SHORT_DIGITS_MAX: usize = 18;

/// The number of digits that [`leading_digits`] converts at once.
const WORD_DIGITS: usize = 8;
const POWERS_OF_TEN: [u64; WORD_DIGITS + 1] = [1, 10, 100, 1_000, 10_000, 100_000, 1_000_000, 10_000_000, 100_000_000];

/// Returns the value and the number of the digits at the start of a word. It has no branch that depends on that number.
#[inline(always)]
fn leading_digits(word: [u8; WORD_DIGITS]) -> (u64, usize) {
    let each = |byte: u8| u64::from_le_bytes([byte; WORD_DIGITS]);
    let digits = u64::from_le_bytes(word) ^ each(b'0');
    let others = (digits.wrapping_add(each(0x7f - 9)) | digits) & each(0x80);
    let length = others.trailing_zeros() / 8;

    // Each step joins neighboring groups of digits.
    let ones = digits.unbounded_shl(u64::BITS - 8 * length);
    let tens = (ones.wrapping_mul(10 << 8 | 1) >> 8) & 0x00ff_00ff_00ff_00ff;
    let thousands = (tens.wrapping_mul(100 << 16 | 1) >> 16) & 0x0000_ffff_0000_ffff;
    (thousands.wrapping_mul(10_000 << 32 | 1) >> 32, length as usize)
}

/// The initial capacity of `Cursor::open_items`, which suffices for most records.
const OPEN_ITEMS_CAPACITY: usize = 32;
/// A longer outermost collection takes over the memory of `Cursor::open_items` instead of copying.
const COPIED_ITEMS_MAX: usize = 4_096;

/// A position in a window of a file.
#[derive(Debug)]
pub struct Cursor<'a> {
    pub(crate) bytes: &'a [u8],
    pub(crate) at: usize,
    /// Whether the window reaches the end of the file.
    pub(crate) ended: bool,
    /// The items of the collections that are open, innermost last. A collection moves its items out
    /// when it closes, so that it allocates exactly the memory that it needs.
    pub(crate) open_items: Vec<Datum>,
}

impl<'a> Cursor<'a> {
    /// Creates a cursor at the start of `bytes`. `ended` says whether the file ends with them.
    pub fn new(bytes: &'a [u8], ended: bool) -> Cursor<'a> {
        Cursor { bytes, at: 0, ended, open_items: Vec::new() }
    }

    pub(crate) fn peek(&self) -> Parsed<u8> {
        self.bytes.get(self.at).copied().ok_or(Stop::More)
    }

    /// Skips whitespace, comments and discards, up to the end of the window.
    #[inline]
    pub fn blank(&mut self, names: &mut Names, depth: usize) -> Parsed<()> {
        while let Some(b' ' | b',') = self.bytes.get(self.at) {
            self.at += 1;
        }
        match self.bytes.get(self.at) {
            Some(0..b' ' | b';' | b'#' | 0xef) => self.any_blank(names, depth),
            _ => Ok(()),
        }
    }

    /// Implements [`Cursor::blank`] for every kind of blank, and not only for spaces and commas.
    #[inline(never)]
    fn any_blank(&mut self, names: &mut Names, depth: usize) -> Parsed<()> {
        loop {
            match self.bytes.get(self.at) {
                Some(b' ' | b'\n' | b'\r' | b'\t' | b',' | 0x0b | 0x0c) => self.at += 1,
                Some(b';') => match self.bytes[self.at..].iter().position(|byte| *byte == b'\n') {
                    Some(end) => self.at += end + 1,
                    None if self.ended => self.at = self.bytes.len(),
                    None => return Err(Stop::More),
                },
                // Concatenated files can have a byte order mark in the middle.
                Some(0xef) if self.bytes[self.at..].starts_with(b"\xef\xbb\xbf") => self.at += 3,
                Some(0xef) if self.bytes.len() - self.at < 3 && !self.ended => return Err(Stop::More),
                Some(b'#') => match self.bytes.get(self.at + 1) {
                    Some(b'_') => {
                        self.at += 2;
                        self.datum(names, depth + 1)?;
                    }
                    None if !self.ended => return Err(Stop::More),
                    _ => return Ok(()),
                },
                _ => return Ok(()),
            }
        }
    }

    /// Returns the bytes up to the next delimiter. The first byte is always included.
    pub(crate) fn token(&mut self) -> Parsed<&'a [u8]> {
        let start = self.at;
        let rest = &self.bytes[start..];
        let end = rest.iter().skip(1).position(|byte| is_delimiter(*byte)).map(|end| end + 1);
        match end {
            Some(end) => self.at = start + end,
            None if self.ended => self.at = self.bytes.len(),
            None => return Err(Stop::More),
        }
        Ok(&self.bytes[start..self.at])
    }

    pub(crate) fn text(&self, start: usize, bytes: &'a [u8]) -> Parsed<&'a str> {
        match std::str::from_utf8(bytes) {
            Ok(text) => Ok(text),
            Err(error) => syntax_error(start + error.valid_up_to(), NOT_UTF8),
        }
    }

    /// Parses one value.
    pub fn datum(&mut self, names: &mut Names, depth: usize) -> Parsed<Datum> {
        if depth > DEPTH_MAX {
            return too_deep(self.at);
        }

        self.blank(names, depth)?;
        let start = self.at;
        match self.peek()? {
            b'[' => self.items(names, depth, b']').map(Datum::List),
            b'(' => self.items(names, depth, b')').map(Datum::List),
            b'{' => self.map(names, depth),
            b'"' => self.string(),
            b':' => self.keyword(names),
            b'\\' => self.char(),
            b'#' => self.dispatch(names, depth),
            b'^' => {
                self.at += 1;
                self.datum(names, depth + 1)?;
                self.datum(names, depth + 1)
            }
            b'0'..=b'9' => self.number(),
            b'+' | b'-' => match self.bytes.get(start + 1) {
                Some(b'0'..=b'9') => self.number(),
                None if !self.ended => Err(Stop::More),
                _ => self.symbol(names),
            },
            close @ (b']' | b')' | b'}') => {
                syntax_error(start, format!("expected a value, but found `{}`", char::from(close)))
            }
            b'\'' => {
                self.at += 1;
                self.datum(names, depth + 1)
            }
            b'@' | b'`' | b'~' | 0..=0x20 | 0x7f => {
                syntax_error(start, format!("a value cannot start with {}", describe_byte(self.bytes, start)))
            }
            _ => self.symbol(names),
        }
    }

    fn items(&mut self, names: &mut Names, depth: usize, close: u8) -> Parsed<Vec<Datum>> {
        let first = self.parse_items(names, depth, close)?;
        Ok(self.close_items(first))
    }

    /// Parses a collection into `open_items`, and returns the index of its first item.
    fn parse_items(&mut self, names: &mut Names, depth: usize, close: u8) -> Parsed<usize> {
        let start = self.at;
        self.at += 1;
        let first = self.open_items.len();
        if self.open_items.capacity() == 0 {
            self.open_items.reserve(OPEN_ITEMS_CAPACITY);
        }

        loop {
            self.blank(names, depth)?;
            match self.peek()? {
                // Most items are numbers, keywords and vectors, which need no further dispatch.
                b'0'..=b'9' if let Some(number) = self.short_integer() => {
                    push_with(&mut self.open_items, || Datum::Int(number))
                }
                b':' if let Some(name) = self.cached_keyword(names) => {
                    push_with(&mut self.open_items, || Datum::Keyword(name))
                }
                b'n' if self.skip_nil() => push_with(&mut self.open_items, || Datum::Nil),
                b'[' if depth < DEPTH_MAX => {
                    let first = self.parse_items(names, depth + 1, b']')?;
                    let items = self.close_items(first);
                    push_with(&mut self.open_items, || Datum::List(items));
                }
                byte if byte == close => {
                    self.at += 1;
                    return Ok(first);
                }
                other @ (b']' | b')' | b'}') => return syntax_error(self.at, self.unclosed(start, other)),
                _ => {
                    let item = self.datum(names, depth + 1)?;
                    self.open_items.push(item);
                }
            }
        }
    }

    /// Removes and returns the open items from index `first` on.
    #[inline]
    fn close_items(&mut self, first: usize) -> Vec<Datum> {
        if first == 0 && self.open_items.len() > COPIED_ITEMS_MAX {
            let mut items = std::mem::take(&mut self.open_items);
            items.shrink_to_fit();
            return items;
        }
        self.open_items.split_off(first)
    }

    pub(crate) fn unclosed(&self, start: usize, found: u8) -> String {
        let open = describe_byte(self.bytes, start);
        let found = char::from(found);
        format!("found `{found}`, but the preceding {open} is still open")
    }

    fn map(&mut self, names: &mut Names, depth: usize) -> Parsed<Datum> {
        let start = self.at;
        let mut flat = self.items(names, depth, b'}')?;
        if flat.len() % 2 == 1 {
            return syntax_error(start, "this map has a key without a value");
        }
        let mut entries = Vec::with_capacity(flat.len() / 2);
        while let (Some(value), Some(key)) = (flat.pop(), flat.pop()) {
            entries.push((key, value));
        }
        entries.sort();
        Ok(Datum::Map(entries))
    }

    fn string(&mut self) -> Parsed<Datum> {
        let start = self.at + 1;
        let mut end = start;
        loop {
            match self.bytes.get(end) {
                Some(b'"') => break,
                Some(b'\\') => return self.escaped_string(start, end),
                Some(_) => end += 1,
                None => return Err(Stop::More),
            }
        }
        let text = self.text(start, &self.bytes[start..end])?;
        self.at = end + 1;
        Ok(Datum::text(text))
    }

    fn escaped_string(&mut self, start: usize, first: usize) -> Parsed<Datum> {
        let mut text = self.text(start, &self.bytes[start..first])?.to_owned();
        let mut at = first;
        loop {
            let plain = at;
            while !matches!(self.bytes.get(at).ok_or(Stop::More)?, b'"' | b'\\') {
                at += 1;
            }
            text.push_str(self.text(plain, &self.bytes[plain..at])?);
            if self.bytes[at] == b'"' {
                self.at = at + 1;
                return Ok(Datum::text(&text));
            }
            let (letter, used) = escape(self.bytes, at)?;
            text.push(letter);
            at += used;
        }
    }

    /// A fast path for a keyword that was parsed recently. The cursor must be at its colon. For any
    /// other keyword, it consumes nothing and returns `None`.
    #[inline]
    pub(crate) fn cached_keyword(&mut self, names: &Names) -> Option<Text> {
        let rest = &self.bytes[self.at + 1..];
        let length = rest.iter().position(|byte| is_delimiter(*byte)).filter(|length| *length > 0)?;
        let name = names.cached(&rest[..length])?;
        self.at += 1 + length;
        Some(name)
    }

    /// Consumes `nil` if a delimiter follows it.
    #[inline]
    fn skip_nil(&mut self) -> bool {
        let is_nil = matches!(self.bytes[self.at..], [b'n', b'i', b'l', next, ..] if is_delimiter(next));
        self.at += if is_nil { "nil".len() } else { 0 };
        is_nil
    }

    fn keyword(&mut self, names: &mut Names) -> Parsed<Datum> {
        let start = self.at;
        let token = self.token()?;
        let name = self.text(start, &token[1..])?;
        if name.is_empty() {
            return syntax_error(start, "expected a name after `:`");
        }
        Ok(Datum::Keyword(names.get(name)))
    }

    fn symbol(&mut self, names: &mut Names) -> Parsed<Datum> {
        let start = self.at;
        let token = self.token()?;
        Ok(match token {
            b"nil" => Datum::Nil,
            b"true" => Datum::Bool(true),
            b"false" => Datum::Bool(false),
            _ => Datum::Symbol(names.get(self.text(start, token)?)),
        })
    }

    fn char(&mut self) -> Parsed<Datum> {
        let start = self.at;
        self.at += 1;
        self.peek()?;
        let token = self.token()?;
        let name = self.text(start + 1, token)?;
        let mut letters = name.chars();
        let letter = match (letters.next(), letters.as_str()) {
            (Some(letter), "") => Some(letter),
            _ => match name {
                "newline" => Some('\n'),
                "return" => Some('\r'),
                "space" => Some(' '),
                "tab" => Some('\t'),
                "formfeed" => Some('\u{c}'),
                "backspace" => Some('\u{8}'),
                _ => match (name.strip_prefix('u'), name.strip_prefix('o')) {
                    (Some(hex), _) if hex.len() == 4 => from_hex(hex).and_then(char::from_u32),
                    (_, Some(octal)) if octal.len() <= 3 => u32::from_str_radix(octal, 8).ok().and_then(char::from_u32),
                    _ => None,
                },
            },
        };
        match letter {
            Some(letter) => Ok(Datum::Char(letter)),
            None => syntax_error(start, format!("`\\{name}` is not a character")),
        }
    }

    fn number(&mut self) -> Parsed<Datum> {
        match self.short_integer() {
            Some(number) => Ok(Datum::Int(number)),
            None => self.long_number(self.at),
        }
    }

    /// A fast path for a few decimal digits that a delimiter follows, which most numbers are. For
    /// any other input, and near the end of the window, it consumes nothing and returns `None`.
    #[inline(always)]
    pub(crate) fn short_integer(&mut self) -> Option<i64> {
        let bytes: &[u8; SHORT_DIGITS_MAX + 1] = self.bytes[self.at..].first_chunk()?;
        let (mut number, mut length) = leading_digits(*bytes.first_chunk()?);
        if length == WORD_DIGITS {
            let (low, digits) = leading_digits(*bytes[WORD_DIGITS..].first_chunk()?);
            number = number * POWERS_OF_TEN[digits] + low;
            length += digits;
            while (2 * WORD_DIGITS..SHORT_DIGITS_MAX).contains(&length) && bytes[length].is_ascii_digit() {
                number = number * 10 + u64::from(bytes[length] - b'0');
                length += 1;
            }
        }

        let is_decimal = (length == 1) | ((length > 1) & (bytes[0] != b'0'));
        if !(is_decimal && is_delimiter(bytes[length])) {
            return None;
        }
        self.at += length;
        Some(number.cast_signed())
    }

    fn long_number(&mut self, start: usize) -> Parsed<Datum> {
        let token = self.token()?;
        if let ([b'1'..=b'9', ..] | [b'0'], Some(number)) = (token, parse_integer(token)) {
            return Ok(Datum::Int(number));
        }

        let text = self.text(start, token)?;
        let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
        let is_octal =
            digits.len() > 1 && digits.starts_with('0') && digits.trim_end_matches('N').bytes().all(is_digit);
        if is_octal || digits.contains(['x', 'X', 'r', 'R']) {
            return parse_radix_number(text, digits).map_or_else(
                || syntax_error(start, format!("`{text}` is not a number\nhelp: in EDN, 017 is octal, 0x1f is hexadecimal and 2r101 is binary")),
                Ok,
            );
        }
        match parse_integer(token).map(Datum::Int).or_else(|| number(text)) {
            Some(number) => Ok(number),
            None => syntax_error(start, format!("`{text}` is not a number")),
        }
    }

    /// Parses a form that begins with `#`.
    fn dispatch(&mut self, names: &mut Names, depth: usize) -> Parsed<Datum> {
        let start = self.at;
        let next = *self.bytes.get(start + 1).ok_or(Stop::More)?;
        match next {
            b'{' => {
                self.at += 1;
                let mut items = self.items(names, depth, b'}')?;
                sort_elements(&mut items);
                Ok(Datum::Set(items))
            }
            b'#' => {
                let token = self.token()?;
                match token {
                    b"##Inf" => Ok(Datum::Float(f64::INFINITY)),
                    b"##-Inf" => Ok(Datum::Float(f64::NEG_INFINITY)),
                    b"##NaN" => Ok(Datum::Float(f64::NAN)),
                    _ => syntax_error(start, "expected ##Inf, ##-Inf or ##NaN"),
                }
            }
            b'"' => {
                // Backslashes in a regular expression are kept verbatim.
                let from = start + 2;
                let mut at = start + 2;
                loop {
                    match self.bytes.get(at).ok_or(Stop::More)? {
                        b'"' => break,
                        b'\\' => at += 2,
                        _ => at += 1,
                    }
                }
                let text = self.text(from, &self.bytes[from..at])?;
                self.at = at + 1;
                Ok(Datum::Tagged(names.get("regex"), Box::new(Datum::text(text))))
            }
            b'\'' => {
                self.at += 2;
                self.datum(names, depth + 1)
            }
            b'<' => self.object(),
            b':' => {
                let token = self.token()?;
                let space = self.text(start + 2, &token[2..])?.to_owned();
                match self.datum(names, depth + 1)? {
                    Datum::Map(entries) => Ok(qualify_keys(&space, entries, names)),
                    _ => syntax_error(start, "expected a map after the namespace"),
                }
            }
            byte if byte.is_ascii_alphabetic() || byte >= 0x80 => {
                let token = self.token()?;
                let tag = names.get(self.text(start + 1, &token[1..])?);
                let value = self.datum(names, depth + 1)?;
                Ok(Datum::Tagged(tag, Box::new(value)))
            }
            _ => syntax_error(start, "this `#` does not start a valid EDN value"),
        }
    }

    /// Parses an unreadable object such as `#<Object java.lang.Object@5ab3c>`, which old printers
    /// write.
    fn object(&mut self) -> Parsed<Datum> {
        let start = self.at;
        let mut open = 0_u32;
        let mut at = start + 1;
        loop {
            match self.bytes.get(at) {
                None if !self.ended => return Err(Stop::More),
                None | Some(b'\n') => {
                    return syntax_error(start, "this `#<` has no `>` on its line\nhelp: remove the value");
                }
                Some(b'<') => open += 1,
                // The arrow in a name such as `map->Op` is not a closing bracket.
                Some(b'>') if self.bytes[at - 1] != b'-' => {
                    open -= 1;
                    if open == 0 {
                        break;
                    }
                }
                _ => {}
            }
            at += 1;
        }
        let text = self.text(start, &self.bytes[start..=at])?;
        self.at = at + 1;
        Ok(Datum::text(text))
    }

    /// Skips a tag before a form, as in `#jepsen.history.Op{..}` or `#:jepsen{..}`. Field names are
    /// then read without a namespace.
    pub(crate) fn skip_tag(&mut self) -> Parsed<()> {
        let tagged = self.peek()? == b'#' && {
            let next = *self.bytes.get(self.at + 1).ok_or(Stop::More)?;
            next.is_ascii_alphabetic() || next == b':'
        };
        if tagged {
            self.token()?;
        }
        Ok(())
    }
}

/// Appends an item that is built in its final place. A plain `push` builds it on the stack and copies
/// it, which stalls the CPU for longer than parsing a number takes.
#[inline(always)]
pub(super) fn push_with<T>(items: &mut Vec<T>, build: impl FnOnce() -> T) {
    // With spare capacity, `push` cannot unwind, so the compiler needs no copy to drop.
    if items.len() < items.capacity() {
        items.push(build());
    } else {
        items.extend(std::iter::once_with(build));
    }
}

/// Sorts the elements of a set. Large sets usually hold integers, which sort faster on their own.
fn sort_elements(elements: &mut [Datum]) {
    let mut numbers = Vec::with_capacity(elements.len());
    numbers.extend(elements.iter().map_while(Datum::as_int));
    if numbers.len() < elements.len() {
        return elements.sort();
    }

    if sort_dense(&mut numbers).is_none() {
        numbers.sort_unstable();
    }
    for (element, sorted) in elements.iter_mut().zip(numbers) {
        if let Datum::Int(number) = element {
            *number = sorted;
        }
    }
}

/// Sorts distinct numbers from a narrow range in linear time. For other numbers, it changes nothing
/// and returns `None`.
fn sort_dense(numbers: &mut Vec<i64>) -> Option<()> {
    let lowest = *numbers.iter().min()?;
    let highest = *numbers.iter().max()?;
    let width = usize::try_from(highest.abs_diff(lowest)).ok().filter(|width| width / 4 < numbers.len())?;

    let mut is_present = vec![false; width + 1];
    for number in &*numbers {
        if std::mem::replace(&mut is_present[number.abs_diff(lowest) as usize], true) {
            return None;
        }
    }

    numbers.clear();
    numbers.extend((0..).zip(is_present).filter(|(_, is_present)| *is_present).map(|(offset, _)| lowest + offset));
    Some(())
}

/// Adds the map's namespace to each key that has none.
fn qualify_keys(space: &str, entries: Vec<(Datum, Datum)>, names: &mut Names) -> Datum {
    let mut qualify = |name: &Text| names.get(&format!("{space}/{name}"));
    let mut entries: Vec<(Datum, Datum)> = entries
        .into_iter()
        .map(|(key, value)| match key {
            Datum::Keyword(name) if !name.contains('/') => (Datum::Keyword(qualify(&name)), value),
            key => (key, value),
        })
        .collect();
    entries.sort();
    Datum::Map(entries)
}

/// Whether a byte ends a token.
#[inline]
pub fn is_delimiter(byte: u8) -> bool {
    const IS_DELIMITER: [bool; 256] = {
        let delimiters = b" \n\r\t,\x0b\x0c[](){}\";";
        let mut table = [false; 256];
        let mut at = 0;
        while at < delimiters.len() {
            table[delimiters[at] as usize] = true;
            at += 1;
        }
        table
    };
    IS_DELIMITER[usize::from(byte)]
}

/// Formats the character at an offset for an error message.
pub(crate) fn describe_byte(bytes: &[u8], at: usize) -> String {
    match bytes.get(at) {
        None => "the end".to_owned(),
        Some(byte @ 0x21..=0x7e) => format!("`{}`", char::from(*byte)),
        Some(byte) => format!("byte {byte}"),
    }
}

fn is_digit(byte: u8) -> bool {
    byte.is_ascii_digit()
}

/// Parses a hexadecimal, octal or radix number (`0x1F`, `017`, `2r101`). Returns `None` for other
/// text and on overflow.
fn parse_radix_number(text: &str, digits: &str) -> Option<Datum> {
    let digits = digits.strip_suffix('N').unwrap_or(digits);
    let (radix, digits) = match digits.split_once(['r', 'R']) {
        Some((radix, digits)) => (radix.parse().ok().filter(|radix| (2..=36).contains(radix))?, digits),
        None => match digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X")) {
            Some(digits) => (16, digits),
            None => (8, digits.strip_prefix('0')?),
        },
    };
    if digits.starts_with(['+', '-']) {
        return None;
    }
    let number = i128::from_str_radix(digits, radix).ok()?;
    let number = if text.starts_with('-') { -number } else { number };
    Some(i64::try_from(number).map_or_else(|_| Datum::Exact(number.to_string().into()), Datum::Int))
}

/// Parses a number that is not a 64-bit integer.
fn number(text: &str) -> Option<Datum> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if let Some(integer) = unsigned.strip_suffix('N') {
        let small = text.strip_suffix('N').and_then(|text| parse_integer(text.as_bytes()));
        return digits(integer).then(|| small.map_or_else(|| Datum::Exact(text.into()), Datum::Int));
    }
    if let Some((above, below)) = unsigned.split_once('/') {
        return (digits(above) && digits(below)).then(|| Datum::Exact(text.into()));
    }
    if digits(unsigned) {
        return Some(Datum::Exact(text.into()));
    }
    let decimal = text.strip_suffix('M').unwrap_or(text);
    let valid = decimal.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'+' | b'-' | b'.' | b'e' | b'E'));
    if !valid {
        return None;
    }
    let number = decimal.parse::<f64>().ok()?;
    Some(if decimal.len() < text.len() { Datum::Exact(text.into()) } else { Datum::Float(number) })
}

/// Returns the character that an escape sequence represents, and the sequence's length. JSON uses
/// this too, because its escapes are a subset of EDN's.
pub(crate) fn escape(bytes: &[u8], at: usize) -> Parsed<(char, usize)> {
    let letter = match *bytes.get(at + 1).ok_or(Stop::More)? {
        b'n' => '\n',
        b't' => '\t',
        b'r' => '\r',
        b'b' => '\u{8}',
        b'f' => '\u{c}',
        byte @ (b'"' | b'\\' | b'/') => char::from(byte),
        b'u' => return unicode(bytes, at),
        b'0'..=b'7' => return octal(bytes, at),
        _ => {
            return syntax_error(
                at,
                "unknown escape in a string: expected \\n, \\t, \\r, \\b, \\f, \\\", \\\\ or \\u0041",
            );
        }
    };
    Ok((letter, 2))
}

fn octal(bytes: &[u8], at: usize) -> Parsed<(char, usize)> {
    let digits = bytes[at + 1..].iter().take(3).take_while(|byte| (b'0'..=b'7').contains(byte));
    let mut number = 0_u32;
    let mut used = 1;
    for digit in digits {
        number = number * 8 + u32::from(digit - b'0');
        used += 1;
    }
    if bytes.len() == at + used {
        return Err(Stop::More);
    }
    Ok((char::from_u32(number).expect("three octal digits are a character"), used))
}

fn unicode(bytes: &[u8], at: usize) -> Parsed<(char, usize)> {
    let unit = |at: usize| -> Parsed<u32> {
        let digits = bytes.get(at..at + 4).ok_or(Stop::More)?;
        match std::str::from_utf8(digits).ok().and_then(from_hex) {
            Some(unit) => Ok(unit),
            None => syntax_error(at, "expected four hexadecimal digits after \\u"),
        }
    };
    let first = unit(at + 2)?;
    if let Some(letter) = char::from_u32(first) {
        return Ok((letter, 6));
    }
    if bytes.len() < at + 8 {
        return Err(Stop::More);
    }
    if first < 0xdc00 && bytes[at + 6..at + 8] == *b"\\u" {
        let second = unit(at + 8)?;
        if (0xdc00..0xe000).contains(&second) {
            let code = 0x1_0000 + ((first - 0xd800) << 10) + (second - 0xdc00);
            return Ok((char::from_u32(code).expect("a surrogate pair is a character"), 12));
        }
    }
    syntax_error(at, "this surrogate pair is incomplete: expected its second half as another \\u escape")
}

fn from_hex(text: &str) -> Option<u32> {
    if !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    u32::from_str_radix(text, 16).ok()
}

#[cfg(test)]
mod tests {
    use super::{Datum, sort_elements};

    #[test]
    fn sets_of_integers_are_sorted_like_other_sets() {
        for numbers in [&[][..], &[3, -1, 0, 2], &[2, 1, 2], &[i64::MAX, i64::MIN], &[i64::MAX, i64::MAX - 2], &[99, 1]]
        {
            let mut elements: Vec<Datum> = numbers.iter().copied().map(Datum::Int).collect();
            let mut expected = elements.clone();
            expected.sort();

            sort_elements(&mut elements);
            assert_eq!(elements, expected);
        }
    }
}
