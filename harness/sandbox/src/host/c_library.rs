//! Keeps signals from interrupting the `sync` and `syncfs` functions of glibc.
//!
//! The real system calls never return `EINTR`. An [intercepted](super::seccomp) call does if a signal
//! arrives before the harness has received it, and seccomp cannot prevent that. A node therefore sees
//! a copy of glibc in which these two functions block signals around their system call. The signals
//! are delivered when the call returns, as they are on a real disk.
//!
//! `LD_PRELOAD` and `ptrace` could do the same, but they disturb programs that never make these calls,
//! such as those built with sanitizers.
//!
//! Invariant: **a library that does not have the expected x86-64 code is left alone.**

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use elf::ElfBytes;
use elf::abi::{EM_X86_64, PF_X, PT_LOAD};
use elf::endian::LittleEndian;

use crate::image::paths::resolve;
use crate::mounts::bind;

/// The locations of glibc in the Debian, Red Hat and Arch families.
const LOCATIONS: [&str; 4] = [
    "/lib/x86_64-linux-gnu/libc.so.6",
    "/usr/lib/x86_64-linux-gnu/libc.so.6",
    "/lib64/libc.so.6",
    "/usr/lib/libc.so.6",
];
/// Each function, with its instructions `mov eax, NUMBER; syscall`.
const CALLS: [(&str, [u8; 7]); 2] =
    [("sync", [0xb8, 0xa2, 0, 0, 0, 0x0f, 0x05]), ("syncfs", [0xb8, 0x32, 0x01, 0, 0, 0x0f, 0x05])];
/// The instructions `mov rax, rdi; mov rdi, rsi`, with which the function `syscall` begins.
const SYSCALL_START: [u8; 6] = [0x48, 0x89, 0xf8, 0x48, 0x89, 0xf7];
/// The instruction `endbr64`, with which a function may begin.
const BRANCH_TARGET: [u8; 4] = [0xf3, 0x0f, 0x1e, 0xfa];
const JUMP_BYTES: usize = 5;
const PAGE_BYTES: usize = 4096;

/// Exchanges the thread's signal mask with the top of the stack.
const SWAP_MASK: &[u8] = &[
    0xbf, 2, 0, 0, 0, // mov edi, SIG_SETMASK
    0x48, 0x89, 0xe6, // mov rsi, rsp
    0x48, 0x89, 0xe2, // mov rdx, rsp
    0x41, 0xba, 8, 0, 0, 0, // mov r10d, 8
    0xb8, 14, 0, 0, 0, // mov eax, SYS_rt_sigprocmask
    0x0f, 0x05, // syscall
];

/// Covers the glibc below `root` with a patched copy, in the calling thread's mount namespace. The
/// copy is stored at `copy`, and is reused if it exists.
pub(super) fn replace(root: &Path, copy: &Path) -> io::Result<()> {
    let mut candidates = LOCATIONS.iter().filter_map(|path| resolve(root, Path::new(path)).ok());
    let Some(library) = candidates.find(|path| path.is_file()) else { return Ok(()) };

    if !copy.exists() {
        let Some(bytes) = patched(&fs::read(&library)?) else { return Ok(()) };
        let partial = copy.with_extension("partial");
        fs::write(&partial, bytes)?;
        fs::set_permissions(&partial, Permissions::from_mode(0o755))?;
        fs::rename(partial, copy)?;
    }

    bind(copy, &library)
}

/// Returns the library with both system calls moved into the padding after its code.
fn patched(original: &[u8]) -> Option<Vec<u8>> {
    let file =
        ElfBytes::<LittleEndian>::minimal_parse(original).ok().filter(|file| file.ehdr.e_machine == EM_X86_64)?;
    let (symbols, names) = file.dynamic_symbol_table().ok()??;
    let segments: Vec<_> = file.segments()?.iter().filter(|segment| segment.p_type == PT_LOAD).collect();
    let code = segments.iter().find(|segment| segment.p_flags & PF_X != 0 && segment.p_filesz == segment.p_memsz)?;

    // The rest of the last page is mapped with the code, but the next segment may begin in it.
    let mut free = usize::try_from(code.p_offset.checked_add(code.p_filesz)?).ok()?;
    let later = segments.iter().filter(|segment| segment.p_offset > code.p_offset);
    let end = later.map(|segment| segment.p_offset as usize).min()?.min(free.checked_next_multiple_of(PAGE_BYTES)?);

    // Returns the offset of a function's first instructions, if they are the expected ones.
    let locate = |name: &str, expected: &[u8]| {
        let symbol =
            symbols.iter().find(|symbol| names.get(symbol.st_name as usize).is_ok_and(|found| found == name))?;
        let entry = usize::try_from(symbol.st_value.checked_sub(code.p_vaddr)?.checked_add(code.p_offset)?).ok()?;
        let site = entry + if original.get(entry..)?.starts_with(&BRANCH_TARGET) { BRANCH_TARGET.len() } else { 0 };
        original[site..].starts_with(expected).then_some(site)
    };

    // Places a stub at `at`, runs it instead of `length` bytes at `site`, and returns the stub's end.
    let mut bytes = original.to_vec();
    let mut divert = |site: usize, length: usize, at: usize, mut stub: Vec<u8>| {
        stub.extend(jump(at + stub.len(), site + length)?);
        bytes.get_mut(at..end)?.get_mut(..stub.len())?.copy_from_slice(&stub);
        bytes[site..site + JUMP_BYTES].copy_from_slice(&jump(site, at)?);
        Some(at + stub.len())
    };

    let mut sites = Vec::new();
    for (name, call) in CALLS {
        let site = locate(name, &call)?;
        free = divert(site, call.len(), free, with_signals_blocked(&call))?;
        sites.push((site, call));
    }

    // The generic function `syscall` continues in one of the two functions if it is given its number.
    let mut dispatch = SYSCALL_START.to_vec();
    for (site, call) in sites {
        dispatch.extend([&[0x3d][..], &call[1..5], &[0x75, JUMP_BYTES as u8]].concat()); // cmp eax, NUMBER; jne
        dispatch.extend(jump(free + dispatch.len(), site)?);
    }
    divert(locate("syscall", &SYSCALL_START)?, SYSCALL_START.len(), free, dispatch)?;
    Some(bytes)
}

/// Wraps the first instructions of a function. At that point, the stack and all registers that the
/// caller saves are free, except for the argument in `rdi`.
fn with_signals_blocked(call: &[u8]) -> Vec<u8> {
    let parts: [&[u8]; 9] = [
        &[0x49, 0x89, 0xf8], // mov r8, rdi
        &[0x6a, 0xff],       // push -1
        SWAP_MASK,
        &[0x4c, 0x89, 0xc7], // mov rdi, r8
        call,
        &[0x49, 0x89, 0xc0], // mov r8, rax
        SWAP_MASK,
        &[0x58],             // pop rax
        &[0x4c, 0x89, 0xc0], // mov rax, r8
    ];
    parts.concat()
}

/// Encodes a `jmp` instruction at the offset `from`.
fn jump(from: usize, to: usize) -> Option<Vec<u8>> {
    let distance = i32::try_from(to).ok()? - i32::try_from(from + JUMP_BYTES).ok()?;
    Some([&[0xe9][..], &distance.to_le_bytes()].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unexpected_code_is_left_alone() {
        assert!(patched(b"not a library").is_none());

        for library in LOCATIONS.iter().filter_map(|path| fs::read(path).ok()) {
            assert!(patched(&library[..library.len() / 2]).is_none());
            assert!(patched(&library).and_then(|changed| patched(&changed)).is_none());
        }
    }
}
