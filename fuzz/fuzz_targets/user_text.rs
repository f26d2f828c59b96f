//! Fuzzes the parsers of what users write: the files and arguments of commands, and the conditions of searches.
//!
//! No input may cause a panic, and printable text must have no control character.
#![no_main]

use libfuzzer_sys::fuzz_target;
use strandline_config::{ClientConfig, ClientFile, Sources, setting_text, units};
use strandline_records::Record;
use strandline_search::{Criteria, Selector};
use strandline_security::{Credential, JavaKeyStore};
use strandline_text::position::Position;
use strandline_text::template::Template;
use strandline_text::{json_line, printable};

const NOW_MS: i64 = 1_800_000_000_000;

fuzz_target!(|data: &[u8]| {
    assert!(!printable::text(data).contains(char::is_control));
    let _ = (
        json_line::parse(data, NOW_MS),
        strandline_env::text::read(data),
    );
    let _ = JavaKeyStore::parse(data, "").map(|store| store.identity_pem("hunter2"));
    let Ok(text) = strandline_env::text::read_lossy(data) else {
        return;
    };
    strandline_commands::testing::parse_files(&text);
    test_conditions(&text);
    let _ = ClientFile::parse(&text).map(|file| file.servers());
    let sources = Sources {
        file: Some(("client".to_owned(), text.clone())),
        ..Sources::default()
    };
    let _ = ClientConfig::load(&sources).map(|config| Credential::of_client(&config));
    let _ = (
        text.parse::<Template>(),
        setting_text::parse(&text),
        strandline_types::parse_declaration(&text),
    );
    let _ = (
        Position::at(&text, NOW_MS),
        Position::range_at(&text, NOW_MS),
    );
    let _ = (
        units::duration_ms(&text),
        units::size_bytes(&text),
        units::rate_bytes(&text),
    );
});

/// Parses the first line as conditions, and tests the rest of the text with them.
fn test_conditions(text: &str) {
    let (line, document) = text.split_once('\n').unwrap_or((text, ""));
    let record = Record {
        offset: 0,
        timestamp: 0,
        key: Some(document.to_owned().into()),
        value: Some(document.to_owned().into()),
        headers: Vec::new(),
    };
    let criteria = Criteria {
        conditions: vec![line.to_owned()],
        ..Criteria::default()
    };
    let _ = Selector::new(criteria).map(|selector| selector.test(&record, &Default::default()));
}
