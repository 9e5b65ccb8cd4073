//! `wget`, `curl`, `nc` and `nslookup` in a session, with the output of busybox and curl. They ask
//! a [`Network`], and add a line about the reason of each failure.

use clustersim_base::Duration;

use super::interior::Inside;
use super::tools::{Effect, seconds};

pub const TOOLS: [&str; 4] = ["curl", "nc", "nslookup", "wget"];
/// Linux gives up a connection after 6 repeated SYNs (`net.ipv4.tcp_syn_retries`).
const CONNECT_TIMEOUT: Duration = Duration::from_secs(127);

/// The network as one container sees it now. A question changes nothing.
pub trait Network {
    fn look_up(&self, host: &str) -> Lookup;

    /// Connects to a host that has been looked up. `request` has the host and the path of an HTTP
    /// request.
    fn connect(&self, host: &str, port: u16, request: Option<(&str, &str)>) -> Reply;
}

pub struct Lookup {
    pub server: String,
    pub takes: Duration,
    /// The complete name, and its addresses.
    pub result: Result<(String, Vec<String>), NoAddress>,
}

pub struct NoAddress {
    /// Whether a server has answered.
    pub is_answer: bool,
    pub why: String,
}

/// The texts are reasons, or the body of a response with the status 200.
pub enum Reply {
    Status(u16, String),
    Refused(String),
    Dropped(String),
}

/// The options of a command line by their names, and its operands.
struct Arguments<'a> {
    options: Vec<(String, &'a str)>,
    operands: Vec<&'a str>,
}

impl<'a> Arguments<'a> {
    /// `flags` and `valued` have the names of options, between blanks. `None` if there is another.
    fn read(words: &'a [String], flags: &str, valued: &str) -> Option<Arguments<'a>> {
        let is_among = |names: &str, name: &str| names.split(' ').any(|it| it == name);
        let (mut options, mut operands, mut words) = (Vec::new(), Vec::new(), words.iter().map(String::as_str));
        while let Some(word) = words.next() {
            let named: Vec<(String, &str)> = match (word.strip_prefix("--"), word.strip_prefix('-')) {
                (Some(long), _) => [long.split_once('=').unwrap_or((long, ""))].map(|it| (it.0.into(), it.1)).into(),
                (_, Some(letters)) if !letters.is_empty() => {
                    letters.char_indices().map(|(at, it)| (it.into(), &letters[at + it.len_utf8()..])).collect()
                }
                _ => {
                    operands.push(word);
                    continue;
                }
            };
            for (name, rest) in named {
                if is_among(valued, &name) {
                    options.push((name, if rest.is_empty() { words.next()? } else { rest }));
                    break;
                }
                options.push((is_among(flags, &name).then_some(name)?, ""));
            }
        }
        Some(Arguments { options, operands })
    }

    fn get(&self, names: &str) -> Option<&'a str> {
        self.options.iter().rfind(|(name, _)| names.split(' ').any(|it| it == name)).map(|(_, value)| *value)
    }

    fn timeout(&self, names: &str) -> Duration {
        let given = self.get(names).and_then(seconds).filter(|it| *it > 0.0);
        given.map_or(CONNECT_TIMEOUT, |it| Duration::from_secs_f64(it.min(CONNECT_TIMEOUT.as_secs_f64())))
    }

    /// The host, port and path of the only operand, and the host that the request names.
    fn url(&self, header: &str) -> Option<(&'a str, u16, &'a str, &'a str)> {
        let [url] = self.operands[..] else { return None };
        let (scheme, rest) = url.split_once("://").unwrap_or(("http", url));
        let (place, path) = rest.find('/').map_or((rest, "/"), |at| rest.split_at(at));
        let default = [("http", 80), ("https", 443)].into_iter().find(|it| it.0 == scheme)?.1;
        let (host, port) =
            place.split_once(':').map_or(Some((place, default)), |it| Some((it.0, it.1.parse().ok()?)))?;
        let named = self.get(header).and_then(|it| it.split_once(':')).filter(|it| it.0.eq_ignore_ascii_case("host"));
        Some((host, port, path.split('?').next()?, named.map_or(host, |it| it.1.trim())))
    }
}

/// One call of a tool.
struct Call<'a> {
    network: &'a dyn Network,
    inside: &'a Inside,
    effect: Effect,
}

/// Runs one of the [`TOOLS`]. `None` if its arguments are not simulated.
pub(super) fn run(name: &str, words: &[String], inside: &Inside, save: &mut dyn FnMut(&str, String)) -> Option<Effect> {
    let effect = Effect { after: Duration::from_millis(1), ..Effect::default() };
    let mut call = Call { network: &**inside.network.get()?, inside, effect };
    match name {
        "wget" => call.wget(words, save)?,
        "curl" => call.curl(words, save)?,
        "nc" => call.nc(words)?,
        _ => call.nslookup(words)?,
    }
    Some(call.effect)
}

fn status_line(status: u16) -> String {
    let words = [(200, "OK"), (404, "Not Found"), (502, "Bad Gateway"), (504, "Gateway Timeout")];
    format!("HTTP/1.1 {status} {}", words.iter().find(|it| it.0 == status).map_or("Service Unavailable", |it| it.1))
}

