//! Reads and writes the subresource `scale` of an autoscaler's target: a workload or a custom
//! object.

use std::sync::Arc;

use clustersim_base::Name;
use clustersim_objects::{HorizontalPodAutoscaler, Key, LabelSelector, Object, Pod, Stored};
use clustersim_protocol::client::Cache;
use clustersim_protocol::wire::api::{Part, Verb};
use clustersim_protocol::wire::submission::{Change, FieldValidation, Submission};
use clustersim_protocol::wire::user::UserInfo;
use serde_json::json;

use super::decision::ScaleSize;
use crate::custom_scale::CustomKind;

pub(super) struct Target<'c> {
    pub key: Key,
    api_version: Name,
    custom: Option<CustomKind<'c>>,
}

impl<'c> Target<'c> {
    /// `None` if the cluster has no such kind.
    pub fn of(autoscaler: &HorizontalPodAutoscaler, cache: &'c Cache) -> Option<Target<'c>> {
        let reference = &autoscaler.spec.scale_target_ref;
        let api_version = reference.api_version.clone();
        if let Some(key) = autoscaler.target() {
            return Some(Target { key, api_version, custom: None });
        }
        let custom = CustomKind::find(cache, &api_version, &reference.kind)?;
        Some(Target { key: custom.key(&autoscaler.meta.namespace, &reference.name), api_version, custom: Some(custom) })
    }

    pub fn size(&self, live: &Object) -> Result<ScaleSize, String> {
        if let Some(custom) = self.custom {
            return custom.scale(live).map(|scale| ScaleSize { desired: scale.desired, observed: scale.observed });
        }
        let desired = live.workload().map_or(0, |workload| workload.replicas);
        Ok(ScaleSize { desired, observed: live.observed_replicas().unwrap_or(0) })
    }

    /// The pods that its selector matches, including those of an update.
    pub fn pods<'p>(&self, cache: &'p Cache) -> Vec<&'p Pod> {
        let of_custom = self.custom_selector(cache);
        let of_workload = cache.get(&self.key).and_then(|stored| stored.object.workload()?.selector);
        let Some(selector) = of_workload.or(of_custom.as_ref()) else { return Vec::new() };
        let pods = cache.pods_selected(self.key.namespace(), selector.required(), |labels| selector.matches(labels));
        pods.into_iter().filter_map(|(_, stored)| stored.object.as_pod()).collect()
    }

    fn custom_selector(&self, cache: &Cache) -> Option<LabelSelector> {
        self.custom?.scale(&cache.get(&self.key)?.object).ok()?.selector
    }

    /// The reason and the message, if no metric can be read.
    pub fn lacks_selector(&self, cache: &Cache) -> Option<(&'static str, String)> {
        let lacks_it = self.custom.is_some() && self.custom_selector(cache).is_none();
        lacks_it.then(|| ("InvalidSelector", "the HPA target's scale is missing a selector".to_owned()))
    }

    /// The request that sets the number of pods, if the object has not changed since it was read.
    pub fn resized(&self, live: &Stored, replicas: u64) -> Verb {
        if self.custom.is_none() {
            let mut object = Object::clone(&live.object);
            object.scale(replicas);
            return Verb::Update { object: Arc::new(object), part: Part::Scale, revision: Some(live.revision) };
        }
        let metadata = json!({ "name": self.key.name(), "resourceVersion": live.revision.to_string() });
        let scale = json!({ "apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": metadata, "spec": { "replicas": replicas } });
        Verb::Submit(Box::new(Submission {
            key: self.key.clone(),
            api_version: self.api_version.clone(),
            part: Part::Scale,
            change: Change::Replace(scale),
            manager: "kube-controller-manager".into(),
            is_dry_run: false,
            validation: FieldValidation::Ignore,
            user: UserInfo::of_account("kube-system", "horizontal-pod-autoscaler"),
        }))
    }
}
