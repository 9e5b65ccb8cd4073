//! Fields of a manifest that have no effect in a simulated cluster. The user gets a warning about
//! each of them.

use super::meta::Meta;
use super::pod::PodTemplate;
use super::shared::Rest;

/// Collects fields without effect. Each one is given as the path of the object that contains the
/// field, and the field's name.
#[derive(Default)]
pub struct WithoutEffect {
    pub fields: Vec<(String, String)>,
}

impl WithoutEffect {
    pub fn field(&mut self, at: &str, name: &str) {
        self.fields.push((at.to_owned(), name.to_owned()));
    }

    /// Adds all fields of `rest`, which contains the fields that are not modelled.
    pub fn rest(&mut self, rest: &Rest, at: &str) {
        self.rest_except(rest, at, &[]);
    }

    /// Like [`WithoutEffect::rest`], but skips the fields in `inert`. They need no warning, because
    /// a real cluster would give the same results without them.
    pub fn rest_except(&mut self, rest: &Rest, at: &str, inert: &[&str]) {
        rest.keys().filter(|name| !inert.contains(&name.as_str())).for_each(|name| self.field(at, name));
    }

    pub(super) fn meta(&mut self, meta: &Meta) {
        self.rest_except(&meta.rest, "metadata", &["selfLink"]);
    }

    pub(super) fn template(&mut self, template: &PodTemplate, at: &str) {
        self.rest_except(&template.meta.rest, &format!("{at}.metadata"), &["creationTimestamp", "name", "finalizers"]);
        self.pod_spec(&template.spec, &format!("{at}.spec"));
    }
}
