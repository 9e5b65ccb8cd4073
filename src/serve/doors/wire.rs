//! HTTP/1.1 for one request to a simulated container.

use clustersim_containers::docker::images::written::visible;
use clustersim_containers::shell::network::{Request, Response};
use percent_encoding::percent_decode_str;

const LONGEST_HEAD: usize = 64 << 10;
const PLAIN: &str = "text/plain; charset=utf-8";
const TYPES: [(&str, &str); 6] = [
    (".html", "text/html; charset=utf-8"),
    (".htm", "text/html; charset=utf-8"),
    (".css", "text/css"),
    (".js", "text/javascript"),
    (".json", "application/json"),
    (".svg", "image/svg+xml"),
];
/// The header that says who has answered.
pub(super) const SIMULATED: &str = "x-simulated";

pub(super) struct Head {
    pub request: Request,
    wants_body: bool,
    /// A browser has sent it to a name that is not local. A foreign page could make that name
    /// point here (DNS rebinding), so it gets no file.
    is_foreign: bool,
}

/// The type and the body of a response, and the value of [`SIMULATED`].
pub(super) fn parts(response: &Response) -> (&'static str, String, String) {
    let kind = response.file.as_ref().and_then(|(path, _)| TYPES.iter().find(|(ending, _)| path.ends_with(ending)));
    let words = response.words.replace(|letter: char| !letter.is_ascii_graphic(), " ");
    (kind.map_or(PLAIN, |(_, kind)| kind), visible(response.body()), words)
}

impl Head {
    /// `None` if it is not complete. The error is the answer to another protocol.
    pub fn read(bytes: &[u8]) -> Option<Result<Head, String>> {
        let mut headers = [httparse::EMPTY_HEADER; 100];
        let mut head = httparse::Request::new(&mut headers);
        match head.parse(bytes) {
            Ok(httparse::Status::Complete(_)) => {}
            Ok(httparse::Status::Partial) if bytes.len() < LONGEST_HEAD => return None,
            Ok(httparse::Status::Partial) | Err(_) => {
                return Some(Err("[simulated] this port answers only HTTP without TLS\r\n".to_owned()));
            }
        }
        let header = |name: &str| {
            head.headers
                .iter()
                .find(|header| header.name.eq_ignore_ascii_case(name))
                .and_then(|header| str::from_utf8(header.value).ok())
                .unwrap_or_default()
        };
        let host = header("host").split(':').next()?.to_lowercase();
        let is_local = matches!(host.as_str(), "127.0.0.1" | "localhost") || host.ends_with(".localhost");
        let is_browser = header("user-agent").starts_with("Mozilla") || !header("accept-language").is_empty();
        let path = percent_decode_str(head.path?.split('?').next()?).decode_utf8_lossy().into_owned();
        Some(Ok(Head {
            request: Request { host, path, ..Request::default() },
            wants_body: head.method != Some("HEAD"),
            is_foreign: is_browser && !is_local,
        }))
    }

    pub fn answer(&self, mut response: Response) -> String {
        if response.file.take_if(|_| self.is_foreign).is_some() {
            response.words += "; a browser gets files only from localhost, NAME.localhost and 127.0.0.1";
        }
        let (kind, body, words) = parts(&response);
        let status = hyper::StatusCode::from_u16(response.status).unwrap_or_default();
        format!(
            "HTTP/1.1 {status}\r\ncontent-type: {kind}\r\ncontent-length: {}\r\n{SIMULATED}: {words}\r\n\
             cache-control: no-store\r\nx-content-type-options: nosniff\r\nconnection: close\r\n\r\n{}",
            body.len(),
            if self.wants_body { &body } else { "" }
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_foreign_page_gets_no_file_and_a_path_adds_no_header() {
        let answer = |host: &str| {
            let head = Head::read(
                format!("GET /%0d%0aa:b HTTP/1.1\r\nHost: {host}\r\nUser-Agent: Mozilla\r\n\r\n").as_bytes(),
            )
            .unwrap()
            .unwrap();
            head.answer(Response {
                status: 200,
                words: head.request.path.clone(),
                file: Some(("/a.html".into(), "private".into())),
                ..Response::default()
            })
        };
        assert!(answer("localhost:80").ends_with("private") && !answer("localhost:80").contains("\r\na:b"));
        assert!(!answer("other.example").contains("private"));
        assert!(Head::read(b"GET / HT").is_none() && Head::read(b"\x16\x03\x01").unwrap().is_err());
    }
}
