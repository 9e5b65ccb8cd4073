//! Chooses the form of an answer by the header `Accept` (upstream `handlers/negotiation`).

use clustersim_manifest::kubectl_yaml;
use clustersim_protocol::wire::submission::Details;
use serde_json::Value;

use crate::http::{Content, Failure, Request, Response, respond};

/// How the client wants its answer.
#[derive(Clone, Copy, Debug)]
pub struct Form {
    pub shape: Shape,
    /// The version of `meta.k8s.io` for all shapes but [`Shape::Object`].
    pub version: &'static str,
    pub is_yaml: bool,
    pub is_pretty: bool,
}

/// The parameter `as` of a media type.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Shape {
    Object,
    Table,
    Metadata,
    MetadataList,
}

impl Form {
    /// Plain JSON. Like a real server, it is indented for curl, wget and browsers.
    pub fn json(request: &Request) -> Form {
        let is_pretty = match request.query.text("pretty") {
            "" => ["curl", "Wget", "Mozilla"].iter().any(|name| request.header("user-agent").starts_with(name)),
            text => matches!(text, "1" | "t" | "T" | "true" | "True" | "TRUE"),
        };
        Form { shape: Shape::Object, version: "v1", is_yaml: false, is_pretty }
    }

    /// The offer with the highest quality that the server can write. It writes no protobuf.
    pub fn of(request: &Request) -> Result<Form, Failure> {
        let (accept, json) = (request.header("accept"), Form::json(request));
        if accept.is_empty() || accept == "application/json" {
            return Ok(json);
        }
        let mut best: Option<((f64, bool), Form)> = None;
        for (rank, form) in accept.split(',').filter_map(|offer| json.offered(offer)) {
            if best.is_none_or(|(highest, _)| rank > highest) {
                best = Some((rank, form));
            }
        }
        best.map(|(_, form)| form).ok_or_else(|| {
            let failure = not_acceptable("application/json, application/yaml");
            // A real server's router, which adds empty details, knows the types but not the shapes.
            if accept.contains("as=") { failure } else { failure.with(Details::default()) }
        })
    }

    /// The form of one offer, with its quality and whether it has no wildcard.
    fn offered(mut self, offer: &str) -> Option<((f64, bool), Form)> {
        let mut parts = offer.split(';').map(str::trim);
        let media_type = parts.next()?;
        self.is_yaml = match media_type {
            "application/json" | "application/*" | "*/*" | "*" => false,
            "application/yaml" => true,
            _ => return None,
        };
        let (mut quality, mut kind, mut group, mut version) = (1.0, "", "", "");
        for (name, value) in parts.filter_map(|part| part.split_once('=')) {
            match name.trim() {
                "q" => quality = value.trim().parse().unwrap_or(0.0),
                "as" => kind = value.trim(),
                "g" => group = value.trim(),
                "v" => version = value.trim(),
                _ => {}
            }
        }
        if (kind, group, version) != ("", "", "") {
            self.version = ["v1", "v1beta1"].into_iter().find(|it| *it == version && group == "meta.k8s.io")?;
            self.shape = match kind {
                "Table" => Shape::Table,
                "PartialObjectMetadata" => Shape::Metadata,
                "PartialObjectMetadataList" => Shape::MetadataList,
                _ => return None,
            };
        }
        Some(((quality, !media_type.contains('*')), self))
    }

    pub fn is_compact_json(self) -> bool {
        !self.is_yaml && !self.is_pretty
    }

    pub fn content_type(self) -> &'static str {
        if self.is_yaml { "application/yaml" } else { "application/json" }
    }

    pub fn encode(self, document: &Value) -> String {
        if self.is_yaml {
            kubectl_yaml::document(document)
        } else if self.is_pretty {
            format!("{document:#}\n")
        } else {
            format!("{document}\n")
        }
    }

    pub fn respond(self, code: u16, document: &Value) -> Response {
        respond(code, self.content_type(), Content::Whole(self.encode(document).into()))
    }
}

pub fn not_acceptable(types: &str) -> Failure {
    Failure::new(406, "NotAcceptable", format!("only the following media types are accepted: {types}"))
}
