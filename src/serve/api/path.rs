//! What the path and the method of a request mean (upstream `endpoints/request/requestinfo.go`).

use clustersim_apiserver::catalog::Resource;
use clustersim_objects::Key;

use crate::http::{Failure, Request};

/// No valid name is nearly as long, and a [`Key`] has offsets of 16 bits.
const MAX_SEGMENT: usize = 4096;

/// The part of a path after the group and the version.
#[derive(Debug, PartialEq)]
pub struct Target<'a> {
    /// Whether the path begins with `watch/`, the old form of `?watch=true`.
    pub is_watch: bool,
    pub namespace: Option<&'a str>,
    pub plural: &'a str,
    pub name: Option<&'a str>,
    pub subresource: Option<&'a str>,
}

impl<'a> Target<'a> {
    pub fn parse(segments: &[&'a str]) -> Option<Target<'a>> {
        let (is_watch, rest) = match segments {
            ["watch", rest @ ..] => (true, rest),
            rest => (false, rest),
        };
        let (namespace, rest) = match rest {
            ["namespaces", _, "status" | "finalize"] => (None, rest),
            // An empty namespace means all of them.
            ["namespaces", name, rest @ ..] if !rest.is_empty() => (Some(*name).filter(|it| !it.is_empty()), rest),
            _ => (None, rest),
        };
        let (plural, name, subresource) = match *rest {
            [plural] => (plural, None, None),
            [plural, name] => (plural, Some(name), None),
            [plural, name, part] | [plural, name, part @ "proxy", ..] if !is_watch => (plural, Some(name), Some(part)),
            _ => return None,
        };
        Some(Target { is_watch, namespace, plural, name, subresource })
    }

    /// Refuses a path that has a namespace too many or too few for its resource.
    pub fn check(&self, resource: &Resource) -> Result<(), Failure> {
        let fits = if resource.namespaced {
            self.namespace.is_some() || self.name.is_none()
        } else {
            self.namespace.is_none()
        };
        if fits { Ok(()) } else { Err(Failure::no_route()) }
    }

    pub fn check_name(&self) -> Result<(), Failure> {
        // A list of a namespace that cannot exist is merely empty.
        check_segment("Namespace", self.namespace.filter(|it| self.name.is_some() || it.len() > MAX_SEGMENT))?;
        check_segment("Name", self.name)
    }

    /// The verb as discovery names it. `None` if the method doesn't apply to such a path.
    pub fn verb(&self, request: &Request, is_namespaced: bool) -> Option<&'static str> {
        let spans_namespaces = is_namespaced && self.namespace.is_none();
        Some(match (request.method.as_str(), self.name) {
            ("GET", _) if self.is_watch => "watch",
            ("GET", None) if request.query.flag("watch") => "watch",
            ("GET", None) => "list",
            ("GET", Some(_)) => "get",
            _ if self.is_watch || spans_namespaces => return None,
            ("POST", name) if name.is_none() || self.subresource.is_some() => "create",
            ("PUT", Some(_)) => "update",
            ("PATCH", Some(_)) => "patch",
            ("DELETE", Some(_)) => "delete",
            ("DELETE", None) => "deletecollection",
            _ => return None,
        })
    }

    /// The name of the key is empty for a collection.
    pub fn key(&self, resource: &Resource) -> Key {
        Key::new(resource.kind, self.namespace.unwrap_or_default(), self.name.unwrap_or_default())
    }
}

/// Refuses a name that cannot be a part of a key.
pub fn check_segment(parameter: &str, name: Option<&str>) -> Result<(), Failure> {
    let why = match name {
        Some("") => return Err(Failure::bad_request(format!("{parameter} parameter required."))),
        Some(name) if name.len() > MAX_SEGMENT => {
            return Err(Failure::bad_request(format!("{parameter} parameter invalid: more than {MAX_SEGMENT} bytes")));
        }
        Some(dots @ ("." | "..")) => format!("may not be '{dots}'"),
        Some(name) if name.contains('/') => "may not contain '/'".to_owned(),
        Some(name) if name.contains('%') => "may not contain '%'".to_owned(),
        _ => return Ok(()),
    };
    Err(Failure::bad_request(format!("{parameter} parameter invalid: {:?}: {why}", name.unwrap_or_default())))
}
