use clustersim_base::Duration;
use clustersim_manifest::Concern;
use clustersim_simulator::engine::plan::{ClientTrouble, Mishap, Strikes};
use serde_json::json;

use super::{Draft, Written};
use crate::lower::{Lowering, at};

impl Written for ClientTrouble {
    type Form = ClientTrouble;
    const ABOUT: &'static str = "Injects a failure at one request of a client of `sim serve` or `sim shake`. \
        The fault waits for that request.";
    const EXAMPLES: &'static [&'static str] =
        &["{ at: 4m, client: { meets: kill, request: { verb: create, resource: pods } } }"];

    fn lower(form: &ClientTrouble, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let is_of_object = form.meets.strikes() == Strikes::AtRest;
        let has_field = form.object.as_ref().is_some_and(|object| object.field.is_some());
        if form.object.is_some() != is_of_object || has_field != (form.meets == Mishap::EditedObject) {
            scenario.error(path, format!("the field \"object\" does not suit {}", json!(form.meets)), |error| {
                error.expecting(
                    "{ resource, name } with deletedObject, { resource, name, field } with editedObject, or none",
                )
            });
        } else if is_of_object {
            scenario.warn(Concern::Other, path, "only sim shake changes the objects of a controller".to_owned());
        } else if form.meets == Mishap::Downtime {
            scenario.warn(Concern::Other, path, "only sim shake keeps a client down".to_owned());
        } else if form.on.is_none() {
            scenario.error(path, "lacks the field \"request\"".to_owned(), |error| {
                error.expecting("a request such as { verb: create, resource: pods }")
            });
        } else if !scenario.is_served {
            scenario.warn(
                Concern::Other,
                path,
                "only a client of sim serve or sim shake can meet this fault".to_owned(),
            );
        }
        let verbs = form.meets.verbs();
        if form.on.as_ref().is_some_and(|request| !verbs.contains(&request.verb)) {
            let message = format!("{} can't happen to this verb", json!(form.meets));
            scenario.error(&at(&at(path, "request"), "verb"), message, |error| {
                error.expecting(format!("one of {}", json!(verbs)))
            });
        }
        if form.stale.is_some() != (form.meets == Mishap::StaleRestart) {
            let message = "\"staleRestart\" and the field \"stale\" belong together".to_owned();
            scenario.error(path, message, |error| error.expecting("both or neither"));
        }
        vec![Draft::new("trouble of", format!("an outside client ({form})"), form.clone())]
    }
}
