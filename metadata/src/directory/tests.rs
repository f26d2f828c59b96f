use super::*;

const ID: &str = "AAAAAAAAAAAAAAAAAAAAAQ";

fn open(dir: &Path, wanted: Option<&str>) -> Result<Directory, OpenError> {
    Directory::open(dir, BrokerId(3), wanted.map(str::to_owned))
}

//
#[test]
fn ids_are_stable_across_restarts() {
    let dir = tempfile::tempdir().unwrap();
    let first = open(dir.path(), None).unwrap();
    assert_eq!(first.cluster_id(), None);
    let cluster = first.ensure_cluster_id().unwrap().to_owned();
    let directory = first.directory_id().to_owned();
    assert_eq!((cluster.len(), directory.len()), (22, 22));
    drop(first);
    let again = open(dir.path(), Some(&cluster)).unwrap();
    assert_eq!(
        (again.cluster_id(), again.directory_id()),
        (Some(&*cluster), &*directory)
    );
    let other = again.join(ID.to_owned()).unwrap_err();
    assert!(matches!(other, OpenError::WrongCluster { .. }), "{other}");
    let text = fs::read_to_string(dir.path().join("meta.properties")).unwrap();
    let expected =
        format!("#\nversion=1\ncluster.id={cluster}\nnode.id=3\ndirectory.id={directory}\n");
    assert_eq!(text, expected);
}

#[test]
fn requested_cluster_id_is_used_only_if_valid() {
    let dir = tempfile::tempdir().unwrap();
    for bad in ["", "..", "a/b", "a\nb", "AAAAAAAAAAAAAAAAAAAAA!"] {
        let error = open(dir.path(), Some(bad)).unwrap_err();
        assert!(
            matches!(error, OpenError::InvalidClusterId(_)),
            "{bad}: {error}"
        );
    }
    for id in [
        ID,
        "abcdefghijklmnopqrstuv",
        "MkU3OEVBNTcwNTJENDM2Qg==",
        "prod-1",
    ] {
        drop(open(&dir.path().join(id), Some(id)).unwrap());
        assert_eq!(
            open(&dir.path().join(id), None).unwrap().cluster_id(),
            Some(id)
        );
    }
}

#[test]
fn locked_directory_cannot_be_opened() {
    let dir = tempfile::tempdir().unwrap();
    let first = open(dir.path(), None).unwrap();
    assert!(matches!(open(dir.path(), None), Err(OpenError::Locked(_))));
    first.unlock();
    open(dir.path(), None).unwrap();
}

#[test]
fn kafka_properties_are_parsed_and_missing_keys_reported() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("meta.properties");
    let whole = format!("#\n#Thu\nnode.id=3\nversion=1\ncluster.id={ID}\ndirectory.id={ID}\n");
    fs::write(&path, &whole).unwrap();
    assert_eq!(open(dir.path(), None).unwrap().cluster_id(), Some(ID));
    for key in ["version", "cluster.id", "node.id", "directory.id"] {
        let lines = whole.lines().filter(|line| !line.starts_with(key));
        fs::write(&path, lines.collect::<Vec<_>>().join("\n")).unwrap();
        let error = open(dir.path(), None).unwrap_err().to_string();
        assert!(error.contains(key), "{error}");
    }
    fs::write(&path, whole.replace("version=1", "version=2")).unwrap();
    assert!(matches!(
        open(dir.path(), None),
        Err(OpenError::Properties { .. })
    ));
}
