//! An answer as text, Markdown, picture and page.

mod calls;
pub mod check_up;
pub mod markdown;
mod nodes;
pub mod page;
pub mod picture;
pub mod savings;
mod survey_page;
pub mod table;
pub mod text;
mod weaknesses;
mod workloads;
