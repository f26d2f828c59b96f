//! Tests that secrets stay hidden, and that values can come from files.

use std::io::ErrorKind;

use strandline_config::{
    BrokerConfig, ClientFile, ConfigErrors, DynamicFor, Loaded, Scope, Sources, describe_broker,
    settings_of, validate_broker_dynamic,
};

use crate::{broker, errors, load, load_from, machine, map};

#[test]
fn no_password_or_url_credential_is_shown_whether_valid_or_not() {
    let values = [
        "MARK",
        "MARK MARK",
        "https://MARK:MARK@host/keys",
        "https://host/keys?sig=MARK",
        "s3://MARK:MA/MARK?MARK@bucket",
        "s3://bucket/prefix?a@b=MARK",
        "MARK:MARK@host://",
    ];
    for setting in settings_of(Scope::Broker) {
        let is_url = setting.name.contains(".url") || setting.name.ends_with(".endpoint");
        let values = match (setting.config_type.is_sensitive(), is_url) {
            (true, _) => &values[..],
            (false, true) => &values[2..],
            (false, false) => continue,
        };
        for value in values {
            let shown = match load(&format!("{}={value}", setting.name)) {
                Ok(loaded) if setting.config_type.is_sensitive() => {
                    format!("{loaded:?} {:?}", describe_broker(&loaded.config, None))
                }
                Ok(Loaded { config, .. }) => {
                    let sasl = config.sasl("A", None);
                    format!(
                        "{} {sasl:?} {:?}",
                        config.store_url,
                        describe_broker(&config, None)
                    )
                }
                Err(errors) => format!("{errors} {errors:?}"),
            };
            assert!(!shown.contains("MARK"), "{}={value}", setting.name);
        }
    }
}

#[test]
fn rejected_changes_and_broken_lines_show_no_secret() {
    let config = broker("sasl.oauthbearer.jwks.endpoint.url=https://a:MARK@host/keys?MARK");
    let keys = ["sasl.oauthbearer.jwks.endpoint.url".to_owned()];
    let value = describe_broker(&config, Some(&keys)).remove(0).value;
    assert_eq!(value.unwrap(), "https://[hidden]@host/keys?[hidden]");
    let change = map(&[
        ("delegation.token.secret.key", "MARK"),
        ("rsm.config.access", "MARK"),
        ("sasl.oauthbearer.token.endpoint.url", "http://a:MARK@host"),
        ("ssl.key.password", "MARK"),
    ]);
    let said = errors(validate_broker_dynamic(
        &change,
        &config,
        DynamicFor::Broker,
    ));
    assert!(
        said.len() == 4 && !said.concat().contains("MARK"),
        "{said:?}"
    );
    let warnings = load("ssl.key.password=\nMARK\nMARK\nnum.partitions=2")
        .unwrap()
        .warnings;
    assert!(
        warnings.len() == 2 && !format!("{warnings:?}").contains("MARK"),
        "{warnings:?}"
    );
}

fn with_files(file: &str) -> Result<Loaded, ConfigErrors> {
    let package = "org.apache.kafka.common.config.provider";
    load_from(&Sources {
        file: Some(("f".into(), file.into())),
        environment: vec![
            ("TOKEN".into(), "e".into()),
            (
                "STRANDLINE_CONFIG_PROVIDERS_ENV_CLASS".into(),
                format!("{package}.EnvVarConfigProvider"),
            ),
        ],
        flags: vec![
            "config.providers=dir,env,vault".into(),
            format!("config.providers.dir.class={package}.DirectoryConfigProvider"),
            "config.providers.vault.class=org.example.Vault".into(),
        ],
        read_file: Some(|path| match path {
            "/secrets" => Ok("a=old\na=MARK${file:/secrets:n}\nn=7".into()),
            "/run/token" => Ok("d".into()),
            _ => Err(ErrorKind::NotFound.into()),
        }),
    })
}

