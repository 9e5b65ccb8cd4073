//! `sim get`: prints what `kubectl get` would print at an instant.

use clap::Args;
use clustersim_report::kubectl::get::{Get as Request, get};

use super::instant::When;
use super::{Outcome, print, print_errors};

/// Print what kubectl get would print at a time of the run.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 the objects were printed; 1 kubectl would report an error; 2 the scenario or the command line is wrong.

Examples:
  sim get node-failure nodes --at 3m
  sim get node-failure pods -o wide --at 5m30s
  sim get node-failure deploy,rs,po -l app=web --at 8m
  sim get preemption events --sort-by .metadata.creationTimestamp --at 2m
  sim get objects.json pods -A --at 2026-11-23T18:21:12Z")]
pub struct Get {
    #[command(flatten)]
    when: When,
    /// The objects, as for kubectl: `pods`, `pods web-0 web-1`, `node/worker-1`, `deploy,rs,po`,
    /// `all`.
    #[arg(required = true, value_name = "KIND[/NAME]")]
    what: Vec<String>,
    /// The namespace. Default: "default".
    #[arg(long, short, value_name = "NAME")]
    namespace: Option<String>,
    /// Print objects of all namespaces.
    #[arg(long, short = 'A')]
    all_namespaces: bool,
    /// The format: wide, name, yaml, json, jsonpath=.., go-template=.. or custom-columns=...
    /// Default: a table.
    #[arg(long, short, value_name = "FORMAT", default_value = "", hide_default_value = true)]
    output: String,
    /// The same as -o json.
    #[arg(long, conflicts_with = "output")]
    json: bool,
    /// Only objects with these labels: app=web,tier!=x.
    #[arg(long, short = 'l', value_name = "LABELS", default_value = "", hide_default_value = true)]
    selector: String,
    /// Only objects with these fields: spec.nodeName=worker-1, status.phase!=Running.
    #[arg(long, value_name = "FIELDS", default_value = "", hide_default_value = true)]
    field_selector: String,
    /// Labels to show as columns, separated by commas. Can be repeated.
    #[arg(long, short = 'L', value_name = "LABELS", value_delimiter = ',')]
    label_columns: Vec<String>,
    /// Add a column with all labels.
    #[arg(long)]
    show_labels: bool,
    /// Print the kind in front of each name.
    #[arg(long)]
    show_kind: bool,
    /// Print no headers.
    #[arg(long)]
    no_headers: bool,
    /// A field to sort by: .metadata.creationTimestamp.
    #[arg(long, value_name = "PATH", default_value = "", hide_default_value = true)]
    sort_by: String,
    /// Report no error for objects that don't exist.
    #[arg(long)]
    ignore_not_found: bool,
}

impl Get {
    pub fn run(mut self) -> Outcome {
        super::instant::take_namespace(&mut self.what, &mut self.namespace);
        let world = match self.when.world(&self.what) {
            Ok(world) => world,
            Err(errors) => return print_errors(&errors),
        };
        let is_data = ["yaml", "jsonpath", "go-template"].iter().any(|format| self.output.starts_with(format));
        let request = Request {
            what: self.what,
            namespace: self.namespace,
            all_namespaces: self.all_namespaces,
            output: if self.json { "json".to_owned() } else { self.output },
            selector: self.selector,
            field_selector: self.field_selector,
            label_columns: self.label_columns,
            show_labels: self.show_labels,
            show_kind: self.show_kind,
            no_headers: self.no_headers,
            sort_by: self.sort_by,
            ignore_not_found: self.ignore_not_found,
        };
        print(&get(&request, &world), is_data)
    }
}
