//! Reads a tar stream as items.
//!
//! The reader of the `tar` crate splits PAX records at line breaks, and so gives a file with one in
//! its name another name. It also accepts a stream that is cut off between two entries.

use std::{
    collections::BTreeMap,
    ffi::OsStr,
    io::{self, Read},
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
};

use reconciler_model::tree::CollectTree as _;
use tar::Header;

use super::{
    item::{ATTRIBUTE, Attributes, BLOCK, Item, Kind, Sink, invalid, is_copied},
    sparse,
};

/// The longest extension header, which holds names and extended attributes.
const EXTENSION_MAX: u64 = 16 << 20;

/// The values that replace those in the next header, by PAX keyword.
type Extensions = BTreeMap<Vec<u8>, Vec<u8>>;

/// Passes the entries of `stream` to `sink`, and consumes the two blocks that end it. `other` decides
/// about an entry that is no [`Kind`] of item.
pub fn read_tar(
    stream: &mut dyn Read,
    sink: Sink<'_>,
    mut other: impl FnMut(&Path) -> io::Result<()>,
) -> io::Result<()> {
    let mut extensions = Extensions::new();
    while let Some(header) = header(stream)? {
        let is_extension = matches!(header.entry_type().as_byte(), b'x' | b'L' | b'K');
        let size = number(&extensions, "size").filter(|_| !is_extension);
        let size = size.map_or_else(|| header.entry_size(), Ok)?;
        let mut data = stream.take(size);
        if is_extension {
            extend(&mut extensions, &header, &mut data)?;
        } else {
            let extensions = std::mem::take(&mut extensions);
            match item(&header, &extensions, size)? {
                Ok(item) => sink(&with_holes(item, &extensions, &mut data)?, &mut data)?,
                Err(path) => other(&path)?,
            }
        }
        // If the stream ends within this, reading the next header fails.
        data.set_limit(data.limit().saturating_add(size.wrapping_neg() % BLOCK as u64));
        io::copy(&mut data, &mut io::sink())?;
    }
    header(stream)?.map_or(Ok(()), |_| Err(malformed()))
}

fn malformed() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the tar data is malformed or ends early")
}

/// `None` for a block of zeros.
fn header(stream: &mut dyn Read) -> io::Result<Option<Header>> {
    let mut header = Header::new_old();
    match stream.read_exact(header.as_mut_bytes()) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Err(malformed()),
        read => read?,
    }
    if *header.as_bytes() == [0; BLOCK] {
        return Ok(None);
    }
    let written = header.cksum().ok();
    header.set_cksum();
    if header.cksum().ok() == written { Ok(Some(header)) } else { Err(malformed()) }
}

/// Adds the content of a PAX header, or of a GNU header for a long name.
fn extend(extensions: &mut Extensions, header: &Header, data: &mut dyn Read) -> io::Result<()> {
    if header.entry_size()? > EXTENSION_MAX {
        return Err(malformed());
    }
    let mut bytes = Vec::new();
    data.read_to_end(&mut bytes)?;
    if !header.entry_type().is_pax_local_extensions() {
        let key = if header.entry_type().is_gnu_longname() { "path" } else { "linkpath" };
        bytes.pop_if(|last| *last == 0);
        extensions.insert(key.into(), bytes);
        return Ok(());
    }
    let mut rest = bytes.as_slice();
    while !rest.is_empty() {
        let (key, value, after) = record(rest).ok_or_else(malformed)?;
        extensions.insert(key.to_vec(), value.to_vec());
        rest = after;
    }
    Ok(())
}

/// Splits off a PAX record, `LENGTH KEY=VALUE\n`, whose length counts all of it.
fn record(bytes: &[u8]) -> Option<(&[u8], &[u8], &[u8])> {
    let space = bytes.iter().position(|byte| *byte == b' ')?;
    let length = std::str::from_utf8(&bytes[..space]).ok()?.parse().ok()?;
    let (record, rest) = bytes.split_at_checked(length)?;
    let mut parts = record.get(space + 1..)?.strip_suffix(b"\n")?.splitn(2, |byte| *byte == b'=');
    Some((parts.next()?, parts.next()?, rest))
}

fn number(extensions: &Extensions, key: &str) -> Option<u64> {
    std::str::from_utf8(extensions.get(key.as_bytes())?).ok()?.parse().ok()
}

/// The item of an entry, or only its path if it is of another type.
fn item(header: &Header, extensions: &Extensions, size: u64) -> io::Result<Result<Item, PathBuf>> {
    let name = |key: &str, short: &[u8]| {
        PathBuf::from(OsStr::from_bytes(
            extensions.get(key.as_bytes()).map_or(short, Vec::as_slice),
        ))
    };
    let path = name("path", &header.path_bytes());
    let link = || name("linkpath", &header.link_name_bytes().unwrap_or_default());
    let kind = match header.entry_type().as_byte() {
        b'0' => Kind::File(size),
        b'1' => Kind::HardLink(link()),
        b'2' => Kind::Symlink(link()),
        b'5' => Kind::Directory,
        b'6' => Kind::Fifo,
        _ => return Ok(Err(path)),
    };
    let id = |key: &str, short: io::Result<u64>| {
        let id = number(extensions, key).or(short.ok()).and_then(|id| u32::try_from(id).ok());
        id.ok_or_else(|| invalid(&path, "has an invalid owner"))
    };
    let (uid, gid) = (id("uid", header.uid())?, id("gid", header.gid())?);
    let (mode, modified) = (header.mode()? & 0o7777, header.mtime().unwrap_or(0));
    let attributes = attributes(extensions);
    Ok(Ok(Item {
        path,
        kind,
        mode,
        uid,
        gid,
        modified,
        change_time: None,
        attributes,
        extents: None,
    }))
}

fn attributes(extensions: &Extensions) -> Attributes {
    let attribute = |(key, value): (&Vec<u8>, &Vec<u8>)| {
        let (mut rest, mut name) = (key.strip_prefix(ATTRIBUTE)?, Vec::new());
        loop {
            let (byte, after) = match rest {
                [b'%', b'2', b'5', after @ ..] => (b'%', after),
                [b'%', b'3', b'D', after @ ..] => (b'=', after),
                [byte, after @ ..] => (*byte, after),
                [] => return is_copied(&name).then(|| (name, value.clone())),
            };
            name.push(byte);
            rest = after;
        }
    };
    extensions.iter().filter_map(attribute).collect_tree()
}

/// Gives a sparse file its name, its size and the extents from the map at the start of `data`.
fn with_holes(
    item: Item,
    extensions: &Extensions,
    data: &mut io::Take<impl Read>,
) -> io::Result<Item> {
    let Some(name) = extensions.get(b"GNU.sparse.name".as_slice()) else { return Ok(item) };
    let is_known =
        number(extensions, "GNU.sparse.major") == Some(1) && matches!(item.kind, Kind::File(_));
    let size = number(extensions, "GNU.sparse.realsize").filter(|_| is_known);
    let size = size.ok_or_else(malformed)?;
    let extents = Some(sparse::read_map(data, size)?.ok_or_else(malformed)?);
    Ok(Item { path: OsStr::from_bytes(name).into(), kind: Kind::File(size), extents, ..item })
}
