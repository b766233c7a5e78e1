//! Lists the paths and notable keywords that a Rust file uses, apart from comments and strings.

use proc_macro2::{Span, TokenStream, TokenTree};
use syn::{
    Attribute, Item, UseTree,
    visit::{self, Visit},
};

use super::files::File;

/// A path such as `tokio::spawn`, or one of the keywords `static` and `async`. Macros
/// appear as `name!`, method calls as `.name`, and attributes as `#[name]`.
pub(super) struct Use {
    pub(super) path: String,
    pub(super) line: usize,
    /// Whether it is in test code.
    pub(super) in_test: bool,
}

pub(super) fn of(file: &File) -> Vec<Use> {
    let mut collector = Collector { uses: Vec::new(), in_test: file.is_test() };
    file.syntax.iter().for_each(|syntax| collector.visit_file(syntax));
    collector.uses
}

struct Collector {
    uses: Vec<Use>,
    in_test: bool,
}

impl Collector {
    fn add(&mut self, path: impl Into<String>, span: Span) {
        self.uses.push(Use { path: path.into(), line: span.start().line, in_test: self.in_test });
    }

    fn add_tree(&mut self, prefix: &str, tree: &UseTree) {
        match tree {
            UseTree::Path(path) => self.add_tree(&format!("{prefix}{}::", path.ident), &path.tree),
            UseTree::Name(syn::UseName { ident })
            | UseTree::Rename(syn::UseRename { ident, .. }) => {
                self.add(format!("{prefix}{ident}"), ident.span());
            }
            UseTree::Glob(glob) => self.add(format!("{prefix}*"), glob.star_token.span),
            UseTree::Group(group) => {
                group.items.iter().for_each(|item| self.add_tree(prefix, item));
            }
        }
    }

    /// The arguments of a macro or attribute have no fixed grammar, so paths are read from tokens.
    fn add_tokens(&mut self, tokens: TokenStream) {
        let mut before = String::new();
        for token in tokens {
            match token {
                TokenTree::Ident(ident) if before != "'" => {
                    let prefix = if before.ends_with("::") { &before } else { "" };
                    before = format!("{prefix}{ident}");
                    self.add(&before, ident.span());
                }
                TokenTree::Punct(punct) if punct.as_char() == ':' => before.push(':'),
                TokenTree::Punct(punct) if punct.as_char() == '\'' => "'".clone_into(&mut before),
                TokenTree::Group(group) => {
                    before.clear();
                    self.add_tokens(group.stream());
                }
                TokenTree::Ident(_) | TokenTree::Punct(_) | TokenTree::Literal(_) => before.clear(),
            }
        }
    }
}

impl Visit<'_> for Collector {
    fn visit_item(&mut self, item: &Item) {
        // An item's attributes are visited first, and `cfg(test)` then sets the flag.
        let outer = self.in_test;
        visit::visit_item(self, item);
        self.in_test = outer;
    }

    fn visit_impl_item(&mut self, item: &syn::ImplItem) {
        let outer = self.in_test;
        visit::visit_impl_item(self, item);
        self.in_test = outer;
    }

    fn visit_attribute(&mut self, attribute: &Attribute) {
        match &attribute.meta {
            syn::Meta::List(list) => {
                self.in_test |= list.path.is_ident("cfg") && list.tokens.to_string() == "test";
                self.add_tokens(list.tokens.clone());
            }
            syn::Meta::Path(_) | syn::Meta::NameValue(_) => {}
        }
        if let Some(name) = attribute.path().get_ident() {
            self.add(format!("#[{name}]"), name.span());
        }
    }

    fn visit_use_tree(&mut self, tree: &UseTree) {
        self.add_tree("", tree);
    }

    fn visit_expr_method_call(&mut self, call: &syn::ExprMethodCall) {
        self.add(format!(".{}", call.method), call.method.span());
        visit::visit_expr_method_call(self, call);
    }

    fn visit_path(&mut self, path: &syn::Path) {
        let names: Vec<String> = path.segments.iter().map(|part| part.ident.to_string()).collect();
        if let Some(first) = path.segments.first() {
            self.add(names.join("::"), first.ident.span());
        }
        visit::visit_path(self, path);
    }

    fn visit_macro(&mut self, call: &syn::Macro) {
        if let Some(last) = call.path.segments.last() {
            self.add(format!("{}!", last.ident), last.ident.span());
        }
        self.add_tokens(call.tokens.clone());
    }

    fn visit_item_extern_crate(&mut self, item: &syn::ItemExternCrate) {
        visit::visit_item_extern_crate(self, item);
        self.add(item.ident.to_string(), item.ident.span());
    }

    fn visit_item_static(&mut self, item: &syn::ItemStatic) {
        visit::visit_item_static(self, item);
        self.add("static", item.static_token.span);
    }

    fn visit_signature(&mut self, signature: &syn::Signature) {
        if let Some(keyword) = &signature.asyncness {
            self.add("async", keyword.span);
        }
        visit::visit_signature(self, signature);
    }

    fn visit_expr_async(&mut self, block: &syn::ExprAsync) {
        self.add("async", block.async_token.span);
        visit::visit_expr_async(self, block);
    }
}
