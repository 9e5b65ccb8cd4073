//! `wget`, `curl`, `nc`, `ping`, `nslookup` and `dig`. They add a line about the reason of each
//! failure.

use clustersim_base::Duration;

use super::arguments::Arguments;
use super::printing::unescaped;
use super::{Call, seconds};
use crate::shell::interior::{INVENTED, is_unknown};
use crate::shell::network::ECHO;
use crate::shell::network::{Answer, NoAddress, Question, Reply, Request, Response};

/// Linux gives up a connection after 6 repeated SYNs (`net.ipv4.tcp_syn_retries`).
const CONNECT_TIMEOUT: Duration = Duration::from_secs(127);

/// Why a connection has failed.
enum Failure {
    NoName,
    Refused,
    TimedOut,
}

/// The address of a host, and its response or the reason for none.
type Connection = (String, Result<Response, (Failure, String)>);

/// The question for the only operand, which is a URL. `header` names the option for headers.
fn question_of_url(given: &Arguments, header: &str, trusts_cluster: bool) -> Option<Question> {
    let [url] = given.operands[..] else { return None };
    let (scheme, rest) = url.split(['?', '#']).next().map(|url| url.split_once("://").unwrap_or(("http", url)))?;
    let (place, path) = rest.find('/').map_or((rest, "/"), |at| rest.split_at(at));
    let place = place.rsplit('@').next()?;
    let (_, usual) = [("http", "80"), ("https", "443")].into_iter().find(|(name, _)| *name == scheme)?;
    let (host, port) = place.split_once(':').unwrap_or((place, usual));
    let field = |wanted: &str| {
        let lines = given.options.iter().filter(|(option, _)| header.split(' ').any(|name| name == option));
        let mut fields = lines.filter_map(|(_, line)| line.split_once(':'));
        fields.find(|(name, _)| name.eq_ignore_ascii_case(wanted)).map(|(_, value)| value.trim())
    };
    let request = Request {
        host: field("host").unwrap_or(host).to_owned(),
        path: path.to_owned(),
        is_tls: scheme == "https",
        trusts_cluster,
        has_token: field("authorization").is_some_and(|value| value.contains(' ')),
    };
    Some(Question { host: host.to_owned(), port: Some(port.parse().ok()?), request: Some(request) })
}

fn status_line(status: u16) -> String {
    let words = match status {
        200 => "OK",
        400 => "Bad Request",
        403 => "Forbidden",
        404 => "Not Found",
        500 => "Internal Server Error",
        502 => "Bad Gateway",
        504 => "Gateway Timeout",
        _ => "Service Unavailable",
    };
    format!("HTTP/1.1 {status} {words}")
}

fn body(response: &Response) -> String {
    String::from_iter(response.file.is_none().then_some(INVENTED)) + &response.body()
}

impl Call<'_> {
    fn ask(&mut self, question: &Question) -> Option<Answer> {
        let Some(answer) = self.answer.take() else {
            self.question = Some(question.clone()).filter(|question| !is_unknown(&question.host));
            return None;
        };
        if let Some(why) = &answer.doubt {
            self.disk.inside.leave_gap(why);
        }
        // Even in a pipe, a loop of requests must let time pass.
        self.effect.after += answer.lookup.takes.max(super::TOOL);
        Some(answer)
    }

    /// `timeout` is in seconds.
    fn connect(&mut self, question: &Question, timeout: Option<&str>) -> Option<Connection> {
        let Answer { lookup, reply, .. } = self.ask(question)?;
        let address = match lookup.result {
            Ok((_, addresses)) => addresses.into_iter().next().unwrap_or_default(),
            Err(error) => return Some((String::new(), Err((Failure::NoName, error.why)))),
        };
        let timeout =
            timeout.and_then(seconds).filter(|length| *length > 0.0).map_or(Duration::MAX, Duration::from_secs_f64);
        let (takes, result) = match reply? {
            Reply::Response(response) if response.takes <= timeout => (response.takes, Ok(response)),
            Reply::Response(response) => {
                (timeout, Err((Failure::TimedOut, format!("the answer takes {}", response.takes.to_go()))))
            }
            Reply::Refused(why) => (Duration::ZERO, Err((Failure::Refused, why))),
            Reply::Dropped(why) => (timeout.min(CONNECT_TIMEOUT), Err((Failure::TimedOut, why))),
        };
        self.effect.after += takes;
        Some((address, result))
    }

    fn give_up(&mut self, code: i32, message: &str, why: &str) {
        self.fail(code, message);
        self.effect.errors += &format!("[simulated] {why}\n");
    }
}

