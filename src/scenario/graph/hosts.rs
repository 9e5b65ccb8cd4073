//! Finds the words of a setting that may be hosts: in URLs, lists, connection strings, command
//! lines and configuration files. Whether a Service has such a name is decided later.

use clustersim_objects::{Key, Kind};

/// The longest name in DNS.
const LONGEST_HOST: usize = 253;

/// A key with one of these parts, or one of these endings, is followed by a host.
const PARTS: [&str; 8] = ["host", "addr", "server", "url", "endpoint", "broker", "upstream", "seeds"];
const ENDINGS: [&str; 7] = ["uri", "service", "svc", "backend", "target", "master", "replicaof"];
/// The value of a key with one of these parts is never dialled.
const NOT_DIALLED: [&str; 5] = ["no_proxy", "allowed", "origin", "cors", "server_name"];
const NO_ADDRESSES: [&str; 4] = ["image", "password", "secret", "token"];
/// Programs and options whose first operand is a host.
const DIALLING: [&str; 9] = ["-h", "nc", "ncat", "netcat", "curl", "wget", "telnet", "wait-for", "wait-for-it.sh"];
const LOOKING_UP: [&str; 4] = ["nslookup", "dig", "getent", "ping"];

/// Why a word is taken for a host.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Sign {
    /// It has a port or the label `svc`, or is part of a URL.
    Form,
    /// It follows a key such as `DB_HOST`, or a program such as `nc`.
    Place,
    /// A program only looks it up.
    LookUp,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Host {
    /// Without a final dot.
    pub name: String,
    pub port: Option<u16>,
    pub sign: Sign,
}

impl Host {
    /// The labels before `svc`, and the cluster's domain if the name has that label.
    pub fn parts(&self) -> (Vec<&str>, Option<&str>) {
        let qualified = self.name.strip_suffix(".svc").map(|front| (front, "")).or(self.name.split_once(".svc."));
        (qualified.map_or(&*self.name, |it| it.0).split('.').collect(), qualified.map(|it| it.1))
    }

    /// The Services that a pod of this namespace may mean, each with the name of one of its pods.
    pub fn readings(&self, namespace: &str) -> Vec<(Key, Option<&str>)> {
        let service = |namespace: &str, name: &str| Key::new(Kind::Service, namespace, name);
        let (labels, domain) = self.parts();
        match (&labels[..], domain) {
            (&[name], None) => vec![(service(namespace, name), None)],
            (&[first, second], None) => vec![(service(second, first), None), (service(namespace, second), Some(first))],
            (&[name, namespace], Some(_)) => vec![(service(namespace, name), None)],
            (&[pod, name, namespace], _) => vec![(service(namespace, name), Some(pod))],
            _ => Vec::new(),
        }
    }
}

fn is_in_word(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || ".-_:".contains(letter)
}

/// The words of a line, each with the text before and after it.
fn words(line: &str) -> impl Iterator<Item = (&str, &str, &str)> {
    let mut end = 0;
    std::iter::from_fn(move || {
        let start = end + line[end..].find(is_in_word)?;
        end = line[start..].find(|it| !is_in_word(it)).map_or(line.len(), |length| start + length);
        Some((&line[..start], &line[start..end], &line[end..]))
    })
}

/// A line without the users and passwords of its URLs, which could pass for hosts.
fn without_credentials(line: &str) -> String {
    let mut parts = line.split("://");
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let url = part.split([' ', '"', '\'', '?']).next().unwrap_or_default();
        let first = url.split('/').next().unwrap_or_default();
        // After a host, an @ is part of the path. A password may have a slash.
        let is_host = !first.contains('@') && first.split_once(':').is_none_or(|it| it.1.parse::<u16>().is_ok());
        text.extend(["://", &part[url.rfind('@').filter(|_| !is_host).map_or(0, |at| at + 1)..]]);
    }
    text
}

/// What a key in lower case says about the word after it.
fn sign_of(key: &str) -> Option<Sign> {
    let is_host = PARTS.iter().any(|it| key.contains(it)) || ENDINGS.iter().any(|it| key.ends_with(it));
    let is_other = key.ends_with("user") || (key.ends_with("name") && !key.replace('_', "").ends_with("hostname"));
    match LOOKING_UP.contains(&key) {
        true => Some(Sign::LookUp),
        false => (DIALLING.contains(&key) || (is_host && !is_other)).then_some(Sign::Place),
    }
}

/// The name and the port in a word, if it has the form of a host. A wrong port stays in the name.
fn parse(word: &str) -> Option<(String, Option<u16>)> {
    let (name, port) = match word.split_once(':').map(|(name, port)| (name, port, port.parse::<u16>())) {
        Some((name, _, Ok(port @ 1..))) => (name, Some(port)),
        Some((_, port, _)) if !port.starts_with(|it: char| it.is_ascii_digit()) => return None,
        Some(_) | None => (word, None),
    };
    let name = name.strip_suffix('.').unwrap_or(name);
    // Without a port, a word in upper case is mostly the name of a variable.
    let is_start = |it: char| it.is_ascii_lowercase() || (it.is_ascii_uppercase() && port.is_some());
    let is_name = name.starts_with(is_start) && !name.split('.').any(str::is_empty);
    (is_name && name.len() <= LONGEST_HOST && name != "localhost").then(|| (name.to_ascii_lowercase(), port))
}

