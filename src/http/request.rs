//! A request as handlers see it.

use hyper::{HeaderMap, Method};

use super::Signed;

/// The token of a request.
#[derive(Debug)]
pub enum Bearer {
    /// That of the kubeconfig.
    Administrator,
    Account(Signed),
}

impl Default for Bearer {
    /// A token of no account.
    fn default() -> Bearer {
        Bearer::Account(Signed::default())
    }
}

/// A request that has passed the guards.
#[derive(Debug, Default)]
pub struct Request {
    pub method: Method,
    /// Without the query. Percent signs are decoded.
    pub path: String,
    pub query: Query,
    pub headers: HeaderMap,
    pub body: Vec<u8>,
    pub bearer: Bearer,
}

impl Request {
    /// The first value of a header. Empty if it is missing or not ASCII.
    pub fn header(&self, name: &str) -> &str {
        header(&self.headers, name)
    }
}

pub(super) fn header<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// The decoded parameters of a URL, in their order.
#[derive(Clone, Debug, Default)]
pub struct Query(pub Vec<(String, String)>);

impl Query {
    pub fn parse(text: &str) -> Query {
        Query(form_urlencoded::parse(text.as_bytes()).into_owned().collect())
    }

    /// The first value of a parameter.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    /// The first value of a parameter, or an empty text.
    pub fn text(&self, name: &str) -> &str {
        self.get(name).unwrap_or_default()
    }

    pub fn all(&self, name: &str) -> Vec<&str> {
        self.0.iter().filter(|(key, _)| key == name).map(|(_, value)| value.as_str()).collect()
    }

    /// As in Kubernetes, every value but `false` and `0` is true, even an empty one.
    pub fn switch(&self, name: &str) -> Option<bool> {
        self.get(name).map(|value| value != "0" && !value.eq_ignore_ascii_case("false"))
    }

    pub fn flag(&self, name: &str) -> bool {
        self.switch(name) == Some(true)
    }
}
