//! The routes under `/openapi`.

use std::cell::RefCell;
use std::sync::Arc;

use clustersim_apiserver::catalog::{Backing, Catalog, Custom, Resource};
use clustersim_base::{Name, SortedMap};
use clustersim_fields::openapi::{self, Served, Subresource, v2};
use hyper::body::Bytes;

const JSON: &str = "application/json";
const V2_PROTOBUF: &str = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf";

/// Builds each document when a client first asks for it, and again after its definitions change.
#[derive(Default)]
pub struct Documents {
    by_api_version: RefCell<SortedMap<Name, Built>>,
    /// As JSON and as protobuf.
    v2: RefCell<Option<(Built, Bytes)>>,
}

struct Built {
    /// The versions of definitions that the document describes.
    sources: Vec<Arc<Custom>>,
    json: Bytes,
}

impl Built {
    fn describes(&self, sources: &[Arc<Custom>]) -> bool {
        self.sources.iter().map(Arc::as_ptr).eq(sources.iter().map(Arc::as_ptr))
    }
}

impl Documents {
    /// The Content-Type and the body. `path` has the segments after `openapi`.
    pub fn answer(&self, catalog: &Catalog, path: &[&str], accept: &str) -> Option<(&'static str, Bytes)> {
        let described = || catalog.resources().iter().filter(|resource| resource.backing != Backing::Metrics);
        let api_version = match path {
            ["v2"] => {
                let sources: Vec<Arc<Custom>> = described().filter_map(|resource| resource.custom.clone()).collect();
                let mut kept = self.v2.borrow_mut();
                kept.take_if(|(built, _)| !built.describes(&sources));
                let (Built { json, .. }, protobuf) = kept.get_or_insert_with(|| {
                    let custom = described().filter(|resource| resource.custom.is_some());
                    let document = v2::document(
                        catalog.release(),
                        &custom.map(|it| (&*it.api_version, served(it))).collect::<Vec<_>>(),
                    );
                    (Built { sources, json: document.to_string().into() }, v2::protobuf(&document).into())
                });
                let wants_protobuf = accept.contains("proto-openapi.spec.v2");
                return Some(if wants_protobuf { (V2_PROTOBUF, protobuf.clone()) } else { (JSON, json.clone()) });
            }
            ["v3"] => {
                let api_versions: Vec<&str> = described().map(|resource| &*resource.api_version).collect();
                return Some((JSON, openapi::index(&api_versions).to_string().into()));
            }
            ["v3", "api", version] => Name::new(version),
            ["v3", "apis", group, version] => Name::new(&format!("{group}/{version}")),
            _ => return None,
        };
        let resources: Vec<&Resource> = described().filter(|resource| resource.api_version == api_version).collect();
        if resources.is_empty() {
            return None;
        }
        let sources: Vec<Arc<Custom>> = resources.iter().filter_map(|resource| resource.custom.clone()).collect();
        let mut all = self.by_api_version.borrow_mut();
        if let Some(built) = all.get(&api_version).filter(|built| built.describes(&sources)) {
            return Some((JSON, built.json.clone()));
        }
        all.retain(|known, _| described().any(|resource| resource.api_version == *known));
        let served: Vec<Served<'_>> = resources.into_iter().map(served).collect();
        let json = Bytes::from(openapi::document(catalog.release(), &api_version, &served).to_string());
        all.insert(api_version, Built { sources, json: json.clone() });
        Some((JSON, json))
    }
}

fn served(resource: &Resource) -> Served<'_> {
    let subresources = resource.subresources.iter().map(|below| Subresource {
        name: below.name,
        api_version: below.api_version.unwrap_or(&resource.api_version),
        kind: below.kind_name.unwrap_or(&resource.kind_name),
        verbs: below.verbs,
    });
    Served {
        plural: &resource.plural,
        kind: &resource.kind_name,
        list_kind: &resource.list_kind,
        namespaced: resource.namespaced,
        verbs: resource.verbs,
        subresources: subresources.collect(),
        custom: resource.custom.as_deref().map(Custom::open_api),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn every_document_of_the_index_has_the_schemas_that_it_refers_to() {
        let (documents, catalog) = (Documents::default(), Catalog::default());
        let get = |path: &str| {
            let (_, body) = documents.answer(&catalog, &path.split('/').skip(2).collect::<Vec<_>>(), "").unwrap();
            (serde_json::from_slice::<Value>(&body).unwrap(), String::from_utf8(body.to_vec()).unwrap())
        };
        let (index, _) = get("/openapi/v3");
        assert!(index["paths"]["apis/policy/v1"].is_object());
        for entry in index["paths"].as_object().unwrap().values() {
            let (document, text) = get(entry["serverRelativeURL"].as_str().unwrap());
            assert!(text.contains("fieldValidation"), "{entry}");
            for name in text.split("#/components/schemas/").skip(1).filter_map(|rest| rest.split('"').next()) {
                assert!(document["components"]["schemas"][name].is_object(), "{entry} lacks {name}");
            }
        }
        assert!(documents.answer(&catalog, &["v3", "apis", "apps", "v2"], "").is_none());
    }
}