pub(super) fn wget(call: &mut Call) -> Option<()> {
    let flags = "q quiet S server-response spider no-check-certificate no-verbose";
    let given = Arguments::read(call.words, flags, "O output-document T timeout t tries header U")?;
    // The wget of busybox checks no certificate.
    let question = question_of_url(&given, "header", true)?;
    let (address, result) = call.connect(&question, given.get("T timeout"))?;
    let host = question.host;
    let port = question.port?;
    let path = question.request?.path;
    if !given.has("q quiet") && !address.is_empty() {
        call.effect.errors += &format!("Connecting to {host} ({address}:{port})\n");
    }
    if let (Ok(response), true) = (&result, given.has("S server-response")) {
        call.effect.errors += &format!("  {}\n", status_line(response.status));
    }
    match result {
        Ok(response) if response.status != 200 => {
            call.give_up(1, &format!("server returned error: {}", status_line(response.status)), &response.words)
        }
        Ok(_) if given.has("spider") => {
            if !given.has("q quiet") {
                call.effect.errors += "remote file exists\n";
            }
        }
        Ok(response) => download(call, &given, &path, &response),
        Err((Failure::NoName, why)) => call.give_up(1, &format!("bad address '{host}'"), &why),
        Err((Failure::Refused, why)) => {
            call.give_up(1, &format!("can't connect to remote host ({address}): Connection refused"), &why)
        }
        Err((Failure::TimedOut, why)) => call.give_up(1, "download timed out", &why),
    }
    Some(())
}

/// Saves a response as wget does. Its progress bar is left out.
fn download(call: &mut Call, given: &Arguments, path: &str, response: &Response) {
    let name = path.rsplit('/').next().filter(|name| !name.is_empty()).unwrap_or("index.html");
    let target = given.get("O output-document").unwrap_or(name);
    call.save(target, &body(response), false);
    if given.has("q quiet") || call.effect.code != 0 {
        return;
    }
    call.effect.errors += &match target {
        "-" => "writing to stdout\nwritten to stdout\n".to_owned(),
        file => format!("saving to '{file}'\n'{file}' saved\n"),
    };
}

pub(super) fn curl(call: &mut Call) -> Option<()> {
    let flags = "s silent S show-error f fail k insecure L location v i I head";
    let given = Arguments::read(call.words, flags, "o output m max-time connect-timeout H header w write-out cacert")?;
    let format = unescaped(given.get("w write-out").unwrap_or_default())
        .filter(|text| !text.replace("%{http_code}", "").contains("%{"))?;
    let trusts_cluster = given.has("k insecure cacert") || call.variables.named.contains_key("CURL_CA_BUNDLE");
    let question = question_of_url(&given, "H header", trusts_cluster)?;
    let (address, result) = call.connect(&question, given.get("m max-time connect-timeout"))?;
    let host = question.host;
    let port = question.port?;
    if given.has("v") && !address.is_empty() {
        call.effect.errors += &format!("*   Trying {address}:{port}...\n");
    }
    if let (Ok(response), true) = (&result, given.has("v")) {
        call.effect.errors += &format!("< {}\n", status_line(response.status));
    }
    let status = result.as_ref().map_or(0, |response| response.status);
    match result {
        Ok(response) if status != 200 && given.has("f fail") => {
            call.give_up(22, &format!("(22) The requested URL returned error: {status}"), &response.words)
        }
        Ok(response) => {
            let head = given.has("i I head").then(|| status_line(status) + "\n\n");
            if given.has("i I head v") {
                call.effect.errors += "[simulated] the headers of a response are left out\n";
            }
            let text = String::from_iter(head.into_iter().chain((!given.has("I head")).then(|| body(&response))));
            call.save(given.get("o output").unwrap_or("-"), &text, false);
        }
        Err((Failure::NoName, why)) => call.give_up(6, &format!("(6) Could not resolve host: {host}"), &why),
        Err((Failure::Refused, why)) => {
            call.give_up(7, &format!("(7) Failed to connect to {host} port {port}: Connection refused"), &why)
        }
        Err((Failure::TimedOut, why)) => call.give_up(28, "(28) Connection timed out", &why),
    }
    call.effect.output += &format.replace("%{http_code}", &format!("{status:03}"));
    Some(())
}

