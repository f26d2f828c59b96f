//! The text that users type and read, in the commands and in the HTTP API.

mod json_checksum;
pub mod json_line;
pub mod position;
pub mod printable;
pub mod template;
mod time;
pub mod words;
