//! Writes `docs/FILES.md` from the first paragraph of each source file, and checks that it is current.

use std::path::Path;

use crate::tidy::files::Source;
use crate::tidy::finding::Finding;

pub(super) const PAGE: &str = "docs/FILES.md";

const HEAD: &str = "# Every source file

Search this page to find the file for a topic. [ARCHITECTURE.md](ARCHITECTURE.md) explains how the files work together.
`cargo xtask files` writes this page from the comment at the top of each file.

";

pub(super) fn render(all: &[Source]) -> String {
    let sources = all.iter().filter(|file| file.is_rust() && !file.is_test());
    let rows: String = sources.filter_map(row).collect();
    format!("{HEAD}{rows}")
}

fn row(source: &Source) -> Option<String> {
    let lines: Vec<_> = source
        .text
        .lines()
        .map_while(|line| line.strip_prefix("//! "))
        .collect();
    let paragraph = lines.join(" ");
    let summary = paragraph
        .split(" Rules:")
        .next()
        .filter(|text| !text.is_empty())?;
    Some(format!("- `{}`: {summary}\n", source.path.display()))
}

pub(super) fn check(all: &[Source]) -> Option<Finding> {
    let page = all.iter().find(|file| file.path == Path::new(PAGE));
    page.is_none_or(|page| page.text != render(all))
        .then(|| Finding {
            place: PAGE.to_owned(),
            what: "is out of date: run `cargo xtask files`".to_owned(),
        })
}
