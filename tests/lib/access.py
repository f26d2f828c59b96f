"""Settings and helpers for brokers with an authorizer. An ACL is written as `Read Topic orders`. `-Read` denies, and `ord*` is a prefix."""

import messages
import wire
from checks import equal, wait_until

PASSWORD = "never-show-this"
TYPES = {"Topic": 2, "Group": 3, "Cluster": 4, "TransactionalId": 5}
OPERATIONS = dict(zip("All Read Write Create Delete Alter Describe ClusterAction DescribeConfigs AlterConfigs IdempotentWrite".split(), range(2, 13)))
# The error code of a denial, by resource type.
DENIALS = {"Topic": 29, "Group": 30, "Cluster": 31, "TransactionalId": 53}
ANY_ACL = {"ResourceTypeFilter": 1, "ResourceNameFilter": None, "PatternTypeFilter": 1, "PrincipalFilter": None, "HostFilter": None,
           "Operation": 1, "PermissionType": 1}


def authorizer(*super_users):
    """Returns the settings that enable ACLs."""
    return {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": ";".join(f"User:{each}" for each in super_users)}


def jaas(users, own=None):
    """Returns a JAAS entry for PLAIN. `own` is the user as which the node logs in."""
    options = [f'user_{each}="{PASSWORD}"' for each in users] + ([f'username="{own}" password="{PASSWORD}"'] if own else [])
    return f"org.apache.kafka.common.security.plain.PlainLoginModule required {' '.join(options)};"


def log_in(address, user, source=None):
    connection = wire.Connection(address, timeout=60, source=source)
    messages.call(connection, "SaslHandshake", 1, {"Mechanism": "PLAIN"})
    equal(messages.call(connection, "SaslAuthenticate", 1, {"AuthBytes": f"\0{user}\0{PASSWORD}"})["ErrorCode"], 0, f"the login of {user}")
    return connection


def creation(user, acl, host="*"):
    """Returns an entry of CreateAcls."""
    operation, kind, name = f"{acl} kafka-cluster".split()[:3]
    is_prefix = name != "*" and name.endswith("*")
    return {"ResourceType": TYPES[kind], "ResourceName": name[:-1] if is_prefix else name, "ResourcePatternType": 4 if is_prefix else 3,
            "Principal": f"User:{user}", "Host": host, "Operation": OPERATIONS[operation.lstrip("-")], "PermissionType": 2 if operation[0] == "-" else 3}


def stored(address, **filters):
    """Returns the ACLs that one broker knows, in the form of `creation`."""
    with wire.Connection(address, timeout=60) as connection:
        resources = messages.call(connection, "DescribeAcls", 3, {**ANY_ACL, **filters})["Resources"]
    return [{"ResourceType": each["ResourceType"], "ResourceName": each["ResourceName"], "ResourcePatternType": each["PatternType"], **acl}
            for each in resources for acl in each["Acls"]]


def create(bootstrap, creations):
    """Creates ACLs, and waits until the brokers at all these addresses use them."""
    with wire.Connection(bootstrap, timeout=60) as connection:
        equal(messages.errors(messages.call(connection, "CreateAcls", 3, {"Creations": creations})), set(), "errors of CreateAcls")
    for address in bootstrap.split(","):
        wait_until(lambda: creations[-1] in stored(address), f"the ACLs to reach {address}")


def grant(bootstrap, user, *acls, host="*"):
    create(bootstrap, [creation(user, each, host) for each in acls])


def revoke(address, user):
    """Deletes all ACLs of a user."""
    with wire.Connection(address, timeout=60) as connection:
        response = messages.call(connection, "DeleteAcls", 3, {"Filters": [{**ANY_ACL, "PrincipalFilter": f"User:{user}"}]})
    equal(messages.errors(response), set(), "errors of DeleteAcls")
