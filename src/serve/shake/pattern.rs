//! The values of `--only` and `--skip`, which select the faults to try.

use clustersim_simulator::engine::plan::{ClientTrouble, Mishap};

#[derive(Clone, Debug)]
pub struct FaultPattern {
    meets: Mishap,
    /// `None` stands for all resources.
    resource: Option<String>,
    pub(super) written: String,
}

impl FaultPattern {
    /// Reads `FAULT[:PLURAL]`.
    pub fn parse(text: &str) -> Result<FaultPattern, String> {
        let (name, resource) = match text.split_once(':') {
            Some((_, "")) => return Err("expected a plural after the colon, as in lostAnswer:sites".to_owned()),
            Some((name, resource)) => (name, Some(resource.to_owned())),
            None => (text, None),
        };
        let meets = serde_json::from_value(name.into()).map_err(|error| error.to_string())?;
        Ok(FaultPattern { meets, resource, written: text.to_owned() })
    }

    /// Why a search may have no such fault.
    pub(super) fn condition(&self) -> Option<&'static str> {
        (self.meets == Mishap::StaleRestart).then_some(
            "staleRestart needs two steps and a list with resourceVersion=0, and client-go streams its lists instead",
        )
    }

    /// A plural includes its subresources. `kill` includes a downtime that begins at a write.
    pub(super) fn covers(&self, trouble: &ClientTrouble) -> bool {
        if let Some(object) = &trouble.object {
            return self.meets == trouble.meets && self.resource.as_ref().is_none_or(|own| *own == object.resource);
        }
        let Some(request) = &trouble.on else { return self.meets == trouble.meets && self.resource.is_none() };
        let whole = request.resource.as_str();
        let plural = whole.split_once('/').map_or(whole, |(plural, _)| plural);
        let is_kind = self.meets == trouble.meets || (self.meets == Mishap::Kill && trouble.meets == Mishap::Downtime);
        is_kind && self.resource.as_deref().is_none_or(|own| own == whole || own == plural)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_named_fault_and_resource_are_covered() {
        for meets in ["kill", "downtime"] {
            let trouble = json!({ "meets": meets, "request": { "verb": "patch", "resource": "sites/status" } });
            let trouble = serde_json::from_value(trouble).unwrap();
            let covers = |text| FaultPattern::parse(text).unwrap().covers(&trouble);
            assert_eq!([meets, "kill:sites", "kill:sites/status"].map(covers), [true; 3]);
            assert_eq!(["conflict", "kill:site", "kill:sites/scale"].map(covers), [false; 3]);
        }
        assert!(FaultPattern::parse("kil").unwrap_err().contains("lostAnswer"));
        assert!(FaultPattern::parse("kill:").is_err());
    }

    #[test]
    fn a_downtime_without_a_request_has_no_resource() {
        let trouble = ClientTrouble::new(Mishap::Downtime);
        let covers = |text| FaultPattern::parse(text).unwrap().covers(&trouble);
        assert_eq!(["downtime", "downtime:sites", "kill"].map(covers), [true, false, false]);
    }
}
