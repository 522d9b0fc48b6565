//! The wall clock of a process that knows nothing of us, put off.
//!
//! Programs ask for the time without a system call, in code that the kernel maps into each of them (the vDSO). Its three functions that
//! tell the wall clock get a jump to code of ours, in the room behind them: it makes the system call and adds an offset. That reaches
//! static programs too, which a preloaded library does not. The monotonic clock stays as it is.
//!
//! ```text
//! clock_gettime, gettimeofday, time --jump--> [offset | code] --> system call + offset
//! ```
//!
//! Invariants: the process stands still meanwhile, and no thread of it is in the bytes that change. What was there is put back to the
//! bit, and a new program of the same process has its own copy, with the right time. Source: the way of Chaos Mesh's TimeChaos. Left out:
//! drift, and processors other than x86-64.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;

use elf::ElfBytes;
use elf::endian::NativeEndian;

/// Whether this machine's processor is one that the code is for.
pub const IS_SUPPORTED: bool = cfg!(all(target_arch = "x86_64", target_os = "linux"));

/// Three numbers stand in front of the code, which finds them by their distance: seconds, nanoseconds and microseconds to add.
const NUMBERS_BYTES: usize = 24;
const SECOND_NS: i64 = 1_000_000_000;

/// Of each function the name and the code:
/// the system call; if it succeeded, and the clock is the wall clock, add the numbers with a carry; return.
const FUNCTIONS: [(&str, &[u8]); 3] =
    [("__vdso_clock_gettime", CLOCK_GETTIME), ("__vdso_gettimeofday", GETTIMEOFDAY), ("__vdso_time", TIME)];

#[rustfmt::skip]
const CLOCK_GETTIME: &[u8] = &[
    0xb8, 0xe4, 0x00, 0x00, 0x00, 0x0f, 0x05, 0x85, 0xc0, 0x75, 0x36, 0x85, 0xff, 0x74, 0x05, 0x83, 0xff, 0x05, 0x75, 0x2d,
    0x48, 0x8b, 0x0d, 0xcd, 0xff, 0xff, 0xff, 0x48, 0x01, 0x0e, 0x48, 0x8b, 0x0d, 0xcb, 0xff, 0xff, 0xff, 0x48, 0x03, 0x4e,
    0x08, 0x48, 0x81, 0xf9, 0x00, 0xca, 0x9a, 0x3b, 0x7c, 0x0b, 0x48, 0x81, 0xe9, 0x00, 0xca, 0x9a, 0x3b, 0x48, 0x83, 0x06,
    0x01, 0x48, 0x89, 0x4e, 0x08, 0xc3,
];
#[rustfmt::skip]
const GETTIMEOFDAY: &[u8] = &[
    0xb8, 0x60, 0x00, 0x00, 0x00, 0x0f, 0x05, 0x85, 0xc0, 0x75, 0x32, 0x48, 0x85, 0xff, 0x74, 0x2d, 0x48, 0x8b, 0x0d, 0x8f,
    0xff, 0xff, 0xff, 0x48, 0x01, 0x0f, 0x48, 0x8b, 0x0d, 0x95, 0xff, 0xff, 0xff, 0x48, 0x03, 0x4f, 0x08, 0x48, 0x81, 0xf9,
    0x40, 0x42, 0x0f, 0x00, 0x7c, 0x0b, 0x48, 0x81, 0xe9, 0x40, 0x42, 0x0f, 0x00, 0x48, 0x83, 0x07, 0x01, 0x48, 0x89, 0x4f,
    0x08, 0xc3,
];
#[rustfmt::skip]
const TIME: &[u8] = &[
    0xb8, 0xc9, 0x00, 0x00, 0x00, 0x0f, 0x05, 0x48, 0x03, 0x05, 0x5a, 0xff, 0xff, 0xff, 0x48, 0x85, 0xff, 0x74, 0x03, 0x48,
    0x89, 0x07, 0xc3,
];

/// `jmp` with a distance of 32 bits.
const JUMP: u8 = 0xe9;
const JUMP_BYTES: usize = 5;

/// The kernel's code in a process.
struct Vdso {
    memory: File,
    from: u64,
    bytes: Vec<u8>,
    /// Where each of [`FUNCTIONS`] begins.
    entries: [usize; FUNCTIONS.len()],
    /// Where there is room.
    room: usize,
}

impl Vdso {
    fn of(pid: u32) -> io::Result<Vdso> {
        let maps = fs::read_to_string(format!("/proc/{pid}/maps"))?;
        let range = maps.lines().find(|line| line.ends_with("[vdso]")).and_then(|line| {
            let (from, rest) = line.split_once('-')?;
            let until = rest.split_once(' ')?.0;
            Some((u64::from_str_radix(from, 16).ok()?, u64::from_str_radix(until, 16).ok()?))
        });
        let (from, until) = range.ok_or_else(|| io::Error::other("the process has no vDSO"))?;
        let memory = File::options().read(true).write(true).open(format!("/proc/{pid}/mem"))?;
        let mut bytes = vec![0; usize::try_from(until - from).map_err(io::Error::other)?];
        memory.read_exact_at(&mut bytes, from)?;
        let (entries, room) = places(&bytes).map_err(io::Error::other)?;
        Ok(Vdso { memory, from, bytes, entries, room })
    }

    fn write(&self, at: usize, bytes: &[u8]) -> io::Result<()> {
        self.memory.write_all_at(bytes, self.from + at as u64)
    }

    /// Whether its functions lead to ours.
    fn is_off(&self) -> bool {
        let targets = targets(self.room);
        self.entries.iter().zip(targets).all(|(&entry, target)| self.bytes[entry..].starts_with(&jump(entry, target)))
    }
}

