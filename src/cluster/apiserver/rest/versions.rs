//! Shows a custom object in the versions of its managers.
//!
//! A conversion webhook can't be awaited here. So a write notes the first conversion that it lacks,
//! and its review repeats the write when the webhook has answered.

use std::cell::RefCell;
use std::sync::Arc;

use clustersim_fields::Schema;
use clustersim_fields::apply::Versions;
use clustersim_objects::intake::paths::{part, put, take};
use clustersim_objects::meta::MANAGED_FIELDS;
use serde_json::Value;

use crate::catalog::Custom;

/// A document, and the API version that it should get.
#[derive(Clone, PartialEq)]
pub(crate) struct Conversion {
    pub document: Value,
    pub api_version: String,
}

/// The conversions of one write.
#[derive(Clone)]
pub(crate) struct Conversions {
    custom: Arc<Custom>,
    known: Vec<(Conversion, Value)>,
    wanted: RefCell<Option<Conversion>>,
}

impl Conversions {
    pub fn new(custom: Arc<Custom>) -> Conversions {
        Conversions { custom, known: Vec::new(), wanted: RefCell::default() }
    }

    /// The conversion that the last attempt has lacked. It has then changed only the `apiVersion`.
    pub fn take_wanted(&mut self) -> Option<Conversion> {
        self.wanted.take()
    }

    pub fn add(&mut self, conversion: Conversion, result: Value) {
        self.known.push((conversion, result));
    }
}

impl Versions for Conversions {
    fn schema(&self, api_version: &str) -> Option<&Schema> {
        self.custom.schema_in(api_version)
    }

    fn convert(&self, document: &Value, api_version: &str) -> Value {
        let mut conversion = Conversion { document: document.clone(), api_version: api_version.to_owned() };
        let managers = take(part(&mut conversion.document, "metadata"), MANAGED_FIELDS);
        let mut converted = if let Some((_, result)) = self.known.iter().find(|(known, _)| *known == conversion) {
            result.clone()
        } else {
            self.wanted.borrow_mut().get_or_insert(conversion);
            document.clone()
        };
        put(&mut converted, "apiVersion", api_version.into());
        put(part(&mut converted, "metadata"), MANAGED_FIELDS, managers);
        converted
    }
}
