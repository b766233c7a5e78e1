//! Creates, finds and deletes the objects that stand for a resource.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use executor_plugin::ResourceCall;
use reconciler_model::{
    effect::{EffectFailure, FailureClass},
    id::{ResourceId, Uuid},
    observed::ProviderMetadata,
    resource::{ResourceAction, ResourceInspection, ResourceRecord},
};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::drift;
use crate::{
    api::{
        error::{ApiError, ambiguous, definite, invalid},
        objects::Object,
    },
    context::Cluster,
    names,
};

/// The longest wait for a deletion, which finalizers can delay.
const DELETE_WAIT: Duration = Duration::from_secs(45);
const POLL: Duration = Duration::from_millis(200);

/// The objects of one kind that belong to one resource.
pub(super) struct Owned<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) kind: &'static str,
    pub(super) run: Uuid,
    pub(super) id: &'a ResourceId,
}

/// The name of a resource's object: the one that it has, or is given in the file, or a default.
pub(super) fn object_name(call: &ResourceCall, given: Option<&str>, is_external: bool) -> String {
    let (run, name) = (&call.run_name, &call.record.id.name);
    let default =
        || if is_external { name.to_string() } else { names::label(&format!("{run}-{name}")) };
    let legal = |name: &str| if is_external { name.to_owned() } else { names::service(name) };
    given.or(call.record.handle.get("name")).map_or_else(default, legal)
}

pub(super) fn is_being_removed(call: &ResourceCall) -> bool {
    call.record.pending.as_ref().is_some_and(|step| step.action != ResourceAction::Ensure)
}

pub(super) fn inspection(exists: Result<bool, ApiError>) -> ResourceInspection {
    match exists {
        Ok(true) => ResourceInspection::Present,
        Ok(false) => ResourceInspection::Absent,
        Err(error) => ResourceInspection::Unknown(error.to_string().into()),
    }
}

pub(super) fn handle(name: &str, location: String) -> ProviderMetadata {
    let entries =
        [("name".to_owned(), name.to_owned()), (ResourceRecord::LOCATION.to_owned(), location)];
    ProviderMetadata::new(BTreeMap::from(entries))
}

impl<'a> Owned<'a> {
    pub(super) const fn new(
        cluster: &'a Cluster,
        kind: &'static str,
        call: &'a ResourceCall,
    ) -> Self {
        Self { cluster, kind, run: call.run, id: &call.record.id }
    }

    fn label(&self) -> String {
        names::label(&format!("{}-{}", self.id.kind.as_str(), self.id.name))
    }

    pub(super) fn is_ours(&self, object: &Object) -> bool {
        let labels = &object.metadata.labels;
        labels.run == self.run.to_string() && labels.resource == self.label()
    }

    /// Creates the object `name`, or returns it if it exists. Refuses a foreign one.
    pub(super) async fn ensure(&self, name: &str, spec: &Value) -> Result<Object, EffectFailure> {
        self.ensure_annotated(name, &Value::Null, spec).await
    }

    pub(super) async fn ensure_annotated(
        &self,
        name: &str,
        annotations: &Value,
        spec: &Value,
    ) -> Result<Object, EffectFailure> {
        let mut labels = self.cluster.labels(self.run);
        labels[names::RESOURCE] = self.label().into();
        let metadata = json!({"name": name, "labels": labels, "annotations": annotations});
        let wanted = json!({"metadata": metadata, "spec": spec});
        // A create is validated before its name is checked, and a Service's own address counts as taken.
        let object = match self.cluster.api.get(self.kind, name).await? {
            Some(object) => object,
            None => self.cluster.api.create_or_get(self.kind, &wanted).await?,
        };
        let (kind, id) = (self.kind, self.id);
        if !self.is_ours(&object) {
            return Err(invalid(format!(
                "{kind}/{name} exists and does not belong to this run; rename {id} or the run, or \
                 use another namespace"
            )));
        }
        if object.metadata.deletion_timestamp.is_some() {
            return Err(definite(
                FailureClass::Unavailable,
                &format!("{kind}/{name} is being deleted"),
            ));
        }
        Ok(object)
    }

    /// Checks that an object that someone else manages exists.
    pub(super) async fn require(&self, name: &str) -> Result<(), EffectFailure> {
        let (kind, namespace) = (self.kind, &self.cluster.api.target.namespace);
        let missing = format!(
            "{kind}/{name} is not in namespace {namespace}; create it, or remove `external`"
        );
        if self.exists(name, true).await? { Ok(()) } else { Err(invalid(missing)) }
    }

    pub(super) async fn exists(&self, name: &str, is_external: bool) -> Result<bool, ApiError> {
        let found: Option<Object> = self.cluster.api.get(self.kind, name).await?;
        Ok(found.is_some_and(|object| is_external || self.is_ours(&object)))
    }

    /// True if the object `name` exists and has the fields of `wanted`. While the resource of `call` is
    /// being removed, it only has to exist.
    pub(super) async fn is_intact(
        &self,
        call: &ResourceCall,
        name: &str,
        wanted: &Value,
    ) -> Result<bool, ApiError> {
        let Some(found) = self.cluster.api.get::<Value>(self.kind, name).await? else {
            return Ok(false);
        };
        if !self.is_ours(&Object::deserialize(&found).unwrap_or_default()) {
            return Ok(false);
        }

        let is_wanted = self
            .cluster
            .shape()
            .is_some_and(|shape| !shape.origin().down && shape.resources().contains_key(self.id));
        if !is_wanted || is_being_removed(call) || drift::is_intact(wanted, &found) {
            return Ok(true);
        }
        tracing::warn!(kind = self.kind, name, "an object was edited, and is restored");
        Ok(false)
    }

    pub(super) async fn list(&self) -> Result<Vec<Object>, ApiError> {
        self.list_as().await
    }

    pub(super) async fn list_as<T: serde::de::DeserializeOwned>(&self) -> Result<Vec<T>, ApiError> {
        let selector =
            format!("{},{}={}", self.cluster.selector(self.run), names::RESOURCE, self.label());
        Ok(self.cluster.api.list(self.kind, &selector).await?.0)
    }

    /// Deletes the objects of the resource, or `only` one, and waits until they are gone.
    pub(super) async fn remove(&self, only: Option<&str>) -> Result<(), EffectFailure> {
        let begun = Instant::now();
        loop {
            let mut left = self.list().await?;
            left.retain(|it| only.is_none_or(|name| it.metadata.name == name));
            let Some(first) = left.first() else { return Ok(()) };
            if begun.elapsed() > DELETE_WAIT {
                let (kind, name) = (self.kind, &first.metadata.name);
                return Err(ambiguous(&format!(
                    "{kind}/{name} is still being deleted; a pod may be using it"
                )));
            }
            for object in left.iter().filter(|it| it.metadata.deletion_timestamp.is_none()) {
                self.cluster.api.delete(self.kind, &object.metadata, None).await?;
            }
            tokio::time::sleep(POLL).await;
        }
    }
}
