//! Parses the access rules of `--acls`. This module does no I/O.

use strandline_types::{
    Acl, AclEntry, AclOperation, PatternType, Permission, Resource, ResourcePattern, ResourceType,
    TopicName,
};

const FORM: &str = "a rule looks like 'allow read topic orders User:alice'";

/// Parses one rule per line. An error names its line.
pub(super) fn parse(text: &str) -> Result<Vec<Acl>, String> {
    let lines = text.lines().map(str::trim).zip(1..);
    let rules = lines.filter(|(line, _)| !line.is_empty() && !line.starts_with('#'));
    let acls =
        rules.map(|(line, number)| rule(line).map_err(|why| format!("line {number}: {why}")));
    match acls.collect::<Result<Vec<_>, _>>()? {
        acls if acls.is_empty() => Err(format!("it has no rule: {FORM}")),
        acls => Ok(acls),
    }
}

/// The principal is the rest of the line, because a certificate's name can contain spaces.
fn rule(mut rest: &str) -> Result<Acl, String> {
    let mut word = || {
        let (word, after) = rest.split_once(char::is_whitespace).ok_or(FORM)?;
        rest = after.trim_start();
        Ok::<_, String>(word)
    };
    let permission = one_of(
        word()?,
        &[Permission::Allow, Permission::Deny],
        Permission::name,
    )?;
    let operations = [
        AclOperation::Read,
        AclOperation::Describe,
        AclOperation::DescribeConfigs,
        AclOperation::Create,
        AclOperation::Delete,
        AclOperation::All,
    ];
    let operation = one_of(word()?, &operations, AclOperation::name)?;
    let kinds = [
        ResourceType::Topic,
        ResourceType::Group,
        ResourceType::Cluster,
    ];
    let kind = one_of(word()?, &kinds, ResourceType::name)?;
    let name = match kind {
        ResourceType::Cluster => Resource::CLUSTER.name,
        _ => word()?,
    };
    let (pattern_type, name) = match name.strip_suffix('*') {
        Some(prefix) if !prefix.is_empty() => (PatternType::Prefixed, prefix),
        _ => (PatternType::Literal, name),
    };
    // A denial that matches nothing would silently allow too much.
    if name.contains('*') && (pattern_type, name) != (PatternType::Literal, "*") {
        return Err("a name can have '*' only at its end".to_owned());
    }
    if kind == ResourceType::Topic && name != "*" && TopicName::new(name).is_err()
        || name.starts_with(['"', '\''])
    {
        return Err(format!("'{name}' is not one name without quotes"));
    }
    let user = rest.strip_prefix("User:").unwrap_or_default();
    if user.is_empty()
        || user != "*" && user.ends_with(['*', '"', ',', ';'])
        || user.contains("User:")
        || user.split_whitespace().any(|word| word.starts_with('#'))
    {
        return Err(format!(
            "'{rest}' is not one principal, such as User:alice or User:*"
        ));
    }
    Ok(Acl {
        pattern: ResourcePattern {
            kind,
            pattern_type,
            name: name.to_owned(),
        },
        entry: AclEntry {
            principal: rest.to_owned(),
            host: "*".to_owned(),
            operation,
            permission,
        },
    })
}

fn one_of<T: Copy>(word: &str, all: &[T], name: fn(T) -> &'static str) -> Result<T, String> {
    let found = all
        .iter()
        .find(|choice| name(**choice).eq_ignore_ascii_case(word));
    found.copied().ok_or_else(|| {
        let names: Vec<_> = all.iter().map(|choice| name(*choice)).collect();
        format!("'{word}' is not one of {}", names.join(", "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_have_prefixes_wildcards_and_long_principals() {
        let text = "# a comment\n\n DENY  read topic pay* User:CN=a b\nallow all group * User:*\nallow describe cluster User:c";
        let shown = |Acl {
                         pattern: p,
                         entry: e,
                     }: Acl| {
            format!(
                "{:?} {:?} {:?} {:?} {} {}",
                e.permission, e.operation, p.kind, p.pattern_type, p.name, e.principal
            )
        };
        let found: Vec<_> = parse(text).unwrap().into_iter().map(shown).collect();
        let expected = [
            "Deny Read Topic Prefixed pay User:CN=a b",
            "Allow All Group Literal * User:*",
            "Allow Describe Cluster Literal kafka-cluster User:c",
        ];
        assert_eq!(found, expected);
    }

    #[test]
    fn a_rule_that_could_match_nothing_is_rejected() {
        for line in [
            "deny",
            "deny read topic t,d User:a",
            "deny read group \"g\" User:a",
            "deny read topic t User:ANON*",
            "deny read topic User:a",
            "deny raed topic t User:a",
            "deny read topic t alice",
            "deny read topic *t User:a",
            "deny read topic ** User:a",
            "deny read topic t User:a # why",
            "deny read topic t User:a,User:b",
        ] {
            assert!(
                parse(&format!("\n{line}"))
                    .unwrap_err()
                    .starts_with("line 2: "),
                "{line}"
            );
        }
        assert!(parse("# nothing").is_err());
    }
}
