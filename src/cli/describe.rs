//! `sim describe`: prints what `kubectl describe` would print at an instant.

use clap::Args;
use clustersim_report::kubectl::describe::{Describe as Request, describe};
use clustersim_report::kubectl::get;

use super::instant::When;
use super::{Outcome, print, print_errors};

/// Print what kubectl describe would print at a time of the run.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 the objects were printed; 1 kubectl would report an error; 2 the scenario or the command line is wrong.

Examples:
  sim describe node-failure node worker-1 --at 3m
  sim describe node-failure deploy/web --at 8m
  sim describe objects.json pods -l app=web --at 2026-11-23T18:21:12Z")]
pub struct Describe {
    #[command(flatten)]
    when: When,
    /// The objects, as for kubectl: `pods`, `pods web-0 web-1`, `node/worker-1`.
    #[arg(required = true, value_name = "KIND[/NAME]")]
    what: Vec<String>,
    /// The namespace. Default: "default".
    #[arg(long, short, value_name = "NAME")]
    namespace: Option<String>,
    /// Describe objects of all namespaces.
    #[arg(long, short = 'A')]
    all_namespaces: bool,
    /// Print the objects as JSON instead.
    #[arg(long)]
    json: bool,
    /// Only objects with these labels: app=web,tier!=x.
    #[arg(long, short = 'l', value_name = "LABELS", default_value = "", hide_default_value = true)]
    selector: String,
}

impl Describe {
    pub fn run(mut self) -> Outcome {
        super::instant::take_namespace(&mut self.what, &mut self.namespace);
        let world = match self.when.world(&self.what) {
            Ok(world) => world,
            Err(errors) => return print_errors(&errors),
        };
        let Describe { what, namespace, all_namespaces, selector, .. } = self;
        if self.json {
            let request =
                get::Get { what, namespace, all_namespaces, selector, output: "json".to_owned(), ..Default::default() };
            return print(&get::get(&request, &world), false);
        }
        print(&describe(&Request { what, namespace, all_namespaces, selector }, &world), false)
    }
}
