use super::*;
use crate::tests::fixtures::{CLUSTER, acl, with_acls};

fn any() -> AclFilter {
    AclFilter {
        kind: None,
        name: None,
        pattern: PatternFilter::Any,
        principal: None,
        host: None,
        operation: None,
        permission: None,
    }
}

//
#[test]
fn only_valid_and_new_acls_become_records() {
    let old = acl("a User:a * +Read");
    let new = acl("b User:a ::/0 +Read");
    let mut misnamed_cluster = new.clone();
    misnamed_cluster.pattern.kind = ResourceType::Cluster;
    let invalid = [
        acl(" User:a * +Read"),
        acl("a alice * +Read"),
        acl("a User:a  +Read"),
        acl("a User:a 10.0.0.0/33 +Read"),
        acl(&format!("{} User:a * +Read", "a".repeat(MAX_BYTES + 1))),
        misnamed_cluster,
    ];
    let request = [&[old, new.clone(), new.clone()], &invalid[..]].concat();
    let (records, results) = create(&with_acls(&["a User:a * +Read"]), &request).unwrap();
    assert_eq!(records, [Record::AccessControlEntry(new)]);
    let accepted: Vec<_> = results.iter().map(Result::is_ok).collect();
    assert_eq!(accepted, [&[true; 3][..], &[false; 6]].concat());
}

//
#[test]
fn filters_select_by_every_field() {
    let all = [
        "* User:* * +Read",
        "ab User:a * +Write",
        "a… User:a ::1 -Read",
        "ab… User:b * +All",
        "abc… User:b * +Read",
    ];
    let image = with_acls(&all);
    let check = |change: fn(&mut AclFilter), expected: &[usize]| {
        let mut filter = any();
        change(&mut filter);
        let expected: Vec<_> = expected.iter().map(|at| acl(all[*at])).collect();
        let selected: Vec<_> = filter.select(image.acls()).collect();
        assert_eq!(selected, expected, "{filter:?}");
        assert_eq!(delete(&image, &[filter]).unwrap().1, [expected]);
    };
    check(|_| {}, &[0, 1, 2, 3, 4]);
    check(|filter| filter.kind = Some(ResourceType::Group), &[]);
    check(|filter| filter.name = Some("ab".into()), &[1, 3]);
    check(
        |filter| {
            filter.name = Some("ab".into());
            filter.pattern = PatternFilter::Match;
        },
        &[0, 1, 2, 3],
    );
    check(
        |filter| filter.pattern = PatternFilter::Only(PatternType::Literal),
        &[0, 1],
    );
    check(|filter| filter.principal = Some("User:a".into()), &[1, 2]);
    check(|filter| filter.host = Some("::1".into()), &[2]);
    check(
        |filter| filter.operation = Some(AclOperation::Read),
        &[0, 2, 4],
    );
    check(|filter| filter.permission = Some(Permission::Deny), &[2]);
}

#[test]
fn overlapping_filters_each_report_an_acl_that_is_deleted_once() {
    let image = with_acls(&["a User:a * +Read"]);
    let (records, selected) = delete(&image, &[any(), any()]).unwrap();
    assert_eq!((records.len(), selected.concat().len()), (1, 2));
    assert_eq!(image.after(&records).unwrap().acls().iter().count(), 0);
}

#[test]
fn a_request_changes_a_limited_number_of_acls() {
    let image = with_acls(&["a User:a * +Read", "b User:a * +Read"]);
    assert!(delete(&image, &vec![any(); MAX_RECORDS_PER_USER_OP / 2]).is_ok());
    assert!(delete(&image, &vec![any(); MAX_RECORDS_PER_USER_OP / 2 + 1]).is_err());
    let many = vec![acl("a User:a * +Read"); MAX_RECORDS_PER_USER_OP + 1];
    assert!(create(&image, &many).is_err());
}

// W-13
#[test]
fn only_filters_without_a_principal_or_a_name_are_compared_with_all_acls() {
    let all = Vec::from_iter((0..2000).map(|at| format!("t{at} User:{at} * +Read")));
    let image = with_acls(&Vec::from_iter(all.iter().map(String::as_str)));
    let deleted = |change: fn(&mut AclFilter, usize)| {
        let mut filters = vec![any(); 6000];
        filters
            .iter_mut()
            .zip(0..)
            .for_each(|(filter, at)| change(filter, at));
        delete(&image, &filters).map(|(records, _)| records.len())
    };
    assert_eq!(
        deleted(|filter, at| filter.name = Some(format!("t{at}"))),
        Ok(2000)
    );
    assert_eq!(
        deleted(|filter, at| filter.principal = Some(format!("User:{at}"))),
        Ok(2000)
    );
    let slow = deleted(|filter, at| filter.host = Some(at.to_string()));
    assert!(slow.unwrap_err().to_string().contains("too long"));
}

#[test]
fn a_snapshot_contains_all_acls() {
    let image = with_acls(&["a User:a * +Read", "a User:b * -All", "a… User:a * +Read"]);
    let mut records = Vec::new();
    image.for_each_record(|record| records.push(record));
    let restored = Image::empty(CLUSTER).after(&records).unwrap();
    assert!(restored.acls().iter().eq(image.acls().iter()));
}
