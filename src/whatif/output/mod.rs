//! An answer as text, Markdown, picture and page.

pub mod markdown;
pub(crate) mod nodes;
pub mod page;
pub mod picture;
pub(crate) mod survey_page;
pub mod table;
pub mod text;
