//! Recognises ingress controllers by the repositories of their images.

use clustersim_objects::image_reference::{host, repository};

/// The words in the repository of each product, and its default class. The last ones follow routes,
/// but their images don't tell which.
const PRODUCTS: [(&[&str], Option<&str>); 7] = [
    (&["nginx", "ingress"], Some("nginx")),
    (&["haproxy", "ingress"], Some("haproxy")),
    (&["haproxytech", "ingress"], Some("haproxy")),
    (&["kong"], Some("kong")),
    (&["traefik"], Some("traefik")),
    (&["ingress"], None),
    (&["envoy"], None),
];
/// Words in the names of the other images of these products.
const HELPERS: [&str; 4] = ["backend", "error", "whoami", "auth"];

/// The default classes of the products that an image may have.
fn products(image: &str) -> impl Iterator<Item = Option<&'static str>> {
    let path = repository(image).trim_start_matches(host(image)).to_owned();
    let is_helper = HELPERS.iter().any(|word| path.contains(word));
    let has = move |word: &&str| path.split(['/', '-', '_', '.']).any(|part| part == *word);
    PRODUCTS.into_iter().filter(move |(words, _)| !is_helper && words.iter().all(&has)).map(|(_, class)| class)
}

pub fn is_ingress_controller(image: &str) -> bool {
    products(image).next().is_some()
}

/// The IngressClass that the controller in an image serves by default.
pub fn default_class(image: &str) -> Option<&'static str> {
    products(image).next()?
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_ingress_controller_is_recognised_by_its_image() {
        for (image, expected) in [
            ("registry.example/ingress-nginx/controller:v1", Some("nginx")),
            ("haproxytech/kubernetes-ingress", Some("haproxy")),
            ("kong:3", Some("kong")),
            ("rancher/mirrored-library-traefik", Some("traefik")),
            ("nginx:1", None),
            ("kong.example/web:kong", None),
            ("kongress/web", None),
            ("traefik/whoami", None),
            ("ingress-nginx/custom-error-pages", None),
            ("registry.cn-hongkong.example/shop/web", None),
        ] {
            assert_eq!(super::default_class(image), expected, "{image}");
        }
    }
}
