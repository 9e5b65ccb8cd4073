//! Hides the files, variables and typed input that clients send to a Docker host, for its journal.
//!
//! Unlike the value of a Secret, any of these can decide the course of a simulated command. So the
//! server finds out which ones a replay needs, and names them as [`Private`] values to keep.

use std::sync::Arc;

use clustersim_base::{SortedMap, SortedSet};
use clustersim_containers::build::files::clean;
use clustersim_containers::build::upload::UploadedFile;
use clustersim_containers::docker::api::{Connection, Input, Request};
use clustersim_objects::imported::REDACTED;
use clustersim_simulator::engine::plan::Touch;
use serde_json::Value;

use super::credentials::credential_in;

/// The engine refuses these routes without reading their bodies.
const REFUSED: [&str; 5] = ["/configs", "/plugins", "/secrets", "/services", "/swarm"];
/// Any value in these maps may be confidential, whatever its name.
const FREE_SETTINGS: [&str; 2] = ["buildargs", "labels"];

/// A value from a client that may be confidential. Equal values of several requests are one.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Private {
    /// A variable, a build argument, a label, or another field that looks like a credential.
    Setting { name: String, value: String },
    /// The text of an uploaded file.
    File { path: String, digest: String },
    /// All that a client has sent to the standard input of a process.
    Typed(Connection),
}

impl Private {
    /// False for the labels that Docker Compose gives its images.
    pub fn deserves_warning(&self) -> bool {
        !matches!(self, Private::Setting { name, .. } if name.starts_with("com.docker.compose."))
    }

    /// Its name in a warning.
    pub fn name(&self) -> String {
        match self {
            Private::Setting { name, .. } => name.clone(),
            Private::File { path, .. } => format!("the file {path}"),
            Private::Typed(_) => "the standard input of a container".to_owned(),
        }
    }
}

/// Replaces private values by stand-ins.
#[derive(Default)]
pub struct Concealer {
    kept: SortedSet<Private>,
    /// The number in each stand-in. It keeps different values apart, as the build cache does.
    hidden: SortedMap<Private, usize>,
}

impl Concealer {
    pub fn keeping(kept: SortedSet<Private>) -> Concealer {
        Concealer { kept, hidden: SortedMap::new() }
    }

    /// The values that were replaced so far.
    pub fn hidden(&self) -> Vec<Private> {
        self.hidden.keys().cloned().collect()
    }

    pub fn conceal(&mut self, connection: Connection, input: &Input) -> Input {
        let mut input = input.clone();
        match &mut input {
            Input::Open(request) => {
                self.query(request);
                self.body(request);
                self.upload(request);
            }
            Input::Bytes(bytes) => {
                if self.hide(Private::Typed(connection)).is_some() {
                    // Line ends and Ctrl-C stay, because they end a `read` or a process.
                    for byte in bytes.iter_mut().filter(|byte| !byte.is_ascii_control()) {
                        *byte = b'x';
                    }
                }
            }
            Input::EndOfInput | Input::HangUp => {}
        }
        input
    }

    /// Hides the texts of the files that `kubectl exec` has written.
    pub fn conceal_files(&mut self, touch: &Touch) -> Touch {
        let mut touch = touch.clone();
        for (path, file) in &mut touch.files {
            let Some(file) = file.as_mut().filter(|file| !file.text.is_empty()) else { continue };
            let private =
                Private::File { path: path.clone(), digest: clustersim_base::stable_hash(&file.text).to_string() };
            if let Some(stand_in) = self.hide(private) {
                file.text = stand_in;
            }
        }
        touch
    }

    /// The stand-in of a value. `None` if the value is kept.
    fn hide(&mut self, value: Private) -> Option<String> {
        if self.kept.contains(&value) {
            return None;
        }
        let next = self.hidden.len();
        Some(format!("{REDACTED}{}", self.hidden.entry(value).or_insert(next)))
    }

    /// The value as the journal has it.
    fn setting(&mut self, name: &str, value: &str) -> String {
        if value.is_empty() {
            return String::new();
        }
        self.hide(Private::Setting { name: name.to_owned(), value: value.to_owned() })
            .unwrap_or_else(|| value.to_owned())
    }

    fn query(&mut self, request: &mut Request) {
        for (name, text) in &mut request.query {
            self.document(name, text);
        }
    }

    fn body(&mut self, request: &mut Request) {
        if REFUSED.iter().any(|route| request.route().starts_with(route)) {
            request.body.clear();
        }
        self.document("a request", &mut request.body);
    }

    /// A text that may be a JSON object keeps its bytes, unless it has a value to hide.
    fn document(&mut self, key: &str, text: &mut String) {
        let Ok(original @ Value::Object(_)) = text.parse() else { return self.text(key, text) };
        let mut concealed = original.clone();
        self.field(key, &mut concealed);
        if concealed != original {
            *text = concealed.to_string();
        }
    }

