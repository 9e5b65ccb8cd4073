//! Signs and verifies the tokens of ServiceAccounts: JSON Web Tokens with ES256 (RFC 7515, 7518).

use std::io;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use ring::digest::{SHA256, digest};
use ring::rand::{SecureRandom, SystemRandom};
use ring::signature::{
    ECDSA_P256_SHA256_FIXED, ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair, UnparsedPublicKey,
};
use serde_json::{Value, json};

pub const ALGORITHM: &str = "ES256";
const RANDOM: &str = "the system has given random numbers before";

/// A key that is new for each server, so that no token follows from a scenario and its seed.
pub struct Signer(EcdsaKeyPair);

/// A token that has this server's signature. Its account may be gone.
#[derive(Clone, Debug, Default)]
pub struct Signed {
    pub text: String,
    pub claims: Value,
}

impl Signer {
    pub fn new() -> io::Result<Signer> {
        let (algorithm, random) = (&ECDSA_P256_SHA256_FIXED_SIGNING, SystemRandom::new());
        let key = EcdsaKeyPair::generate_pkcs8(algorithm, &random).ok();
        let key = key.and_then(|key| EcdsaKeyPair::from_pkcs8(algorithm, key.as_ref(), &random).ok());
        key.map(Signer).ok_or_else(|| io::Error::other("cannot make a key for tokens"))
    }

    pub fn sign(&self, claims: &Value) -> String {
        let header = json!({"alg": ALGORITHM, "kid": self.id()});
        let message = [&header, claims].map(|part| BASE64.encode(part.to_string())).join(".");
        let signature = self.0.sign(&SystemRandom::new(), message.as_bytes()).expect(RANDOM);
        format!("{message}.{}", BASE64.encode(signature))
    }

    /// The header of the token has no say in how it is verified.
    pub fn verify(&self, token: &str) -> Option<Signed> {
        let (message, signature) = token.rsplit_once('.')?;
        let key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, self.0.public_key());
        key.verify(message.as_bytes(), &BASE64.decode(signature).ok()?).ok()?;
        let claims = serde_json::from_slice(&BASE64.decode(message.split_once('.')?.1).ok()?).ok()?;
        Some(Signed { text: token.to_owned(), claims })
    }

    /// The public key as a JSON Web Key Set.
    pub fn keys(&self) -> Value {
        // The first byte says that the point is not compressed.
        let (x, y) = self.0.public_key().as_ref()[1..].split_at(32);
        let (x, y) = (BASE64.encode(x), BASE64.encode(y));
        json!({"keys": [{"use": "sig", "kty": "EC", "kid": self.id(), "crv": "P-256", "alg": ALGORITHM, "x": x, "y": y}]})
    }

    fn id(&self) -> String {
        BASE64.encode(digest(&SHA256, self.0.public_key().as_ref()))
    }
}

/// A random UUID, for a token or the call of a webhook.
pub fn random_uid() -> String {
    let mut bytes = [0; 16];
    SystemRandom::new().fill(&mut bytes).expect(RANDOM);
    let bits = u128::from_le_bytes(bytes);
    clustersim_apiserver::uid((bits >> 64) as u64, bits as u64).to_string()
}
