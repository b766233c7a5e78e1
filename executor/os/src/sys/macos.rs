//! The calls that only macOS has.

use std::{
    ffi::{OsString, c_int, c_void},
    io, mem,
    os::{
        fd::{AsRawFd as _, BorrowedFd},
        unix::ffi::OsStringExt as _,
    },
    path::PathBuf,
    ptr,
    time::Duration,
};

use rustix::process::{Pid, Uid};

// The `libc` crate lacks or deprecates these. `xtask/mac/layout.c` checks the numbers.
const PROC_PIDFDVNODEPATHINFO: c_int = 2;
const SYNC_VOLUME_FULLSYNC: c_int = 1;
const SYNC_VOLUME_WAIT: c_int = 2;
unsafe extern "C" {
    fn mach_timebase_info(fraction: *mut [u32; 2]) -> c_int;
    safe fn fsync_volume_np(fd: c_int, flags: c_int) -> c_int;
    safe fn _NSGetMachExecuteHeader() -> *mut c_void;
}

/// `struct vnode_fdinfowithpath`.
#[repr(C)]
struct DescriptorInfo {
    open_flags: c_int,
    other_fields: [u32; 5],
    vnode: libc::vnode_info_path,
}

pub(crate) struct OpenFile {
    pub(crate) path: PathBuf,
    pub(crate) flags: c_int,
}

/// Reads a value of any length.
pub(crate) fn sysctl(name: &mut [c_int]) -> io::Result<Vec<u8>> {
    let depth = u32::try_from(name.len()).map_err(io::Error::other)?;
    let mut read = |buffer: *mut u8, mut len: usize| {
        let name = name.as_mut_ptr();
        // SAFETY: `buffer` is null or has room for `len` bytes, and no new value is passed.
        match unsafe { libc::sysctl(name, depth, buffer.cast(), &raw mut len, ptr::null_mut(), 0) }
        {
            0 => Ok(len),
            _ => Err(io::Error::last_os_error()),
        }
    };
    // The value may grow between the two calls.
    let mut bytes = vec![0; read(ptr::null_mut(), 0)? * 2];
    let len = read(bytes.as_mut_ptr(), bytes.len())?;
    bytes.truncate(len);
    Ok(bytes)
}

fn size<T: ?Sized>(value: &T) -> c_int {
    c_int::try_from(size_of_val(value)).unwrap_or(0)
}

fn path_of(vnode: &libc::vnode_info_path) -> PathBuf {
    let bytes = vnode.vip_path.as_flattened().iter().map(|byte| byte.cast_unsigned());
    OsString::from_vec(bytes.take_while(|byte| *byte != 0).collect()).into()
}

pub fn working_dir(pid: Pid) -> Option<PathBuf> {
    // SAFETY: the struct holds only numbers, and the call gets its size.
    unsafe {
        let mut info: libc::proc_vnodepathinfo = mem::zeroed();
        let kind = libc::PROC_PIDVNODEPATHINFO;
        let len = size(&info);
        let filled = libc::proc_pidinfo(pid.as_raw_pid(), kind, 0, (&raw mut info).cast(), len);
        (filled == len).then(|| path_of(&info.pvi_cdir))
    }
}

/// The files that a process has open, without its sockets and pipes.
pub(crate) fn open_files(pid: Pid) -> Vec<OpenFile> {
    let pid = pid.as_raw_pid();
    // Each entry is a descriptor and its type.
    let list = |buffer: *mut [c_int; 2], len| {
        // SAFETY: `buffer` is null or has room for `len` bytes.
        let len = unsafe { libc::proc_pidinfo(pid, libc::PROC_PIDLISTFDS, 0, buffer.cast(), len) };
        usize::try_from(len / libc::PROC_PIDLISTFD_SIZE).unwrap_or(0)
    };
    let mut entries = vec![[0; 2]; list(ptr::null_mut(), 0)];
    let len = size(entries.as_slice());
    let count = list(entries.as_mut_ptr(), len);
    entries.into_iter().take(count).filter_map(|[fd, _kind]| open_file(pid, fd)).collect()
}

pub(crate) fn open_file(pid: c_int, fd: c_int) -> Option<OpenFile> {
    // SAFETY: the struct holds only numbers, and the call gets its size.
    unsafe {
        let mut info: DescriptorInfo = mem::zeroed();
        let len = size(&info);
        let filled =
            libc::proc_pidfdinfo(pid, fd, PROC_PIDFDVNODEPATHINFO, (&raw mut info).cast(), len);
        (filled == len).then(|| OpenFile { path: path_of(&info.vnode), flags: info.open_flags })
    }
}

pub(crate) fn usage(pid: Pid) -> Option<libc::rusage_info_v2> {
    // SAFETY: the struct holds only numbers, and is of the version that the call asks for.
    unsafe {
        let mut info: libc::rusage_info_v2 = mem::zeroed();
        let result =
            libc::proc_pid_rusage(pid.as_raw_pid(), libc::RUSAGE_INFO_V2, (&raw mut info).cast());
        (result == 0).then_some(info)
    }
}

/// Converts the times of [`usage`].
pub(crate) fn from_ticks(ticks: u64) -> Duration {
    let mut fraction = [1, 1];
    // SAFETY: the call writes two 32-bit numbers.
    unsafe { mach_timebase_info(&raw mut fraction) };
    let [numerator, denominator] = fraction;
    Duration::from_nanos(ticks) * numerator / denominator
}

pub(crate) fn peer_user(socket: BorrowedFd<'_>) -> io::Result<Uid> {
    let mut user = 0;
    let mut group = 0;
    // SAFETY: both pointers are valid.
    match unsafe { libc::getpeereid(socket.as_raw_fd(), &raw mut user, &raw mut group) } {
        0 => Ok(Uid::from_raw(user)),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Unlike `sync`, this waits, and empties the disk's own cache.
pub(crate) fn sync_volume(file: BorrowedFd<'_>) -> io::Result<()> {
    match fsync_volume_np(file.as_raw_fd(), SYNC_VOLUME_FULLSYNC | SYNC_VOLUME_WAIT) {
        0 => Ok(()),
        -1 => Err(io::Error::last_os_error()),
        errno => Err(io::Error::from_raw_os_error(errno)),
    }
}

pub(super) fn is_setuid() -> bool {
    // SAFETY: the call has no preconditions.
    unsafe { libc::issetugid() != 0 }
}

pub(super) fn is_in_executable(address: usize) -> bool {
    // SAFETY: null pointers are valid in the struct, and the call only looks the address up.
    unsafe {
        let mut info: libc::Dl_info = mem::zeroed();
        libc::dladdr(ptr::without_provenance(address), &raw mut info) != 0
            && info.dli_fbase == _NSGetMachExecuteHeader()
    }
}
