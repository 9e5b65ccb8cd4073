use clustersim_base::Duration;
use clustersim_simulator::engine::plan::RegistryUnauthorized;

use super::{Draft, Written};
use crate::file::WhichRegistry;
use crate::lower::Lowering;

impl Written for RegistryUnauthorized {
    type Form = WhichRegistry;

    const ABOUT: &'static str = "The image registry rejects new pulls and pushes with status 401. \
        `true` means all registries, but no mirror. A name means one registry or mirror.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, for: 1m, registryUnauthorized: true }"];

    fn lower(form: &WhichRegistry, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let (on, name) = scenario.registry_target(form, path);
        vec![Draft::new(&format!("{name} rejects logins"), String::new(), RegistryUnauthorized { on })]
    }
}
