//! The certificates and the token of one server, and the kubeconfig that gives them to clients.

use std::io;
use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    PKCS_ECDSA_P256_SHA256,
};
use ring::digest::{SHA256, digest};
use ring::rand::{SecureRandom, SystemRandom};
use rustls::ServerConfig;
use rustls::crypto::CryptoProvider;
use rustls::crypto::ring::kx_group;
use rustls::pki_types::{PrivatePkcs8KeyDer, UnixTime};

use super::Bearer;
use super::signer::Signer;

/// The name of the cluster, the context and the user in the kubeconfig.
pub const NAME: &str = "clustersim";

const DAY: std::time::Duration = std::time::Duration::from_secs(86_400);
/// The life of the certificates. macOS refuses a server certificate of more than 825 days.
const VALID_DAYS: u32 = 800;

/// New for each server. The private keys never leave the process.
pub struct Credentials {
    pub token: String,
    pub tls: Arc<ServerConfig>,
    pub signer: Signer,
    /// The certificate that has signed the server's, in DER.
    authority: Vec<u8>,
}

impl Credentials {
    pub fn new() -> io::Result<Credentials> {
        let mut secret = [0; 32];
        SystemRandom::new().fill(&mut secret).map_err(|_| io::Error::other("the system gives no random numbers"))?;
        let (authority, tls) = certificates().map_err(io::Error::other)?;
        // Hexadecimal, because a token that begins with "-" looks like a flag on a command line.
        let token = secret.iter().map(|byte| format!("{byte:02x}")).collect();
        Ok(Credentials { token, tls: Arc::new(tls), signer: Signer::new()?, authority })
    }

    /// `None` if the token is not one of this server.
    pub fn bearer(&self, token: &str) -> Option<Bearer> {
        if self.is_token(token) { Some(Bearer::Administrator) } else { self.signer.verify(token).map(Bearer::Account) }
    }

    /// Compares digests, so that the time of the comparison doesn't depend on the common prefix.
    fn is_token(&self, given: &str) -> bool {
        let [given, own] = [given, &self.token].map(|token| digest(&SHA256, token.as_bytes()));
        given.as_ref().iter().zip(own.as_ref()).fold(0, |difference, (left, right)| difference | (left ^ right)) == 0
    }

    /// The certificate that clients must trust, in PEM.
    pub fn authority(&self) -> String {
        pem("CERTIFICATE", &self.authority)
    }

    /// `namespace` may be empty.
    pub fn kubeconfig_with(&self, url: &str, token: &str, namespace: &str) -> String {
        let authority = BASE64_STANDARD.encode(self.authority());
        let namespace = if namespace.is_empty() { String::new() } else { format!("\n    namespace: {namespace:?}") };
        format!(
            "\
apiVersion: v1
kind: Config
current-context: {NAME}
clusters:
- name: {NAME}
  cluster:
    server: {url}
    certificate-authority-data: {authority}
contexts:
- name: {NAME}
  context:
    cluster: {NAME}
    user: {NAME}{namespace}
users:
- name: {NAME}
  user:
    token: \"{token}\"
"
        )
    }
}

/// The certificate with which a program on this machine serves its webhooks. The server knows it,
/// so it needs no authority.
pub struct WebhookCertificate {
    pub der: Vec<u8>,
    /// The texts of `tls.crt` and `tls.key`.
    pub certificate: String,
    pub key: String,
}

impl WebhookCertificate {
    pub fn new() -> io::Result<WebhookCertificate> {
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(io::Error::other)?;
        let signed = parameters("clustersim webhook", &["127.0.0.1", "localhost"]).and_then(|it| it.self_signed(&key));
        let der = signed.map_err(io::Error::other)?.der().to_vec();
        Ok(WebhookCertificate {
            certificate: pem("CERTIFICATE", &der),
            key: pem("PRIVATE KEY", &key.serialize_der()),
            der,
        })
    }
}

fn pem(label: &str, der: &[u8]) -> String {
    let lines: String = der.chunks(48).map(|line| BASE64_STANDARD.encode(line) + "\n").collect();
    format!("-----BEGIN {label}-----\n{lines}-----END {label}-----\n")
}

#[allow(deprecated, reason = "it lacks post-quantum key exchange, but this traffic never leaves the machine")]
pub fn provider() -> Arc<CryptoProvider> {
    // The default begins with P-384, which makes a handshake ten times as expensive.
    let kx_groups = vec![kx_group::X25519, kx_group::SECP256R1, kx_group::SECP384R1];
    Arc::new(CryptoProvider { kx_groups, ..rustls::crypto::ring::default_provider() })
}

/// An authority, and a server with a certificate from it. Strict verifiers refuse a certificate
/// that has both roles.
fn certificates() -> Result<(Vec<u8>, ServerConfig), Box<dyn std::error::Error + Send + Sync>> {
    let mut authority = parameters("clustersim authority", &[])?;
    authority.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    authority.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let authority_key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
    let root = authority.self_signed(&authority_key)?;

    let mut server = parameters(NAME, &["127.0.0.1", "localhost"])?;
    server.is_ca = IsCa::ExplicitNoCa;
    server.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    server.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    server.use_authority_key_identifier_extension = true;
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
    let certificate = server.signed_by(&key, &Issuer::new(authority, authority_key))?;

    // Go's clients get P-384 whenever a server has it.
    let mut cheap = Arc::unwrap_or_clone(provider());
    cheap.kx_groups.retain(|group| group.name() != kx_group::SECP384R1.name());
    let mut tls = ServerConfig::builder_with_provider(Arc::new(cheap))
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(vec![certificate.der().clone()], PrivatePkcs8KeyDer::from(key.serialize_der()).into())?;
    tls.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok((root.der().to_vec(), tls))
}

/// Clients check the dates against the wall clock, whatever the virtual time is.
fn parameters(subject: &str, hosts: &[&str]) -> Result<CertificateParams, rcgen::Error> {
    let mut parameters = CertificateParams::new(hosts.iter().map(|host| (*host).to_owned()).collect::<Vec<_>>())?;
    parameters.distinguished_name.push(DnType::CommonName, subject);
    let now = rcgen::date_time_ymd(1970, 1, 1) + std::time::Duration::from_secs(UnixTime::now().as_secs());
    parameters.not_before = now - DAY;
    parameters.not_after = now + DAY * VALID_DAYS;
    Ok(parameters)
}

#[cfg(test)]
mod tests {
    use rustls::NamedGroup;

    use super::*;

    #[test]
    fn only_a_client_has_the_expensive_curve() {
        let has_it = |provider: &CryptoProvider| provider.kx_groups.iter().any(|it| it.name() == NamedGroup::secp384r1);
        let (_, server) = certificates().unwrap();
        assert!(has_it(&provider()) && !has_it(server.crypto_provider()));
    }
}
