use clustersim_base::Duration;
use clustersim_simulator::engine::plan::RegistrySlow;

use super::{Draft, Written};
use crate::file::{RegistryBandwidth, WhichRegistry};
use crate::lower::{Lowering, at};

impl Written for RegistrySlow {
    type Form = RegistryBandwidth;

    const ABOUT: &'static str = "Limits the bandwidth of the image registry, which all pulls share. \
        A plain bandwidth applies to each registry. An object names one registry or mirror.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, for: 1m, registrySlow: 10Mbit/s }"];

    fn lower(
        form: &RegistryBandwidth,
        path: &str,
        _lasts: Option<Duration>,
        scenario: &mut Lowering<'_>,
    ) -> Vec<Draft> {
        let (which, bandwidth) = match form {
            RegistryBandwidth::All(bandwidth) => (WhichRegistry::All(true), bandwidth.0),
            RegistryBandwidth::One(one) => (WhichRegistry::Named(one.registry.clone()), one.bandwidth.0),
        };
        let (on, name) = scenario.registry_target(&which, &at(path, "registry"));
        vec![Draft::new(&format!("{name} slow: {bandwidth} bytes/s"), String::new(), RegistrySlow { on, bandwidth })]
    }
}
