//! Words the answer of a run: its verdict, its harms and their causes.

mod cause;
pub(crate) mod words;

pub(crate) use cause::because;
pub(crate) use cause::trouble_words;
pub use cause::{cause, means, origin_words};
pub use clustersim_analysis::harms::{Answer, Doubt, Harm, Scope, Verdict};
pub(crate) use words::later_blockage;
pub use words::{details, doubts_about_input, headline, sentence};
