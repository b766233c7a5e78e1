//! Decides which variables are credentials, and records which ones a file uses.

use std::collections::{BTreeMap, BTreeSet};

use executor_secret::{
    credential::{find, has_token, is_credential_variable},
    variables::{Variable, Variables},
};
use reconciler_core::{redact::MARK, tree::CollectTree as _};

/// How a file uses a variable. If it does so in several ways, the last of these counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Use {
    /// Only whether it is set matters.
    Tested,
    /// A reference to it is stored.
    Referenced,
    /// Its value is stored.
    Copied,
}

/// The variables for `${NAME}`.
#[derive(Clone)]
pub(super) struct Scope {
    pub(super) variables: Variables,
    /// The variables that the file puts where a credential belongs.
    pub(super) used_as_credentials: BTreeSet<String>,
    /// The variables that the run knows to be credentials.
    pub(super) secret_names: BTreeSet<String>,
    uses: BTreeMap<String, Use>,
}

impl Scope {
    pub(super) const fn new(variables: Variables) -> Self {
        Self {
            variables,
            used_as_credentials: BTreeSet::new(),
            secret_names: BTreeSet::new(),
            uses: BTreeMap::new(),
        }
    }

    /// True if the name or the value of `variable`, or of one that it is made from, suggests a
    /// credential.
    pub(super) fn is_credential(&self, name: &str, variable: &Variable) -> bool {
        let is_part = |name: &String| self.variables.get(name).is_some_and(|it| suggests(name, it));
        let is_known =
            self.secret_names.contains(name) || !self.secret_names.is_disjoint(&variable.uses);
        !variable.is_empty()
            && (is_known || suggests(name, variable) || variable.uses.iter().any(is_part))
    }

    /// Records a use of the variables of the environment among `names`.
    pub(super) fn record<'a>(&mut self, names: impl IntoIterator<Item = &'a str>, how: Use) {
        for name in names.into_iter().filter(|name| self.variables.in_environment(name).is_some()) {
            let known = self.uses.entry(name.to_owned()).or_insert(how);
            *known = how.max(*known);
        }
    }

    /// The variables of the environment that were used, with a marker in place of each credential.
    pub(super) fn used(&self) -> BTreeMap<String, String> {
        let entry = |(name, how): (&String, &Use)| {
            let variable = self.variables.in_environment(name)?;
            let is_hidden = match how {
                Use::Tested => self.is_credential(name, variable),
                Use::Referenced => !variable.is_empty(),
                Use::Copied => false,
            };
            let value = if is_hidden { MARK } else { variable.value.as_deref().ok()? };
            Some((name.clone(), value.to_owned()))
        };
        self.uses.iter().filter_map(entry).collect_tree()
    }
}

fn suggests(name: &str, variable: &Variable) -> bool {
    variable.value.as_deref().is_ok_and(|value| {
        value == MARK
            || is_credential_variable(name, value)
            || has_token(value)
            || !find(value, &mut ["", ""]).is_empty()
    })
}
