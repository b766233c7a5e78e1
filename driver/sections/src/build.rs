//! `shape.build`: how `docker build` makes the image of a group.
//!
//! The settings stay with the command that builds. Only the name of the image reaches the shape.

use std::collections::BTreeMap;

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::reader::Section,
};
use reconciler_core::{desired::SecretRef, id::GroupId, release::UNBUILT, tree::CollectTree as _};

use super::{
    boot::{command_at, owned},
    parsed_group::ParsedGroup,
    provider::Providers,
};

/// The kinds of provider that get an image without a registry.
const WITHOUT_REGISTRY: [&str; 2] = ["docker", "ssh"];

/// The value of `shape.build`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Build {
    /// A folder, relative to the config file.
    pub context: String,
    /// Relative to the context.
    pub dockerfile: Option<String>,
    pub target: Option<String>,
    pub args: BTreeMap<String, String>,
    /// By the id that `RUN --mount=type=secret` uses.
    pub secrets: BTreeMap<String, SecretRef>,
    /// The repository to push to.
    pub push: Option<String>,
    /// The name by which the Dockerfiles of other groups use the image.
    pub tag: Option<String>,
    /// The builder to run in place of `docker build`, or empty.
    pub command: Vec<String>,
}

impl Build {
    /// Stands for the name that `command` must give its image.
    pub const IMAGE: &str = "{image}";
}

/// Reads the builds of all groups, and marks their specs.
pub fn read(
    groups: &mut [ParsedGroup<'_>],
    providers: &Providers,
    out: &mut Report,
) -> BTreeMap<GroupId, Build> {
    let mut all = BTreeMap::new();
    for parsed in groups {
        let shape = parsed.table(&["shape"]);
        let Some(value) = shape.raw("build") else { continue };
        if let Some(image) = shape.raw("image") {
            let hint = "remove `image`; to push the result, set `build.push = \"REGISTRY/NAME\"`";
            out.push(Diagnostic::new(image.span(), "a group has `image` or `build`").hint(hint));
        }
        let build = match value.get_ref().as_str() {
            Some(context) => Build { context: context.to_owned(), ..Build::default() },
            None => table(&shape.sub("build", &keys::BUILD, out), out),
        };
        if build.context.is_empty() || build.context.contains("://") {
            let hint = "name a folder on this machine, such as `build = \".\"`";
            out.push(Diagnostic::new(value.span(), "invalid build context").hint(hint));
        }
        let needs_registry = |name: &&_| {
            let kind = providers.valid.get(*name).map(|decl| decl.kind.as_str());
            providers.capabilities(name).is_some_and(|can| can.images)
                && kind.is_some_and(|kind| !WITHOUT_REGISTRY.contains(&kind))
        };
        let far = parsed.rules.providers.iter().find(needs_registry);
        if let Some(name) = far.filter(|_| build.push.is_none()) {
            let message = format!("provider `{name}` gets its images from a registry");
            let hint = "write `build = { context = \".\", push = \"REGISTRY/NAME\" }`";
            out.push(Diagnostic::new(value.span(), message).hint(hint));
        }
        parsed.edit_spec(|spec| spec.with_built_image(UNBUILT));
        all.insert(parsed.group.group.clone(), build);
    }
    all
}

fn table(build: &Section<'_>, out: &mut Report) -> Build {
    let mut text = |key| build.text(key, out).map(|text| text.value.to_owned());
    let (context, dockerfile, target) = (text("context"), text("dockerfile"), text("target"));
    let args = build.text_map("args", out).into_iter();
    let args =
        args.map(|(name, value)| (name.value.to_owned(), value.value.to_owned())).collect_tree();
    let mut secrets = BTreeMap::new();
    for (id, value) in build.text_map("secrets", out) {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
        match value.value.parse::<SecretRef>() {
            _ if id.value.is_empty() || !id.value.chars().all(is_plain) => {
                let hint = "use letters, digits, `.`, `_` and `-`";
                out.push(Diagnostic::new(id.span, "invalid id of a build secret").hint(hint));
            }
            Ok(reference) => drop(secrets.insert(id.value.to_owned(), reference)),
            Err(error) => {
                let hint = "for example, secrets = { token = \"env:TOKEN\" }";
                out.push(Diagnostic::new(value.span, error.to_string()).hint(hint));
            }
        }
    }
    let context = context.unwrap_or_else(|| ".".to_owned());
    Build {
        context,
        dockerfile,
        target,
        args,
        secrets,
        push: push(build, out),
        tag: tag(build, out),
        command: command(build, out),
    }
}

fn command(build: &Section<'_>, out: &mut Report) -> Vec<String> {
    let Some(value) = build.raw("command") else { return Vec::new() };
    let words = owned(&command_at("command", build, out));
    if !words.iter().any(|word| word.contains(Build::IMAGE)) {
        let hint = "for example, command = \"railpack build . --name {image}\"";
        out.push(
            Diagnostic::new(value.span(), "the builder must name its image `{image}`").hint(hint),
        );
    }
    for key in ["dockerfile", "target"] {
        if let Some(value) = build.raw(key) {
            let message = format!("`{key}` is for `docker build`, which `command` replaces");
            out.push(
                Diagnostic::new(value.span(), message).hint("give it to the builder in `command`"),
            );
        }
    }
    words
}

fn tag(build: &Section<'_>, out: &mut Report) -> Option<String> {
    let tag = build.text("tag", out)?;
    let is_legal = |c: char| c.is_ascii_alphanumeric() || "._-/:".contains(c);
    if !tag.value.starts_with(|c: char| c.is_ascii_alphanumeric())
        || !tag.value.chars().all(is_legal)
    {
        let hint = "write it as in the other Dockerfile's FROM, such as \"shop-base:latest\"";
        out.push(Diagnostic::new(tag.span, "`tag` is not the name of an image").hint(hint));
    }
    Some(tag.value.to_owned())
}

fn push(build: &Section<'_>, out: &mut Report) -> Option<String> {
    let push = build.text("push", out)?;
    let is_legal = |c: char| c.is_ascii_alphanumeric() || "._-/:".contains(c);
    let name = push.value.rsplit('/').next().unwrap_or_default();
    if name.is_empty()
        || name.contains(':')
        || push.value.starts_with('-')
        || !push.value.chars().all(is_legal)
    {
        let hint = "write \"REGISTRY/NAME\" without a tag; the tag is the image's id";
        out.push(Diagnostic::new(push.span, "`push` is not a repository").hint(hint));
    }
    Some(push.value.to_owned())
}
