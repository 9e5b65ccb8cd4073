//! The findings that the user accepts: with `--accept`, or with a reason in a file.

use clustersim_base::text::fits;
use clustersim_manifest::{InputError, Node, Syntax, Value, nearest, short};
use serde::Serialize;

use crate::Assumption;
use crate::judge::{Class, Finding, MAYBE, PROGRAM, Risk};

const FORM: &str = "RISK:KIND or RISK:KIND/NAMESPACE/NAME, as in own-outage:Deployment/data/cache";

/// A name or a pattern of findings that don't count for the verdict.
#[derive(Clone, Debug)]
pub struct Acceptance {
    text: String,
    pattern: Pattern,
    /// `FILE:LINE` and the reason, for an entry of a file.
    entry: Option<(String, String)>,
}

/// The parts of a name. All but the risk may have `*`.
#[derive(Clone, Debug)]
struct Pattern {
    risk: String,
    detail: String,
    kind: String,
    object: String,
}

/// A finding that was accepted, as the JSON lists it.
#[derive(Clone, Debug, Serialize)]
pub struct Accepted {
    pub name: String,
    pub summary: String,
    /// The name or pattern that accepts it.
    pub by: String,
    pub reason: Option<String>,
}

impl Pattern {
    /// `None` if the text does not begin with a risk, or has no kind.
    fn parse(text: &str) -> Option<Pattern> {
        let (what, about) = text.split_once(':')?;
        let (risk, detail) = what.split_once('.').unwrap_or((what, "*"));
        let (kind, object) = about.split_once('/').unwrap_or((about, "*"));
        if kind.is_empty() || !first_words().iter().any(|word| word == risk) {
            return None;
        }
        Some(Pattern { risk: risk.into(), detail: detail.into(), kind: kind.to_lowercase(), object: object.into() })
    }
}

/// The words with which a pattern can begin.
fn first_words() -> Vec<String> {
    let risks = Risk::words().into_iter().flat_map(|risk| [risk.to_owned(), format!("{MAYBE}{risk}")]);
    risks.chain([PROGRAM.to_owned()]).collect()
}

/// The valid name that is nearest to a wrong one: it has the nearest risk, and `*` for a missing
/// kind. `None` if no risk is similar.
fn nearest_name(wrong: &str) -> Option<String> {
    // A slash may stand in place of the colon.
    let (what, about) = wrong.split_once(':').or_else(|| wrong.split_once('/')).unwrap_or((wrong, ""));
    let (word, detail) = what.split_at(what.find('.').unwrap_or(what.len()));
    let risk = nearest(word, first_words().iter().map(String::as_str))?;
    let about = if about.is_empty() { "*" } else { about };
    let name = format!("{risk}{detail}:{about}");
    Pattern::parse(&name).is_some().then_some(name)
}

impl Acceptance {
    /// Parses the value of `--accept`. The error suggests the nearest valid name.
    pub fn parse(text: &str) -> Result<Acceptance, String> {
        if let Some(pattern) = Pattern::parse(text) {
            return Ok(Acceptance { text: text.to_owned(), pattern, entry: None });
        }
        let problem = if text.contains('*') { "a pattern begins with one risk" } else { "no finding has such a name" };
        Err(match nearest_name(text) {
            Some(name) => format!("{problem} (did you mean \"{name}\"?): expected {FORM}"),
            None => format!("{problem}: expected {FORM}. Without this option, the output has the names"),
        })
    }

    /// Reads a file of accepted findings, and reports all its errors.
    pub fn read_file(file: &str) -> Result<Vec<Acceptance>, Vec<InputError>> {
        let unreadable = |error| vec![InputError::new(file, None, "", format!("cannot be read: {error}"))];
        clustersim_manifest::inputs::note(file.as_ref());
        let text = std::fs::read(file).map_err(unreadable)?;
        let documents = clustersim_manifest::parse(file, &text, Syntax::of(file, &text)).map_err(|it| vec![it])?;
        let (mut all, mut errors) = (Vec::new(), Vec::new());
        for root in &documents {
            errors.extend(unknown_fields(file, "", root, &["version", "accepted"]));
            if let Some(version) = root.get("version").filter(|version| version.to_json() != 1) {
                let error = InputError::new(file, version.place, "version", "is not known".to_owned());
                errors.push(error.expecting("1"));
            }
            let Some(list) = root.get("accepted").filter(|list| list.value != Value::Null) else { continue };
            let Value::List(entries) = &list.value else {
                let error = InputError::new(file, list.place, "accepted", format!("is {}", list.type_name()));
                errors.push(error.expecting("a list"));
                continue;
            };
            for (index, node) in entries.iter().enumerate() {
                match Acceptance::read_entry(file, &format!("accepted[{index}]"), node) {
                    Ok(entry) => all.push(entry),
                    Err(error) => errors.push(error),
                }
            }
        }
        if errors.is_empty() { Ok(all) } else { Err(errors) }
    }

    fn read_entry(file: &str, path: &str, node: &Node) -> Result<Acceptance, InputError> {
        unknown_fields(file, path, node, &["name", "reason"]).into_iter().next().map_or(Ok(()), Err)?;
        let text = |field: &str, expected: &str| {
            let text = node.get(field).and_then(Node::as_str).map(str::trim).filter(|text| !text.is_empty());
            text.ok_or_else(|| InputError::new(file, node.place, path, format!("has no {field}")).expecting(expected))
        };
        let (name, reason) = (text("name", FORM)?, text("reason", "a text that says why the finding is safe")?);
        let pattern = Pattern::parse(name).ok_or_else(|| {
            let (place, message) = (node.get("name").and_then(|it| it.place), "is not the name of a finding");
            let mut error =
                InputError::new(file, place, &format!("{path}.name"), format!("\"{}\" {message}", short(name)));
            error.suggestion = nearest_name(name).map(Into::into);
            error.expecting(FORM)
        })?;
        let place = node.place.map_or_else(|| file.to_owned(), |place| format!("{file}:{}", place.line));
        let reason = reason.split_whitespace().collect::<Vec<_>>().join(" ");
        Ok(Acceptance { text: name.to_owned(), pattern, entry: Some((place, reason)) })
    }

