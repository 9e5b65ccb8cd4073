//! Puts the style, the scripts and the data into one HTML file.
//!
//! A browser loads no module from a second local file, so an import map has them as `data:` URLs.
//! Users' text is only in the data, which is gzip in Base64, so it can't become markup.

use std::io::Write;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::GzEncoder;

use super::Page;

/// The names and contents of files in `web/`.
macro_rules! files {
    ($ending:literal: $($name:literal)*) => {
        &[$(($name, include_str!(concat!("web/", $name, $ending)))),*]
    };
}

const MODULES: &[(&str, &str)] = files! {
    ".js":
    "address" "answer" "axis" "cases" "clock" "controls" "dom" "inspector" "keys" "lanes" "layout" "live" "main" "map"
    "paint" "run" "search" "sentences" "services" "shapes" "state" "tiles" "transport"
};

const STYLES: &[(&str, &str)] = files! { ".css": "base" "layout" "search" "answer" "map" "lanes" "inspector" "phone" };

impl Page {
    pub fn json(&self) -> String {
        serde_json::to_string(self).expect("a page is plain data")
    }

    pub fn html(&self) -> String {
        html_of_cases(std::slice::from_ref(self))
    }

    fn packed(&self) -> String {
        let mut packer = GzEncoder::new(Vec::new(), Compression::new(3));
        let packed = packer.write_all(self.json().as_bytes()).and_then(|()| packer.finish());
        STANDARD.encode(packed.expect("writing to memory does not fail"))
    }
}

/// One file with several pages. It opens with the first, and rows of its table lead to the others.
pub fn html_of_cases(pages: &[Page]) -> String {
    html(&Vec::from_iter(pages.iter().map(Page::packed)).join(" "), "none")
}

/// The page without data, which it requests from its server.
pub fn live_html() -> String {
    html("", "self")
}

/// `connect` says to which hosts the browser lets the page send requests.
fn html(data: &str, connect: &str) -> String {
    let import = |(name, code): &(&str, &str)| {
        format!(r#""sim/{name}":"data:text/javascript;base64,{}""#, STANDARD.encode(code))
    };
    let imports = MODULES.iter().map(import).collect::<Vec<_>>().join(",\n");
    let style: String = STYLES.iter().map(|(_, style)| *style).collect();
    format!(
        r#"<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; script-src 'unsafe-inline' data:;
  style-src 'unsafe-inline'; img-src data:; base-uri 'none'; form-action 'none'; connect-src '{connect}'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<link rel="icon" href="data:,">
<title>clustersim</title>
<style>{style}</style>
<script type="importmap">{{"imports":{{{imports}}}}}</script>
<body>
<noscript>This report needs JavaScript. Download it, and open it in a browser.</noscript>
<div id="page"></div>
<script type="text/plain" id="data">{data}</script>
<script type="module">import "sim/main";</script>
</html>
"#
    )
}
