//! The cells of `sacct` that no other format has.

use crate::values::{self, Dimension};

/// The trackable resources of a whole job: `billing=16,cpu=16,gres/gpu=2,mem=128G,node=1`.
#[derive(Debug, Default, PartialEq)]
pub struct Tres {
    /// Thousandths of a core.
    pub cpu: Option<i64>,
    pub memory: Option<i64>,
    pub gpus: i64,
    pub nodes: Option<i64>,
}

impl Tres {
    pub fn parse(text: &str) -> Option<Tres> {
        let mut tres = Tres::default();
        let mut of_models = 0_i64;
        let count = |text| values::whole_number(text).filter(|count| (0..=1 << 24).contains(count));
        for part in text.split(',').filter(|part| !part.is_empty()) {
            match part.trim().split_once('=')? {
                ("cpu", cores) => tres.cpu = Some(count(cores)? * 1000),
                ("mem", amount) => tres.memory = Some(memory(amount, 1, 1)?),
                ("node", nodes) => tres.nodes = Some(count(nodes)?),
                ("gres/gpu", gpus) => tres.gpus = count(gpus)?,
                (name, gpus) if name.starts_with("gres/gpu:") => of_models += count(gpus)?,
                _ => {}
            }
        }
        // The count without a model includes those with one.
        tres.gpus = tres.gpus.max(of_models);
        Some(tres)
    }
}

/// The bytes of a whole job. `64G` is 64 GiB. Older releases add `n` for each node, or `c` for each
/// core.
pub fn memory(text: &str, nodes: i64, cores: i64) -> Option<i64> {
    let text = text.trim_end_matches('?');
    let of_node = text.strip_suffix('n').map(|amount| (amount, nodes));
    let (amount, times) = of_node.or(text.strip_suffix('c').map(|amount| (amount, cores))).unwrap_or((text, 1));
    let binary = if amount.ends_with(['K', 'M', 'G', 'T', 'P']) { format!("{amount}i") } else { amount.to_owned() };
    let bytes = values::amount(&binary, Dimension::Memory, Some(1 << 20))?;
    bytes.checked_mul(times).filter(|bytes| *bytes <= values::MOST_AMOUNT)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resources_are_those_of_the_whole_job() {
        let expected = Tres { cpu: Some(16_000), memory: Some(3 << 29), gpus: 4, nodes: Some(2) };
        for gpus in ["gres/gpu=4", "gres/gpu:a100=4,gres/gpu=4", "gres/gpu:a100=3,gres/gpu:v100=1,gres/gpumem=5G"] {
            assert_eq!(Tres::parse(&format!("billing=9,cpu=16,{gpus},mem=1.50G,node=2")).as_ref(), Some(&expected));
        }
        assert_eq!([Tres::parse("cpu"), Tres::parse("cpu=many"), Tres::parse("mem=-1G")], [None, None, None]);
        let gib = ["8G", "4Gn", "512Mc", "8192", "0?"].map(|text| memory(text, 2, 16).map(|bytes| bytes >> 30));
        assert_eq!(gib, [Some(8), Some(8), Some(8), Some(8), Some(0)]);
    }
}