/// The hosts in the value of the setting `name`, in their order.
pub fn hosts(name: &str, value: &str) -> Vec<Host> {
    let (mut found, mut key) = (Vec::new(), name.to_ascii_lowercase());
    let lines = value.lines().filter(|line| !line.trim_start().starts_with('#'));
    let is_read = is_dialled(&key);
    for line in lines.filter(|_| is_read) {
        let line = without_credentials(line).replace("/dev/tcp/", " nc ");
        // The scheme of the URL whose list of hosts is being read.
        let mut scheme = None;
        for (before, whole, after) in words(&line) {
            let word = whole.trim_end_matches(':');
            let is_program = DIALLING.contains(&&*key) || LOOKING_UP.contains(&&*key);
            let is_option = word.starts_with('-') && sign_of(word).is_none();
            let is_number = word.bytes().all(|byte| byte.is_ascii_digit());
            if is_number || word == "-" || (is_program && (is_option || word == "hosts")) {
                continue;
            } else if after.starts_with("//") && whole.ends_with(':') {
                scheme = Some(word);
                continue;
            }
            scheme = scheme.filter(|_| before.ends_with("//") || before.ends_with(','));
            let is_key = word != whole || after.starts_with(['=', '@']) || after.starts_with("\":");
            let is_value = scheme.is_some() || !(is_key || before.ends_with('/'));
            if let Some((name, port)) = parse(word).filter(|_| is_value) {
                let has_form = scheme.is_some() || word.contains(':') || name.split('.').skip(1).any(|it| it == "svc");
                let sign = sign_of(&key).filter(|sign| !has_form || *sign == Sign::LookUp);
                let operand = || words(after).next().filter(|_| is_program && key != "-h")?.1.parse().ok();
                let usual = [("http", 80), ("https", 443)].into_iter().find(|it| Some(it.0) == scheme);
                // In `http://db:$PORT`, the port is not known.
                let port = port.or(usual.filter(|_| word == whole).map(|it| it.1)).or_else(operand);
                let sign = sign.or(has_form.then_some(Sign::Form)).filter(|_| is_dialled(&key));
                found.extend(sign.map(|sign| Host { name, port, sign }));
            }
            // All items of a list have its key.
            let is_item = after.trim_start_matches(['"', '\'']).starts_with(',') || before.trim() == "-";
            if is_key || !is_item {
                key = word.to_ascii_lowercase();
            }
        }
    }
    found
}

/// Whether a program may connect to the value of this key. It may, if that is the address of a
/// server of tokens or images.
fn is_dialled(key: &str) -> bool {
    let has = |parts: &[&str]| parts.iter().any(|it| key.contains(it));
    let is_address = ["url", "uri", "addr", "address", "endpoint", "host"].iter().any(|it| key.ends_with(it));
    !has(&NOT_DIALLED) && (is_address || !has(&NO_ADDRESSES))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(name: &str, value: &str) -> String {
        let shown = |Host { name, port, sign }| match port {
            Some(port) => format!("{name}:{port} {sign:?}"),
            None => format!("{name} {sign:?}"),
        };
        Vec::from_iter(hosts(name, value).into_iter().map(shown)).join(", ")
    }

    #[test]
    fn hosts_are_found_by_their_form_or_their_place() {
        for (name, value, expected) in [
            ("ANY", "cache:6379", "cache:6379 Form"),
            ("ANY", "db.shop.svc.cluster.local.", "db.shop.svc.cluster.local Form"),
            ("ANY", "https://api/v1/users", "api:443 Form"),
            ("ANY", "http://api:$PORT", "api Form"),
            ("ANY", "postgres://ada:pass/word@db:5432/shop", "db:5432 Form"),
            ("ANY", "mongodb://one:27017,two:27017/shop", "one:27017 Form, two:27017 Form"),
            ("TOKEN_URL", "http://login/token", "login:80 Form"),
            ("DB_HOST", "db", "db Place"),
            ("BROKERS", "one,two", "one Place, two Place"),
            ("app.yaml", "# host: old\nhost: db\nuser: ada", "db Place"),
            ("command", "until nc -z db 5432; do sleep 1; done", "db:5432 Place"),
            ("command", "getent hosts db", "db LookUp"),
        ] {
            assert_eq!(found(name, value), expected, "{name}={value}");
        }
    }

    #[test]
    fn other_words_are_no_hosts() {
        for (name, value) in [
            ("MODE", "db"),
            ("DB_HOST", "localhost"),
            ("DB_HOST", "$(OTHER_HOST)"),
            ("DB_HOST", "10.0.0.1:5432"),
            ("DB_HOST", "/var/run/db"),
            ("SERVER_USER", "ada"),
            ("IMAGE", "redis:7"),
            ("DB_PASSWORD", "word:1234"),
            ("NO_PROXY", "db:5432"),
            ("CORS_ORIGINS", "http://web"),
        ] {
            assert_eq!(found(name, value), "", "{name}={value}");
        }
    }

    #[test]
    fn a_name_with_two_labels_has_two_readings() {
        for (name, expected) in [
            ("db", &[("own", "db", None)][..]),
            ("a.b", &[("b", "a", None), ("own", "b", Some("a"))]),
            ("db.shop.svc", &[("shop", "db", None)]),
            ("db-0.db.shop.svc.cluster.local", &[("shop", "db", Some("db-0"))]),
            ("a.b.example.com", &[]),
        ] {
            let host = Host { name: name.to_owned(), port: None, sign: Sign::Form };
            let readings = host.readings("own");
            assert_eq!(Vec::from_iter(readings.iter().map(|(key, pod)| (key.namespace(), key.name(), *pod))), expected);
        }
    }
}
