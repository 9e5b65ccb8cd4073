//! The option `--kinds`.

use clap::Args;
use clustersim_scenario::custom_kinds::{self, CustomKinds};
use clustersim_scenario::plain::{Plain, Target};
use clustersim_scenario::{InputError, Loaded, manifest_files};

#[derive(Args, Clone, Default)]
pub struct KindFiles {
    /// Read rows that say which built-in objects your custom kinds stand for. Can be repeated.
    #[arg(long, value_name = "FILE")]
    kinds: Vec<String>,
}

impl KindFiles {
    pub fn is_given(&self) -> bool {
        !self.kinds.is_empty()
    }

    pub fn read(&self) -> Result<CustomKinds, Vec<InputError>> {
        CustomKinds::read(&self.kinds)
    }
}

/// Loads plain manifests with the stand-ins of their custom objects.
pub fn load(plain: &Plain, kinds: &CustomKinds, sets: &[String]) -> Result<Loaded, Vec<InputError>> {
    let mut files = manifest_files::read(plain.named, plain.recursive)?;
    let cluster = std::cell::LazyCell::new(|| match &plain.target {
        Target::Cluster(source) => clustersim_scenario::load(source, &[]).ok(),
        Target::Nodes { .. } | Target::Groups(_) => None,
    });
    kinds.add_stand_ins(&mut files, &|stand_in| {
        cluster.iter().any(|it| custom_kinds::is_in_cluster(&it.plan, stand_in, plain.namespace.unwrap_or("default")))
    });
    let mut loaded = plain.load_files(files, sets)?;
    custom_kinds::name_stand_ins(&mut loaded, kinds);
    Ok(loaded)
}
