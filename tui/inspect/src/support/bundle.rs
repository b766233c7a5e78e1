//! The files of a bundle, its manifest and its archive. Text gets in only through the redactor.

use std::io;

use flate2::{Compression, write::GzEncoder};
use serde::Serialize;
use serde_json::Value;

use super::scrub::Scrubber;

/// The most bytes of one file. A bundle has at most 16 files and its manifest.
pub(super) const FILE_BYTES_MAX: usize = 2 << 20;
/// The most entries in the list of things left out.
const OMISSIONS_MAX: usize = 100;
pub(super) const MANIFEST: &str = "manifest.json";
/// The directory that the archive unpacks to.
const ROOT: &str = "levelhead-support";

/// One file of a bundle.
#[derive(Serialize)]
pub(super) struct Entry {
    pub(super) name: String,
    pub(super) about: &'static str,
    pub(super) bytes: usize,
    /// Says which part was kept, if the file is not complete.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) cut: Option<String>,
    #[serde(skip)]
    pub(super) text: String,
}

/// Something that a bundle does not have.
#[derive(Serialize)]
pub(super) struct Omission {
    pub(super) what: String,
    pub(super) why: String,
}

/// A bundle. It serializes as its manifest.
#[derive(Serialize)]
pub(super) struct Bundle {
    format: u32,
    id: String,
    created: String,
    pub(super) files: Vec<Entry>,
    pub(super) left_out: Vec<Omission>,
    #[serde(skip)]
    scrubber: Scrubber,
}

impl Bundle {
    pub(super) fn new(scrubber: Scrubber) -> Self {
        let id = uuid::Uuid::new_v4().to_string();
        let created = format!("{:.0}", jiff::Timestamp::now());
        Self { format: 1, id, created, files: Vec::new(), left_out: Vec::new(), scrubber }
    }

    /// Adds text whose last lines matter most. `cut` says what it already lacks.
    pub(super) fn text(
        &mut self,
        name: &str,
        about: &'static str,
        text: &str,
        cut: Option<String>,
    ) {
        let text = self.scrubber.text(text);
        let excess = text.len().saturating_sub(FILE_BYTES_MAX);
        if excess == 0 {
            return self.push(name, about, text, cut);
        }
        let kept = text[text.floor_char_boundary(excess)..].split_once('\n').unwrap_or_default().1;
        self.push(name, about, kept.to_owned(), Some("only the last 2 MiB".to_owned()));
    }

    /// Adds a document, as TOML if its name says so and otherwise as JSON.
    pub(super) fn document(&mut self, name: &str, about: &'static str, mut value: Value) {
        self.scrubber.json(&mut value);
        let is_toml = std::path::Path::new(name).extension().is_some_and(|it| it == "toml");
        let toml = is_toml.then(|| toml::to_string(&value).ok()).flatten();
        let mut text = toml.unwrap_or_else(|| format!("{value:#}\n"));
        let cut = (text.len() > FILE_BYTES_MAX).then(|| "only the first 2 MiB".to_owned());
        text.truncate(text.floor_char_boundary(FILE_BYTES_MAX));
        self.push(name, about, text, cut);
    }

    /// Adds up to `limit` rows as JSON lines. The first rows matter most.
    pub(super) fn rows(&mut self, name: &str, about: &'static str, rows: Vec<Value>, limit: usize) {
        let (mut text, mut kept, all) = (String::new(), 0, rows.len());
        for mut row in rows.into_iter().take(limit) {
            self.scrubber.json(&mut row);
            let line = format!("{row}\n");
            if text.len() + line.len() > FILE_BYTES_MAX {
                break;
            }
            text.push_str(&line);
            kept += 1;
        }
        self.push(name, about, text, (kept < all).then(|| format!("only the first {kept} rows")));
    }

    fn push(&mut self, name: &str, about: &'static str, text: String, cut: Option<String>) {
        self.files.push(Entry { name: name.to_owned(), about, bytes: text.len(), cut, text });
    }

    pub(super) fn leave_out(&mut self, what: &str, why: &str) {
        if self.left_out.len() < OMISSIONS_MAX {
            let why = self.scrubber.text(why);
            let why = reconciler_core::redact::excerpt(&why).into_owned();
            self.left_out.push(Omission { what: what.to_owned(), why });
        }
    }

    pub(super) fn manifest(&self) -> String {
        format!("{:#}\n", serde_json::json!(self))
    }

    /// The bundle as a compressed tar archive.
    pub(super) fn archive(&self) -> io::Result<Vec<u8>> {
        let mut tar = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::default()));
        let manifest = self.manifest();
        let files = self.files.iter().map(|file| (file.name.as_str(), &file.text));
        for (name, text) in [(MANIFEST, &manifest)].into_iter().chain(files) {
            let mut header = tar::Header::new_gnu();
            header.set_size(text.len() as u64);
            header.set_mode(0o600);
            header.set_uid(0);
            header.set_gid(0);
            header.set_mtime(jiff::Timestamp::now().as_second().unsigned_abs());
            tar.append_data(&mut header, format!("{ROOT}/{name}"), text.as_bytes())?;
        }
        tar.into_inner()?.finish()
    }
}
