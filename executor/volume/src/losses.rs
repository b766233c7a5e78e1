//! The properties of files that a copy or a restore could not keep.

use std::{collections::HashMap, fmt, path::Path};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::archive::{
    item::{Item, Kind},
    read::key,
};

/// The most paths that are named for one property.
const PATHS_MAX: usize = 20;

/// A property of files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum FileProperty {
    /// The holes of sparse files. Without them a file reads the same, but takes its full size.
    Holes,
    /// Extended attributes other than ACLs and capabilities.
    ExtendedAttributes,
    /// POSIX access control lists.
    Acls,
    /// File capabilities.
    Capabilities,
    /// The user and the group.
    Owners,
    /// Sockets and device files, which are left out.
    SpecialFiles,
}

impl FileProperty {
    fn of_attribute(name: &[u8]) -> Self {
        match name {
            b"system.posix_acl_access" | b"system.posix_acl_default" => Self::Acls,
            b"security.capability" => Self::Capabilities,
            _ => Self::ExtendedAttributes,
        }
    }
}

impl fmt::Display for FileProperty {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Holes => "holes of sparse files",
            Self::ExtendedAttributes => "extended attributes",
            Self::Acls => "ACLs",
            Self::Capabilities => "capabilities",
            Self::Owners => "owners",
            Self::SpecialFiles => "sockets and devices",
        })
    }
}

/// A property that a copy or a restore did not keep.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NotKept {
    /// The property.
    pub property: FileProperty,
    /// True if the backend does not show the property. A copy then cannot tell which files have it,
    /// and a restore cannot confirm it.
    pub hidden: bool,
    /// The number of files that are known to be affected.
    pub count: u64,
    /// The first of them, relative to the volume.
    pub paths: Vec<String>,
}

/// Collects what was not kept, with one entry for each property.
#[derive(Clone, Debug, Default)]
pub struct Losses(pub(super) Vec<NotKept>);

impl Losses {
    /// Notes that the backend does not show `properties`.
    pub fn hide(&mut self, properties: &[FileProperty]) {
        for property in properties {
            self.entry(*property).hidden = true;
        }
    }

    pub fn add(&mut self, property: FileProperty, path: &Path) {
        let entry = self.entry(property);
        entry.count += 1;
        if entry.paths.len() < PATHS_MAX {
            let path = if path.as_os_str().is_empty() { Path::new(".") } else { path };
            entry.paths.push(path.to_string_lossy().into_owned());
        }
    }

    fn entry(&mut self, property: FileProperty) -> &mut NotKept {
        let at = self.0.binary_search_by_key(&property, |it| it.property).unwrap_or_else(|at| {
            self.0.insert(at, NotKept { property, hidden: false, count: 0, paths: Vec::new() });
            at
        });
        &mut self.0[at]
    }

    /// Marks the entries for the properties that are hidden in `unseen`.
    pub(super) fn mark_hidden_as(&mut self, unseen: &Self) {
        for entry in &mut self.0 {
            entry.hidden |= unseen.0.iter().any(|it| it.hidden && it.property == entry.property);
        }
    }
}

const COMPARED: [FileProperty; 5] = [
    FileProperty::Holes,
    FileProperty::ExtendedAttributes,
    FileProperty::Acls,
    FileProperty::Capabilities,
    FileProperty::Owners,
];

/// The properties of the items of an archive, to compare with those of the restored files.
#[derive(Default)]
pub(super) struct Expected(HashMap<[u8; 16], [u32; COMPARED.len()]>);

impl Expected {
    pub(super) fn add(&mut self, item: &Item) {
        // The properties of a file are with its first name.
        if !matches!(item.kind, Kind::HardLink(_)) {
            self.0.insert(key(&item.path), COMPARED.map(|property| digest(item, property)));
        }
    }

    pub(super) fn compare(&self, found: &Item, losses: &mut Losses) {
        let Some(wanted) = self.0.get(&key(&found.path)) else { return };
        for (property, wanted) in COMPARED.into_iter().zip(wanted) {
            let is_link = matches!(found.kind, Kind::HardLink(_));
            if *wanted != 0 && !is_link && *wanted != digest(found, property) {
                losses.add(property, &found.path);
            }
        }
    }
}

/// A short digest of one property of `item`, or zero if it does not have it.
fn digest(item: &Item, property: FileProperty) -> u32 {
    if property == FileProperty::Holes {
        return item.extents.is_some().into();
    }
    let bytes: Vec<u8> = if property == FileProperty::Owners {
        [item.uid.to_le_bytes(), item.gid.to_le_bytes()].concat()
    } else {
        let of_property = |(name, _): &(&Vec<u8>, _)| FileProperty::of_attribute(name) == property;
        let attributes = item.attributes.iter().filter(of_property);
        attributes.flat_map(|(name, value)| [name.as_slice(), b"\0", value].concat()).collect()
    };
    if bytes.is_empty() {
        return 0;
    }
    let digest = Sha256::digest(bytes);
    u32::from_le_bytes(std::array::from_fn(|index| digest[index])).max(1)
}
