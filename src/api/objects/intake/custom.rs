//! The validation of a custom object against its definition (apiextensions-apiserver
//! `registry/customresource`).

use clustersim_fields::custom;
use serde_json::Value;

use super::Check;
use crate::kinds::data::definition::{kind_name, open_api};
use crate::print::look::Look;
use crate::validation::{Violations, path_segment};

/// `version` is an element of the definition's `spec.versions`. A write of the subresource `status`
/// is checked against that part of the schema only.
pub(super) fn check(check: &mut Check, version: &Value, is_of_status: bool) {
    let (schema, new, old) = (open_api(version), check.value, check.old);
    let write = check.write;
    if !is_of_status {
        check.found.extend(custom::validate(schema, "", new, old, write.release));
        custom::for_each_embedded(schema, "", &mut new.clone(), &mut |path, value| {
            embedded(&mut Check { write, value, old, path, found: check.found, warnings: check.warnings });
        });
    } else if let Some(status) = new.get("status") {
        let found = custom::validate(
            &schema["properties"]["status"],
            "",
            status,
            old.and_then(|old| old.get("status")),
            write.release,
        );
        check.found.extend(found.into_iter().map(|violation| violation.below("status")));
    }
    let scale = version.at("subresources.scale");
    for path in ["specReplicasPath", "statusReplicasPath"].iter().filter_map(|field| scale[field].as_str()) {
        let value = new.at(path);
        let why = match value.as_i64() {
            None if value.is_null() => continue,
            None => {
                let (shown, kind) =
                    value.as_str().map_or((value.to_string(), "float64"), |it| (it.to_owned(), "string"));
                format!("{path} accessor error: {shown} is of the type {kind}, expected int64")
            }
            Some(..0) => "should be a non-negative integer".to_owned(),
            Some(count) if count > i32::MAX.into() => format!("should be less than or equal to {}", i32::MAX),
            Some(_) => continue,
        };
        check.found.invalid(path, value.as_i64().unwrap_or(0), &why);
    }
}

fn embedded(resource: &mut Check) {
    for field in ["apiVersion", "kind"] {
        resource.require_if(!resource.has(field), field, "");
        resource.refuse_if(resource[field] == "", field, "must not be empty");
    }
    resource.format("apiVersion", |name| {
        (name.matches('/').count() > 1).then(|| format!("unexpected GroupVersion string: {name}"))
    });
    resource.format("kind", |name| kind_name(name).filter(|_| !name.is_empty()));
    resource.format("metadata.name", path_segment);
    resource.labels("metadata.labels");
}
