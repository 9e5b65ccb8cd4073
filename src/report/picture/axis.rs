//! Panels with a time axis, and labels that do not overlap.

use clustersim_base::{Duration, Time};
use clustersim_canvas::{Canvas, Colour, palette};

use crate::times::DAY;

/// A rectangle whose horizontal axis is time.
#[derive(Clone, Copy)]
pub struct Panel {
    pub left: f64,
    pub top: f64,
    pub right: f64,
    pub bottom: f64,
    pub start: Time,
    pub end: Time,
}

impl Panel {
    pub fn x(&self, at: Time) -> f64 {
        let whole = self.end.since(self.start).as_secs_f64().max(1e-9);
        self.left + (self.right - self.left) * (at.since(self.start).as_secs_f64() / whole).min(1.0)
    }

    /// The vertical position of a value in a panel that shows 0 to `most`.
    pub fn y(&self, value: f64, most: f64) -> f64 {
        self.bottom - (self.bottom - self.top) * (value / most.max(1e-12)).clamp(0.0, 1.0)
    }

    /// Draws vertical grid lines at round times.
    pub fn time_grid(&self, canvas: &mut Canvas) {
        for tick in self.time_ticks(canvas) {
            let x = self.x(tick);
            canvas.rect(x - 0.5, self.top, x + 0.5, self.bottom, palette::GRID);
        }
    }

    /// Writes round times below the panel.
    pub fn time_labels(&self, canvas: &mut Canvas) {
        let origin = canvas.origin.unwrap_or(self.start);
        // Minutes and seconds suit a short window late in a long run.
        let is_short = self.end.since(self.start) < Duration::from_secs(3600);
        let is_late = self.end.since(origin).as_secs() > DAY;
        let length = if is_short && !is_late {
            self.end.since(origin).min(Duration::from_secs(3599))
        } else {
            self.end.since(origin)
        };
        canvas.rect(self.left, self.bottom, self.right, self.bottom + 1.0, palette::BORDER);
        let ticks = self.time_ticks(canvas);
        let has_whole_days = is_late && ticks.iter().all(|tick| tick.since(origin).as_secs().is_multiple_of(DAY));
        for tick in ticks {
            let elapsed = tick.since(origin);
            let label = if has_whole_days {
                (elapsed.as_secs() / DAY).to_string()
            } else if is_late && is_short {
                format!("{}:{:02}", clock(elapsed, length), elapsed.as_secs() % 60)
            } else {
                clock(elapsed, length)
            };
            let x = self.x(tick);
            canvas.rect(x - 0.5, self.bottom, x + 0.5, self.bottom + 5.0, palette::BORDER);
            canvas.text(x, self.bottom + 17.0, &label).size(13.0).colour(palette::SUBTLE).centre().draw();
        }
        let unit = if has_whole_days {
            "days since the start"
        } else if is_late {
            "day and time since the start"
        } else if length <= Duration::from_secs(180) {
            "seconds since the start"
        } else if length < Duration::from_secs(3600) {
            "time since the start (min:s)"
        } else {
            "time since the start (h:min)"
        };
        canvas
            .text((self.left + self.right) / 2.0, self.bottom + 40.0, unit)
            .size(13.0)
            .colour(palette::SUBTLE)
            .centre()
            .draw();
    }

    /// Draws horizontal grid lines with numbers from 0 to `most`, which should come from
    /// [`round_up`].
    pub fn value_axis(&self, canvas: &mut Canvas, most: f64, show: impl Fn(f64) -> String) {
        let step = round_step(most, ((self.bottom - self.top) / 42.0).max(2.0));
        let ticks = (most / step + 1e-9) as usize;
        for tick in 0..=ticks {
            let value = step * tick as f64;
            let y = self.y(value, most);
            canvas.rect(self.left, y - 0.5, self.right, y + 0.5, palette::GRID);
            canvas.text(self.left - 10.0, y, &show(value)).size(13.0).colour(palette::SUBTLE).right().draw();
        }
    }

    /// The line of a number that holds from each time until the next.
    pub fn staircase(&self, values: impl Iterator<Item = (Time, u64)>, most: f64) -> Vec<(f64, f64)> {
        let mut points: Vec<(f64, f64)> = Vec::new();
        for (at, value) in values.take_while(|(at, _)| *at <= self.end) {
            if at <= self.start {
                points.clear();
            }
            let y = self.y(value as f64, most);
            // Points at the same height form one line, so that its dashes stay regular.
            if points.last().is_none_or(|last| last.1 != y) {
                if let Some(last) = points.last_mut() {
                    last.0 = self.x(at);
                }
                points.extend([(self.x(at), y), (self.right, y)]);
            }
        }
        points
    }

    /// Writes the title of the panel above its left corner.
    pub fn caption(&self, canvas: &mut Canvas, text: &str) {
        canvas.text(self.left, self.top - 14.0, text).size(15.0).bold().draw();
    }

    pub fn ground(&self, canvas: &mut Canvas) {
        canvas.rect(self.left, self.top, self.right, self.bottom, palette::LANE);
    }

    fn time_ticks(&self, canvas: &Canvas) -> Vec<Time> {
        const STEPS: [u64; 17] =
            [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1800, 3600, 7200, 21_600, 86_400, 604_800, 2_592_000];
        let length = self.end.since(self.start).as_secs();
        // At most one label per 90 pixels.
        let room = ((self.right - self.left) / 90.0).max(2.0) as u64;
        let step =
            STEPS.into_iter().find(|step| length / step <= room).unwrap_or((length / room).next_multiple_of(30 * DAY));
        let origin = canvas.origin.unwrap_or(self.start);
        let ticks = self.start.since(origin).as_secs().div_ceil(step)..=self.end.since(origin).as_secs() / step;
        ticks.map(|tick| origin + Duration::from_secs(tick * step)).collect()
    }
}

