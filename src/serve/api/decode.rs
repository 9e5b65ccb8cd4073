//! Reads the body of a request: JSON, YAML or protobuf.

use clustersim_base::Order;
use clustersim_manifest::{Errors, MAX_DEPTH, Node, Syntax, parse_manifests, parse_on};
use serde_json::Value;

use crate::http::{Failure, MAX_BODY, Request};

/// A document, and a complaint about each key that it repeats. The last value of a key counts.
pub struct Decoded {
    pub document: Value,
    pub duplicates: Vec<String>,
}

/// The media type of the body, without parameters.
pub fn media_type(request: &Request) -> String {
    request.header("content-type").split(';').next().unwrap_or_default().trim().to_ascii_lowercase()
}

pub fn unsupported(types: &[&str]) -> Failure {
    let types = types.join(", ");
    let message = format!("the body of the request was in an unknown format - accepted media types include: {types}");
    Failure::new(415, "UnsupportedMediaType", message)
}

/// Reads a body that must be an object of this kind. Its fields are not checked here.
pub fn object(request: &Request, api_version: &str, kind: &str, has_protobuf: bool) -> Result<Decoded, Failure> {
    const TYPES: [&str; 3] = ["application/json", "application/yaml", "application/vnd.kubernetes.protobuf"];
    let decoded = match media_type(request).as_str() {
        "" | "application/json" => json(&request.body),
        "application/yaml" => yaml(&request.body),
        "application/vnd.kubernetes.protobuf" if has_protobuf => protobuf(&request.body, api_version, kind),
        _ => return Err(unsupported(&TYPES[..if has_protobuf { 3 } else { 2 }])),
    };
    decoded.and_then(Decoded::into_object).map_err(|why| {
        Failure::bad_request(format!("the object provided is unrecognized (must be of type {kind}): {why}"))
    })
}

impl Decoded {
    /// Like Go, reads `null` as an object without fields.
    pub fn into_object(self) -> Result<Decoded, String> {
        match self.document {
            Value::Object(_) => Ok(self),
            Value::Null => Ok(Decoded { document: Value::Object(serde_json::Map::new()), ..self }),
            _ => Err("the document is not an object".to_owned()),
        }
    }
}

pub fn json(bytes: &[u8]) -> Result<Decoded, String> {
    let document: Value = String::from_utf8_lossy(bytes).parse().map_err(|why| format!("json parse error: {why}"))?;
    let mut duplicates = Vec::new();
    // Only the slower parser names repeated keys, so it runs only if a key is missing.
    if Size::of(&document)?.keys < written_keys(bytes) {
        duplicates = repeated(bytes, Syntax::Json).map(|error| format!("duplicate field {:?}", error.path)).collect();
    }
    Ok(Decoded { document, duplicates })
}

/// Reads the first document. JSON is YAML too, and it is what most clients send to apply.
pub fn yaml(bytes: &[u8]) -> Result<Decoded, String> {
    if let Ok(decoded) = json(bytes) {
        return Ok(decoded);
    }
    let stream = parse_manifests("yaml", bytes).map_err(|error| error.to_string())?;
    let document = stream.documents.first().map(Node::to_json).unwrap_or_default();
    if Size::of(&document)?.bytes > MAX_BODY {
        return Err(format!("the aliases expand the document to more than {MAX_BODY} bytes"));
    }
    let mut duplicates = Vec::new();
    if !stream.warnings.is_empty() {
        duplicates.extend(repeated(bytes, Syntax::Yaml).map(|error| {
            let key = error.path.rsplit('.').next().unwrap_or_default();
            format!("line {}: key {key:?} already set in map", error.place.unwrap_or_default().line)
        }));
    }
    Ok(Decoded { document, duplicates })
}

/// The complaints about repeated keys and unknown fields. For JSON, in the order of the body.
pub fn with_unknown(request: &Request, duplicates: Vec<String>, unknown: &[String]) -> Vec<String> {
    const NAMED_MAX: usize = 100;
    let mut errors = Errors::default();
    let root = parse_on("body", &request.body, Syntax::Json, &mut errors).ok().and_then(|all| all.into_iter().next());
    let places = errors.into_vec().into_iter().map(|error| error.place).chain(std::iter::repeat(None));
    let unknown = unknown.iter().take(NAMED_MAX);
    let unknown =
        unknown.map(|path| (root.as_ref().and_then(|root| root.place_of(path)), format!("unknown field {path:?}")));
    let mut all: Vec<_> = places.zip(duplicates).chain(unknown).collect();
    all.order_by_key(|(place, _)| place.map(|place| (place.line, place.column)));
    all.into_iter().map(|(_, text)| text).collect()
}

fn protobuf(bytes: &[u8], api_version: &str, kind: &str) -> Result<Decoded, String> {
    let document =
        clustersim_fields::protobuf::decode_as(bytes, api_version, kind).map_err(|error| error.to_string())?;
    Size::of(&document)?;
    Ok(Decoded { document, duplicates: Vec::new() })
}

fn repeated(bytes: &[u8], syntax: Syntax) -> std::vec::IntoIter<clustersim_manifest::InputError> {
    let mut errors = Errors::default();
    // The document has been read already. Only the errors after which the parser goes on matter.
    _ = parse_on("body", bytes, syntax, &mut errors);
    errors.into_vec().into_iter()
}

/// The number of keys in valid JSON: each has one colon outside of strings.
fn written_keys(json: &[u8]) -> usize {
    let (mut keys, mut in_string, mut at) = (0, false, 0);
    while at < json.len() {
        match json[at] {
            b'\\' => at += 1,
            b'"' => in_string = !in_string,
            b':' if !in_string => keys += 1,
            _ => {}
        }
        at += 1;
    }
    keys
}

#[derive(Default)]
struct Size {
    keys: usize,
    /// A lower bound for the length of the document as JSON.
    bytes: usize,
}

impl Size {
    /// Fails if the document is too deep.
    fn of(document: &Value) -> Result<Size, String> {
        let mut size = Size::default();
        let is_shallow = size.add(document, MAX_DEPTH);
        if is_shallow { Ok(size) } else { Err(format!("the document has more than {MAX_DEPTH} levels")) }
    }

    fn add(&mut self, value: &Value, levels: usize) -> bool {
        self.bytes += 1 + value.as_str().map_or(0, str::len);
        match value {
            Value::Array(items) => levels > 0 && items.iter().all(|item| self.add(item, levels - 1)),
            Value::Object(fields) => {
                self.keys += fields.len();
                self.bytes += fields.keys().map(String::len).sum::<usize>();
                levels > 0 && fields.values().all(|field| self.add(field, levels - 1))
            }
            _ => true,
        }
    }
}
