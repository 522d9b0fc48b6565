//! Skews the wall clock of an unmodified process by patching its vDSO.
//!
//! Programs read the time through the vDSO, which the kernel maps into every process. This module
//! writes replacements for the three wall-clock functions into the free space at the end of the
//! vDSO, and patches their entry points with jumps. Each replacement makes the system call and adds
//! an offset. Unlike a preloaded library, this also works for static programs. The monotonic clock
//! is not affected.
//!
//! ```text
//! clock_gettime, gettimeofday, time --jump--> [offset | code] --> system call + offset
//! ```
//!
//! Invariants:
//! - The process is stopped during a change, and none of its threads is executing the changed
//!   bytes.
//! - Restoring the clock restores the entry points exactly.
//! - After `exec`, a process has a fresh vDSO and the correct time.
//!
//! The technique comes from Chaos Mesh's TimeChaos. Drift and CPUs other than x86-64 are not
//! supported.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use elf::ElfBytes;
use elf::endian::NativeEndian;

/// Whether the replacement code supports this platform.
pub const IS_SUPPORTED: bool = cfg!(all(target_arch = "x86_64", target_os = "linux"));

/// The size of the offset in seconds, nanoseconds and microseconds. These three numbers precede the
/// code, which addresses them relative to the instruction pointer.
const OFFSET_BYTES: usize = 24;
const SECOND_NS: i64 = 1_000_000_000;

/// The symbol and replacement code of each function. The code makes the system call and, if that
/// succeeded for the wall clock, adds the offset with a carry.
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

/// The opcode of `jmp` with a 32-bit displacement.
const JUMP: u8 = 0xe9;
const JUMP_BYTES: usize = 5;

/// The vDSO of a process.
struct Vdso {
    memory: File,
    from: u64,
    bytes: Vec<u8>,
    /// The entry point of each of [`FUNCTIONS`].
    entries: [usize; FUNCTIONS.len()],
    /// The start of the free space.
    free_space: usize,
}

impl Vdso {
    fn of(pid: u32) -> io::Result<Vdso> {
        let maps = crate::process_state::process(pid).and_then(|process| process.maps()).map_err(io::Error::other)?;
        let vdso = maps.iter().find(|map| map.pathname == procfs::process::MMapPath::Vdso);
        let (from, until) = vdso.ok_or_else(|| io::Error::other("the process has no vDSO"))?.address;
        let memory = File::options().read(true).write(true).open(format!("/proc/{pid}/mem"))?;
        let mut bytes = vec![0; usize::try_from(until - from).map_err(io::Error::other)?];
        memory.read_exact_at(&mut bytes, from)?;
        let (entries, free_space) = locate_functions(&bytes).map_err(io::Error::other)?;
        Ok(Vdso { memory, from, bytes, entries, free_space })
    }

    fn write(&self, at: usize, bytes: &[u8]) -> io::Result<()> {
        self.memory.write_all_at(bytes, self.from + at as u64)
    }

    /// Returns whether the entry points jump to the replacement code.
    fn is_patched(&self) -> bool {
        let targets = targets(self.free_space);
        self.entries.iter().zip(targets).all(|(&entry, target)| self.bytes[entry..].starts_with(&jump(entry, target)))
    }
}

/// Returns the entry points of the functions and the start of the free space after the ELF image.
fn locate_functions(bytes: &[u8]) -> Result<([usize; FUNCTIONS.len()], usize), String> {
    let to_message = |error: elf::ParseError| error.to_string();
    let file = ElfBytes::<NativeEndian>::minimal_parse(bytes).map_err(to_message)?;
    let (symbols, names) = file.dynamic_symbol_table().map_err(to_message)?.ok_or("the vDSO has no symbols")?;
    let mut entries = [0; FUNCTIONS.len()];
    for (entry, (name, _)) in entries.iter_mut().zip(FUNCTIONS) {
        let found = symbols.iter().find(|symbol| names.get(symbol.st_name as usize).is_ok_and(|found| found == name));
        *entry = found.ok_or_else(|| format!("the vDSO has no symbol {name}"))?.st_value as usize;
    }
    let header = file.ehdr;
    let end = header.e_shoff as usize + usize::from(header.e_shnum) * usize::from(header.e_shentsize);
    let free_space = end.next_multiple_of(64);
    let needed = OFFSET_BYTES + FUNCTIONS.iter().map(|(_, code)| code.len()).sum::<usize>();
    if free_space + needed > bytes.len() {
        return Err("the vDSO has no free space after its functions".to_owned());
    }
    Ok((entries, free_space))
}

/// Returns the position of each function's replacement code.
fn targets(free_space: usize) -> [usize; FUNCTIONS.len()] {
    let mut next = free_space + OFFSET_BYTES;
    FUNCTIONS.map(|(_, code)| {
        next += code.len();
        next - code.len()
    })
}

