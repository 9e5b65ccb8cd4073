//! The selectors of DeviceClasses and ResourceClaims (`k8s.io/dynamic-resource-allocation/cel`).

use std::sync::Arc;

use clustersim_base::{Name, SortedMap};
use serde_json::Value;

use super::syntax::Expr;
use super::types::Type;
use super::{Evaluated, Machine, Val, compile, error, kubernetes};
use crate::print::look::Look;

/// By domain, and then by name.
type Properties = SortedMap<Name, Vec<(Val, Val)>>;

/// A device of a ResourceSlice, as selectors read it.
#[derive(Clone)]
pub struct DeviceProperties {
    driver: Name,
    attributes: Properties,
    capacity: Properties,
}

#[derive(Clone)]
pub struct DeviceSelector {
    compiled: Result<Arc<Expr>, String>,
    /// The strings that it uses as keys. A domain that a device lacks is an empty map.
    keys: Vec<Name>,
}

/// The domain and the name of a property. The default domain is the driver.
pub fn qualified<'a>(name: &'a str, driver: &'a str) -> (&'a str, &'a str) {
    name.split_once('/').unwrap_or((driver, name))
}

fn converted(function: &str, text: &Value) -> Val {
    let text = text.as_str().map_or_else(|| text.to_string(), str::to_owned);
    let result = kubernetes::call(&mut Machine::default(), function, &[Val::text(&text)]);
    result.unwrap_or(Val::Unknown("a property of the device is not valid"))
}

impl DeviceProperties {
    pub fn of(driver: &str, device: &Value) -> DeviceProperties {
        let by_domain = |field: &str, value_of: fn(&Value) -> Val| {
            let mut all = Properties::new();
            for (name, written) in device.pairs(field) {
                let (domain, name) = qualified(name, driver);
                all.entry(domain.into()).or_default().push((Val::text(name), value_of(written)));
            }
            all
        };
        let attribute = |written: &Value| match written.pairs("").first() {
            Some(("version", text)) => converted("semver", text),
            Some(("int" | "bool" | "string", value)) => Val::from_json(value),
            Some(_) | None => Val::Unknown("lists as attributes are not simulated"),
        };
        DeviceProperties {
            driver: driver.into(),
            attributes: by_domain("attributes", attribute),
            capacity: by_domain("capacity", |written| converted("quantity", &written["value"])),
        }
    }
}

impl DeviceSelector {
    pub fn new(expression: &str) -> DeviceSelector {
        let compiled = compile(expression, &[("device", Type::Dyn)]).map(|(expr, _)| Arc::new(expr));
        let inside = expression.split('[').skip(1).filter_map(|rest| rest.split_once(']'));
        DeviceSelector { compiled, keys: inside.map(|(key, _)| key.trim().trim_matches(['"', '\'']).into()).collect() }
    }

    pub fn matches(&self, device: &DeviceProperties) -> Evaluated<bool> {
        let expr = self.compiled.as_ref().or_else(|why| error(why.lines().next().unwrap_or_default()))?;
        let by_domain = |properties: &Properties| {
            let empty = self.keys.iter().map(|key| (Val::text(key), Val::map(Vec::new(), false)));
            let given = properties.iter().map(|(domain, all)| (Val::text(domain), Val::map(all.clone(), false)));
            Val::map(empty.chain(given).collect(), false)
        };
        let fields = vec![
            (Val::text("driver"), Val::text(&device.driver)),
            (Val::text("attributes"), by_domain(&device.attributes)),
            (Val::text("capacity"), by_domain(&device.capacity)),
            (Val::text("allowMultipleAllocations"), Val::Bool(false)),
        ];
        let mut machine = Machine::default();
        machine.set("device", Val::map(fields, false));
        if let Val::Bool(matches) = machine.run(expr)? { Ok(matches) } else { error("the result is no boolean") }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_selector_reads_attributes_versions_and_capacities() {
        let attributes = json!({ "model": { "string": "h100" }, "other.io/driver": { "version": "1.2.3" } });
        let device = json!({ "attributes": attributes, "capacity": { "memory": { "value": "80Gi" } } });
        let device = DeviceProperties::of("gpu.io", &device);
        for (expression, expected) in [
            ("device.driver == 'gpu.io' && device.attributes['gpu.io'].model == 'h100'", Some(true)),
            ("device.capacity['gpu.io'].memory.compareTo(quantity('100Gi')) >= 0", Some(false)),
            ("device.attributes['other.io'].driver.isGreaterThan(semver('1.0.0'))", Some(true)),
            ("'model' in device.attributes['absent.io']", Some(false)),
            ("device.attributes['gpu.io'].absent == 1", None),
        ] {
            assert_eq!(DeviceSelector::new(expression).matches(&device).ok(), expected, "{expression}");
        }
    }
}
