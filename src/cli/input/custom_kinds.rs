//! The option `--kinds`.

use clap::Args;
use clustersim_scenario::InputError;
use clustersim_scenario::custom_kinds::CustomKinds;

#[derive(Args, Clone, Default)]
pub struct KindFiles {
    /// Read rows that say which built-in objects your custom kinds stand for. Can be repeated.
    #[arg(long, value_name = "FILE")]
    pub kinds: Vec<String>,
}

impl KindFiles {
    pub fn read(&self) -> Result<CustomKinds, Vec<InputError>> {
        CustomKinds::read(&self.kinds)
    }
}