/// Where the functions begin, and where there is room behind everything that the kernel put there.
fn places(bytes: &[u8]) -> Result<([usize; FUNCTIONS.len()], usize), String> {
    let said = |error: elf::ParseError| error.to_string();
    let file = ElfBytes::<NativeEndian>::minimal_parse(bytes).map_err(said)?;
    let (symbols, names) = file.dynamic_symbol_table().map_err(said)?.ok_or("the vDSO has no symbols")?;
    let mut entries = [0; FUNCTIONS.len()];
    for (entry, (name, _)) in entries.iter_mut().zip(FUNCTIONS) {
        let found = symbols.iter().find(|symbol| names.get(symbol.st_name as usize).is_ok_and(|found| found == name));
        *entry = found.ok_or_else(|| format!("the vDSO has no symbol {name}"))?.st_value as usize;
    }
    let header = file.ehdr;
    let end = header.e_shoff as usize + usize::from(header.e_shnum) * usize::from(header.e_shentsize);
    let room = end.next_multiple_of(64);
    let needed = NUMBERS_BYTES + FUNCTIONS.iter().map(|(_, code)| code.len()).sum::<usize>();
    if room + needed > bytes.len() {
        return Err("the vDSO has no free space after its functions".to_owned());
    }
    Ok((entries, room))
}

/// Where the code of each function goes.
fn targets(room: usize) -> [usize; FUNCTIONS.len()] {
    let mut next = room + NUMBERS_BYTES;
    FUNCTIONS.map(|(_, code)| {
        next += code.len();
        next - code.len()
    })
}

fn jump(from: usize, to: usize) -> [u8; JUMP_BYTES] {
    let distance = (to as i32 - (from + JUMP_BYTES) as i32).to_le_bytes();
    [JUMP, distance[0], distance[1], distance[2], distance[3]]
}

/// Puts the wall clock of a process off by so many nanoseconds. The process has to stand still.
///
/// # Errors
/// The system lets nobody change it, or the kernel's code looks otherwise than we know it.
pub(crate) fn put_off(pid: u32, offset_ns: i64) -> io::Result<()> {
    let vdso = Vdso::of(pid)?;
    let (seconds, rest) = (offset_ns.div_euclid(SECOND_NS), offset_ns.rem_euclid(SECOND_NS));
    let mut ours: Vec<u8> = [seconds, rest, rest / 1_000].iter().flat_map(|number| number.to_le_bytes()).collect();
    FUNCTIONS.iter().for_each(|(_, code)| ours.extend_from_slice(code));
    vdso.write(vdso.room, &ours)?;
    for (entry, target) in vdso.entries.into_iter().zip(targets(vdso.room)) {
        vdso.write(entry, &jump(entry, target))?;
    }
    Ok(())
}

/// By how much the wall clock of a process is off, nanoseconds, read back out of it.
///
/// # Errors
/// It can't be looked at.
pub(crate) fn offset_ns(pid: u32) -> io::Result<i64> {
    let vdso = Vdso::of(pid)?;
    if !vdso.is_off() {
        return Ok(0);
    }
    let number = |at: usize| {
        let bytes = &vdso.bytes[vdso.room + at..vdso.room + at + 8];
        i64::from_le_bytes(bytes.try_into().expect("eight bytes"))
    };
    Ok(number(0) * SECOND_NS + number(8))
}

/// Sets the wall clock of a process right; false when it was. The process has to stand still.
///
/// # Errors
/// As [`put_off`].
pub(crate) fn set_right(pid: u32) -> io::Result<bool> {
    let vdso = Vdso::of(pid)?;
    if !vdso.is_off() {
        return Ok(false);
    }
    // Every process has the same code at first, and this one is as the kernel made it.
    let own = Vdso::of(std::process::id())?;
    for entry in vdso.entries {
        vdso.write(entry, &own.bytes[entry..entry + JUMP_BYTES])?;
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};
    use std::process::{Command, Stdio};
    use std::time::{SystemTime, UNIX_EPOCH};

    use super::*;

    #[test]
    fn another_program_is_told_another_time_and_then_the_right_one() {
        if !IS_SUPPORTED {
            return;
        }
        // Says the time in seconds for each line that it reads.
        let program = "import sys, time\nfor line in sys.stdin: print(time.time(), time.monotonic(), flush=True)";
        let mut child = Command::new("python3")
            .args(["-c", program])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("python3 is there");
        let (mut stdin, stdout) = (child.stdin.take().expect("piped"), child.stdout.take().expect("piped"));
        let mut lines = BufReader::new(stdout).lines();
        let mut off_by_s = || {
            writeln!(stdin, "now").expect("it reads");
            let line = lines.next().expect("it answers").expect("it is text");
            let said: f64 = line.split(' ').next().and_then(|word| word.parse().ok()).expect("a time");
            (said - SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs_f64()).round()
        };
        assert_eq!(off_by_s(), 0.0);
        // It waits for a line, so it stands still.
        let pid = child.id();
        for seconds in [3_600, -90] {
            put_off(pid, seconds * SECOND_NS + 250).expect("it can be put off");
            assert_eq!(offset_ns(pid).expect("it can be looked at"), seconds * SECOND_NS + 250);
            assert_eq!(off_by_s(), seconds as f64);
        }
        assert!(set_right(pid).expect("it can be set right"));
        assert!(!set_right(pid).expect("it is right"));
        assert_eq!((off_by_s(), offset_ns(pid).expect("it can be looked at")), (0.0, 0));
        child.kill().and_then(|()| child.wait()).expect("it ends");
    }
}
