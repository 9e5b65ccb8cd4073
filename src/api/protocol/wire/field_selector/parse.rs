//! Parses field selectors, such as `spec.nodeName=,status.phase!=Failed`, and knows which fields of
//! each kind can be selected.

use clustersim_base::{Name, Order};
use clustersim_objects::Kind;

use super::FieldTerm;

/// The resource that a selector is for.
pub struct Target<'r> {
    pub kind: Kind,
    /// The group in the request. Event objects have two.
    pub group: &'r str,
    pub selectable: Selectable<'r>,
}

/// The fields that a selector may name.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Selectable<'r> {
    BuiltIn,
    /// The `selectableFields` of a custom resource.
    Custom(&'r [String]),
    /// The built-in fields, and any other path in the object.
    AnyPath,
}

/// The selectable fields besides name and namespace, by group and kind. Each is `LABEL`, or
/// `LABEL>PATH|PATH` if the stored object has it elsewhere. `=TEXT` is the text of an absent field.
const SELECTABLE: &[(&str, &str, &str)] = &[
    (
        "",
        "Pod",
        "spec.nodeName spec.host>spec.nodeName spec.restartPolicy spec.schedulerName spec.serviceAccountName \
         spec.hostNetwork=false status.phase status.podIP status.podIPs> status.nominatedNodeName",
    ),
    ("", "Node", "spec.unschedulable=false"),
    ("", "Namespace", "status.phase"),
    ("", "ReplicationController", "status.replicas=0"),
    ("", "Secret", "type"),
    ("", "Service", "spec.type spec.clusterIP"),
    (
        "",
        "Event",
        "involvedObject.kind involvedObject.namespace involvedObject.name involvedObject.uid \
         involvedObject.apiVersion involvedObject.resourceVersion involvedObject.fieldPath reason type \
         reportingComponent source>source.component|reportingComponent",
    ),
    (
        "events.k8s.io",
        "Event",
        "regarding.kind>involvedObject.kind regarding.namespace>involvedObject.namespace \
         regarding.name>involvedObject.name regarding.uid>involvedObject.uid \
         regarding.apiVersion>involvedObject.apiVersion regarding.resourceVersion>involvedObject.resourceVersion \
         regarding.fieldPath>involvedObject.fieldPath reason type reportingController>reportingComponent",
    ),
    ("batch", "Job", "status.successful>status.succeeded=0"),
    ("certificates.k8s.io", "CertificateSigningRequest", "spec.signerName"),
    ("resource.k8s.io", "ResourceSlice", "spec.nodeName spec.driver"),
];

impl Target<'_> {
    /// The paths of a field in the stored object, and the text of an absent field.
    fn field<'l>(&self, label: &'l str) -> Result<(&'l str, &'static str), String> {
        let own = SELECTABLE.iter().find(|(group, kind, _)| *group == self.group && *kind == self.kind.name());
        let is_general = own.is_none() && self.selectable == Selectable::BuiltIn;
        if label == "metadata.name"
            || label == "metadata.namespace" && (is_general || self.kind.namespaced())
            || matches!(self.selectable, Selectable::Custom(fields) if fields.iter().any(|field| field == label))
        {
            return Ok((label, ""));
        }
        for entry in own.map_or("", |(_, _, fields)| fields).split_whitespace() {
            let (entry, zero) = entry.split_once('=').unwrap_or((entry, ""));
            let (name, paths) = entry.split_once('>').unwrap_or((entry, entry));
            if name == label {
                return Ok((paths, zero));
            }
        }
        Err(match own {
            _ if self.selectable == Selectable::AnyPath => return Ok((label, "")),
            Some((_, "Job", _)) => format!("field label {label:?} not supported for Job"),
            Some((group, kind @ "ResourceSlice", _)) => {
                format!("field label not supported for {group}/v1, Kind={kind}: {label}")
            }
            _ if is_general => {
                format!(r#"{label:?} is not a known field selector: only "metadata.name", "metadata.namespace""#)
            }
            _ => format!("field label not supported: {label}"),
        })
    }
}

/// The terms of a selector, or the error of a real API server.
pub fn parse(target: &Target, selector: &str) -> Result<Vec<FieldTerm>, String> {
    let mut parts = split(selector);
    parts.order();
    let mut terms = Vec::new();
    for part in parts.into_iter().filter(|part| !part.is_empty()) {
        let malformed = || format!("invalid selector: '{selector}'; can't understand '{part}'");
        let (label, value) = part.split_once('=').ok_or_else(malformed)?;
        terms.push(match label.strip_suffix('!') {
            Some(label) => (label, true, unescape(value)?),
            None => (label, false, unescape(value.strip_prefix('=').unwrap_or(value))?),
        });
    }
    let resolve = |(label, is_negated, value)| {
        let (paths, zero) = target.field(label)?;
        let paths = paths.split_terminator('|').map(Name::new).collect();
        Ok(FieldTerm { paths, zero: Name::new(zero), value, is_negated })
    };
    terms.into_iter().filter(|(label, _, value)| !label.is_empty() || !value.is_empty()).map(resolve).collect()
}

/// Splits a selector at the commas that are not escaped.
fn split(selector: &str) -> Vec<&str> {
    let mut is_escaped = false;
    let ends_term = |letter| {
        let ends = letter == ',' && !is_escaped;
        is_escaped = letter == '\\' && !is_escaped;
        ends
    };
    selector.split(ends_term).collect()
}

fn unescape(value: &str) -> Result<Name, String> {
    let (mut plain, mut letters) = (String::new(), value.chars());
    while let Some(letter) = letters.next() {
        plain.push(match letter {
            '\\' => match letters.next() {
                Some(escaped @ ('\\' | ',' | '=')) => escaped,
                other => {
                    let other = other.map(String::from).unwrap_or_default();
                    return Err(format!("invalid field selector: invalid escape sequence: \\{other}"));
                }
            },
            '=' => return Err(format!("invalid field selector: unescaped character in value: {}", letter as u32)),
            _ => letter,
        });
    }
    Ok(plain.into())
}

#[cfg(test)]
mod tests {
    use clustersim_objects::Object;
    use serde_json::{Value, json};

    use super::*;

    fn selects(group: &str, object: &Value, selector: &str) -> Result<bool, String> {
        let object = Object::from_json(object.clone())?;
        let terms = parse(&Target { kind: object.kind(), group, selectable: Selectable::BuiltIn }, selector)?;
        Ok(terms.iter().all(|term| term.matches(&object)))
    }

    #[test]
    fn an_absent_field_has_the_zero_of_its_type() {
        let pod = json!({"kind": "Pod", "metadata": {"name": "p"}, "spec": {"containers": []}});
        assert_eq!(selects("", &pod, "spec.hostNetwork=false,spec.nodeName=,status.phase!=Failed"), Ok(true));
        assert_eq!(selects("", &pod, "spec.hostNetwork="), Ok(false));
        assert_eq!(selects("", &pod, "metadata.name=p,metadata.name==q"), Ok(false));
    }

    #[test]
    fn each_group_of_events_has_its_own_labels() {
        let event = json!({"kind": "Event", "involvedObject": {"name": "a,b=c"}, "reportingComponent": "x"});
        assert_eq!(selects("", &event, r"involvedObject.name=a\,b\=c,source=x"), Ok(true));
        assert_eq!(selects("events.k8s.io", &event, r"regarding.name!=a\,b\=c"), Ok(false));
        assert_eq!(selects("events.k8s.io", &event, "source=x").unwrap_err(), "field label not supported: source");
    }
}
