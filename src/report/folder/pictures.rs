//! Each picture is two files: `NAME.png`, and `NAME.svg` beside it. Callers name the first.

use std::path::Path;

use clustersim_canvas::Canvas;

use crate::ReportError;

pub fn files(png: &str) -> [String; 2] {
    [png.to_owned(), format!("{}.svg", png.trim_end_matches(".png"))]
}

pub fn write(dir: &Path, png: &str, draw: impl FnOnce() -> Canvas) -> Result<(), ReportError> {
    let mut svg = String::new();
    // The drawing is part of the write, which catches a panic.
    super::write(dir, png, |path| {
        let canvas = draw();
        svg = canvas.svg();
        canvas.save(path)
    })?;
    super::write_bytes(dir, &files(png)[1], svg.as_bytes())
}

pub fn remove(dir: &Path, png: &str) -> Result<(), ReportError> {
    files(png).iter().try_for_each(|name| super::remove(dir, name))
}