impl Call<'_> {
    fn fail(&mut self, code: i32, message: &str, why: &str) {
        self.effect.code = code;
        message.lines().for_each(|line| self.inside.complain(line));
        self.inside.complain(&format!("[simulated] {why}"));
    }

    /// The first address of a host, or why it has none.
    fn address(&mut self, host: &str) -> Result<String, String> {
        let Lookup { takes, result, .. } = self.network.look_up(host);
        self.effect.after += takes;
        result.map(|(_, addresses)| addresses.into_iter().next().unwrap_or_default()).map_err(|error| error.why)
    }

    fn wget(&mut self, words: &[String], save: &mut dyn FnMut(&str, String)) -> Option<()> {
        let flags = "q quiet S server-response spider no-check-certificate";
        let given = Arguments::read(words, flags, "O output-document T timeout t tries header U")?;
        let (host, port, path, named) = given.url("header")?;
        let address = match self.address(host) {
            Ok(address) => address,
            Err(why) => {
                self.fail(1, &format!("wget: bad address '{host}'"), &why);
                return Some(());
            }
        };
        if given.get("q quiet").is_none() {
            self.inside.complain(&format!("Connecting to {host} ({address}:{port})"));
        }
        match self.network.connect(host, port, Some((named, path))) {
            Reply::Status(200, body) => {
                given.get("S server-response").iter().for_each(|_| self.inside.complain("  HTTP/1.1 200 OK"));
                let last = path.rsplit('/').next().filter(|it| !it.is_empty()).unwrap_or("index.html");
                match given.get("O output-document").unwrap_or(last) {
                    _ if given.get("spider").is_some() => {}
                    "-" => self.effect.output = body,
                    file => save(file, body),
                }
            }
            Reply::Status(status, why) => {
                self.fail(1, &format!("wget: server returned error: {}", status_line(status)), &why);
            }
            Reply::Refused(why) => {
                self.fail(1, &format!("wget: can't connect to remote host ({address}): Connection refused"), &why);
            }
            Reply::Dropped(why) => {
                self.effect.after += given.timeout("T timeout");
                self.fail(1, "wget: download timed out", &why);
            }
        }
        Some(())
    }

    fn curl(&mut self, words: &[String], save: &mut dyn FnMut(&str, String)) -> Option<()> {
        let flags = "s silent S show-error f fail k insecure L location v i I";
        let given = Arguments::read(words, flags, "o output m max-time connect-timeout H header w write-out")?;
        let (host, port, path, named) = given.url("H header")?;
        let reply = self.address(host).map(|_| self.network.connect(host, port, Some((named, path))));
        let status = if let Ok(Reply::Status(status, _)) = reply { status } else { 0 };
        if status > 0 && given.get("i I").is_some() {
            self.effect.output = status_line(status) + "\n\n";
        }
        match reply {
            Err(why) => self.fail(6, &format!("curl: (6) Could not resolve host: {host}"), &why),
            Ok(Reply::Status(200, body)) => match given.get("o output").unwrap_or("-") {
                _ if given.get("I").is_some() => {}
                "-" => self.effect.output += &body,
                file => save(file, body),
            },
            Ok(Reply::Status(_, why)) if given.get("f fail").is_none() => self.fail(0, "", &why),
            Ok(Reply::Status(_, why)) => {
                self.fail(22, &format!("curl: (22) The requested URL returned error: {status}"), &why);
            }
            Ok(Reply::Refused(why)) => {
                self.fail(7, &format!("curl: (7) Failed to connect to {host} port {port}: Connection refused"), &why);
            }
            Ok(Reply::Dropped(why)) => {
                self.effect.after += given.timeout("m max-time connect-timeout");
                self.fail(28, "curl: (28) Connection timed out", &why);
            }
        }
        let format = given.get("w write-out").unwrap_or_default().replace("%{http_code}", &format!("{status:03}"));
        self.effect.output += &super::tools::unescaped(&format);
        Some(())
    }

    fn nc(&mut self, words: &[String]) -> Option<()> {
        let given = Arguments::read(words, "z v", "w")?;
        let [host, port] = given.operands[..] else { return None };
        let port: u16 = port.parse().ok()?;
        match self.address(host).map(|address| (address, self.network.connect(host, port, None))) {
            Err(why) => self.fail(1, &format!("nc: bad address '{host}'"), &why),
            Ok((address, Reply::Status(..))) => {
                given.get("v").iter().for_each(|_| self.inside.complain(&format!("{host} ({address}:{port}) open")));
            }
            Ok((address, Reply::Refused(why))) => {
                self.fail(1, &format!("nc: {host} ({address}:{port}): Connection refused"), &why);
            }
            Ok((address, Reply::Dropped(why))) => {
                self.effect.after += given.timeout("w");
                self.fail(1, &format!("nc: {host} ({address}:{port}): Connection timed out"), &why);
            }
        }
        Some(())
    }

    fn nslookup(&mut self, words: &[String]) -> Option<()> {
        let [host] = Arguments::read(words, "", "")?.operands[..] else { return None };
        let Lookup { server, takes, result } = self.network.look_up(host);
        self.effect.after += takes;
        let head = format!("Server:\t\t{server}\nAddress:\t{server}:53\n\n");
        self.effect.output = match &result {
            Ok((name, all)) => all.iter().fold(head, |text, it| text + &format!("Name:\t{name}\nAddress: {it}\n")),
            Err(NoAddress { is_answer: true, .. }) => format!("{head}** server can't find {host}: NXDOMAIN\n"),
            Err(_) => ";; connection timed out; no servers could be reached\n".to_owned(),
        } + "\n";
        result.err().iter().for_each(|error| self.fail(1, "", &error.why));
        Some(())
    }
}
