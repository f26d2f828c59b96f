//! The table of TLS settings (`ssl.*`).

use crate::def::{list, optional, string};
use crate::reader::settings;
use crate::value::ConfigType::{Password, String as Text};
use crate::value::{ClientAuth, Secret};

const STORE_TYPES: &str = "one of PEM, PKCS12, JKS";

settings! {
    /// The TLS settings of one listener. Field names omit the `ssl.` prefix and use `_` in place of
    /// `.`.
    pub struct SslSettings from SSL_SETTINGS;

    "File with the private key and the certificate chain, in PEM or PKCS#12 format. The broker reloads the file when it changes."
    keystore_location: Option<String> = optional("ssl.keystore.location", Text).dynamic().keeps_data();
    "Password of a PKCS#12 key store."
    keystore_password: Option<Secret> = optional("ssl.keystore.password", Password).dynamic().keeps_data();
    "Format of the key store. The broker detects PEM and PKCS#12 from the contents, whatever this value is. It cannot read JKS files."
    keystore_type: String = string("ssl.keystore.type", "JKS").check(STORE_TYPES, is_store_type).dynamic().keeps_data();
    "The private key as PEM text. Use it with `ssl.keystore.certificate.chain` instead of `ssl.keystore.location`."
    keystore_key: Option<Secret> = optional("ssl.keystore.key", Password).dynamic().keeps_data();
    "The certificate of `ssl.keystore.key`, followed by any intermediate certificates, as PEM text."
    keystore_certificate_chain: Option<Secret> = optional("ssl.keystore.certificate.chain", Password).dynamic().keeps_data();
    "Password of an encrypted PEM key."
    key_password: Option<Secret> = optional("ssl.key.password", Password).dynamic().keeps_data();
    "File with the trusted certificates, in PEM or PKCS#12 format. Required to verify clients or other nodes. The broker reloads the file when it changes."
    truststore_location: Option<String> = optional("ssl.truststore.location", Text).dynamic().keeps_data();
    "Password of a PKCS#12 trust store."
    truststore_password: Option<Secret> = optional("ssl.truststore.password", Password).dynamic().keeps_data();
    "Format of the trust store. See `ssl.keystore.type`."
    truststore_type: String = string("ssl.truststore.type", "JKS").check(STORE_TYPES, is_store_type).dynamic().keeps_data();
    "The trusted certificates as PEM text. Use it instead of `ssl.truststore.location`."
    truststore_certificates: Option<Secret> = optional("ssl.truststore.certificates", Password).dynamic().keeps_data();
    "Whether clients must present a certificate. With `requested`, a client without one is `User:ANONYMOUS`. A SASL_SSL listener uses this setting only with the prefix `listener.name.<name>.`."
    client_auth: ClientAuth = string("ssl.client.auth", "none").check("one of none, requested, required", is_client_auth).dynamic().keeps_data();
    "Rules that turn the subject of a client certificate into a user name. Each comma-separated rule is `RULE:pattern/replacement/`, optionally followed by `L` or `U`, or `DEFAULT`."
    principal_mapping_rules: String = string("ssl.principal.mapping.rules", "DEFAULT").keeps_data();
    "Allowed TLS versions. Versions before `TLSv1.2` are ignored with a warning."
    enabled_protocols: Vec<String> = list("ssl.enabled.protocols", "TLSv1.2,TLSv1.3").dynamic().keeps_data();
    "Allowed cipher suites, by their IANA names. An empty list allows all supported suites. Unsupported suites are ignored with a warning."
    cipher_suites: Vec<String> = list("ssl.cipher.suites", "").dynamic().keeps_data();
    "With `https`, this node checks that another node's certificate contains that node's host name. An empty value disables the check."
    endpoint_identification_algorithm: String = string("ssl.endpoint.identification.algorithm", "https").check("`https`, or empty", is_identification).dynamic().keeps_data();
}

fn is_any_of(text: &str, words: &[&str]) -> bool {
    words.iter().any(|word| word.eq_ignore_ascii_case(text))
}

fn is_store_type(text: &str) -> bool {
    is_any_of(text, &["PEM", "PKCS12", "JKS"])
}

fn is_client_auth(text: &str) -> bool {
    is_any_of(text, &["none", "requested", "required"])
}

fn is_identification(text: &str) -> bool {
    is_any_of(text, &["https", ""])
}
