//! The rights that a driver needs, and the account that has them.

use futures_util::future::try_join_all;
use serde::{Deserialize as _, de::IgnoredAny};
use serde_json::{Value, json};

use crate::{
    api::{client::Api, error::ApiError, objects::Object},
    names,
};

/// The account of `examples/kubernetes/rbac.yaml`.
const SHIPPED: &str = "levelhead";

#[derive(Clone, Copy)]
pub(crate) struct Rule {
    group: &'static str,
    pub(super) resource: &'static str,
    verbs: &'static str,
}

const fn rule(group: &'static str, resource: &'static str, verbs: &'static str) -> Rule {
    Rule { group, resource, verbs }
}

const MANAGE: &str = "create get list patch delete";

pub(crate) const SETS: Rule = rule("apps", "statefulsets", MANAGE);

pub(super) static RULES: [Rule; 15] = [
    rule("", "namespaces", "get"),
    rule("", "configmaps", MANAGE),
    rule("", "pods", "create get list watch patch delete"),
    rule("", "pods/log", "get"),
    rule("", "services", MANAGE),
    SETS,
    rule("discovery.k8s.io", "endpointslices", "list"),
    rule("", "secrets", "create delete"),
    rule("networking.k8s.io", "ingresses", MANAGE),
    rule("", "persistentvolumeclaims", MANAGE),
    rule("policy", "poddisruptionbudgets", MANAGE),
    rule("", "pods/ephemeralcontainers", "patch"),
    rule("", "pods/exec", "create get"),
    rule("", "pods/portforward", "create get"),
    rule("metrics.k8s.io", "pods", "list"),
];

impl Rule {
    /// The verbs that the credentials lack.
    pub(crate) async fn lacking(&self, api: &Api) -> Result<Vec<&'static str>, ApiError> {
        let verbs: Vec<_> = self.verbs.split(' ').collect();
        let mut reviews = Vec::new();
        for verb in &verbs {
            reviews.push(api.may(self.group, self.resource, verb));
        }
        let allowed = try_join_all(reviews).await?;
        Ok(verbs
            .into_iter()
            .zip(allowed)
            .filter(|(_, is_allowed)| !is_allowed)
            .map(|(verb, _)| verb)
            .collect())
    }

    /// The commands with which an administrator grants this rule to `user`.
    pub(super) fn grant(&self, namespace: &str, user: &str) -> String {
        let Self { group, resource, verbs } = self;
        let (role, verbs) = (format!("levelhead-{resource}"), verbs.replace(' ', ","));
        let resource = format!("{resource}.{group}");
        format!(
            "kubectl -n {namespace} create role {role} --verb={verbs} --resource={}; \
             kubectl -n {namespace} create rolebinding {role}-{:.6} --role={role} --user={}",
            resource.trim_end_matches('.'),
            names::digest(user),
            shell_words::quote(user),
        )
    }
}

/// The driver's service account. Without the shipped one, it creates one with `metadata`, and with those of
/// the rights that the caller has.
pub(super) async fn account(api: &Api, metadata: &Value) -> Result<Value, ApiError> {
    match api.get::<IgnoredAny>("serviceaccounts", SHIPPED).await {
        Ok(None) => {}
        Err(error) if !error.has_code(403) => return Err(error),
        Ok(Some(_)) | Err(_) => return Ok(SHIPPED.into()),
    }
    let mut rules = Vec::new();
    for rule in &RULES {
        if rule.lacking(api).await?.is_empty() {
            rules.push(json!({"apiGroups": [rule.group], "resources": [rule.resource], "verbs": rule.verbs.split(' ').collect::<Value>()}));
        }
    }
    let name = &metadata["name"];
    let binding = json!({
        "metadata": metadata,
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": name},
        "subjects": [{"kind": "ServiceAccount", "name": name}],
    });

    // An earlier release has made the Role with fewer rules.
    let mut role: Value =
        api.create_or_get("roles", &json!({"metadata": metadata, "rules": rules})).await?;
    let mut all = role["rules"].as_array().cloned().unwrap_or_default();
    rules.retain(|rule| !all.contains(rule));
    if !rules.is_empty() {
        all.extend(rules);
        let role = Object::deserialize(role.take()).unwrap_or_default();
        api.patch("roles", "", &role.metadata, json!({"rules": all})).await?;
    }
    api.create_or_get::<IgnoredAny>("rolebindings", &binding).await?;
    api.create_or_get::<IgnoredAny>("serviceaccounts", &json!({"metadata": metadata})).await?;
    Ok(name.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shipped_role_has_every_rule() {
        let role = include_str!("../../../../examples/kubernetes/rbac.yaml");
        for Rule { group, resource, verbs } in &RULES {
            let verbs = format!("verbs: [{}]", verbs.replace(' ', ", "));
            assert!(
                role.lines().any(|line| [group, resource, verbs.as_str()]
                    .iter()
                    .all(|part| line.contains(part))),
                "{resource}"
            );
        }
    }
}
