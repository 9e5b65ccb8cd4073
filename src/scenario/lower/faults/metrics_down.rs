use clustersim_base::Duration;
use clustersim_simulator::engine::plan::{MetricsApis, MetricsDown};

use super::{Draft, Written};
use crate::lower::Lowering;

impl Written for MetricsDown {
    type Form = bool;

    const ABOUT: &'static str = "With `true`, metrics-server and the adapters for custom and external \
        metrics fail, so HorizontalPodAutoscalers keep the sizes that they have.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, for: 5m, metricsDown: true }"];

    fn lower(form: &bool, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        if !form {
            scenario.error(path, "false is no fault".to_owned(), |error| error.expecting("true"));
        } else if scenario.is_served {
            scenario.error(path, "sim serve does not have this fault".to_owned(), |error| error.expecting("sim run"));
        }
        vec![Draft::new("metrics down", String::new(), MetricsDown { on: MetricsApis })]
    }
}
