//! Finds the images that a Dockerfile is built from.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use driver_sections::Build;
use driver_syntax::parse::source;
use executor_secret::variables::{Piece, expand};

/// No image has a longer name. This also stops an `ARG` that doubles on every line.
const NAME_LEN_MAX: usize = 1_024;

/// The images in `FROM`, `COPY --from` and `RUN --mount=from=`.
#[derive(Debug, Default)]
pub struct BaseImages(BTreeSet<String>);

impl BaseImages {
    /// Reads the Dockerfile of `build`, whose context is relative to `dir`. One that cannot be read
    /// has none, since `docker build` reports it.
    pub fn of(build: &Build, dir: &Path) -> Self {
        let name = build.dockerfile.as_deref().unwrap_or("Dockerfile");
        let file = source::read(&dir.join(&build.context).join(name));
        file.map(|file| Self::in_text(&file.text, build)).unwrap_or_default()
    }

    /// Reads the stages up to the `target` of `build`, with its `args`.
    pub fn in_text(dockerfile: &str, build: &Build) -> Self {
        let mut images = BTreeSet::new();
        let mut stages = BTreeSet::new();
        let mut args = BTreeMap::new();
        let mut is_in_stage = false;
        let target = build.target.as_deref().map(str::to_lowercase);
        for line in instructions(dockerfile).lines() {
            let mut words = line.split_whitespace();
            let mut add = |word: &str| {
                let name =
                    filled(word, &args).filter(|name| !stages.contains(&name.to_lowercase()));
                images.extend(name.map(|name| short(&name).to_owned()));
            };
            match words.next().unwrap_or_default().to_ascii_uppercase().as_str() {
                "ARG" if !is_in_stage => {
                    for word in words {
                        let (name, default) = word.split_once('=').unwrap_or((word, ""));
                        let value =
                            build.args.get(name).cloned().or_else(|| filled(default, &args));
                        args.insert(name.to_owned(), value.unwrap_or_default());
                    }
                }
                "FROM" if target.as_ref().is_some_and(|target| stages.contains(target)) => break,
                "FROM" => {
                    is_in_stage = true;
                    add(words.find(|word| !word.starts_with("--")).unwrap_or_default());
                    stages.extend(words.nth(1).map(str::to_lowercase));
                }
                "COPY" | "RUN" => {
                    let flags = words.map_while(|word| word.strip_prefix("--"));
                    let options =
                        flags.flat_map(|flag| flag.trim_start_matches("mount=").split(','));
                    options.filter_map(|option| option.strip_prefix("from=")).for_each(add);
                }
                _ => {}
            }
        }
        Self(images)
    }

    pub fn contains(&self, image: &str) -> bool {
        self.0.contains(short(image))
    }
}

/// The text without comments, and with one line for each instruction.
pub fn instructions(dockerfile: &str) -> String {
    let lines = dockerfile.trim_start_matches('\u{feff}').lines().map(str::trim_end);
    let lines = lines.filter(|line| !line.is_empty() && !line.trim_start().starts_with('#'));
    lines.collect::<Vec<_>>().join("\n").replace("\\\n", "")
}

/// `word` without quotes, and with the values of `$NAME` and `${NAME}`.
fn filled(word: &str, args: &BTreeMap<String, String>) -> Option<String> {
    let word = word.replace(['"', '\''], "");
    let mut parts = word.split('$');
    let mut braced = parts.next()?.to_owned();
    for part in parts {
        let end = part.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        match part.split_at(end.unwrap_or(part.len())) {
            ("", rest) => braced.extend(["$", rest]),
            (name, rest) => braced.extend(["${", name, "}", rest]),
        }
    }
    let value = |name: &str| args.get(name).map_or("", String::as_str);
    let mut text = String::new();
    for piece in expand(&braced, &mut |name| Some(value(name).is_empty())).ok()? {
        text.push_str(match piece {
            Piece::Text(text) => text,
            Piece::Variable(name) => value(name),
        });
        if text.len() > NAME_LEN_MAX {
            return None;
        }
    }
    Some(text)
}

/// The name without the parts that Docker adds by default.
fn short(image: &str) -> &str {
    image
        .trim_start_matches("docker.io/")
        .trim_start_matches("library/")
        .trim_end_matches(":latest")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_way_to_use_an_image_is_found() {
        let dockerfile = "ARG NAME=\"a\" TAG=1\r\n# FROM comment\nARG BASE=$NAME:${TAG}\n\
            from --platform=$P \\\n  ${BASE} AS first\nFROM docker.io/library/b:latest\n\
            COPY --link --from=c /x /x\nRUN --mount=type=bind,from=d,target=/d mail --from=me\n\
            FROM ${UNSET:-e}\nFROM first AS wanted\nFROM later\n";
        let args = [("TAG".to_owned(), "2".to_owned())].into();
        let build = Build { args, target: Some("wanted".to_owned()), ..Build::default() };
        let found = BaseImages::in_text(dockerfile, &build);
        assert!(found.contains("c:latest"));
        assert_eq!(Vec::from_iter(found.0), ["a:2", "b", "c", "d", "e"]);
    }
}
