"""A check that schemathesis loads in place of its `positive_data_acceptance`.

No schema can say that a text is a time or the name of a setting, so the API may refuse a described request for its meaning.
It must never refuse its form.
"""

import re
from typing import Any

import schemathesis

FORM = re.compile("does not take|deserialize|the body |takes no|Content-Type|sort|must be from|first page|must be a number$")
# Such a number may have lost digits, so it must not become an offset.
INEXACT = re.compile(r"floating point `-?(\d{15}|[\d.]+e)")


@schemathesis.check
def described_form_is_taken(_: schemathesis.CheckContext, response: schemathesis.Response, case: schemathesis.Case[Any]) -> None:
    if case.meta and case.meta.generation.mode.is_positive and response.status_code in (400, 422):
        if FORM.search(message := response.json()["message"]) and not INEXACT.search(message):
            raise AssertionError(message)
