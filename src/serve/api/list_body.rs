//! Writes a list in chunks, between which the server works for its other clients.

use clustersim_base::Time;
use clustersim_manifest::kubectl_yaml;
use clustersim_objects::Stored;
use serde_json::Value;
use tokio::task::yield_now;

use super::accept::{Form, Shape};
use super::present::Presenter;
use crate::http::{Chunks, Content, Response, respond, texts};

/// A chunk takes no further item once it has this many bytes.
const CHUNK: usize = 64 << 10;
/// Stands for the items while the rest of a list is encoded. No later field of a list has a dot.
const PLACEHOLDER: &str = "the.items";
const PRETTY_INDENT: &str = "\n    ";

/// The text around the items of a list that is not empty, and between them.
struct Frame {
    head: String,
    separator: String,
    tail: String,
}

impl Frame {
    /// `list` has all fields but that of the items, whose name is `field`.
    fn new(form: Form, mut list: Value, field: &str) -> Frame {
        if form.is_compact_json() {
            let mut head = list.to_string();
            head.pop();
            return Frame { head: format!("{head},\"{field}\":["), separator: ",".into(), tail: "]}\n".into() };
        }
        list[field] = vec![PLACEHOLDER].into();
        let text = form.encode(&list);
        let (head, tail) = text.rsplit_once(&item_text(form, PLACEHOLDER.into())).expect("a list has its item");
        let separator = if form.is_yaml { String::new() } else { format!(",{PRETTY_INDENT}") };
        Frame { head: head.to_owned(), separator, tail: tail.to_owned() }
    }
}

/// An item as it stands in the text of a list.
fn item_text(form: Form, item: Value) -> String {
    if form.is_yaml {
        kubectl_yaml::document(&Value::Array(vec![item]))
    } else if form.is_pretty {
        format!("{item:#}").replace('\n', PRETTY_INDENT)
    } else {
        item.to_string()
    }
}

/// The part of a list that is not sent yet.
struct ListBody {
    presenter: Presenter,
    frame: Frame,
    items: std::vec::IntoIter<Stored>,
    /// The time from which the ages in a table count.
    now: Time,
}

impl Presenter {
    pub fn list(self, items: Vec<Stored>, metadata: Value) -> Response {
        let (form, now) = (self.form, self.link.now());
        let (mut list, field) = self.without_items(metadata);
        if items.is_empty() {
            list[field] = if form.shape == Shape::MetadataList { Value::Null } else { Value::Array(Vec::new()) };
            return form.respond(200, &list);
        }
        let frame = Frame::new(form, list, field);
        let head = frame.head.clone();
        let mut body = Box::new(ListBody { presenter: self, frame, items: items.into_iter(), now });
        let first = body.fill(head);
        let content = if body.is_complete() {
            Content::Whole(first.into())
        } else {
            Content::Stream(Chunks::new(async { Some((first, body.chunks())) }))
        };
        respond(200, form.content_type(), content)
    }

    /// The document of a list, and the name of the field that it lacks.
    fn without_items(&self, mut metadata: Value) -> (Value, &'static str) {
        if let Some(table) = &self.table {
            return (table.without_rows(metadata, true), "rows");
        } else if self.form.shape != Shape::Object {
            return (self.meta_document("PartialObjectMetadataList", metadata), "items");
        }
        let resource = &self.resource;
        if resource.custom.is_some() && metadata["continue"].is_null() {
            metadata["continue"] = "".into();
        }
        let mut list = texts(&[("apiVersion", &resource.api_version), ("kind", &resource.list_kind)]);
        list["metadata"] = metadata;
        (list, "items")
    }
}

impl ListBody {
    fn is_complete(&self) -> bool {
        self.items.len() == 0
    }

    fn chunks(mut self: Box<ListBody>) -> Chunks {
        Chunks::new(async move {
            if self.is_complete() {
                return None;
            }
            yield_now().await;
            Some((self.fill(String::with_capacity(CHUNK + CHUNK / 4)), self.chunks()))
        })
    }

    /// Appends at least one item.
    fn fill(&mut self, mut chunk: String) -> String {
        while let Some(stored) = self.items.next() {
            self.write_item(&stored, &mut chunk);
            chunk.push_str(if self.is_complete() { &self.frame.tail } else { &self.frame.separator });
            if chunk.len() >= CHUNK {
                break;
            }
        }
        chunk
    }

    fn write_item(&self, stored: &Stored, out: &mut String) {
        let presenter = &self.presenter;
        if let Some(table) = &presenter.table {
            out.push_str(&item_text(presenter.form, table.row(presenter.view(stored), self.now)));
        } else if presenter.form.is_compact_json() {
            presenter.write_item(stored, out);
        } else {
            out.push_str(&item_text(presenter.form, presenter.item(stored)));
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_list_in_pieces_is_the_list_as_a_whole() {
        let items =
            [json!({ "a": { "b": ["one\n\ntwo\n", {}] }, "c": "word ".repeat(40) }), json!({ "a": PLACEHOLDER })];
        let list = json!({ "apiVersion": "v1", "columns": [PLACEHOLDER], "kind": "List", "metadata": {} });
        for (is_yaml, is_pretty) in [(false, false), (false, true), (true, false), (true, true)] {
            let form = Form { shape: Shape::Object, version: "v1", is_yaml, is_pretty };
            for field in ["items", "rows"] {
                let Frame { head, separator, tail } = Frame::new(form, list.clone(), field);
                let pieces = head + &items.clone().map(|item| item_text(form, item)).join(&separator) + &tail;
                let mut whole = list.clone();
                whole[field] = items.to_vec().into();
                if form.is_compact_json() {
                    assert_eq!(pieces.parse::<Value>().unwrap(), whole);
                } else {
                    assert_eq!(pieces, form.encode(&whole));
                }
            }
        }
    }
}