fn jump(from: usize, to: usize) -> [u8; JUMP_BYTES] {
    let distance = (to as i32 - (from + JUMP_BYTES) as i32).to_le_bytes();
    [JUMP, distance[0], distance[1], distance[2], distance[3]]
}

/// Tests whether this machine lets Hearsay patch a vDSO. It rewrites one unused byte of this
/// process's vDSO with the same value.
///
/// # Errors
/// Returns the reason why [`skew`] would fail.
pub(crate) fn probe() -> io::Result<()> {
    if !IS_SUPPORTED {
        return Err(io::Error::other("this CPU is not x86-64"));
    }
    let vdso = Vdso::of(std::process::id())?;
    vdso.write(vdso.free_space, &vdso.bytes[vdso.free_space..=vdso.free_space])
}

/// Skews the wall clock of a stopped process by `offset_ns`.
///
/// # Errors
/// Returns an error if the process's memory is not writable or its vDSO has an unexpected layout.
pub(crate) fn skew(pid: u32, offset_ns: i64) -> io::Result<()> {
    let vdso = Vdso::of(pid)?;
    let seconds = offset_ns.div_euclid(SECOND_NS);
    let rest = offset_ns.rem_euclid(SECOND_NS);
    let mut patch: Vec<u8> = [seconds, rest, rest / 1_000].iter().flat_map(|number| number.to_le_bytes()).collect();
    for (_, code) in &FUNCTIONS {
        patch.extend_from_slice(code);
    }
    vdso.write(vdso.free_space, &patch)?;
    for (entry, target) in vdso.entries.into_iter().zip(targets(vdso.free_space)) {
        vdso.write(entry, &jump(entry, target))?;
    }
    Ok(())
}

/// Reads the current skew of a process's wall clock from its memory, in nanoseconds.
///
/// # Errors
/// Returns an error if the process's vDSO cannot be read.
pub(crate) fn offset_ns(pid: u32) -> io::Result<i64> {
    let vdso = Vdso::of(pid)?;
    if !vdso.is_patched() {
        return Ok(0);
    }
    let number = |at: usize| {
        let bytes = &vdso.bytes[vdso.free_space + at..vdso.free_space + at + 8];
        i64::from_le_bytes(bytes.try_into().expect("the slice has eight bytes"))
    };
    Ok(number(0) * SECOND_NS + number(8))
}

/// Restores the wall clock of a stopped process. Returns false if it was not skewed.
///
/// # Errors
/// Fails in the same cases as [`skew`].
pub(crate) fn restore(pid: u32) -> io::Result<bool> {
    let vdso = Vdso::of(pid)?;
    if !vdso.is_patched() {
        return Ok(false);
    }
    // All processes start with the same vDSO, and the harness's own copy is unpatched.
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
    fn the_clock_of_another_process_is_skewed_and_restored() {
        hearsay_soak::require!(x86_64, python);

        // The program prints the time in seconds for each line that it reads.
        let program = "import sys, time\nfor line in sys.stdin: print(time.time(), time.monotonic(), flush=True)";
        let mut child = Command::new("python3")
            .env("PATH", hearsay_soak::skip::search_path())
            .args(["-c", program])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("python3 is installed");

        let mut stdin = child.stdin.take().expect("the stream is piped");
        let stdout = child.stdout.take().expect("the stream is piped");
        let mut lines = BufReader::new(stdout).lines();
        let now = || SystemTime::now().duration_since(UNIX_EPOCH).expect("the time is after 1970").as_secs_f64();
        let mut assert_offset = |seconds: i64| {
            let before = now();
            writeln!(stdin, "now").expect("the child reads its input");
            let line = lines.next().expect("the child responds").expect("the response is text");
            let reported: f64 =
                line.split(' ').next().and_then(|word| word.parse().ok()).expect("the response starts with a time");
            let expected = before - 0.5..now() + 0.5;
            assert!(expected.contains(&(reported - seconds as f64)), "{reported} is not {seconds} s after {before}");
        };
        assert_offset(0);

        // The process is blocked on its input, so it is safe to patch.
        let pid = child.id();
        for seconds in [3_600, -90] {
            skew(pid, seconds * SECOND_NS + 250).expect("the clock can be skewed");
            assert_eq!(offset_ns(pid).expect("the offset can be read"), seconds * SECOND_NS + 250);
            assert_offset(seconds);
        }

        assert!(restore(pid).expect("the clock can be restored"));
        assert!(!restore(pid).expect("a correct clock can be restored"));
        assert_eq!(offset_ns(pid).expect("the offset can be read"), 0);
        assert_offset(0);
        child.kill().and_then(|()| child.wait()).expect("the child exits");
    }
}
