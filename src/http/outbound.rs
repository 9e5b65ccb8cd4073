//! Posts a review to a webhook on this machine. It is the only connection that the server opens: to
//! a [`LoopbackUrl`], over TLS, without a proxy, a name lookup or a redirect. Errors have the words
//! of Go's client.

use std::io;
use std::sync::Arc;

use clustersim_objects::loopback::LoopbackUrl;
use clustersim_objects::print::look::from_base64;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Bytes;
use hyper::client::conn::http1::handshake;
use hyper::header::{ACCEPT, CONTENT_TYPE, HOST, USER_AGENT};
use hyper_util::rt::TokioIo;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::credentials::provider;
use super::race;

/// The largest answer, which may be a long list of converted objects.
const ANSWER_MAX: usize = 64 << 20;
const UNKNOWN_AUTHORITY: &str = "tls: failed to verify certificate: x509: certificate signed by unknown authority";

/// The certificates that a webhook may show.
#[derive(Clone, Copy, Default)]
pub struct Trust<'a> {
    /// Their authorities: PEM in Base64.
    pub ca_bundle: &'a str,
    /// The DNS name that they must have. Default: the host of the URL.
    pub name: Option<&'a str>,
    /// One that this server has given to the webhook, in DER. It passes without further checks.
    pub provided: Option<&'a [u8]>,
}

/// Returns the body of a successful answer.
pub async fn post(url: &LoopbackUrl, trust: Trust<'_>, seconds: u64, body: String) -> Result<Bytes, String> {
    let (host, path) = url.parts();
    let target = format!("/{}?timeout={seconds}s", cleaned(path));
    let exchange = async {
        let request = hyper::Request::post(&target).header(HOST, host).header(USER_AGENT, "kube-apiserver-admission");
        let request = request.header(CONTENT_TYPE, "application/json").header(ACCEPT, "application/json, */*");
        let request = request.body(Full::<Bytes>::from(body)).map_err(|error| error.to_string())?;
        let socket = connect(url).await?;
        let name = match (trust.name, url.ip()) {
            (None, Some(ip)) => ip.into(),
            (name, _) => {
                ServerName::try_from(name.unwrap_or("localhost").to_owned()).map_err(|error| error.to_string())?
            }
        };
        let stream = connector(trust)?.connect(name, socket).await;
        let stream = stream.map_err(|error| of_tls(&error, trust.name.unwrap_or(host)))?;
        let (mut sender, driver) = handshake(TokioIo::new(stream)).await.map_err(|error| error.to_string())?;
        let answer = async {
            let (head, body) = sender.send_request(request).await.map_err(|error| error.to_string())?.into_parts();
            let body = Limited::new(body, ANSWER_MAX).collect().await.map_err(|error| error.to_string())?;
            Ok::<_, String>((head.status.as_u16(), body.to_bytes()))
        };
        // The answer learns of the connection's errors.
        let drive = async {
            _ = driver.await;
            std::future::pending().await
        };
        race(answer, drive).await
    };
    let result = tokio::time::timeout(std::time::Duration::from_secs(seconds), exchange).await;
    match result.unwrap_or_else(|_| Err("context deadline exceeded".to_owned())) {
        Ok((200..=206, body)) => Ok(body),
        Ok((code @ 300..400, _)) => {
            Err(format!("the status {code} is a redirect, which the simulator does not follow"))
        }
        Ok((404, _)) => Err("the server could not find the requested resource".to_owned()),
        Ok((500.., _)) => {
            Err(r#"an error on the server ("unknown") has prevented the request from succeeding"#.to_owned())
        }
        Ok((code, _)) => {
            Err(format!("the server responded with the status code {code} but did not return more information"))
        }
        Err(why) => Err(format!("Post \"https://{host}{target}\": {why}")),
    }
}

/// The path without its first slash, after Go's `path.Clean`. envtest writes URLs with `//`, which
/// Go's server would redirect.
fn cleaned(path: &str) -> String {
    let mut segments = Vec::new();
    for segment in path.split('/') {
        match segment {
            "" | "." => {}
            ".." => _ = segments.pop(),
            _ => segments.push(segment),
        }
    }
    segments.join("/")
}

async fn connect(url: &LoopbackUrl) -> Result<TcpStream, String> {
    let mut first_error = None;
    for address in url.addresses() {
        match TcpStream::connect(address).await {
            Ok(socket) => {
                _ = socket.set_nodelay(true);
                return Ok(socket);
            }
            Err(error) => _ = first_error.get_or_insert(format!("dial tcp {address}: connect: {}", error.kind())),
        }
    }
    Err(first_error.unwrap_or_default())
}

fn connector(trust: Trust) -> Result<TlsConnector, String> {
    let trusted: Vec<_> =
        CertificateDer::pem_slice_iter(&from_base64(trust.ca_bundle)).filter_map(Result::ok).collect();
    let mut roots = RootCertStore::empty();
    let provided = trust.provided.map(|der| CertificateDer::from(der.to_vec()));
    roots.add_parsable_certificates(trusted.iter().chain(&provided).cloned());
    let usual = WebPkiServerVerifier::builder_with_provider(roots.into(), provider()).build();
    let usual = usual.map_err(|_| format!("{UNKNOWN_AUTHORITY} (the caBundle has no certificate)"))?;
    let builder = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
    let builder = builder.map_err(|error| error.to_string())?.dangerous();
    let mut config =
        builder.with_custom_certificate_verifier(Arc::new(Verifier { usual, trusted, provided })).with_no_client_auth();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(Arc::new(config).into())
}

fn of_tls(error: &io::Error, host: &str) -> String {
    use CertificateError::{
        Expired, ExpiredContext, NotValidForName, NotValidForNameContext, NotValidYet, NotValidYetContext,
    };
    let why = match error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) {
        Some(Error::InvalidCertificate(NotValidForName | NotValidForNameContext { .. })) => {
            format!("is not valid for {host}")
        }
        Some(Error::InvalidCertificate(Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. })) => {
            "has expired or is not yet valid".to_owned()
        }
        Some(Error::InvalidCertificate(_)) => return UNKNOWN_AUTHORITY.to_owned(),
        _ => return format!("tls: {error}"),
    };
    format!("tls: failed to verify certificate: x509: certificate {why}")
}

/// Like Go, also accepts a server whose own certificate is in the bundle. `openssl req -x509` makes
/// one that is an authority, which webpki refuses for a server.
#[derive(Debug)]
struct Verifier {
    usual: Arc<WebPkiServerVerifier>,
    trusted: Vec<CertificateDer<'static>>,
    provided: Option<CertificateDer<'static>>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.provided.as_deref() == Some(own) {
            return Ok(ServerCertVerified::assertion());
        }
        match self.usual.verify_server_cert(own, intermediates, name, ocsp, now) {
            // The dates are checked before these.
            Err(Error::InvalidCertificate(CertificateError::Other(_) | CertificateError::UnknownIssuer))
                if self.trusted.iter().any(|trusted| **trusted == **own) =>
            {
                verify_server_name(&ParsedCertificate::try_from(own)?, name).map(|()| ServerCertVerified::assertion())
            }
            result => result,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.usual.verify_tls12_signature(message, own, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.usual.verify_tls13_signature(message, own, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.usual.supported_verify_schemes()
    }
}
