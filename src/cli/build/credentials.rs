//! Hides credentials in the answer of `sim build`, whose steps have their arguments expanded.

use std::cmp::Reverse;

use clustersim_base::Order;
use clustersim_containers::build::question::Answer;
use clustersim_scenario::secrets::plain_credentials;
use serde_json::{Value, json};

/// A shorter value, such as `none`, would also match other words of an answer.
const SHORTEST: usize = 6;

/// The values of the build arguments that look like credentials, each with its stand-in.
pub struct Credentials(Vec<(String, String)>);

impl Credentials {
    pub fn among<'a>(arguments: impl Iterator<Item = (&'a String, &'a String)>) -> Credentials {
        let mut found = Vec::new();
        for (name, value) in arguments {
            let variable = json!({ "name": name, "value": value }).to_string();
            if value.len() >= SHORTEST && !plain_credentials(&variable).is_empty() {
                // The text of an answer has each step in one line, and the variables as JSON.
                let in_one_line = Vec::from_iter(value.split_whitespace()).join(" ");
                let escaped = json!(value).to_string();
                for form in [value, &in_one_line, &escaped[1..escaped.len() - 1]] {
                    if form.len() >= SHORTEST {
                        found.push((form.to_owned(), format!("%{name}%")));
                    }
                }
            }
        }
        // One value may contain another.
        found.order_by_key(|(value, _)| Reverse(value.len()));
        Credentials(found)
    }

    pub fn conceal(&self, answer: &mut Answer) {
        self.in_text(&mut answer.text);
        self.in_json(&mut answer.json);
    }

    fn in_json(&self, json: &mut Value) {
        match json {
            Value::String(text) => self.in_text(text),
            Value::Array(items) => items.iter_mut().for_each(|item| self.in_json(item)),
            Value::Object(fields) => fields.values_mut().for_each(|field| self.in_json(field)),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    fn in_text(&self, text: &mut String) {
        for (value, stand_in) in &self.0 {
            *text = text.replace(value, stand_in);
            // A long step is cut, perhaps within the value.
            for (end, _) in value.char_indices().rev().take_while(|(end, _)| *end >= SHORTEST / 2) {
                *text = text.replace(&format!("{}...", &value[..end]), &format!("{stand_in}..."));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_credentials_are_replaced_also_where_a_step_is_cut() {
        let arguments =
            [["TOKEN", "swordfish"], ["VERSION", "1.2.3-beta"], ["PASSWORD", "1"]].map(|it| it.map(str::to_owned));
        let mut text = "RUN get 1.2.3-beta swordfish; RUN login swordf...".to_owned();
        Credentials::among(arguments.iter().map(|[name, value]| (name, value))).in_text(&mut text);
        assert_eq!(text, "RUN get 1.2.3-beta %TOKEN%; RUN login %TOKEN%...");
    }
}
