use std::os::unix::net::UnixListener;
use std::sync::mpsc::{Receiver, channel};

use super::*;
use crate::threads;

const OK: &str = "HTTP/1.0 200 OK\r\nServer: test\r\n\r\n";
const LONG: Span = Span::from_secs(20);

/// Starts a server that sends these answers in turn. It passes on the first line of each request
/// with its connection, which stays open until the test drops it.
fn server(answers: Vec<String>, closes: bool) -> (DockerClient, Receiver<(String, UnixStream)>) {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("socket");
    let listener = UnixListener::bind(&socket).unwrap();
    let (sender, requests) = channel();
    threads::spawn(move || {
        let _folder = folder;
        for answer in answers {
            let (mut stream, _) = listener.accept().unwrap();
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            let Some(first) = head.first().cloned() else { return };
            stream.write_all(answer.as_bytes()).unwrap();
            if closes {
                stream.shutdown(Shutdown::Both).unwrap();
            }
            let _ = sender.send((first, stream));
        }
    });
    (DockerClient::new(&socket), requests)
}

#[test]
fn requests_use_the_newest_common_version_and_are_escaped() {
    for (oldest, newest, chosen) in [("1.12", "1.41", "1.41"), ("1.44", "1.100", "1.53"), ("1.60", "1.70", "1.60")] {
        let about = format!(r#"{OK}{{"Version": "9.1", "MinAPIVersion": "{oldest}", "ApiVersion": "{newest}"}}"#);
        let (mut client, requests) = server(vec![about, OK.to_owned()], true);
        assert_eq!(client.negotiate(LONG).unwrap(), format!("9.1, API {chosen}"));
        assert_eq!(client.get("/images/a/b:1 ?/json", &[("x", "{\"&=+"), ("y", "é")]).unwrap(), Value::Null);
        let lines: Vec<String> = requests.iter().map(|(line, _)| line).collect();
        let second = format!("GET /v{chosen}/images/a/b:1%20%3F/json?x=%7B%22%26%3D%2B&y=%C3%A9 HTTP/1.0");
        assert_eq!(lines, ["GET /version HTTP/1.0", &second]);
    }
}

#[test]
fn a_failed_request_has_the_reason() {
    for (answer, reason) in [
        ("HTTP/1.0 404 Not Found\r\n\r\n{\"message\": \"no such image\"}", "status code 404: no such image"),
        ("HTTP/1.0 500 Oops\r\n\r\nplain text", "status code 500: plain text"),
        ("HTTP/1.0 200 OK\r\n\r\n{\"errorDetail\": {\"message\": \"denied\"}}\r\n", "Docker stream error: denied"),
        ("HTTP/1.0 200 OK\r\n\r\n{\"cut", "the answer is not JSON"),
        ("HTTP/1.0 200 OK\r\nServer", "the connection ended before an answer"),
        ("SSH-2.0\r\n", "the answer is not HTTP"),
    ] {
        let (client, _requests) = server(vec![answer.to_owned()], true);
        let error = client.stream("POST", "/", &[], Body::Empty, &mut drop).unwrap_err().to_string();
        assert!(error.contains(reason), "{answer}: {error}");
    }
}

#[test]
fn an_upload_that_is_rejected_early_has_the_reason() {
    let (client, _) = server(vec!["HTTP/1.0 400 Bad\r\n\r\n{\"message\": \"bad tag\"}".to_owned()], true);
    let error = client.call("POST", "/", &[], Body::Tar(&vec![0; 8 << 20])).unwrap_err();
    assert_eq!(error.to_string(), "Docker responded with status code 400: bad tag");
}

#[test]
fn a_deadline_ends_the_wait_for_an_answer_and_for_a_stream() {
    for answer in ["", OK] {
        let (client, _requests) = server(vec![answer.to_owned()], false);
        let result = client.within(Span::from_millis(200)).stream("GET", "/", &[], Body::Empty, &mut drop);
        assert!(matches!(result, Err(Error::TimedOut)), "{result:?}");
    }
}

#[test]
fn values_arrive_before_the_stream_ends_and_closing_ends_it() {
    let (client, _requests) = server(vec![format!("{OK}{{\"n\": 1}}\n"), OK.to_owned()], false);
    let mut seen = Vec::new();
    let mut each = |value: Value| {
        seen.push(value["n"].as_u64());
        client.close();
    };
    client.within(LONG).stream("GET", "/events", &[], Body::Empty, &mut each).unwrap();
    assert_eq!(seen, [Some(1)]);
    let refused = client.within(LONG).get("/", &[]);
    assert!(matches!(&refused, Err(Error::Io(error)) if error.kind() == io::ErrorKind::NotConnected), "{refused:?}");
}

#[test]
fn dropping_an_attached_connection_closes_the_input() {
    let (client, requests) = server(vec!["HTTP/1.1 101 UPGRADED\r\n\r\n".to_owned()], false);
    let input = client.attach("web").unwrap();
    (&*input).write_all(b"exit 3\n").unwrap();
    drop(input);
    let (line, stream) = requests.recv().unwrap();
    stream.set_read_timeout(Some(LONG)).unwrap();
    assert_eq!(line, "POST /containers/web/attach?stdin=true&stdout=true&stream=true HTTP/1.0");
    assert_eq!(io::read_to_string(stream).unwrap(), "exit 3\n");
}

#[test]
fn a_wait_for_output_ends_with_the_first_piece_or_with_the_container() {
    let (attached, mut engine) = UnixStream::pair().unwrap();
    engine.write_all(b"\x01\0\0\0\0\0\0\x08running\n").unwrap();
    await_output(&attached).unwrap();
    drop(engine);
    assert_eq!(await_output(&attached).unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
}
