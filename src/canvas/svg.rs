//! The same picture as SVG. The backend of plotters is not used, since it has whole pixels only and
//! no hatching.

use std::fmt::{self, Write};
use std::ops::Range;

use plotters::style::text_anchor::HPos;

use crate::{Colour, Label};

/// The beginning of each of our files.
pub const SVG_SIGNATURE: &str = r#"<svg xmlns="http://www.w3.org/2000/svg" class="clustersim""#;

/// A label's size is the height of a line, which in DejaVu Sans is this multiple of the font size.
const LINE_HEIGHT: f64 = 1.164;
/// The distance of a label's baseline from its middle, as a share of its size.
const BASELINE: f64 = 0.3;

#[derive(Default)]
pub struct Svg {
    elements: String,
    /// The colours of the strokes of all hatchings.
    hatchings: Vec<Colour>,
    /// The latest rectangle, and its place in `elements`.
    last: Option<([f64; 4], Colour, Range<usize>)>,
}

struct Hex(Colour);

impl fmt::Display for Hex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Colour(red, green, blue) = self.0;
        write!(f, "{red:02x}{green:02x}{blue:02x}")
    }
}

fn hundredths(value: f64) -> f64 {
    (value * 100.0).round() / 100.0
}

impl Svg {
    /// The edges are left, top, right and bottom. Equal cells of a row become one rectangle.
    pub fn rect(&mut self, mut edges: [f64; 4], colour: Colour) {
        if let Some(([left, top, right, bottom], last_colour, place)) = self.last.take()
            && (place.end, last_colour, top, bottom) == (self.elements.len(), colour, edges[1], edges[3])
            && (left..=right).contains(&edges[0])
        {
            self.elements.truncate(place.start);
            edges = [left, top, right.max(edges[2]), bottom];
        }
        let start = self.elements.len();
        self.fill(edges, format_args!("#{}", Hex(colour)));
        self.last = Some((edges, colour, start..self.elements.len()));
    }

    pub fn hatch(&mut self, edges: [f64; 4], strokes: Colour) {
        if !self.hatchings.contains(&strokes) {
            self.hatchings.push(strokes);
        }
        self.fill(edges, format_args!("url(#h{})", Hex(strokes)));
    }

    fn fill(&mut self, edges: [f64; 4], paint: fmt::Arguments) {
        let [left, top, right, bottom] = edges.map(hundredths);
        if left < right && top < bottom {
            // Smoothed edges leave a seam between areas. Without them, a thin line may vanish.
            let class = if (right - left).min(bottom - top) > 1.6 { r#" class="area""# } else { "" };
            _ = writeln!(self.elements, r#"<path d="M{left} {top}H{right}V{bottom}H{left}z" fill="{paint}"{class}/>"#);
        }
    }

    pub fn line(&mut self, points: &[(f64, f64)], colour: Colour, width: f64) {
        let mut points = Vec::from_iter(points.iter().map(|(x, y)| format!("{},{}", hundredths(*x), hundredths(*y))));
        points.dedup();
        let points = points.join(" ");
        _ = writeln!(
            self.elements,
            r##"<polyline points="{points}" stroke="#{}" stroke-width="{width}"/>"##,
            Hex(colour)
        );
    }

    pub fn document(&self, (width, height): (u32, u32)) -> String {
        let mut text = format!(r#"{SVG_SIGNATURE} width="{width}" height="{height}" viewBox="0 0 {width} {height}""#);
        text += r#" fill="none" font-family="DejaVu Sans, Verdana, sans-serif" xml:space="preserve">"#;
        text += "\n<style>.area { shape-rendering: crispEdges } text { white-space: pre }</style>\n<defs>\n";
        for colour in self.hatchings.iter().map(|colour| Hex(*colour)) {
            _ = write!(text, r#"<pattern id="h{colour}" width="6" height="6" patternUnits="userSpaceOnUse">"#);
            _ = writeln!(text, r##"<path d="M-1 4L4-1M2 7L7 2" stroke="#{colour}"/></pattern>"##);
        }
        _ = writeln!(text, r#"</defs><rect width="{width}" height="{height}" fill="white"/>"#);
        text + &self.elements + "</svg>\n"
    }
}

impl Label<'_> {
    pub(crate) fn add_to_svg(&mut self) {
        let [x, y, size] = [self.x, self.y + self.size * BASELINE, self.size / LINE_HEIGHT].map(hundredths);
        let anchor = match self.anchor {
            HPos::Left => "",
            HPos::Center => r#" text-anchor="middle""#,
            HPos::Right => r#" text-anchor="end""#,
        };
        let weight = if self.bold { r#" font-weight="bold""# } else { "" };
        let elements = &mut self.canvas.svg.elements;
        _ = write!(
            elements,
            r##"<text x="{x}" y="{y}" font-size="{size}" fill="#{}"{anchor}{weight}>"##,
            Hex(self.colour)
        );
        for character in self.text.chars() {
            match character {
                '<' => elements.push_str("&lt;"),
                '>' => elements.push_str("&gt;"),
                '&' => elements.push_str("&amp;"),
                // XML has no escape for these.
                '\0'..' ' | '\u{fffe}' | '\u{ffff}' => elements.push(char::REPLACEMENT_CHARACTER),
                other => elements.push(other),
            }
        }
        elements.push_str("</text>\n");
    }
}