    fn field(&mut self, key: &str, value: &mut Value) {
        match value {
            Value::Object(settings) if FREE_SETTINGS.iter().any(|name| key.eq_ignore_ascii_case(name)) => {
                for (name, setting) in settings {
                    if let Value::String(text) = setting {
                        *text = self.setting(name, text);
                    }
                }
            }
            Value::Object(fields) => fields.iter_mut().for_each(|(key, field)| self.field(key, field)),
            Value::Array(items) => {
                let mut option = None;
                for item in items {
                    let next_option = item.as_str().filter(|word| word.starts_with("--")).map(str::to_owned);
                    self.field(option.as_deref().unwrap_or(key), item);
                    option = next_option.filter(|word| !word.contains('='));
                }
            }
            Value::String(variable) if key.eq_ignore_ascii_case("env") => {
                if let Some((name, text)) = variable.split_once('=') {
                    *variable = format!("{name}={}", self.setting(name, text));
                }
            }
            Value::String(text) => self.text(key, text),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    fn text(&mut self, key: &str, text: &mut String) {
        if let Some(name) = credential_in(key, text) {
            *text = self.setting(&name, text);
        }
    }

    fn upload(&mut self, request: &mut Request) {
        let Some(mut upload) = request.upload.take() else { return };
        for file in &mut Arc::make_mut(&mut upload).files {
            let is_private =
                file.text.as_ref().is_some_and(|text| !text.is_empty()) && !is_read_by_engine(request, file);
            let Some((_, digest)) = &mut file.content else { continue };
            if is_private && self.hide(Private::File { path: file.path.clone(), digest: digest.clone() }).is_some() {
                file.text = None;
            }
            // A digest could confirm a guessed password. `docker cp` reads none, and unpacks
            // nothing.
            if request.method == "PUT" {
                digest.clear();
                file.inner = None;
            }
        }
        request.upload = Some(upload);
    }
}

/// Whether the file tells the engine what to do, so that every replay needs it.
fn is_read_by_engine(request: &Request, file: &UploadedFile) -> bool {
    match request.route() {
        "/build" => file.path.eq_ignore_ascii_case(&clean(request.dockerfile())) || file.path == ".dockerignore",
        "/images/load" | "/images/create" => {
            ["manifest.json", "index.json", ".simulated"].contains(&file.path.as_str())
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn post(path: &str, mut request: Value) -> Input {
        request["method"] = "POST".into();
        request["path"] = path.into();
        Input::Open(serde_json::from_value(request).unwrap())
    }

    fn create(body: &Value) -> Input {
        post("/v1.45/containers/create", json!({ "body": format!("{body:#}") }))
    }

    #[test]
    fn a_private_value_is_hidden_unless_it_is_kept() {
        let file = |path: &str, text: &str| json!({ "path": path, "content": [text.len(), "1f"], "text": text });
        let context = json!({ "files": [file("Dockerfile", "FROM a"), file("a.yaml", "hunter2")] });
        for (input, name) in [
            (create(&json!({ "env": ["ANY=hunter2", "EMPTY=", "UNSET"] })), "ANY"),
            (create(&json!({ "Cmd": ["redis-server", "--requirepass", "hunter2", "--port", "1"] })), "--requirepass"),
            (
                create(&json!({ "HostConfig": { "LogConfig": { "Config": { "splunk-token": "hunter2" } } } })),
                "splunk-token",
            ),
            (create(&json!({ "Labels": { "users": "ada:hunter2" } })), "users"),
            (create(&json!({ "DriverOpts": { "o": "username=ada,password=hunter2" } })), "password"),
            (post("/build", json!({ "query": [["buildargs", r#"{"ANY": "hunter2"}"#]] })), "ANY"),
            (post("/build", json!({ "query": [["remote", "https://ada:hunter2@a.example"]] })), "a URL in remote"),
            (post("/build", json!({ "upload": context })), "the file a.yaml"),
        ] {
            let mut concealer = Concealer::default();
            let concealed = format!("{:?}", concealer.conceal(Connection(1), &input));
            assert!(!concealed.contains("hunter2"), "{concealed}");
            assert_eq!(Vec::from_iter(concealer.hidden().iter().map(Private::name)), [name]);
            let mut keeper = Concealer::keeping(concealer.hidden().into_iter().collect());
            assert_eq!(keeper.conceal(Connection(1), &input), input);
        }
    }

    #[test]
    fn typed_input_keeps_its_length_and_its_control_characters() {
        let concealed = Concealer::default().conceal(Connection(1), &Input::Bytes(b"a b\n\x03".to_vec()));
        assert_eq!(concealed, Input::Bytes(b"xxx\n\x03".to_vec()));
    }

    #[test]
    fn an_ordinary_request_stays_as_it_is() {
        let input = create(&json!({ "Image": "busybox", "Cmd": ["sh", "-c", "sleep 1"], "Labels": {} }));
        assert_eq!(Concealer::default().conceal(Connection(1), &input), input);
    }
}
