"""AlterClientQuotas and DescribeClientQuotas requests. An entity is a list of (type, name), and the name None is the default."""

import messages
from wire import Connection


def _call(address, api, request):
    with Connection(address, timeout=30) as connection:
        return messages.call(connection, api, 1, request)


def _entity(entry):
    return tuple(sorted(((each["EntityType"], each["EntityName"]) for each in entry["Entity"]), key=repr))


def alter(address, entries, validate_only=False):
    """Sends [(entity, [(key, value or None)])]. Returns the sorted [(entity, error code, whether the message is null)]."""
    entries = [{"Entity": [{"EntityType": kind, "EntityName": name} for kind, name in entity],
                "Ops": [{"Key": key, "Value": value or 0, "Remove": value is None} for key, value in changes]} for entity, changes in entries]
    response = _call(address, "AlterClientQuotas", {"Entries": entries, "ValidateOnly": validate_only})
    return sorted(((_entity(each), each["ErrorCode"], each["ErrorMessage"] is None) for each in response["Entries"]), key=repr)


def describe(address, components=(), strict=False):
    """Sends [(type, match type, name)]. Returns (error code, whether the message is null, {entity: {key: value}} or None), sorted."""
    components = [{"EntityType": kind, "MatchType": match, "Match": name} for kind, match, name in components]
    response = _call(address, "DescribeClientQuotas", {"Components": components, "Strict": strict})
    found = [(_entity(each), dict(sorted((it["Key"], it["Value"]) for it in each["Values"]))) for each in response["Entries"] or []]
    return response["ErrorCode"], response["ErrorMessage"] is None, None if response["Entries"] is None else dict(sorted(found, key=repr))


def set_quotas(address, entity, **values):
    """Sets the quotas of one entity, and raises on an error."""
    [(_, code, _)] = alter(address, [(entity, values.items())])
    if code:
        raise AssertionError(f"AlterClientQuotas error {code}")
