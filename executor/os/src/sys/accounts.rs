//! Users and groups, from the system's name service.

use std::{
    ffi::{CStr, CString, c_char, c_int},
    io,
    mem::MaybeUninit,
    ptr,
};

/// The largest buffer for one entry, in bytes.
const BUFFER_MAX: usize = 1 << 24;
/// The kernel's limit on supplementary groups.
const GROUPS_MAX: usize = if cfg!(target_os = "macos") { 16 } else { 65_536 };

/// An entry of the user database.
#[derive(Debug)]
pub struct Account {
    pub name: CString,
    pub uid: u32,
    pub gid: u32,
    pub home: CString,
}

/// Finds a user by name or by number.
pub fn account(user: &str) -> io::Result<Option<Account>> {
    let name = CString::new(user)?;
    // SAFETY: `look_up` passes valid pointers, and the length of the buffer.
    let find = |entry, buffer, len, found| unsafe {
        match user.parse() {
            Ok(uid) => libc::getpwuid_r(uid, entry, buffer, len, found),
            Err(_) => libc::getpwnam_r(name.as_ptr(), entry, buffer, len, found),
        }
    };
    // SAFETY: a field that is not null is a C string in the buffer, which is alive while the entry
    // is read.
    let text = |field: *mut c_char| unsafe {
        if field.is_null() { CString::default() } else { CStr::from_ptr(field).to_owned() }
    };
    look_up(find, |entry: &libc::passwd| Account {
        name: text(entry.pw_name),
        uid: entry.pw_uid,
        gid: entry.pw_gid,
        home: text(entry.pw_dir),
    })
}

/// Finds a group by name.
pub fn group_id(name: &str) -> io::Result<Option<u32>> {
    let name = CString::new(name)?;
    // SAFETY: `look_up` passes valid pointers, and the length of the buffer.
    let find = |entry, buffer, len, found| unsafe {
        libc::getgrnam_r(name.as_ptr(), entry, buffer, len, found)
    };
    look_up(find, |entry: &libc::group| entry.gr_gid)
}

/// `gid`, and the groups that list `user` as a member.
pub fn groups_of(user: &CStr, gid: u32) -> Vec<u32> {
    let mut groups = vec![0_u32; GROUPS_MAX];
    let mut count = c_int::try_from(GROUPS_MAX).unwrap_or(0);
    #[cfg(target_os = "macos")]
    let gid = gid.cast_signed();
    // SAFETY: `groups` has room for `count` ids.
    unsafe { libc::getgrouplist(user.as_ptr(), gid, groups.as_mut_ptr().cast(), &raw mut count) };
    groups.truncate(usize::try_from(count).unwrap_or(0));
    groups
}

/// Changes the user and groups of the calling process for good.
pub fn switch_user(uid: u32, gid: u32, groups: &[u32]) -> io::Result<()> {
    let count = groups.len();
    #[cfg(target_os = "macos")]
    let count = c_int::try_from(count).map_err(io::Error::other)?;
    // SAFETY: the pointer and the length describe `groups`; the other calls take numbers.
    let failed = unsafe {
        libc::setgroups(count, groups.as_ptr()) != 0
            || libc::setgid(gid) != 0
            || libc::setuid(uid) != 0
    };
    if failed { Err(io::Error::last_os_error()) } else { Ok(()) }
}

/// Calls a `get*_r` function with a growing buffer, and reads the entry that it finds.
fn look_up<E, T>(
    find: impl Fn(*mut E, *mut c_char, usize, *mut *mut E) -> c_int,
    read: impl Fn(&E) -> T,
) -> io::Result<Option<T>> {
    let mut buffer: Vec<c_char> = vec![0; 4096];
    loop {
        let (mut entry, mut found) = (MaybeUninit::uninit(), ptr::null_mut());
        match find(entry.as_mut_ptr(), buffer.as_mut_ptr(), buffer.len(), &raw mut found) {
            // SAFETY: on success `found` is null or points to `entry`, which the call initialised.
            0 => return Ok(unsafe { found.as_ref() }.map(read)),
            libc::ENOENT | libc::ESRCH => return Ok(None),
            libc::ERANGE if buffer.len() < BUFFER_MAX => buffer.resize(buffer.len() * 4, 0),
            code => return Err(io::Error::from_raw_os_error(code)),
        }
    }
}
