//! The file with the highest node id that the operator's folder has given out.
//!
//! A retired node's folder is deleted, but its machine may start again. With the id of a newer node,
//! it would displace that one.

use crate::init::files::layout::{HIGHEST_ID, NewFile};

pub(crate) fn file(id: i32) -> NewFile {
    NewFile::public(HIGHEST_ID, format!("{id}\n"))
}

pub(crate) fn parse(text: &str) -> Result<i32, &'static str> {
    let id = text.trim().parse();
    id.map_err(|_| "the file must have only the highest node.id that the cluster has ever had")
}
