//! Replaces the values of Secrets in the requests that a journal records.

use clustersim_manifest::Node;
use clustersim_objects::print::look::from_base64;
use clustersim_protocol::wire::api::Patch;
use clustersim_protocol::wire::submission::{Change, Submission};
use serde_json::{Value, json};

use super::{DIGITS, StandIns, digits, logins, plain, to_base64, with_stand_ins};

/// The stand-ins of a served run. Its scenario and its requests share them, so that a client that
/// writes a Secret back unchanged also changes nothing in the replay.
pub struct Masks(StandIns);

impl Masks {
    /// Also returns the resolved scenario with its stand-ins.
    pub fn of_scenario(resolved: &str) -> (Masks, String) {
        let mut stand_ins = StandIns { is_served: true, ..StandIns::default() };
        let scenario = with_stand_ins(resolved, &mut stand_ins).into_owned();
        (Masks(stand_ins), scenario)
    }

    /// The request with stand-ins. `None` if it has no value to replace. `line` is its line in a
    /// journal.
    pub fn of_request(&mut self, submission: &Submission, line: &str) -> Option<Submission> {
        let kind = submission.key.kind();
        let is_secret = (kind.name(), kind.group()) == ("Secret", "");
        if !is_secret && !line.contains("\"Secret") {
            return None;
        }
        let (mut masked, before) = (submission.clone(), self.0.replaced);
        match &mut masked.change {
            Change::Patch(Patch::Json(Value::Array(operations))) if is_secret => {
                operations.iter_mut().for_each(|operation| self.operation(operation));
            }
            Change::Create(body)
            | Change::Replace(body)
            | Change::Apply { config: body, .. }
            | Change::Patch(Patch::Merge(body) | Patch::Strategic(body) | Patch::Json(body)) => {
                self.document(body, is_secret);
            }
            Change::Patch(Patch::Status { .. } | Patch::Condition { .. })
            | Change::Delete(_)
            | Change::Bind(_)
            | Change::Evict(_) => {}
        }
        (self.0.replaced > before).then_some(masked)
    }

    /// The same for the response of a webhook. What it says about a Secret is left out, since it
    /// may quote the values and no simulated component reads it.
    pub fn of_response(&mut self, response: &Value, is_secret: bool, line: &str) -> Option<Value> {
        let mut masked = response.clone();
        if is_secret {
            masked = json!({ "allowed": response["allowed"], "patch": response["patch"] });
            masked["patch"].as_array_mut().into_iter().flatten().for_each(|operation| self.operation(operation));
        } else if line.contains("\"Secret") {
            self.document(&mut masked, false);
        }
        (masked != *response).then_some(masked)
    }

    fn document(&mut self, document: &mut Value, is_secret: bool) {
        let mut node = Node::from_json(document);
        match is_secret {
            true if document.is_object() => self.0.secret(&mut node),
            true => self.0.values("", false, &mut node),
            false => self.0.search(&mut node),
        }
        *document = node.to_json();
    }

    /// The value of an operation of a JSON patch gets the stand-in that it would have at its path.
    fn operation(&mut self, operation: &mut Value) {
        // No field of a Secret with a stand-in is deeper than three steps.
        let path = operation["path"].as_str().unwrap_or("/path");
        let steps: Vec<String> =
            path.split('/').skip(1).take(3).map(|step| step.replace("~1", "/").replace("~0", "~")).collect();
        let Some(value) = operation.get_mut("value") else { return };
        let mut document = steps.iter().rev().fold(value.take(), |inner, step| json!({ step: inner }));
        self.document(&mut document, true);
        *value = steps.iter().fold(document, |mut outer, step| outer[step].take());
    }
}

impl StandIns {
    /// The stand-in of a value in `data`. It is valid Base64 only if the value is.
    pub(super) fn of_encoded(&mut self, key: &str, text: &str) -> String {
        let (bytes, unbroken) = (from_base64(text), text.replace(['\n', '\r'], ""));
        let signs = unbroken.trim_end_matches('=');
        let is_valid = unbroken.len().is_multiple_of(4)
            && unbroken.len() - signs.len() <= 2
            && signs.bytes().all(|sign| sign.is_ascii_alphanumeric() || sign == b'+' || sign == b'/');
        if !is_valid {
            return format!("!{}", digits(self.number(key, text.as_bytes()), DIGITS, text.len() - 1));
        }
        let number = self.number(key, &bytes);
        let of_text = |text| logins(key, text, false, number).unwrap_or_else(|| plain(text, false, number));
        let stand_in = str::from_utf8(&bytes).map_or_else(|_| digits(number, DIGITS, bytes.len()), of_text);
        to_base64(stand_in.as_bytes()) + &"\n".repeat(text.len() - unbroken.len())
    }
}
