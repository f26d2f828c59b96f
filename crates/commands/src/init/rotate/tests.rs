//! Tests of a rotation, in a folder with the files of release 0.6.0.

use std::fs;

use strandline_config::HostPort;
use tempfile::TempDir;

use super::*;
use crate::admin::login_test::Answer::{Accepted, Rejected, Unknown};
use crate::admin::login_test::Attempt;

const OLD: &str = "the-old-password";
const OLD_SECRETS: &str = "# Secrets\nadmin.password=the-old-password\nnode.password=kept\n";
const FIRST: &str = "nodes/1/secrets.properties";
const SECOND: &str = "nodes/2/secrets.properties";

struct Place(TempDir);

impl Place {
    fn new() -> Self {
        let place = Self(TempDir::new().unwrap());
        for id in [1, 2] {
            let settings = format!(
                "node.id={id}\nadvertised.listeners=CLIENTS://127.0.0.{id}:9092\n\
                 listener.name.clients.plain.sasl.jaas.config=PlainLoginModule required \\\n  \
                 user_admin=\"${{file:/etc/strandline/secrets.properties:admin.password}}\";\n"
            );
            place.write(&format!("nodes/{id}/{SETTINGS}"), &settings);
            place.write(&format!("nodes/{id}/{SECRETS}"), OLD_SECRETS);
        }
        let profile = format!(
            "# A comment\nbootstrap.servers=127.0.0.1:9092\nsecurity.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n\
             sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=\"admin\" password=\"{OLD}\";\n"
        );
        place.write(ADMIN_PROFILE, &profile);
        place
    }

    /// `answers` are those of the running brokers. Without any, no broker accepts the login.
    fn rotate(&self, must_finish: bool, answers: &[Answer]) -> Result<Report, String> {
        let options = RotateOptions {
            folder: self.0.path().to_owned(),
            must_finish,
        };
        let test_login = |login: &Source, _| {
            assert_eq!(login.text, self.read(NEXT_PROFILE).unwrap());
            let attempts = (1..).zip(answers).map(|(broker, answer)| Attempt {
                broker,
                address: HostPort::parse(&format!("127.0.0.{broker}:9092")).unwrap(),
                answer: answer.clone(),
            });
            let test = LoginTest {
                attempts: attempts.collect(),
                scram_users: Vec::new(),
            };
            let failure = || AdminError::Refused("wrong password".to_owned());
            (!answers.is_empty()).then_some(test).ok_or_else(failure)
        };
        run(&options, test_login).map_err(|error| error.to_string())
    }

    fn read(&self, relative: &str) -> Option<String> {
        fs::read_to_string(self.0.path().join(relative)).ok()
    }

    fn write(&self, relative: &str, text: &str) {
        let path = self.0.path().join(relative);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn password_of_nodes(&self) -> String {
        assert_eq!(self.read(FIRST), self.read(SECOND));
        let secrets = NodeSettings::parse(self.read(FIRST).unwrap()).unwrap();
        secrets.get(PASSWORD_KEY).unwrap().to_owned()
    }
}

#[test]
fn the_profile_changes_only_once_the_new_password_logs_in() {
    let place = Place::new();
    let profile = place.read(ADMIN_PROFILE).unwrap();
    let started = place.rotate(false, &[]).unwrap();
    let new = place.password_of_nodes();
    assert!(new.len() == 64 && !started.text.contains(&new));
    assert_eq!(place.read(FIRST), Some(OLD_SECRETS.replace(OLD, &new)));
    for answers in [&[][..], &[Accepted, Rejected]] {
        assert!(
            place
                .rotate(true, answers)
                .unwrap_err()
                .contains(NEXT_PROFILE)
        );
        place.rotate(false, answers).unwrap();
        assert_eq!(place.read(ADMIN_PROFILE).unwrap(), profile);
    }
    let finished = place.rotate(true, &[Accepted, Accepted]).unwrap();
    assert!(finished.warnings.is_empty());
    place.rotate(true, &[]).unwrap();
    assert_eq!(place.read(ADMIN_PROFILE), Some(profile.replace(OLD, &new)));
    assert_eq!(
        (place.read(NEXT_PROFILE), place.password_of_nodes()),
        (None, new)
    );
}

#[test]
fn an_interrupted_rotation_continues_with_its_password() {
    let place = Place::new();
    place.rotate(false, &[]).unwrap();
    let new = place.password_of_nodes();
    place.write(SECOND, OLD_SECRETS);
    place.rotate(false, &[Accepted, Unknown]).unwrap();
    assert_eq!(place.password_of_nodes(), new);
    assert!(place.read(ADMIN_PROFILE).unwrap().contains(OLD));
    place.rotate(false, &[Accepted, Accepted]).unwrap();
    assert!(place.read(ADMIN_PROFILE).unwrap().contains(&new));
}

#[test]
fn a_broker_that_is_down_is_named_and_does_not_keep_the_old_profile() {
    for answers in [&[Accepted][..], &[Accepted, Unknown]] {
        let place = Place::new();
        place.rotate(false, &[]).unwrap();
        let warnings = place.rotate(true, answers).unwrap().warnings;
        assert!(
            warnings.len() == 1 && warnings[0].contains(SECOND),
            "{warnings:?}"
        );
        assert!(!place.read(ADMIN_PROFILE).unwrap().contains(OLD));
    }
}

#[test]
fn files_that_a_rotation_cannot_change_are_refused_before_any_write() {
    for (file, from, to) in [
        ("nodes/2/server.properties", ":admin.password", ":other"),
        (ADMIN_PROFILE, "\"admin\"", "\"bob\""),
    ] {
        let place = Place::new();
        place.write(file, &place.read(file).unwrap().replace(from, to));
        assert!(place.rotate(false, &[]).unwrap_err().contains(file));
        assert_eq!(place.password_of_nodes(), OLD);
        assert_eq!(place.read(NEXT_PROFILE), None);
    }
}