pub(super) fn nc(call: &mut Call) -> Option<()> {
    let given = Arguments::read(call.words, "z v", "w")?;
    let [host, port] = given.operands[..] else { return None };
    let question = Question { host: host.to_owned(), port: Some(port.parse().ok()?), request: None };
    let (address, result) = call.connect(&question, given.get("w"))?;
    let place = format!("{host} ({address}:{port})");
    match result {
        Ok(_) => {
            call.effect.errors.extend(given.has("v").then(|| format!("{place} open\n")));
            if !given.has("z") {
                call.disk.inside.leave_gap("nc has connected, but its data is not simulated");
            }
        }
        Err((Failure::NoName, why)) => call.give_up(1, &format!("bad address '{host}'"), &why),
        Err((Failure::Refused, why)) => call.give_up(1, &format!("{place}: Connection refused"), &why),
        Err((Failure::TimedOut, why)) => call.give_up(1, &format!("{place}: Connection timed out"), &why),
    }
    Some(())
}

const NO_SERVER: &str = ";; connection timed out; no servers could be reached\n";

pub(super) fn nslookup(call: &mut Call) -> Option<()> {
    let [host] = Arguments::read(call.words, "", "")?.operands[..] else { return None };
    let lookup = call.ask(&Question { host: host.to_owned(), port: None, request: None })?.lookup;
    let head = format!("Server:\t\t{0}\nAddress:\t{0}:53\n\n", lookup.server);
    call.line(&match &lookup.result {
        Ok((name, all)) => {
            all.iter().fold(head, |text, address| text + &format!("Name:\t{name}\nAddress: {address}\n"))
        }
        Err(NoAddress { is_answer: true, .. }) => format!("{head}** server can't find {host}: NXDOMAIN\n"),
        Err(_) => NO_SERVER.to_owned(),
    });
    if let Err(error) = lookup.result {
        call.effect.code = 1;
        call.effect.errors = format!("[simulated] {}\n", error.why);
    }
    Some(())
}

/// Prints the status and the addresses. Unlike other tools, it succeeds for a missing name.
pub(super) fn dig(call: &mut Call) -> Option<()> {
    let has = |option: &str| call.words.iter().any(|word| word == option);
    let is_short = has("+short");
    let searches = has("+search");
    let [host] =
        Vec::from_iter(call.words.iter().filter(|word| !matches!(word.as_str(), "+short" | "+search" | "A")))[..]
    else {
        return None;
    };
    let host = if searches { host.clone() } else { format!("{}.", host.trim_end_matches('.')) };
    match call.ask(&Question { host, port: None, request: None })?.lookup.result {
        Ok((_, addresses)) if is_short => addresses.iter().for_each(|address| call.line(address)),
        Ok((name, addresses)) => {
            call.line(";; status: NOERROR\n\n;; ANSWER SECTION:");
            for address in addresses.iter() {
                call.line(&format!("{name}.\t\tIN\tA\t{address}"));
            }
        }
        Err(NoAddress { is_answer: true, .. }) if is_short => {}
        Err(NoAddress { is_answer: true, why }) => call.line(&format!(";; status: NXDOMAIN\n;; [simulated] {why}")),
        Err(error) => call.give_up(9, NO_SERVER.trim_end(), &error.why),
    }
    Some(())
}

/// Needs a count. All packets have the fate of the first, and their times are left out.
pub(super) fn ping(call: &mut Call) -> Option<()> {
    let given = Arguments::read(call.words, "q", "c W")?;
    let count = given.get("c")?.parse::<u16>().ok().filter(|count| *count > 0)?;
    let [host] = given.operands[..] else { return None };
    let question = Question { host: host.to_owned(), port: Some(ECHO), request: None };
    let (address, result) = call.connect(&question, given.get("W").or(Some("10")))?;
    let (received, loss) = match result {
        Ok(_) | Err((Failure::Refused, _)) => (count, 0),
        Err((Failure::NoName, why)) => {
            call.give_up(1, &format!("bad address '{host}'"), &why);
            return Some(());
        }
        Err((Failure::TimedOut, why)) => {
            call.effect.code = 1;
            call.effect.errors = format!("[simulated] {why}\n");
            (0, 100)
        }
    };
    call.effect.after += Duration::from_secs(u64::from(count - 1));
    call.line(&format!("PING {host} ({address}): 56 data bytes"));
    if !given.has("q") {
        for number in 0..received {
            call.line(&format!("64 bytes from {address}: seq={number}"));
        }
    }
    call.line(&format!("\n--- {host} ping statistics ---"));
    call.line(&format!("{count} packets transmitted, {received} packets received, {loss}% packet loss"));
    Some(())
}