/// A time in a format that suits the length of the run: `90`, `1:30`, `2:05` or `56d 8:05`.
pub fn clock(at: Duration, whole: Duration) -> String {
    let seconds = at.as_secs();
    if whole <= Duration::from_secs(180) {
        seconds.to_string()
    } else if whole < Duration::from_secs(3600) {
        format!("{}:{:02}", seconds / 60, seconds % 60)
    } else if whole.as_secs() <= DAY {
        format!("{}:{:02}", seconds / 3600, seconds / 60 % 60)
    } else {
        format!("{}d {}:{:02}", seconds / DAY, seconds / 3600 % 24, seconds / 60 % 60)
    }
}

/// The lowest round number that is not less than `most`: 1, 1.2, 1.5, 2, 2.5, 3, 4, 5, 6 or 8 times
/// a power of ten.
pub fn round_up(most: f64) -> f64 {
    if most <= 0.0 {
        return 1.0;
    }
    let mut power = 1e-6;
    while power * 10.0 <= most {
        power *= 10.0;
    }
    [1.0, 1.2, 1.5, 2.0, 2.5, 3.0, 4.0, 5.0, 6.0, 8.0, 10.0]
        .into_iter()
        .map(|factor| factor * power)
        .find(|&round| round >= most - 1e-12)
        .unwrap_or(most)
}

/// A round distance between grid lines, so that there are at most `count`.
fn round_step(most: f64, count: f64) -> f64 {
    let mut power = 1e-9;
    loop {
        for factor in [1.0, 2.0, 5.0] {
            if most / (factor * power) <= count {
                return factor * power;
            }
        }
        power *= 10.0;
    }
}

/// Labels above a panel. They are placed in as few rows as possible without overlap, and a line
/// connects each to its time.
#[derive(Default)]
pub struct Stagger {
    labels: Vec<(f64, f64, usize, String, Colour)>,
    /// The right end of the last label in each row.
    ends: Vec<f64>,
    /// The number of labels that had no room, and the left edge of their panel.
    dropped: Option<(usize, f64)>,
}

/// The height of a row of labels.
pub const LABEL_ROW: f64 = 20.0;

impl Stagger {
    /// Adds a label. Labels must be added in order of time. A label that fits in none of eight rows
    /// is only counted in a note. One outside of the panel is ignored.
    pub fn push(&mut self, canvas: &mut Canvas, panel: &Panel, at: Time, text: &str, colour: Colour) {
        if at < panel.start || at > panel.end {
            return;
        }
        let x = panel.x(at);
        let width = canvas.text(0.0, 0.0, text).size(13.0).width();
        let left = if x + 6.0 + width > panel.right { x - 6.0 - width } else { x + 6.0 };
        // The first label gets the top row, so the lines of later labels do not cross its text.
        let row = self.ends.iter().position(|&end| end + 12.0 <= left.min(x)).unwrap_or(self.ends.len());
        if row >= 8 {
            self.dropped.get_or_insert((0, panel.left)).0 += 1;
            return;
        }
        if row == self.ends.len() {
            self.ends.push(0.0);
        }
        self.ends[row] = (left + width).max(x);
        self.labels.push((x, left, row, text.to_string(), colour));
    }

    pub fn height(&self) -> f64 {
        (self.ends.len() + usize::from(self.dropped.is_some())) as f64 * LABEL_ROW
    }

    /// Draws the labels above `bottom`, where they need [`Self::height`], and their lines down to
    /// `foot`.
    pub fn draw(&self, canvas: &mut Canvas, bottom: f64, foot: f64) {
        let top = bottom - self.ends.len() as f64 * LABEL_ROW;
        if let Some((count, left)) = self.dropped {
            let note = format!("no room for {count} of {} labels", count + self.labels.len());
            canvas.text(left, top - LABEL_ROW / 2.0, &note).size(13.0).draw();
        }
        for (x, _, row, _, colour) in &self.labels {
            let y = top + *row as f64 * LABEL_ROW;
            canvas.rect(x - 0.75, y + 2.0, x + 0.75, foot, *colour);
        }
        for (_, left, row, text, colour) in &self.labels {
            let y = top + (*row as f64 + 0.5) * LABEL_ROW;
            // Hides the lines of later labels behind the text.
            let width = canvas.text(0.0, 0.0, text).size(13.0).width();
            canvas.rect(left - 2.0, y - 9.0, left + width + 2.0, y + 9.0, palette::BACKGROUND);
            canvas.text(*left, y, text).size(13.0).colour(*colour).draw();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_without_room_are_counted_in_a_row_of_their_own() {
        let panel =
            Panel { left: 0.0, top: 0.0, right: 500.0, bottom: 100.0, start: Time::ZERO, end: Time::from_secs(9) };
        let (mut canvas, mut labels) = (Canvas::new(500.0, 100.0), Stagger::default());
        for _ in 0..11 {
            labels.push(&mut canvas, &panel, Time::from_secs(1), "fault", palette::FAULT);
        }
        assert_eq!((labels.labels.len(), labels.dropped), (8, Some((3, 0.0))));
        assert_eq!(labels.height(), 9.0 * LABEL_ROW);
    }
}
