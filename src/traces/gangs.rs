//! Makes gangs of the rows that stand for more than one pod.

use clustersim_base::{Map, Name};
use clustersim_objects::gang::Gang;

use crate::pods::{PodRow, PodRows, Shape};

/// How a row may be divided if it is larger than a node.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum Divisible {
    /// A row is one pod.
    #[default]
    No,
    ByGpus,
    /// A row is the job of a parallel machine.
    ByGpusOrCpu,
}

/// The most that a pod may have. 0: there is no limit.
#[derive(Clone, Copy, Default)]
pub struct NodeSize {
    pub cpu: i64,
    pub gpus: usize,
}

impl Shape {
    /// The part of a job between `from` and `until` of `total`.
    fn part(&self, from: i64, until: i64, total: i64) -> Shape {
        let up_to = |amount: i64, part: i64| (i128::from(amount) * i128::from(part) / i128::from(total)) as i64;
        // Rounding puts the larger parts first.
        let between = |amount| up_to(amount, total - from) - up_to(amount, total - until);
        let gpus = between(self.gpus as i64) as usize;
        let gpu_milli = if gpus == 0 { 0 } else { self.gpu_milli };
        Shape { cpu: between(self.cpu), memory: between(self.memory), gpus, gpu_milli, ..self.clone() }
    }
}

impl PodRows {
    /// Adds a row as `pods` equal parts of `whole`, or as that many copies of it.
    pub(crate) fn push_job(&mut self, row: PodRow, whole: &Shape, pods: i64, are_copies: bool) {
        let mut last: Option<(Shape, u32)> = None;
        for number in 0..pods {
            let shape = if are_copies { whole.clone() } else { whole.part(number, number + 1, pods) };
            let known = last.take_if(|(known, _)| *known == shape);
            let (_, shape) = last.insert(known.unwrap_or_else(|| (shape.clone(), self.number_of(shape))));
            self.rows.push(member(&row, number, *shape));
        }
    }

    /// The amount of the scarcer resource that a row needs, and that a node has.
    fn excess(&self, shape: &Shape, node: NodeSize) -> Option<(i64, i64)> {
        let by_gpus = (self.divisible != Divisible::No).then_some((shape.gpus as i64, node.gpus as i64));
        let by_cpu = (self.divisible == Divisible::ByGpusOrCpu).then_some((shape.cpu, node.cpu));
        let too_large = [by_gpus, by_cpu].into_iter().flatten().filter(|(needed, most)| *most > 0 && needed > most);
        too_large.max_by(|one, other| (one.0 as f64 / one.1 as f64).total_cmp(&(other.0 as f64 / other.1 as f64)))
    }

    /// The number of pods after [`PodRows::split_jobs`].
    pub fn count_after_split(&self, node: NodeSize) -> u64 {
        let pods = |shape| self.excess(shape, node).map_or(1, |(needed, most)| (needed as u64).div_ceil(most as u64));
        let by_shape = Vec::from_iter(self.shapes.iter().map(pods));
        self.rows.iter().map(|row| by_shape[row.shape as usize]).sum()
    }

    /// Makes a gang of each row that needs more than a node: pods that fill one, and one for the
    /// rest.
    pub fn split_jobs(&mut self, node: NodeSize) {
        for row in std::mem::take(&mut self.rows) {
            let whole = self.shape(&row).clone();
            let Some((needed, most)) = self.excess(&whole, node) else {
                self.rows.push(row);
                continue;
            };
            for (number, done) in (0..).zip((0..needed).step_by(most as usize)) {
                let shape = self.number_of(whole.part(done, needed.min(done + most), needed));
                self.rows.push(member(&row, number, shape));
            }
        }
    }

    /// The number of nodes that the largest gang needs, if `per_node` pods of a shape fit on one.
    pub fn nodes_of_largest_gang(&self, per_node: impl Fn(&Shape) -> u64) -> u64 {
        let mut pods: Map<(&Name, u32), u64> = Map::default();
        for row in &self.rows {
            if let Some(gang) = row.hints.as_ref().and_then(|hints| hints.gang.as_ref()) {
                *pods.entry((&gang.name, row.shape)).or_default() += 1;
            }
        }
        let mut nodes: Map<&Name, u64> = Map::default();
        for ((gang, shape), pods) in pods {
            *nodes.entry(gang).or_default() += pods.div_ceil(per_node(&self.shapes[shape as usize]).max(1));
        }
        nodes.into_values().max().unwrap_or(0)
    }
}

/// A pod of a row's job. Rows may have equal names, so the line tells their gangs apart until
/// [`PodRows::mend_names`].
fn member(row: &PodRow, number: i64, shape: u32) -> PodRow {
    let mut hints = row.hints.clone().unwrap_or_default();
    hints.gang.get_or_insert_with(|| Gang { name: row.name.clone(), size: row.line });
    PodRow { name: format!("{}-{number}", row.name).into(), shape, hints: Some(hints), ..*row }
}