    pub(crate) fn covers(&self, finding: &Finding) -> bool {
        if self.names_pointer(finding) {
            return true;
        }
        let Pattern { risk, detail, kind, object } = &self.pattern;
        let name = &finding.name;
        finding.class != Class::Dip
            && (*risk == name.word() || (risk == PROGRAM && finding.only_program_knows))
            && fits(detail, &name.detail)
            && fits(kind, &name.kind.to_lowercase())
            && fits(object, &name.object)
    }

    /// Whether this accepts a pointer that can't be rendered, by its name as a custom object.
    fn names_pointer(&self, finding: &Finding) -> bool {
        let input = finding.name.object.split("/source-").next().unwrap_or_default();
        let Some((own_kind, own_object)) = input.split_once('/') else { return false };
        let is_pointer = || clustersim_scenario::custom_kinds::is_pointer_kind(own_kind);
        let Pattern { risk, kind, object, .. } = &self.pattern;
        let is_named =
            risk == Risk::CustomResource.word() && fits(kind, &own_kind.to_lowercase()) && fits(object, own_object);
        finding.name.risk == Risk::Skipped && is_named && is_pointer()
    }

    /// What the answer says about a finding that this covers.
    pub(crate) fn record(&self, finding: &Finding) -> (Accepted, Option<Assumption>) {
        let (name, reason) = (finding.name.to_string(), self.entry.as_ref().map(|(_, reason)| reason.clone()));
        let source = self.entry.as_ref().map_or("--accept".to_owned(), |(place, reason)| format!("{place}: {reason}"));
        let assumption = Assumption::naming(&format!("no harm comes from {{}} ({source})"), [&name]);
        (Accepted { name, summary: finding.summary.clone(), by: self.text.clone(), reason }, assumption)
    }

    /// `NAME (FILE:LINE)`, for an entry of a file.
    pub(crate) fn as_entry(&self) -> Option<String> {
        self.entry.as_ref().map(|(place, _)| format!("{} ({place})", self.text))
    }
}

/// The errors of a node that is no map, or has other fields than these.
fn unknown_fields(file: &str, path: &str, node: &Node, known: &[&str; 2]) -> Vec<InputError> {
    let expected = format!("the fields {}", known.join(" and "));
    let Value::Map(entries) = &node.value else {
        return vec![InputError::new(file, node.place, path, format!("is {}", node.type_name())).expecting(expected)];
    };
    let unknown = entries.iter().filter(|entry| !known.contains(&entry.key.as_str())).map(|entry| {
        let error = InputError::new(file, entry.key_place, path, format!("has no field \"{}\"", short(&entry.key)));
        error.suggesting(&entry.key, *known).expecting(expected.as_str())
    });
    unknown.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_stands_for_any_characters() {
        for (pattern, text, expected) in [
            ("shop/api", "shop/api", true),
            ("shop/ap", "shop/api", false),
            ("*", "", true),
            ("shop/*", "shop/api", true),
            ("shop/*", "workshop/api", false),
            ("*/api", "shop/api-2", false),
            ("s*o*/*i", "shop/api", true),
            ("*api*shop*", "shop/api", false),
            ("ab*ba", "aba", false),
        ] {
            assert_eq!(fits(pattern, text), expected, "{pattern} and {text}");
        }
    }

    #[test]
    fn a_name_has_a_risk_a_detail_a_kind_and_an_object() {
        for (text, expected) in [
            ("removed:Role", ["removed", "*", "role", "*"]),
            ("maybe-entry:Service/shop/web", ["maybe-entry", "*", "service", "shop/web"]),
            ("annotation.a.example/*:ServiceAccount", ["annotation", "a.example/*", "serviceaccount", "*"]),
            ("removed:ClusterRole/system:view", ["removed", "*", "clusterrole", "system:view"]),
        ] {
            let Pattern { risk, detail, kind, object } = Pattern::parse(text).unwrap();
            assert_eq!([risk, detail, kind, object], expected);
        }
    }

    #[test]
    fn any_other_text_is_refused_with_the_nearest_name() {
        for (text, expected) in [
            ("remved:Role", Some("removed:Role")),
            ("Removed:Role", Some("removed:Role")),
            ("remov*:Role", Some("removed:Role")),
            ("removed", Some("removed:*")),
            ("removed:", Some("removed:*")),
            ("removed/Role/shop/api", Some("removed:Role/shop/api")),
            ("feild.args:Deployment/shop/api", Some("field.args:Deployment/shop/api")),
            ("maybe-blockd:Deployment", Some("maybe-blocked:Deployment")),
            ("progam:*", Some("program:*")),
            ("removed:/shop/api", None),
            ("shop/api", None),
            ("shop/*", None),
            ("args", None),
            ("*:Role", None),
            ("*", None),
            ("", None),
        ] {
            assert_eq!(nearest_name(text).as_deref(), expected, "{text}");
            let error = Acceptance::parse(text).unwrap_err();
            assert!(error.contains(expected.unwrap_or("the output has the names")), "{text}: {error}");
        }
    }
}
