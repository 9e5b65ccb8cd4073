//! Which tags of the well-known images exist.

use super::table::{name_and_tag, well_known};

/// Whether an image is known to exist. For a repository without a line in `tags.txt`, only `latest`
/// is. A known version and a known word count in any combination.
pub fn is_known_to_exist(image: &str) -> bool {
    if well_known(image).is_none() || image.contains('@') || image.contains("/distroless") {
        return false;
    }
    let (name, tag) = name_and_tag(image);
    let tag = if tag.is_empty() { "latest" } else { tag };
    let line = include_str!("tags.txt").lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    let known = Vec::from_iter(line.unwrap_or("latest").split(' '));
    tag.split('-').enumerate().all(|(position, part)| match version(part) {
        Some(own) => position == 0 && known.iter().filter_map(|it| version(it)).any(|last| is_in_series(&own, &last)),
        None if part.starts_with("alpine3.") => known.contains(&"alpine"),
        None => known.contains(&part),
    })
}

fn version(text: &str) -> Option<Vec<u32>> {
    text.split('.').map(|number| number.parse().ok()).collect()
}

fn is_in_series(own: &[u32], last: &[u32]) -> bool {
    last.starts_with(own) || (own.len() == 3 && last.starts_with(&own[..2]) && own < last)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tags_of_lessons_about_missing_images_are_not_known() {
        for tag in ["latest", "1", "1.14.2", "1.25-alpine", "stable-alpine3.20"] {
            assert!(is_known_to_exist(&format!("nginx:{tag}")), "{tag}");
        }
        for tag in ["2.3.5", "1.91", "1.161", "1.14.99", "v1", "lastest", "latest1", "1.25-broken", "1.25-1"] {
            assert!(!is_known_to_exist(&format!("nginx:{tag}")), "{tag}");
        }
        assert!(is_known_to_exist("ubuntu:22.04") && is_known_to_exist("busybox") && !is_known_to_exist("ngnix"));
    }
}
