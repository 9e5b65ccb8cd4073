//! Platforms of images, with the aliases and defaults of containerd's package `platforms`.

use std::fmt;

/// An operating system and a processor, such as `linux/arm/v7`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Platform {
    os: String,
    architecture: String,
    /// Empty for the first variant of `amd64` and `arm64`.
    variant: String,
}

const ARCHITECTURES: [&str; 13] = [
    "386", "amd64", "arm", "arm64", "loong64", "mips", "mips64", "mips64le", "mipsle", "ppc64", "ppc64le", "riscv64",
    "s390x",
];

impl Platform {
    pub fn new(os: &str, architecture: &str, variant: &str) -> Platform {
        let (architecture, variant) = (architecture.to_ascii_lowercase(), variant.to_ascii_lowercase());
        let (architecture, variant) = match (architecture.as_str(), variant.trim_start_matches('v')) {
            ("i386", _) => ("386", ""),
            ("amd64" | "x86_64" | "x86-64", variant) => ("amd64", if variant == "1" { "" } else { variant }),
            ("arm64" | "aarch64", variant) => ("arm64", if variant == "8" { "" } else { variant }),
            ("armhf", _) | ("arm", "") => ("arm", "7"),
            ("armel", _) => ("arm", "6"),
            other => other,
        };
        let prefix = if variant.starts_with(|letter: char| letter.is_ascii_digit()) { "v" } else { "" };
        let os = if os.is_empty() { "linux".to_owned() } else { os.to_ascii_lowercase() };
        Platform { os, architecture: architecture.to_owned(), variant: format!("{prefix}{variant}") }
    }

    /// Reads `OS/ARCH`, `OS/ARCH/VARIANT`, or an architecture or system alone.
    pub fn parse(text: &str) -> Result<Platform, String> {
        let is_word =
            |part: &str| !part.is_empty() && part.chars().all(|c| c.is_ascii_alphanumeric() || "_-.".contains(c));
        let parts: Vec<&str> = text.split('/').collect();
        let platform = match parts[..] {
            _ if !parts.iter().all(|part| is_word(part)) => None,
            ["local"] => Some(Platform::new("", "amd64", "")),
            [os @ ("linux" | "windows")] => Some(Platform::new(os, "amd64", "")),
            [architecture] => {
                Some(Platform::new("", architecture, "")).filter(|it| ARCHITECTURES.contains(&it.architecture.as_str()))
            }
            [os, architecture] => Some(Platform::new(os, architecture, "")),
            [os, architecture, variant] => Some(Platform::new(os, architecture, variant)),
            _ => None,
        };
        platform.ok_or_else(|| format!("\"{text}\" is not a platform (expected a value such as \"linux/arm64\")"))
    }

    /// How well an image for `offered` fits this platform: the greatest value fits best. A
    /// processor also runs programs for its earlier variants. `None`: the image does not fit.
    pub fn fit<'a>(&self, offered: &'a Platform) -> Option<&'a str> {
        let fits =
            self.os == offered.os && self.architecture == offered.architecture && offered.variant <= self.variant;
        fits.then_some(&offered.variant)
    }

    /// Whether this marks an attestation, which is listed like an image.
    pub fn is_unknown(&self) -> bool {
        self.architecture == "unknown"
    }
}

impl fmt::Display for Platform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let slash = if self.variant.is_empty() { "" } else { "/" };
        write!(f, "{}/{}{slash}{}", self.os, self.architecture, self.variant)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn aliases_and_variants_are_understood() {
        let of = |text: &str| Platform::parse(text).expect("a valid platform");
        let names = ["linux/arm64/v8", "aarch64", "linux/x86_64", "linux/arm", "linux/amd64/v3"];
        let normal = ["linux/arm64", "linux/arm64", "linux/amd64", "linux/arm/v7", "linux/amd64/v3"];
        assert_eq!(names.map(|name| of(name).to_string()), normal);
        assert!(of("linux/arm").fit(&of("linux/arm/v7")) > of("linux/arm").fit(&of("linux/arm/v6")));
        assert_eq!(of("linux/arm/v6").fit(&of("linux/arm/v7")), None);
        assert!(["", "amd", "linux/", "a/b/c/d"].iter().all(|text| Platform::parse(text).is_err()));
    }
}