#[test]
fn references_are_replaced_once_and_other_text_stays() {
    let file = "num.partitions=${file:/secrets:n}\n\
        strandline.cluster.secret=${${file:/secrets:a}-${dir:/run:token}${env:TOKEN}${x:y}${";
    let Loaded { config, warnings } = with_files(file).unwrap();
    assert_eq!((config.settings.num_partitions, warnings), (7, Vec::new()));
    let secret = config.strandline.cluster_secret.unwrap();
    assert_eq!(secret.expose(), "${MARK${file:/secrets:n}-de${x:y}${");
}

#[test]
fn a_reference_without_a_usable_value_stops_the_start() {
    for reference in [
        "file:/none:a",
        "file:/secrets:b",
        "file:a",
        "env:NONE",
        "vault:a:b",
    ] {
        let said = errors(with_files(&format!("ssl.key.password=${{{reference}}}")));
        assert!(said.concat().contains(reference), "{said:?}");
    }
    let said = errors(with_files("num.partitions=${file:/secrets:a}"));
    assert!(said.len() == 1 && !said[0].contains("MARK"), "{said:?}");
}

#[test]
fn a_secret_that_is_joined_to_any_setting_is_not_shown() {
    for setting in settings_of(Scope::Broker) {
        let start = setting.default_text().unwrap_or("a");
        let text = format!("{}={start}\\\n ssl.key.password = A,MARK", setting.name);
        let shown = match load(&text) {
            Ok(Loaded { config, warnings }) => {
                format!("{warnings:?} {:?}", describe_broker(&config, None))
            }
            Err(errors) => format!("{errors:?}"),
        };
        assert!(
            shown.contains("Joined") && !shown.contains("MARK"),
            "{text}"
        );
    }
}

#[test]
fn every_secret_is_recognised_in_a_joined_line() {
    let all = settings_of(Scope::Broker);
    let secrets = all.iter().filter(|s| s.config_type.is_sensitive());
    let mut lines = Vec::from_iter(secrets.map(|setting| format!("{}=MARK", setting.name)));
    lines.push("#ssl.key.password: MARK".to_owned());
    lines.push("strandline.store.s3.endpoint=https://a:MARK@host".to_owned());
    for line in lines {
        for joint in ["\\\n", ""] {
            let said = errors(load(&format!("num.partitions=3{joint}{line}")));
            assert!(
                !said.is_empty() && !said.concat().contains("MARK"),
                "{said:?}"
            );
        }
        let file = ClientFile::parse(&format!("bootstrap.servers=a:1\\\n{line}")).unwrap();
        assert!(!file.to_string().contains("MARK"), "{line}");
    }
}

#[test]
fn a_node_keeps_the_directory_that_has_a_joined_line_in_its_name() {
    let text = "strandline.data.dir=/d\\\nssl.key.password=x";
    let sources = Sources {
        file: Some(("f".into(), text.into())),
        ..Sources::default()
    };
    let (loaded, errors) = BrokerConfig::read(&sources, &machine(), &|_| true);
    assert_eq!(errors, ConfigErrors::default());
    assert_eq!(loaded.config.data_dir.as_os_str(), "/dssl.key.password=x");
}

#[test]
fn a_listener_on_a_continued_line_is_no_secret() {
    let text = "listeners=A://:9092,\\\n APP_TOKEN://:9095\n\
        listener.security.protocol.map=A:PLAINTEXT,\\\n APP_TOKEN:PLAINTEXT\n\
        inter.broker.listener.name=\\\n APP_TOKEN ";
    let loaded = load(text).unwrap();
    assert_eq!(loaded.config.listeners[1].name, "APP_TOKEN");
    assert!(!format!("{:?}", loaded.warnings).contains("Joined"));
}

#[test]
fn a_file_with_only_a_token_is_not_shown() {
    for token in ["0f3a9c\n", "0f3a9cQ==", "eyJ0f3a9c.eyJz.c2ln"] {
        let shown = format!("{:?}", load(token).unwrap().warnings);
        assert!(
            shown.contains("not a setting") && !shown.contains("0f3a9c"),
            "{shown}"
        );
    }
}
